"""Reports a run in the log of an Airflow task: its output, and why it waits. This module does not import Airflow."""

from __future__ import annotations

import logging
import time

from . import _operations as ops
from ._client import Client
from ._deadline import NEVER, Deadline
from ._errors import Error, Problem
from ._logs import LogReader
from ._models import Run
from ._transport import Request, Retry, backoff
from ._waiting import WaitExplainer

# How long the log of a run that has ended is retried, in seconds.
_LOG_PATIENCE = 10
# The interval between two checks whether a run has started grows to this, in seconds.
_MAX_POLL_INTERVAL = 2
# The interval between two explanations grows to this, in seconds.
_MAX_EXPLAIN_INTERVAL = 10


class Follower:
    """Follows one run. A log or an explanation that is unavailable never changes the task's result."""

    def __init__(self, client: Client, run: Run, log: logging.Logger) -> None:
        self.run = run
        self.wait_reason = ""
        """Why the run was waiting when it was last checked, or ""."""
        self._transport = client._transport
        self._log = log
        self._reader = LogReader(self._transport, run.job, retry=Retry.NONE, on_idle=self._report_wait)
        self._next_explanation = Deadline(0)
        self._explanations = 0

    def follow(self) -> None:
        """Returns when the run has ended, or when it turns out to have no log that can be read."""
        run, polls = self.run, 0
        while not run.finished and not run.started_at:
            self._report_wait()
            time.sleep(min(backoff(polls), _MAX_POLL_INTERVAL))
            polls += 1
            run = self._refresh()
        self.wait_reason = ""
        self.copy_log(run)

    def copy_log(self, run: Run) -> None:
        """Copies the lines that have not been copied yet, until the run has ended."""
        failures, patience = 0, NEVER
        while True:
            try:
                for line in self._reader.read_run(run, follow=True):
                    failures, self.wait_reason = 0, ""
                    self._log.info("%s" if line.stream == "stdout" else f"[{line.stream}] %s", line.text)
                return
            except Error as error:
                if isinstance(error, Problem) or patience.has_passed:
                    self._log.warning("The log of run %s cannot be read: %s", run.id, error)
                    return
                if not failures:
                    self._log.warning("The log of run %s is unavailable, and will be retried: %s", run.id, error)
            self._report_wait()
            time.sleep(min(backoff(failures), patience.remaining))
            failures += 1
            run = self._refresh()
            if run.finished and patience is NEVER:
                patience = Deadline(min(_LOG_PATIENCE, self._transport.patience))

    def _refresh(self) -> Run:
        request = Request(ops.GET_RUN, ops.job_path(self.run.job, run=self.run.id))
        return self._transport.call(request, retry=Retry.ENDLESS)

    def _report_wait(self) -> None:
        """Logs why the run waits, if the reason is new."""
        if not self._next_explanation.has_passed:
            return
        self._next_explanation = Deadline(min(self._explanations / 2, _MAX_EXPLAIN_INTERVAL))
        self._explanations += 1
        try:
            reason = WaitExplainer(self._transport).explain(self.run.job, self.run.id)
        except Error:
            return  # the requests for the run itself report an outage
        is_new, self.wait_reason = reason != self.wait_reason, reason
        if reason and is_new:
            self._log.info("Run %s is waiting: %s", self.run.id, reason)
