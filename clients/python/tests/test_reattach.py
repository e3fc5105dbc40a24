"""The operator's choice between a new run and an earlier one, without Airflow."""

import dataclasses
import unittest
from unittest import mock

from support import TOKEN, Gate, await_line, batch, client, serve, spec

import perigee
from perigee._reattach import Execution, Try

FIRST = Try("perigee", "dag", "ü" * 250, "run", -1, try_number=1, max_tries=2, retries=2, dag_run_start="noon")
RETRY = dataclasses.replace(FIRST, try_number=2)
CLEARED = dataclasses.replace(FIRST, try_number=2, max_tries=3)


class Crash(BaseException):
    pass


def execute(job, current, on_log=None, **env):
    """Runs a try, and calls on_log with its execution and each message that it logs."""
    log = mock.Mock()
    execution = Execution(client, job, current, log)
    if on_log:
        log.info.side_effect = lambda text, *args: on_log(execution, text % args)
    return execution.run({}, env)


def when(prefix, action):
    return lambda execution, message: message.startswith(prefix) and action(execution)


def crash(execution):
    raise Crash


class ReattachTest(unittest.TestCase):
    def start_and_crash(self, job, **env):
        self.assertRaises(Crash, execute, job, FIRST, when("Started", crash), **env)
        (run,) = client.runs(job)
        return run

    def test_run_has_the_resources_of_the_task(self):
        run = Execution(client, batch("true"), FIRST, mock.Mock(), {"cpus": 0.02}).run({}, {})
        self.assertEqual(run.resources, perigee.RunResources(cpus=0.02))

    def test_retry_reattaches_before_and_after_the_run_succeeds(self):
        gate = Gate()
        job = batch(gate.wait)
        run = self.start_and_crash(job, TRY=1)
        self.assertEqual(execute(job, RETRY, when("Reattaching", lambda _: gate.open()), TRY=2).id, run.id)
        self.assertEqual(execute(job, dataclasses.replace(FIRST, try_number=3), TRY=3).id, run.id)

    def test_lagging_standby_does_not_cause_a_second_run(self):
        job = batch("true")
        run = self.start_and_crash(job)
        with mock.patch.object(client, "runs", lambda *args, **filters: iter(())):
            self.assertEqual(execute(job, RETRY).id, run.id)

    def test_retry_of_a_failed_run_starts_a_new_one(self):
        job = batch("exit 1")
        for current in (FIRST, RETRY):
            self.assertRaises(perigee.RunFailed, execute, job, current)
        self.assertEqual(len(list(client.runs(job))), 2)

    def test_other_tries_get_their_own_runs(self):
        job = batch("true")
        tries = [FIRST, FIRST, CLEARED]  # `airflow tasks test` repeats a first try
        tries += [dataclasses.replace(RETRY, **c) for c in ({"map_index": 0}, {"run_id": "2"}, {"dag_run_start": "2"})]
        self.assertEqual(len({execute(job, current).id for current in tries}), len(tries))

    def test_first_try_does_not_return_an_archived_run(self):
        job, get_run = batch("true"), client.get_run
        old = execute(job, FIRST)
        unlisted = mock.patch.object(client, "runs", lambda *args, **filters: iter(()))
        with unlisted, mock.patch.object(client, "get_run") as fetch:
            fetch.side_effect = lambda job, run: dataclasses.replace(get_run(job, run), archived=run == old.id)
            self.assertNotEqual(execute(job, FIRST).id, old.id)

    def test_workflow(self):
        task = spec("true")
        job = client.deploy(
            {
                "job": task.pop("job"),
                "kind": "workflow",
                "tasks": {"only": {"command": "true", "resources": task["resources"]}},
            }
        ).job
        run = self.start_and_crash(job)
        self.assertEqual(execute(job, RETRY).id, run.id)

    def test_cleared_task_cancels_only_its_own_orphan(self):
        job = batch(f'test -n "$QUICK" || {Gate().wait}')
        orphan = self.start_and_crash(job)
        sibling = client.start_run(job, group=dataclasses.replace(FIRST, map_index=1).group)
        run = execute(job, CLEARED, QUICK=1)
        orphan = client.get_run(job, orphan.id)
        self.assertEqual(orphan.state, "cancelled")
        self.assertLessEqual(orphan.ended_at, run.created_at)
        self.assertEqual(client.get_run(job, sibling.id).reason, "")
        client.cancel_run(job, sibling.id)

    def test_retry_waits_for_a_run_that_is_stopping_and_starts_a_new_one(self):
        gate = Gate()
        job = batch(f'test -n "$QUICK" && exit; {gate.delay_stop()}', stop={"grace": "5m"})
        old = self.start_and_crash(job)
        await_line(job, old.id, "started")
        Execution(client, job, FIRST, mock.Mock()).cancel()
        run = execute(job, RETRY, when("Waiting for run", lambda _: gate.open()), QUICK=1)
        self.assertEqual([(r.id, r.state) for r in client.runs(job)], [(run.id, "succeeded"), (old.id, "cancelled")])

    def test_try_that_timed_out_waits_for_its_run_and_copies_the_last_lines(self):
        gate, messages = Gate(), []
        job = batch(gate.delay_stop(then="echo cleaned"), stop={"grace": "5m"})

        def log(text, *args):
            messages.append(text % args)
            if messages[-1] == "started":
                raise Crash
            if text.startswith("Waiting"):
                gate.open()

        execution = Execution(client, job, FIRST, mock.Mock(info=log))
        self.assertRaises(Crash, execution.run, {}, {})
        execution.cancel()
        execution.wait_until_stopped()
        self.assertEqual([run.state for run in client.runs(job)], ["cancelled"])
        self.assertEqual([m for m in messages if m in ("started", "cleaned")], ["started", "cleaned"])

    def test_cancellation_after_reattaching_fails_the_try(self):
        job = batch(Gate().wait)
        run = self.start_and_crash(job)
        with self.assertRaisesRegex(perigee.RunFailed, f"{run.id} .* cancelled"):
            execute(job, RETRY, when("Reattaching", lambda _: client.cancel_run(job, run.id)))

    def test_kill_during_the_start_cancels_the_run(self):
        job, start_run = batch(Gate().wait), client.start_run
        execution = Execution(client, job, FIRST, mock.Mock())

        def killed_first(*args, **kwargs):
            execution.cancel()
            return start_run(*args, **kwargs)

        with mock.patch.object(client, "start_run", killed_first):
            self.assertRaisesRegex(perigee.RunFailed, "Airflow has stopped the task", execution.run, {}, {})


