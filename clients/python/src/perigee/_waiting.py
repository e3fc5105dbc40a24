"""Why a run is waiting, from the same fields that `perigee explain` shows."""

from __future__ import annotations

from typing import TypeVar

from . import _operations as ops
from ._deadline import Deadline
from ._models import Run
from ._transport import Request, Retry, Transport

T = TypeVar("T")

# How long all requests for one explanation may take, in seconds. The copying of the run's log pauses meanwhile.
_TIMEOUT = 10
# The number of a workflow's tasks that are explained.
_MAX_TASKS = 3


class WaitExplainer:
    """Explains one moment. It retries no request, since its caller asks again."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport
        self._deadline = Deadline(_TIMEOUT)

    def explain(self, job: str, run_id: str) -> str:
        """Returns "" if the run is running or has ended."""
        run = self._get(ops.GET_RUN, ops.job_path(job, run=run_id))
        if run.finished:
            return ""
        if run.state == "waiting" and run.reason:
            return run.reason
        return self._explain_task(run) if run.task else self._explain_workflow(run)

    def _explain_task(self, run: Run) -> str:
        task = self._get(ops.GET_TASK, {"task": run.task})
        if task.state != "pending":
            return ""
        job = self._get(ops.GET_JOB, ops.job_path(run.job))
        if job.paused:
            return "the job is paused"
        reasons = [pending.summary for pending in job.pending if pending.deploy == run.deploy]
        if not reasons and task.not_before:
            return f"its next attempt is delayed until {task.not_before.isoformat(timespec='seconds')}"
        return "; ".join(reasons) or task.message

    def _explain_workflow(self, run: Run) -> str:
        if self._get(ops.GET_JOB, ops.job_path(run.job)).kind != "workflow":
            return run.reason
        reasons: list[str] = []
        for task in self._get(ops.GET_WORKFLOW_RUN, ops.job_path(run.job, run=run.id)).tasks:
            reason = task.reason if task.state == "waiting" else ""
            if task.state == "running" and task.run:
                reason = self.explain(task.job, task.run)
            if reason:
                reasons.append(f"task {task.name}: {reason}")
            if len(reasons) == _MAX_TASKS:
                break
        return "; ".join(reasons)

    def _get(self, operation: ops.Operation[T], path: dict[str, str]) -> T:
        return self._transport.call(Request(operation, path), self._deadline, Retry.NONE)
