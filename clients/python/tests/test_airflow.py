"""Runs DAGs on Airflow's own scheduler and workers, and kills the workers."""

import contextlib
import json
import os
import signal
import sqlite3
import subprocess
import sys
import unittest
from types import SimpleNamespace
from urllib.parse import urlencode

from support import (
    CA,
    DIR,
    TIMEOUT,
    TOKEN,
    URLS,
    Gate,
    await_line,
    batch,
    client,
    eventually,
    guide_blocks,
    guide_file,
    serve,
)

HOME = DIR / "airflow"
AIRFLOW = os.environ["TEST_AIRFLOW"]
ADDRESS = os.environ["TEST_AIRFLOW_ADDRESS"]

# Each task has a job of its own. They run one after the other, in the order of the tests.
FAULTS = """
from datetime import datetime, timedelta
from airflow import DAG
from perigee.airflow import PerigeeRunOperator

with DAG("faults", start_date=datetime(2025, 1, 1), schedule="@once"):
    previous = []
    for name, (job, arguments) in {tasks!r}.items():
        task = PerigeeRunOperator(
            task_id=name, job=job, env={{"TRY": "{{{{ ti.try_number }}}}"}}, trigger_rule="all_done",
            retry_delay=timedelta(0), execution_timeout=timedelta(hours=1), **arguments
        )
        previous >> task
        previous = task
"""
TASKS = {
    "crash": {"retries": 1},
    "failure": {
        "retries": 1,
        "perigee_conn_id": "{{ 'as_uri' }}",
        "cpus": "{{ ti.try_number / 50 }}",
        "memory": "24MiB",
    },
    "timeout": {"cancel_on_kill": False},
    "kill": {},
    "spot": {"retries": 1, "cancel_on_kill": False},
    "clear": {},
}

# The tasks of these DAGs do not depend on the faults. Each has a job of its own.
ARGUMENTS = """
from datetime import datetime
from airflow import DAG
from airflow.decorators import task
from perigee.airflow import PerigeeRunOperator

def run(name, **arguments):
    return PerigeeRunOperator(task_id=name, job=JOBS[name], **arguments)

def dag(name, **arguments):
    return DAG(name, start_date=datetime(2025, 1, 1), schedule="@once", **arguments)

@task
def double(n):
    return 2 * n

with dag("sql", default_args={"conn_id": "pg"}, params={"x": "it's", "y": None}):
    run("inherited", parameters="{{ {'x': params.x, 'y': params.y} | tojson }}", env="{{ params }}")
    PerigeeRunOperator.partial(task_id="mapped", job=JOBS["mapped"]).expand(parameters=[{"x": 1}])
    run("named", perigee_conn_id="{{ 'other' }}", parameters={"x": double.expand(n=[1, 2])})
    run("refused", perigee_conn_id="pg")

with dag("native", default_args={"perigee_conn_id": "other"}, render_template_as_native_obj=True):
    run("native", parameters={"x": "{{ dag_run.conf.get('x') }}", "y": "{{ [macros.uuid.UUID(int=1)] }}"})

with dag("overridden", default_args={"perigee_conn_id": "pg"}):
    PerigeeRunOperator.partial(task_id="explicit", job=JOBS["explicit"], perigee_conn_id="other").expand(env=[{}])
    run("held", perigee_conn_id="perigee_default")
"""
gates, jobs = {name: Gate() for name in TASKS}, {}

hold = Gate()  # for the run that occupies the job of the task "held"
database_requests, other_requests = [], []