class ReportTest(unittest.TestCase):
    def await_reason(self, job, reason):
        """Runs a try until it logs why it waits, and then lets it time out. Returns the messages after that."""

        def log(text, *args):
            if " is waiting: " in text and reason in text % args:
                raise Crash

        execution = Execution(client, job, FIRST, mock.Mock(info=mock.Mock(side_effect=log)))
        self.assertRaises(Crash, execution.run, {}, {})
        execution.cancel()
        execution.log.info.reset_mock()
        execution.wait_until_stopped()
        return [call.args[0] % call.args[1:] for call in execution.log.info.call_args_list]

    def test_wait_for_max_running(self):
        gate = Gate()
        self.addCleanup(gate.open)
        job = batch(gate.wait, max_running=1)
        client.start_run(job)
        self.assertRegex(self.await_reason(job, "max_running is 1")[0], "still waiting: .*max_running is 1")

    def test_wait_for_capacity(self):
        job = batch("true", resources={"cpus": 100, "memory": "32MiB"})
        self.assertRegex(self.await_reason(job, "insufficient cpus")[0], "still waiting: .*insufficient cpus")

    def test_wait_for_the_next_attempt(self):
        job = batch("exit 1", retries=1, restart={"min": "1h", "max": "1h"})
        self.assertRegex(self.await_reason(job, "next attempt")[0], "still waiting: its next attempt is delayed")

    def test_wait_of_a_workflow(self):
        tasks = {"big": {"command": "true", "resources": {"cpus": 100, "memory": "32MiB"}}}
        job = client.deploy({"job": spec("")["job"], "kind": "workflow", "tasks": tasks}).job
        self.assertRegex(self.await_reason(job, "insufficient cpus")[0], "task big: .*insufficient cpus")

    def test_result_does_not_depend_on_the_log(self):
        url, _ = serve(self, lambda request: request.respond(504) if "/log" in request.path else request.relay())
        proxied, log = perigee.Client(url, token=TOKEN, patience=0), mock.Mock()
        self.assertEqual(Execution(proxied, batch("true"), FIRST, log).run({}, {}).state, "succeeded")
        self.assertRegex(log.warning.call_args.args[0] % log.warning.call_args.args[1:], "cannot be read: .*504")
        self.assertRaises(perigee.RunFailed, Execution(proxied, batch("exit 1"), FIRST, log).run, {}, {})

    def test_log_is_copied_once_it_is_available(self):
        gate, log = Gate(), mock.Mock()
        log.warning.side_effect = lambda *args: gate.open()

        def handle(request):
            return request.respond(504) if "/log" in request.path and not gate.path.exists() else request.relay()

        proxied = perigee.Client(serve(self, handle)[0], token=TOKEN)
        Execution(proxied, batch(f"echo before; {gate.wait}; echo after"), FIRST, log).run({}, {})
        lines = [call.args[1] for call in log.info.call_args_list if call.args[0] == "%s"]
        self.assertEqual(lines, ["before", "after"])
