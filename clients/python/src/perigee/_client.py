"""The client's methods."""

from __future__ import annotations

import os
import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from datetime import datetime
from typing import Any, Callable, TypeVar

from . import _operations as ops
from ._deadline import NEVER, Deadline
from ._errors import DeployFailed, Error, Problem, RunFailed, Timeout, Unavailable
from ._events import Events
from ._logs import LogLine, LogReader
from ._models import (
    CancelRuns,
    Deploy,
    DeployRequest,
    Job,
    NewRun,
    Outcome,
    Run,
    RunPage,
    RunResources,
    RunState,
    StartRuns,
)
from ._transport import Request, Retry, Transport, log
from ._values import as_texts

T = TypeVar("T")

# The intervals between the requests of a wait, in seconds.
_MIN_POLL_INTERVAL = 0.05
_MAX_POLL_INTERVAL = 2.0


class Client:
    """A client of one cluster. Threads may share it. Jobs are named team/stage/name, and durations are in seconds.

    A method's timeout limits the whole call, with its requests and retries. With 0, deploy and the waits check once,
    which may take up to 10 seconds. Only the system's lookup of a host name cannot be interrupted.

    Args:
        urls: The schedulers of the cluster, as a list or separated by commas. The token is sent only to these.
        token: A token, or a JWT from an OpenID Connect issuer.
        token_file: A file with the token, which is read for each request so that it can be renewed. token takes
            precedence.
        ca_file: A file with the CA certificates to trust instead of the system's.
        actor: The name of the caller in events and the audit log.
        patience: How long a request may take with its retries before it raises Unavailable. With 0, each scheduler is
            tried once. Waits and followed streams keep reconnecting until their timeout.
    """

    def __init__(
        self,
        urls: str | Sequence[str],
        *,
        token: str | None = None,
        token_file: str | os.PathLike[str] | None = None,
        ca_file: str | os.PathLike[str] | None = None,
        actor: str = "",
        patience: float = 60,
    ) -> None:
        urls = urls.split(",") if isinstance(urls, str) else urls
        self._transport = Transport(
            urls, token=token, token_file=token_file, ca_file=ca_file, actor=actor, patience=patience
        )

    @classmethod
    def from_env(cls, *, actor: str = "", patience: float = 60) -> Client:
        """Returns a client for PERIGEE_API, with PERIGEE_TOKEN or PERIGEE_TOKEN_FILE, and PERIGEE_CA."""
        env = os.environ
        if not env.get("PERIGEE_API"):
            raise Error(
                "PERIGEE_API is not set: set it to a scheduler's URL or, in a job, add identity: {api: true}. "
                "This client does not read the contexts of `perigee login`"
            )
        return cls(
            env["PERIGEE_API"],
            token=env.get("PERIGEE_TOKEN"),
            token_file=env.get("PERIGEE_TOKEN_FILE"),
            ca_file=env.get("PERIGEE_CA"),
            actor=actor,
            patience=patience,
        )

    def deploy(
        self,
        spec: Mapping[str, Any] | Sequence[Mapping[str, Any]],
        *,
        message: str = "",
        supersede: bool = False,
        wait: bool = True,
        timeout: float | None = None,
        idempotency_key: str = "",
    ) -> Deploy:
        """Deploys a spec and, by default, waits as wait_for_deploy does.

        spec is an item of the list that `perigee render FILE -o json` prints, or such a list with a single item. If the
        job already has this spec, this returns its current deploy. It does so too if only the number of instances
        differs. In both cases it first waits for the instances, and raises DeployFailed if they keep failing or miss
        update.deadline.

        With supersede, a deploy in progress is replaced instead of causing a Problem. A call that repeats an
        idempotency_key raises DeployFailed if the job has got another spec since, and names the deploy of that.
        """
        deadline = Deadline(timeout)
        spec = _single_spec(spec)
        body = DeployRequest(dict(spec), message, supersede)
        request = Request(ops.START_DEPLOY, ops.job_path(spec.get("job", "")), {}, body, idempotency_key)
        written = self._transport.call(request, deadline)
        _warn(written.warnings)
        outcome = written.outcome
        if outcome.state != "in_progress":
            return _check_outcome(written, outcome, written.warnings)
        if not wait:
            return written
        return self._wait_for_outcome(written.job, written.number, outcome.url.rpartition("/")[2], deadline)

    def wait_for_deploy(self, job: str, number: int | Deploy, *, timeout: float | None = None) -> Deploy:
        """Waits until a deploy has succeeded, or raises DeployFailed or Timeout.

        The deploy of a paused job starts only when the job is resumed, so it is returned while still in progress.
        """
        if isinstance(number, Deploy):
            _check_job(job, number)
            number = number.number
        return self._wait_for_outcome(job, number, f"deploy-{number}", Deadline(timeout))

    def _wait_for_outcome(self, job: str, number: int, name: str, deadline: Deadline) -> Deploy:
        """Waits until the scheduler has decided an outcome. number is the deploy that has the change's spec."""
        subject = f"deploy {number} of {job}" if name.startswith("deploy-") else f"the change of {job}"
        request = Request(ops.GET_OUTCOME, ops.job_path(job, outcome=name))
        outcome = self._poll(request, lambda o: o.state != "in_progress", deadline, subject)
        request_deploy = Request(ops.GET_DEPLOY, ops.job_path(job, number=str(number)))
        # A decided outcome is worth one more request, even if the time is up.
        deploy = self._poll(request_deploy, lambda _: True, Deadline(0) if deadline.has_passed else deadline, subject)
        return _check_outcome(deploy, outcome)

    def get_job(self, job: str) -> Job:
        """Returns a job with its spec."""
        return self._transport.call(Request(ops.GET_JOB, ops.job_path(job)))

    def remove_job(self, job: str) -> None:
        """Removes a job and stops its tasks, without waiting for them."""
        _warn(self._transport.call(Request(ops.REMOVE_JOB, ops.job_path(job))).warnings)

    def start_run(
        self,
        job: str,
        parameters: Mapping[str, object] | None = None,
        *,
        env: Mapping[str, object] | None = None,
        group: str = "",
        priority: int | None = None,
        retries: int | None = None,
        deploy: int | None = None,
        cpus: float | None = None,
        memory: str | None = None,
        disk: str | None = None,
        gpus: int | None = None,
        idempotency_key: str = "",
    ) -> Run:
        """Starts a run of a batch job, a cron job or a workflow. priority and retries override those of the job.

        cpus, memory, disk and gpus replace the job's resources, up to its resources.max. Sizes are like "8GiB".

        In parameters and env, None selects the job's default. Dates and times are sent in ISO 8601; paths, UUIDs and
        decimals as their text; enums as their values; and numbers, booleans, sequences, sets and mappings as JSON.

        Calls with the same idempotency_key start only one run, even from different processes.
        """
        own = RunResources(cpus, memory, disk, gpus)
        resources = own if own != RunResources() else None
        texts, variables = as_texts("parameters", parameters), as_texts("env", env)
        run = NewRun(texts or None, variables or None, group, priority, retries, deploy, resources)
        request = Request(ops.START_RUNS, ops.job_path(job), {}, StartRuns([run]), idempotency_key)
        written = self._transport.call(request)
        _warn(written.warnings)
        try:
            return self.get_run(job, written.runs[0])
        except Unavailable as error:
            raise Unavailable(f"run {written.runs[0]} of {job} has started, but then {error}") from error

    def get_run(self, job: str, run: str | Run) -> Run:
        """Returns the current state of a run, also from history."""
        return self._with_exit_code(self._transport.call(Request(ops.GET_RUN, _run_path(job, run))), NEVER)

    def _with_exit_code(self, run: Run, deadline: Deadline) -> Run:
        """Adds the exit code, which only the run's task has. The run's result does not depend on it."""
        if not run.finished or not run.task:
            return run
        try:
            task = self._transport.call(Request(ops.GET_TASK, {"task": run.task}), deadline, Retry.NONE)
        except Error as error:
            log.warning("the exit code of run %s of %s is unknown: %s", run.id, run.job, error)
            return run
        return replace(run, exit_code=task.exit_code)

    def wait_for_run(self, job: str, run: str | Run, *, timeout: float | None = None, check: bool = True) -> Run:
        """Waits until a run has ended, or raises Timeout. With check, it raises RunFailed unless the run succeeded."""
        deadline, path = Deadline(timeout), _run_path(job, run)
        ended = self._poll(Request(ops.GET_RUN, path), lambda r: r.finished, deadline, f"run {path['run']} of {job}")
        ended = self._with_exit_code(ended, deadline)
        if check and ended.state != "succeeded":
            raise RunFailed(ended)
        return ended

    def cancel_run(self, job: str, run: str | Run) -> None:
        """Cancels a run unless it has ended, without waiting for it to stop. A second call kills its task at once."""
        try:
            self._transport.call(Request(ops.CANCEL_RUN, _run_path(job, run)))
        except Problem as problem:
            if problem.status not in (404, 409) or not self.get_run(job, run).finished:
                raise

    def cancel_group(self, job: str, group: str, *, reason: str = "") -> None:
        """Cancels the unfinished runs of a group, without waiting for them to stop."""
        self._transport.call(Request(ops.CANCEL_GROUP, ops.job_path(job), {}, CancelRuns(group, reason)))

    def runs(self, job: str, *, group: str = "", state: RunState | None = None, archived: bool = True) -> Iterator[Run]:
        """Yields the runs of a job, newest first. With archived, those that are only in history follow."""
        filters = {"group": group, "state": state or "", "limit": "1000"}
        seen: set[str] = set()
        cursor = ""
        while True:
            live = self._transport.call(Request(ops.LIST_RUNS, ops.job_path(job), {**filters, "cursor": cursor}))
            seen.update(run.id for run in live.items)
            yield from live.items
            if not (cursor := live.next):
                break
        has_more = bool(archived and live.older and state not in ("waiting", "active"))
        while has_more:
            query = {**filters, "job": job, "cursor": cursor}
            past: RunPage = self._transport.call(Request(ops.LIST_PAST_RUNS, query=query))
            yield from (run for run in past.items if run.id not in seen)
            cursor, has_more = past.next, bool(past.next)

    def logs(
        self,
        job: str,
        run: str | Run | None = None,
        *,
        follow: bool = False,
        since: datetime | None = None,
        process: str = "",
        timeout: float | None = None,
    ) -> Iterator[LogLine]:
        """Yields the log of a job's tasks, or of all attempts of one run.

        The lines of each stream are in order. Streams and tasks are merged by times with a resolution of 0.1 s, so
        lines of stdout and stderr that are closer than that may be swapped. A note replaces lines that were rotated
        away.

        With follow, it continues until the run has ended, or until the job is removed. After a lost connection or a
        failover, it resumes without losing or repeating a line. process selects a sidecar or hook; an unknown one
        raises a Problem. If the log has not ended timeout seconds after this call, the iterator raises Timeout.
        """
        deadline = Deadline(timeout)
        reader = LogReader(self._transport, job, process, since, deadline=deadline)
        if run is None:
            return reader.read_job(follow)
        return reader.read_run(self._transport.call(Request(ops.GET_RUN, _run_path(job, run)), deadline), follow)

    def events(
        self, *, team: str = "", job: str = "", types: str | Sequence[str] = (), after: str = "", follow: bool = True
    ) -> Events:
        """Returns the events that happen from now on, or those after the event with the ID `after`.

        job is a pattern such as web/prod/*, and types are patterns such as run.*. Without follow, the iterator ends
        after the events that have already happened, and by default begins with the oldest that the scheduler has.
        """
        filters = {"team": team, "job": job, "type": types if isinstance(types, str) else ",".join(types)}
        return Events(self._transport, filters, after, follow)

    def _poll(self, request: Request[T], is_done: Callable[[T], bool], deadline: Deadline, subject: str) -> T:
        start, seen_at = time.monotonic(), None
        while True:
            try:
                state = self._transport.call(request, deadline, Retry.ENDLESS)
            except Unavailable as error:
                if seen_at is not None and deadline.end - seen_at <= _MAX_POLL_INTERVAL:
                    break  # the last request had too little time
                raise Timeout(f"the state of {subject} is unknown after {deadline.timeout}s: {error}") from error
            if is_done(state):
                return state
            seen_at = time.monotonic()
            # The intervals shrink before the deadline, so that an end shortly before it is noticed.
            interval = min((seen_at - start) / 10, _MAX_POLL_INTERVAL, deadline.remaining / 2)
            time.sleep(min(max(interval, _MIN_POLL_INTERVAL), deadline.remaining))
            if deadline.has_passed:
                break
        raise Timeout(f"{subject} has not ended after {deadline.timeout}s; it continues")