def setUpModule():
    parameters = {"x": {"default": "default"}, "y": {"default": "default"}}
    for name in ("inherited", "mapped", "named", "refused", "native", "explicit"):
        jobs[name] = batch("true", parameters=parameters)
    jobs["held"] = batch(hold.wait, max_running=1)
    client.start_run(jobs["held"])
    module = SimpleNamespace(addCleanup=unittest.addModuleCleanup)
    database, _ = serve(module, database_requests.append)
    other, _ = serve(module, lambda request: (other_requests.append(request.path), request.relay()))
    subprocess.run([sys.executable, "-c", guide_file("count.py")], check=True)
    for name, gate in gates.items():
        step = 'test "$TRY" = 2' if name == "failure" else gate.wait
        jobs[name] = batch(f'echo "try=$TRY" >> "$PERIGEE_VALUES"; echo started; {step}')
    (HOME / "dags").mkdir(parents=True)
    (HOME / "dags/arguments.py").write_text(f"JOBS = {jobs!r}\n{ARGUMENTS}")
    (HOME / "dags/counts.py").write_text(guide_file("counts.py"))
    (HOME / "dags/faults.py").write_text(FAULTS.format(tasks={name: (jobs[name], TASKS[name]) for name in TASKS}))

    (connection,) = [json.loads(text) for language, text in guide_blocks() if language == "json"]
    connection.update(host=",".join(URLS), password=TOKEN)
    connection["extra"]["ca_file"] = CA
    for name in ("PERIGEE_API", "PERIGEE_TOKEN", "PERIGEE_CA"):
        del os.environ[name]
    os.environ.update(
        AIRFLOW_HOME=str(HOME),
        AIRFLOW_CONN_PERIGEE_DEFAULT=json.dumps(connection),
        AIRFLOW_CONN_AS_URI=URLS[0].replace("//", f"//:{TOKEN}@") + "?" + urlencode({"ca_file": CA}),
        AIRFLOW_CONN_PG=database.replace("http://", "postgres://ann:hunter2@"),
        AIRFLOW_CONN_OTHER=json.dumps({"conn_type": "generic", "host": other, "password": TOKEN}),
        AIRFLOW__CORE__LOAD_EXAMPLES="false",
        AIRFLOW__CORE__DAGS_ARE_PAUSED_AT_CREATION="false",
        AIRFLOW__CORE__DAGBAG_IMPORT_TIMEOUT=str(TIMEOUT),
        AIRFLOW__CORE__PARALLELISM="3",
        AIRFLOW__CORE__EXECUTION_API_SERVER_URL=f"http://{ADDRESS}/execution/",
        AIRFLOW__API_AUTH__JWT_SECRET=os.urandom(64).hex(),
        AIRFLOW__DAG_PROCESSOR__DAG_FILE_PROCESSOR_TIMEOUT=str(TIMEOUT),
        AIRFLOW__DAG_PROCESSOR__MIN_FILE_PROCESS_INTERVAL="3600",
        AIRFLOW__USAGE_DATA_COLLECTION__ENABLED="false",
    )
    airflow("db", "migrate")
    if not airflow("version").splitlines()[-1].startswith("2."):
        host, port = ADDRESS.split(":")
        start("api-server", "--host", host, "--port", port, "--workers", "1", "--apps", "execution")
        airflow("dags", "reserialize")
        eventually(lambda: "Uvicorn running" in (DIR / "airflow-api-server.log").read_text())
    start("scheduler", "--skip-serve-logs")


def airflow(*args):
    result = subprocess.run([AIRFLOW, *args], capture_output=True, text=True, timeout=TIMEOUT)
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout


def clear(task):
    airflow("tasks", "clear", "faults", "--task-regex", task, "--yes")


def start(command, *args):
    with open(DIR / f"airflow-{command}.log", "w") as log:
        process = subprocess.Popen([AIRFLOW, command, *args], stdout=log, stderr=log, start_new_session=True)
    unittest.addModuleCleanup(process.wait)
    unittest.addModuleCleanup(os.killpg, process.pid, signal.SIGKILL)


def query(sql, *args):
    with contextlib.closing(sqlite3.connect(HOME / "airflow.db", timeout=TIMEOUT)) as db:
        return db.execute(sql, args).fetchall()


def await_end(task, try_number=1, map_index=-1):
    """Returns the final state of a task, which must be reached in a certain try."""
    sql = "select state, try_number from task_instance where task_id = ? and map_index = ? and try_number >= ?"
    sql += " and state in ('success', 'failed', 'upstream_failed')"
    ((state, tries),) = eventually(lambda: query(sql, task, map_index, try_number))
    assert tries == try_number, f"{task} took {tries} tries"
    return state


def xcoms(task):
    return {key: json.loads(value) for key, value in query("select key, value from xcom where task_id = ?", task)}


def task_log(task, try_number):
    return "".join(path.read_text() for path in HOME.glob(f"logs/*/*/task_id={task}/**/attempt={try_number}.log"))


def signal_worker(task, number):
    """Sends a signal to the process of a task once its run has started, and returns the run."""
    (run,) = eventually(lambda: list(client.runs(jobs[task])))
    await_line(run.job, run.id, "started")
    ((pid,),) = eventually(lambda: query("select pid from task_instance where task_id = ? and pid > 0", task))
    os.kill(pid, number)
    return run


def states(task):
    """Returns the final states of a task's runs, oldest first."""
    return [client.wait_for_run(r.job, r.id, check=False, timeout=TIMEOUT).state for r in client.runs(jobs[task])][::-1]


def only_run(task, map_index=-1):
    state = await_end(task, map_index=map_index)
    assert state == "success", task_log(task, 1)
    (run,) = client.runs(jobs[task])
    return run


