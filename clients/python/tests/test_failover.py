"""Kills the leader while a client uses it. No other test can use the cluster afterwards."""

import os
import signal
import threading
import unittest
from concurrent.futures import Future
from unittest import mock

from support import CA, TIMEOUT, TOKEN, URLS, Gate, batch, eventually, get, spec, stdout

from perigee import Client
from perigee._reattach import Execution, Try


class FailoverTest(unittest.TestCase):
    def test_nothing_is_lost_or_repeated(self):
        gate = Gate()
        job = batch(f"seq 1 1000; {gate.wait}; echo late >&2; seq 1001 2000")
        leader = get(URLS[0] + "/v1/scheduler")["leader"]
        pid = int(os.environ["TEST_SCHEDULER_PIDS"].split(",")[URLS.index(leader)])
        urls = sorted(URLS, key=lambda url: url != leader)
        writer, reader, listener, worker = (Client(urls, token=TOKEN, ca_file=CA) for _ in range(4))

        messages, result = [], Future()
        log = mock.Mock(info=lambda text, *args: messages.append(text % args))
        current = Try("perigee", "dag", "task", "run", -1, try_number=1, max_tries=0, retries=0, dag_run_start="noon")
        operator = Execution(worker, batch(f"echo before; {gate.wait}; echo after"), current, log)
        threading.Thread(target=lambda: result.set_result(operator.run({}, {})), daemon=True).start()
        eventually(lambda: "before" in messages)

        events = listener.events(job=job)
        start = events.last_id
        first = writer.start_run(job)
        run_log, job_log = reader.logs(job, first.id, follow=True), reader.logs(job, follow=True)
        run_lines, job_lines = read_until(run_log, "1000"), read_until(job_log, "1000")
        seen = [next(events)]

        os.kill(pid, signal.SIGKILL)
        gate.open()
        second = writer.start_run(job)
        self.assertEqual(writer.deploy(spec("true")).state, "succeeded")

        self.assertEqual([result.result(TIMEOUT).id], [run.id for run in worker.runs(operator.job)])
        self.assertEqual([m for m in messages if m in ("before", "after")], ["before", "after"])

        numbers = [str(n) for n in range(1, 2001)]
        run_lines += run_log
        self.assertEqual(stdout(run_lines), numbers)
        self.assertEqual([line.text for line in run_lines if line.stream == "stderr"], ["late"])
        job_lines += read_until(job_log, "2000") + read_until(job_log, "2000")
        for run in (first, second):
            self.assertEqual(writer.wait_for_run(job, run.id).attempts, 1)
            self.assertEqual(stdout(line for line in job_lines if line.run == run.id), numbers)
        self.assertEqual([run.id for run in writer.runs(job)], [second.id, first.id])

        while sum(event.type == "dev.perigee.run.succeeded" for event in seen) < 2:
            seen.append(next(events))
        events.close()
        recorded = [event.id for event in listener.events(job=job, after=start, follow=False)]
        self.assertEqual([event.id for event in seen], recorded[: len(seen)])


def read_until(log, text):
    lines = [next(log)]
    while lines[-1].text != text:
        lines.append(next(log))
    return lines
