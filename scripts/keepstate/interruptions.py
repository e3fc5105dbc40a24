"""States with the records that exist only briefly, or only after a leader has died.

The scheduler runs in slow motion: it is stopped and continued with signals. Its watchdog then takes a step for slow,
and its journal can be read between any two entries.
"""

import contextlib
import json
import shutil
import signal
import sys
import threading
import time
import urllib.error

from .archive import save, take_responses
from .cluster import SMALL, batch, running_cluster, service
from .content import repeatable
from .storage import Files
from .wait import wait

RUN_TIME = 0.001  # seconds
STOP_TIME = 0.21  # seconds; more than the interval of the watchdog
MAX_ATTEMPTS = 10
MAX_RUNS_PER_REQUEST = 5000
# The IDs of that many runs do not fit in one record of a stored reply.
RUNS_OF_LONG_REPLY = 20_000
# More runs than a request creates in its own step.
ACCEPTED_RUNS = 600

SETTINGS = {"history-url": "none", "finished-keep": 10, "events-keep": 100}
SLOW_JOB = "etl/prod/slow"
BULK_JOB = "ci/prod/tests"
TOO_LARGE = {**SMALL, "cpus": 64}


def keep(programs, name):
    with running_cluster(programs, Files) as c:
        c.start_scheduler(SETTINGS)
        c.deploy(service("web/prod/shop"))
        c.deploy(batch(BULK_JOB, resources=TOO_LARGE))
        c.deploy(batch(SLOW_JOB, command=f"until [ -e {c.dir}/finish ]; do sleep 0.2; done", resources=SMALL))
        run = c.start_run(SLOW_JOB, "active")
        wait("all tasks run", lambda: {task["state"] for task in c.items("/v1/tasks")} == {"running"})
        notes = {"quarantined": SLOW_JOB, "responses": take_responses(c, paths())}
        c.stop_scheduler()
        kill_when_stored(c, "suspect", SLOW_JOB, [{}] * MAX_RUNS_PER_REQUEST)
        save(c, f"{name}-suspect", notes, c.storage.export(c))

        c.start_scheduler(SETTINGS)
        notes["repeatable"] = store_long_reply(c)
        compact(c)
        c.start_scheduler(SETTINGS)
        (c.dir / "finish").touch()
        wait("the end of the task is deferred", lambda: stored_records(c, "deferred/"), interval=1)
        notes["responses"] = take_responses(c, [*paths(), "/v1/quarantines"])
        c.stop_scheduler()
        kill_when_stored(c, "accepted/", BULK_JOB, [{"group": "accepted"}] * ACCEPTED_RUNS)
        notes["deferred_run"] = run
        notes["accepted"] = {"job": BULK_JOB, "group": "accepted", "runs": ACCEPTED_RUNS}
        save(c, f"{name}-quarantine", notes, c.storage.export(c))


def paths():
    return ["/v1/jobs/web/prod/shop", "/v1/tasks?job=web/prod/shop", f"/v1/jobs/{SLOW_JOB}/deploys/1"]


def store_long_reply(c):
    """Cancels a large group of runs, and returns the request."""
    for _ in range(RUNS_OF_LONG_REPLY // MAX_RUNS_PER_REQUEST):
        c.post(f"/v1/jobs/{BULK_JOB}/runs", {"runs": [{"group": "cancelled"}] * MAX_RUNS_PER_REQUEST})
    request = repeatable(c, f"/v1/jobs/{BULK_JOB}/run-groups/cancel", {"group": "cancelled"})
    wait("the runs have expired", lambda: len(c.items(f"/v1/jobs/{BULK_JOB}/runs?limit=100")) < 100, interval=1)
    return request


def compact(c):
    """Restores a backup, which makes a small journal, and a second incarnation."""
    c.stop_scheduler()
    c.storage.export(c)
    shutil.rmtree(c.dir / "journal")
    c.run("state", "restore", c.dir / "backup", "--journal", c.storage.journal, "--mesos-master", c.master, "--yes")


def stored_records(c, prefix):
    """Returns the records in the journal whose keys have a prefix."""
    shutil.rmtree(c.dir / "copy", ignore_errors=True)
    shutil.copytree(c.dir / "journal", c.dir / "copy")  # the scheduler has locked the original
    lines = c.run("state", "inspect", "--journal", f"file://{c.dir}/copy", "--records", prefix).splitlines()
    return [json.loads(line) for line in lines]


def kill_when_stored(c, prefix, job, runs):
    """Starts a scheduler, requests runs, and kills the scheduler at a moment when the journal has a kind of record."""
    before = c.dir / "before"
    shutil.copytree(c.dir / "journal", before)
    for _ in range(MAX_ATTEMPTS):
        c.start_scheduler(SETTINGS)
        try:
            found = slow_down_until_stored(c, prefix, job, runs)
        finally:
            c.scheduler.kill()
            c.scheduler.wait()
        if found:
            shutil.rmtree(before)
            return
        shutil.rmtree(c.dir / "journal")
        shutil.copytree(before, c.dir / "journal")
    sys.exit(f"the journal never had a record {prefix} in {MAX_ATTEMPTS} attempts")


def slow_down_until_stored(c, prefix, job, runs):
    """Reports whether the record appears before the request's runs are stored. It leaves the scheduler stopped."""
    def send():
        with contextlib.suppress(ConnectionError, urllib.error.URLError):  # the scheduler is killed
            c.post(f"/v1/jobs/{job}/runs", {"runs": runs})

    c.scheduler.send_signal(signal.SIGSTOP)
    request = threading.Thread(target=send, daemon=True)
    request.start()
    size = journal_size(c)
    while request.is_alive():
        c.scheduler.send_signal(signal.SIGCONT)
        time.sleep(RUN_TIME)
        c.scheduler.send_signal(signal.SIGSTOP)
        time.sleep(STOP_TIME)
        previous, size = size, journal_size(c)
        if size == previous:
            continue
        if stored_records(c, prefix):
            return True
        if stored_records(c, "accepted/"):
            return False
    return False


def journal_size(c):
    return sum(path.stat().st_size for path in (c.dir / "journal").rglob("*"))
