"""Decides whether a try of an Airflow task starts a run, or reattaches to the run of an earlier try.

Airflow clears a task's XComs before each try, and a worker can crash before it has stored anything. So the run itself
records its task, in the name of its group. This module does not import Airflow.
"""

from __future__ import annotations

import hashlib
import json
import logging
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from ._client import Client
from ._errors import Error, RunFailed
from ._follow import Follower
from ._models import Run
from ._values import as_texts

# How long a try that has timed out waits for its run to stop, in seconds. The run's agent may be unreachable.
_STOP_TIMEOUT = 900


@dataclass(frozen=True)
class Try:
    """One try of a task instance."""

    conn_id: str
    dag_id: str
    task_id: str
    run_id: str
    map_index: int
    try_number: int
    max_tries: int
    """Clearing a task sets this to the number of its last try plus retries. A retry leaves it unchanged."""
    retries: int
    dag_run_start: str
    """Tells apart DAG runs that have the same ID, because one was deleted."""

    @property
    def is_retry(self) -> bool:
        return self.try_number > self.max_tries - self.retries + 1

    @property
    def group_prefix(self) -> str:
        """Identifies the task instance."""
        name = f"{self.dag_id}.{self.task_id}".encode()[:200].decode(errors="ignore")  # a group has at most 255 bytes
        return f"airflow:{name}:{_digest(self.conn_id, self.dag_id, self.task_id, self.run_id, self.map_index)}:"

    @property
    def group(self) -> str:
        """Identifies the tries of the task instance since it was last cleared."""
        return self.group_prefix + _digest(self.max_tries, self.retries, self.dag_run_start)


def _digest(*values: object) -> str:
    return hashlib.sha256(json.dumps(values, default=str).encode()).hexdigest()[:16]


@dataclass
class Execution:
    """Carries out one try."""

    client: Client
    job: str
    current: Try
    log: logging.Logger
    resources: Mapping[str, Any] = field(default_factory=dict)
    """Keyword arguments of start_run."""
    is_cancelled: bool = False
    _follower: Follower | None = None

    def run(self, parameters: Mapping[str, object], env: Mapping[str, object]) -> Run:
        """Returns the run when it has succeeded, or raises RunFailed."""
        parameters, env = as_texts("parameters", parameters), as_texts("env", env)
        # A first try does not depend on history, which may be unavailable.
        last = next(self.client.runs(self.job, group=self.current.group, archived=self.current.is_retry), None)
        if last and self.current.is_retry and (not last.finished or last.state == "succeeded"):
            if last.state == "active" and last.reason.startswith("cancelled by "):
                self.log.info("Waiting for run %s to stop before starting a new one: it was %s", last.id, last.reason)
            else:
                self.log.info("Reattaching to run %s of %s, which an earlier try has started", last.id, self.job)
            try:
                return self._follow(last)
            except RunFailed as failure:
                # A run stays active until its task has stopped, but it has its final reason from the cancellation on.
                was_stopping = failure.run.state == "cancelled" and failure.run.reason == last.reason
                if self.is_cancelled or not was_stopping:
                    raise
                self.log.info("Run %s was already being cancelled when this try began", last.id)
        if not last and self.current.try_number > 1:
            self._cancel_orphans()
        if self.is_cancelled:
            raise Error("Airflow has stopped the task before it started a run")
        run = self._start(last.id if last else "", parameters, env)
        if self.is_cancelled:  # while the request was in flight
            self.cancel()
        self.log.info("Started run %s of %s", run.id, self.job)
        return self._follow(run)

    def cancel(self) -> None:
        """Cancels the run. A signal handler calls this, so it must not log: the interrupted code may hold the lock."""
        self.is_cancelled = True
        self.client.cancel_group(self.job, self.current.group, reason="Airflow has stopped the task")

    def wait_until_stopped(self) -> None:
        """Waits for the cancelled run to end, so that a retry need not spend its own time on that."""
        if not self._follower:
            return
        run = self._follower.run
        if self._follower.wait_reason:
            self.log.info("Run %s was still waiting: %s", run.id, self._follower.wait_reason)
        self.log.info("Waiting for run %s to stop", run.id)
        try:
            self._follower.copy_log(self.client.wait_for_run(self.job, run.id, timeout=_STOP_TIMEOUT, check=False))
        except Error as error:
            self.log.warning("No longer waiting: %s", error)

    def _start(self, previous: str, parameters: Mapping[str, object], env: Mapping[str, object]) -> Run:
        size = sorted(self.resources.items())
        while True:
            # If a lagging standby has not listed the successor of previous, the key prevents a second one.
            key = "airflow-" + _digest(self.job, self.current.group, previous, dict(parameters), dict(env), *size)
            run = self.client.start_run(
                self.job, parameters, env=env, group=self.current.group, idempotency_key=key, **self.resources
            )
            if not run.archived:
                return run
            previous = run.id  # `airflow tasks test` has repeated an old try

    def _cancel_orphans(self) -> None:
        """Stops runs from before the task was cleared, whose workers have crashed."""
        for state in ("waiting", "active"):
            for run in self.client.runs(self.job, state=state):
                if run.group.startswith(self.current.group_prefix) and run.group != self.current.group:
                    self.log.info("Cancelling run %s, which was started before the task was cleared", run.id)
                    self.client.cancel_group(self.job, run.group, reason="the Airflow task was cleared")
                    self.client.wait_for_run(self.job, run.id, check=False)

    def _follow(self, run: Run) -> Run:
        self._follower = Follower(self.client, run, self.log)
        self._follower.follow()
        return self.client.wait_for_run(self.job, run.id)