def _check_outcome(deploy: Deploy, outcome: Outcome, reported: Sequence[str] = ()) -> Deploy:
    """Returns the deploy of a change that has worked, and otherwise raises DeployFailed."""
    if outcome.state not in ("succeeded", "deferred"):
        job = deploy.job
        reason = f"{job} has this spec, but {outcome.reason}: `perigee explain {job}` says why"
        if outcome.state == "superseded":
            reason = f"the change of {job} is superseded: {outcome.reason}"
        raise DeployFailed(deploy, outcome.reason if outcome.deploy else reason)
    if outcome.state == "deferred" and outcome.deploy:
        log.warning("deploy %d of %s starts when the job is resumed", deploy.number, deploy.job)
    elif not outcome.deploy and outcome.reason and outcome.reason not in reported:
        log.warning("%s", outcome.reason)
    return deploy


def _single_spec(spec: Mapping[str, Any] | Sequence[Mapping[str, Any]]) -> Mapping[str, Any]:
    if isinstance(spec, (list, tuple)):
        if len(spec) != 1:
            raise ValueError(f"the list has {len(spec)} specs, and deploy takes one: call it for each")
        spec = spec[0]
    if not isinstance(spec, Mapping):
        raise TypeError(f"the spec is of type {type(spec).__name__}: pass a dict, from `perigee render FILE -o json`")
    return spec


def _run_path(job: str, run: str | Run) -> dict[str, str]:
    if isinstance(run, Run):
        _check_job(job, run)
        run = run.id
    if not isinstance(run, str):
        raise TypeError(f"the run is {run!r}: pass a Run or its ID")
    return ops.job_path(job, run=run)


def _check_job(job: str, item: Run | Deploy) -> None:
    if item.job != job:
        raise ValueError(f"the {'run' if isinstance(item, Run) else 'deploy'} belongs to {item.job}, not to {job}")


def _warn(warnings: Sequence[str]) -> None:
    for warning in warnings:
        log.warning("%s", warning)
