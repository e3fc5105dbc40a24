"""The client's methods."""

from __future__ import annotations

import os
import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from datetime import datetime
from typing import Any, Callable, TypeVar

from . import _operations as ops
from ._codec import as_text
from ._errors import DeployFailed, Error, Problem, RunFailed, Timeout, Unavailable
from ._events import Events
from ._logs import LogLine, LogReader
from ._models import (
    CancelRuns,
    Deploy,
    DeployRequest,
    Job,
    NewRun,
    Run,
    RunPage,
    RunResources,
    RunState,
    Scaling,
    StartRuns,
    WrittenDeploy,
)
from ._transport import NEVER, Request, Transport, log

T = TypeVar("T")


class Client:
    """A client of one cluster. Threads may share it. Jobs are named team/stage/name, and durations are in seconds.

    Args:
        urls: The schedulers of the cluster, as a list or separated by commas. The token is sent only to these.
        token: A token, or a JWT from an OpenID Connect issuer.
        token_file: A file with the token, which is read for each request so that it can be renewed. token takes
            precedence.
        ca_file: A file with the CA certificates to trust instead of the system's.
        actor: The name of the caller in events and the audit log.
        patience: How long a request is retried before it raises Unavailable. Waits and followed streams keep
            reconnecting for as long as it takes.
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
            raise Error("PERIGEE_API is not set: set it to a scheduler's URL or, in a job, add identity: {api: true}")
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
        spec: Mapping[str, Any],
        *,
        message: str = "",
        supersede: bool = False,
        wait: bool = True,
        timeout: float | None = None,
        idempotency_key: str = "",
    ) -> Deploy:
        """Deploys a spec and, by default, waits as wait_for_deploy does.

        spec has the form that `perigee render FILE -o json` prints. If the job already has this spec, this returns its
        current deploy. It does so too if only the number of instances differs. In both cases it first waits for the
        instances, and raises DeployFailed if they keep failing or miss update.deadline.

        With supersede, a deploy in progress is replaced instead of causing a Problem.
        """
        body = DeployRequest(dict(spec), message, supersede)
        request = Request(ops.START_DEPLOY, ops.job_path(spec.get("job", "")), {}, body, idempotency_key)
        status, deploy = self._transport.call_with_status(request)
        _warn(deploy.warnings)
        # Older schedulers do not report whether a job is ready despite its failed deploy.
        if deploy.failures or (deploy.failures is None and deploy.state == "failed"):
            raise DeployFailed(deploy, "; ".join(deploy.failures or [deploy.reason]))
        has_begun = status == 201
        if not wait:
            return deploy
        if has_begun or not deploy.finished:
            return self.wait_for_deploy(deploy.job, deploy.number, timeout=timeout)
        is_scaling = deploy.scaling is not None and deploy.scaling.state == "in_progress"
        return self._wait_for_instances(deploy, timeout) if deploy.changed or is_scaling else deploy

    def _wait_for_instances(self, deploy: WrittenDeploy, timeout: float | None) -> Deploy:
        """Waits for the outcome of a spec that needed no deploy, and for surplus tasks to stop."""
        name, wanted = deploy.job, deploy.instances

        def is_decided(job: Job, scaling: Scaling) -> bool:
            if scaling.state in ("failed", "superseded"):
                raise DeployFailed(deploy, f"{name} is scaled, but {scaling.reason}: `perigee explain {name}` says why")
            return scaling.state == "succeeded" and job.tasks.placed <= job.instances

        def is_settled(job: Job) -> bool:
            if job.kind != "service" or job.tasks.ready == job.tasks.placed == job.instances == wanted:
                return job.scaling is None or is_decided(job, job.scaling)
            if deploy.changed and job.instances != wanted:
                raise DeployFailed(deploy, f"{name} was scaled to {job.instances} meanwhile")
            if deploy.before and deploy.before.state != "succeeded":
                raise DeployFailed(deploy, f"{name} is scaled, but no instance starts until update.before succeeds")
            if job.paused and job.tasks.ready < wanted:
                log.warning("the new instances of %s start when the job is resumed", name)
                return True
            if job.scaling:
                return is_decided(job, job.scaling)
            if job.tasks.failing and job.tasks.ready < wanted:  # older schedulers report no outcome
                count = f"{job.tasks.failing} of {wanted} instances keep failing"
                raise DeployFailed(deploy, f"{name} is scaled, but {count}: `perigee explain {name}` says why")
            return False

        job = self._poll(Request(ops.GET_JOB, ops.job_path(name)), is_settled, timeout, f"the scaling of {name}")
        return replace(deploy, updated=job.tasks.ready)

    def wait_for_deploy(self, job: str, number: int, *, timeout: float | None = None) -> Deploy:
        """Waits until a deploy has succeeded, or raises DeployFailed or Timeout.

        The deploy of a paused job starts only when the job is resumed, so it is returned while still in progress.
        """

        def is_settled(d: Deploy) -> bool:
            return d.finished or bool(d.rollout and (d.rollout.failed or d.rollout.held == "first"))

        request = Request(ops.GET_DEPLOY, ops.job_path(job, number=str(number)))
        deploy = self._poll(request, is_settled, timeout, f"deploy {number} of {job}")
        if deploy.state == "succeeded":
            return deploy
        if deploy.finished:
            raise DeployFailed(deploy, deploy.reason)
        if deploy.rollout and deploy.rollout.failed:
            raise DeployFailed(deploy, deploy.rollout.failed)
        log.warning("deploy %d of %s starts when the job is resumed", number, job)
        return deploy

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

        In parameters and env, dates are sent in ISO 8601, and other values that are not strings as JSON. Calls with
        the same idempotency_key start only one run, even from different processes.
        """
        own = RunResources(cpus, memory, disk, gpus)
        resources = own if own != RunResources() else None
        run = NewRun(_as_texts(parameters), _as_texts(env), group, priority, retries, deploy, resources)
        request = Request(ops.START_RUNS, ops.job_path(job), {}, StartRuns([run]), idempotency_key)
        written = self._transport.call(request)
        _warn(written.warnings)
        try:
            return self.get_run(job, written.runs[0])
        except Unavailable as error:
            raise Unavailable(f"run {written.runs[0]} of {job} has started, but then {error}") from error

    def get_run(self, job: str, run: str) -> Run:
        """Returns a run by its ID, also from history."""
        return self._transport.call(Request(ops.GET_RUN, ops.job_path(job, run=run)))

    def wait_for_run(self, job: str, run: str, *, timeout: float | None = None, check: bool = True) -> Run:
        """Waits until a run has ended, or raises Timeout. With check, it raises RunFailed unless the run succeeded."""
        request = Request(ops.GET_RUN, ops.job_path(job, run=run))
        ended = self._poll(request, lambda r: r.finished, timeout, f"run {run} of {job}")
        if check and ended.state != "succeeded":
            raise RunFailed(ended)
        return ended

    def cancel_run(self, job: str, run: str) -> None:
        """Cancels a run unless it has ended, without waiting for it to stop. A second call kills its task at once."""
        try:
            self._transport.call(Request(ops.CANCEL_RUN, ops.job_path(job, run=run)))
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
        run: str | None = None,
        *,
        follow: bool = False,
        since: datetime | None = None,
        process: str = "",
    ) -> Iterator[LogLine]:
        """Yields the log of a job's tasks, or of all attempts of one run.

        The lines of each stream are in order. Streams and tasks are merged by times with a resolution of 0.1 s, so
        lines of stdout and stderr that are closer than that may be swapped. A note replaces lines that were rotated
        away.

        With follow, it continues until the run has ended, or until the job is removed. After a lost connection or a
        failover, it resumes without losing or repeating a line. process selects a sidecar or hook; an unknown one
        raises a Problem.
        """
        reader = self._log_reader(job, process, since)
        return reader.read_job(follow) if run is None else reader.read_run(self.get_run(job, run), follow)

    def events(
        self, *, team: str = "", job: str = "", types: str | Sequence[str] = (), after: str = "", follow: bool = True
    ) -> Events:
        """Returns the events that happen from now on, or those after the event with the ID `after`.

        job is a pattern such as web/prod/*, and types are patterns such as run.*. Without follow, the iterator ends
        after the events that have already happened.
        """
        filters = {"team": team, "job": job, "type": types if isinstance(types, str) else ",".join(types)}
        return Events(self._transport, filters, after, follow)

    def _log_reader(self, job: str, process: str = "", since: datetime | None = None) -> LogReader:
        return LogReader(self._transport, job, process, since)

    def _poll(self, request: Request[T], is_done: Callable[[T], bool], timeout: float | None, subject: str) -> T:
        start = time.monotonic()
        deadline = NEVER if timeout is None else start + timeout
        while True:
            try:
                state = self._transport.call(request, deadline)
            except Unavailable as error:
                raise Timeout(f"the state of {subject} is unknown after {timeout}s: {error}") from error
            if is_done(state):
                return state
            now = time.monotonic()
            if now >= deadline:
                raise Timeout(f"{subject} has not ended after {timeout}s; it continues")
            time.sleep(min(0.05 + (now - start) / 10, 2, deadline - now))


def _as_texts(values: Mapping[str, object] | None) -> dict[str, str] | None:
    return {name: as_text(name, value) for name, value in values.items()} if values else None


def _warn(warnings: Sequence[str]) -> None:
    for warning in warnings:
        log.warning("%s", warning)