def used_other_connection(task):
    return any(jobs[task] in path for path in other_requests)


class AirflowArgumentsTest(unittest.TestCase):
    def test_1_wait_is_explained(self):
        eventually(lambda: "is waiting: waits for another run to end: max_running is 1" in task_log("held", 1))
        hold.open()
        self.assertEqual(await_end("held"), "success")

    def test_connection_of_a_database_is_not_used(self):
        self.assertEqual([only_run("inherited").state, only_run("mapped", 0).state], ["succeeded"] * 2)
        self.assertEqual(await_end("refused"), "failed")
        self.assertIn("the connection pg has the type postgres", task_log("refused", 1))
        self.assertEqual(database_requests, [])

    def test_connection_is_chosen(self):
        for task, map_index in (("named", -1), ("explicit", 0), ("native", -1)):
            only_run(task, map_index)
            self.assertTrue(used_other_connection(task), task)

    def test_output_of_a_mapped_task(self):
        self.assertEqual(only_run("named").parameters["x"], "[2, 4]")

    def test_native_values(self):
        expected = {"x": "default", "y": '["00000000-0000-0000-0000-000000000001"]'}
        self.assertEqual(only_run("native").parameters, expected)

    def test_template_for_all_values(self):
        run = only_run("inherited")
        self.assertEqual((run.parameters, run.env), ({"x": "it's", "y": "default"}, {"x": "it's"}))


class AirflowTest(unittest.TestCase):
    def check_reattaches(self, task):
        eventually(lambda: "Reattaching" in task_log(task, 2))
        gates[task].open()
        self.assertEqual(await_end(task, 2), "success")
        self.assertEqual(states(task), ["succeeded"])
        self.assertEqual(xcoms(task)["return_value"], {"try": "1"})

    def test_1_retry_after_a_crash_reattaches(self):
        signal_worker("crash", signal.SIGKILL)
        self.check_reattaches("crash")

    def test_2_retry_after_a_failure_starts_a_new_run(self):
        self.assertEqual(await_end("failure", 2), "success")
        self.assertEqual(states("failure"), ["failed", "succeeded"])
        sizes = [(run.resources.cpus, run.resources.memory) for run in client.runs(jobs["failure"])]
        self.assertEqual(sizes, [(0.04, "24MiB"), (0.02, "24MiB")])

    def test_3_timeout_cancels_the_run(self):
        signal_worker("timeout", signal.SIGALRM)  # as Airflow's timer would in an hour
        self.assertEqual(await_end("timeout"), "failed")
        self.assertIn("AirflowTaskTimeout", task_log("timeout", 1))
        self.assertIn("ended: killed", task_log("timeout", 1), "the task lasts until its run has stopped")
        self.assertEqual(states("timeout"), ["cancelled"])

    def test_4_kill_cancels_the_run(self):
        signal_worker("kill", signal.SIGTERM)
        self.assertEqual(await_end("kill"), "failed")
        self.assertEqual(states("kill"), ["cancelled"])

    def test_5_run_can_outlive_a_shutdown(self):
        signal_worker("spot", signal.SIGTERM)
        self.check_reattaches("spot")

    def test_6_clear_replaces_an_orphan_a_running_task_and_a_success(self):
        signal_worker("clear", signal.SIGKILL)
        self.assertEqual(await_end("clear"), "failed")
        for try_number in (2, 3):
            clear("clear")
            eventually(lambda n=try_number: "Started run" in task_log("clear", n))
        reasons = [run.reason.rpartition(": ")[2] for run in client.runs(jobs["clear"])]
        self.assertEqual(reasons[1:], ["Airflow has stopped the task", "the Airflow task was cleared"])
        gates["clear"].open()
        self.assertEqual(await_end("clear", 3), "success")
        clear("clear")
        self.assertEqual(await_end("clear", 4), "success")
        self.assertEqual(states("clear"), ["cancelled", "cancelled", "succeeded", "succeeded"])
        self.assertEqual(xcoms("clear")["try"], "4")

    def test_7_dag_of_the_guide(self):
        self.assertEqual([await_end("others", map_index=i) for i in range(2)], ["success"] * 2)
        self.assertEqual(xcoms("orders"), {"return_value": {"rows": "42"}, "rows": "42"})
        self.assertIn("counting orders of 2025-01-01", task_log("orders", 1))
        runs = [run for run in client.runs("data/devel/count") if run.group]
        self.assertCountEqual(
            [(run.parameters["table"], run.env) for run in runs],
            [("orders", {}), ("users", {"ORDERS": "42"}), ("items", {"ORDERS": "42"})],
        )
