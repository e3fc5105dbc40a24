"""The bodies of requests and responses, with the field names of the OpenAPI document.

Annotations are evaluated at run time, so they must be valid in Python 3.9.
"""

from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, Literal, Optional

RunState = Literal["waiting", "active", "succeeded", "failed", "cancelled", "skipped", "missed"]
DeployState = Literal["in_progress", "rolling_back", "succeeded", "failed", "rolled_back", "cancelled", "superseded"]
OutcomeState = Literal[
    "in_progress", "succeeded", "deferred", "failed", "paused", "rolled_back", "cancelled", "superseded"
]


@dataclass(frozen=True)
class RunResources:
    """The amounts that a run requests in place of its job's. Sizes have a unit, as in "8GiB"."""

    cpus: Optional[float] = None
    memory: Optional[str] = None
    disk: Optional[str] = None
    gpus: Optional[int] = None


@dataclass(frozen=True)
class Run:
    """A run of a batch job, a cron job or a workflow."""

    job: str
    id: str
    state: RunState
    deploy: int
    attempts: int
    created_at: datetime
    started_at: Optional[datetime] = None
    ended_at: Optional[datetime] = None
    reason: str = ""
    group: str = ""
    task: str = ""
    """The ID of the latest attempt's task."""
    parameters: dict[str, str] = field(default_factory=dict)
    env: dict[str, str] = field(default_factory=dict)
    values: dict[str, str] = field(default_factory=dict)
    """The values that the task wrote to $PERIGEE_VALUES."""
    archived: bool = False
    """True if the run is only in history."""
    resources: Optional[RunResources] = None
    exit_code: Optional[int] = field(default=None, compare=False, metadata={"source": "Task"})
    """The exit code of a finished run's last attempt, from get_run and wait_for_run. None means unknown: runs() does
    not read it, and a workflow or a run that never started has none."""
    outputs_lost: bool = False
    """True if a command of the run succeeded, but its outputs were not uploaded."""

    @property
    def finished(self) -> bool:
        return self.state not in ("waiting", "active")


@dataclass(frozen=True)
class Task:
    state: str
    message: str = ""
    not_before: Optional[datetime] = None
    exit_code: Optional[int] = None


@dataclass(frozen=True)
class TaskProgress:
    name: str
    job: str
    state: str
    reason: str = ""
    run: str = ""


@dataclass(frozen=True)
class WorkflowRun:
    tasks: list[TaskProgress] = field(default_factory=list, metadata={"required": True})


@dataclass(frozen=True)
class Rollout:
    """The progress of a service's deploy."""

    step: int
    steps: int
    paused: bool = False
    failed: str = ""
    """Why the deploy has failed, while it waits for a user's decision."""
    held: str = ""
    """Set while the job is paused."""


@dataclass(frozen=True)
class BeforeRun:
    """The run of a service's update.before."""

    state: str


@dataclass(frozen=True)
class Deploy:
    """A deploy of a job."""

    job: str
    number: int
    state: DeployState
    instances: int
    updated: int
    """How many instances run the new spec and are ready."""
    created_at: datetime
    ended_at: Optional[datetime] = None
    reason: str = ""
    message: str = ""
    rollout: Optional[Rollout] = None
    before: Optional[BeforeRun] = None

    @property
    def finished(self) -> bool:
        return self.state not in ("in_progress", "rolling_back")


@dataclass(frozen=True)
class EventData:
    """The subject of an event. Its type decides which fields are set."""

    job: str = ""
    deploy: Optional[int] = None
    instance: Optional[int] = None
    run: str = ""
    task: str = ""
    attempt: Optional[int] = None
    agent: str = ""
    host: str = ""
    ports: list[int] = field(default_factory=list)
    object: str = ""
    state: str = ""
    reason: str = ""
    message: str = ""
    exit_code: Optional[int] = None
    actor: str = ""
    audit: Optional[dict[str, Any]] = None
    resources: Optional[RunResources] = None


@dataclass(frozen=True)
class Event:
    """A CloudEvent, with a type such as dev.perigee.run.failed."""

    id: str
    type: str
    source: str
    time: datetime
    data: EventData
    subject: str = ""


@dataclass(frozen=True)
class ProblemField:
    """One mistake in a request, at a location such as body.spec.command."""

    message: str
    location: str = ""
    value: Any = None
    unknown: bool = False


@dataclass(frozen=True)
class Scheduler:
    version: str


@dataclass(frozen=True)
class ProblemDetails:
    title: str
    type: str = ""
    detail: str = ""
    errors: list[ProblemField] = field(default_factory=list)
    deploy: Optional[Deploy] = None
    copying: list[dict[str, Any]] = field(default_factory=list)


@dataclass(frozen=True)
class DeployRequest:
    spec: dict[str, Any]
    message: str = ""
    replace: bool = False


@dataclass(frozen=True)
class Scaling:
    """The outcome of a spec that needed no deploy."""

    state: DeployState
    reason: str = ""


@dataclass(frozen=True)
class Outcome:
    """The result of a change of a job, which the scheduler decides."""

    state: OutcomeState
    url: str
    reason: str = ""
    deploy: int = 0
    """The number of the deploy that decides it, or 0 if only the instances do."""


@dataclass(frozen=True)
class WrittenDeploy(Deploy):
    changed: bool = False
    warnings: list[str] = field(default_factory=list)
    failures: list[str] = field(default_factory=list)
    scaling: Optional[Scaling] = None
    outcome: Outcome = field(default=Outcome("in_progress", ""), metadata={"required": True})


@dataclass(frozen=True)
class Counts:
    starting: int
    running: int
    ready: int
    stopping: int
    unreachable: int
    failing: int = 0


@dataclass(frozen=True)
class PendingReason:
    """Why the tasks of a deploy have no agent."""

    deploy: int
    summary: str


@dataclass(frozen=True)
class Job:
    """A job and the counts of its tasks."""

    job: str
    kind: str
    state: str
    deploy: int
    """The number of the current deploy."""
    instances: int
    tasks: Counts
    paused: bool = False
    scaling: Optional[Scaling] = None
    spec: dict[str, Any] = field(default_factory=dict)
    """The spec of the current deploy, with defaults filled in."""
    pending: list[PendingReason] = field(default_factory=list)


@dataclass(frozen=True)
class NewRun:
    parameters: Optional[dict[str, str]] = None
    env: Optional[dict[str, str]] = None
    group: str = ""
    priority: Optional[int] = None
    retries: Optional[int] = None
    deploy: Optional[int] = None
    resources: Optional[RunResources] = None


@dataclass(frozen=True)
class StartRuns:
    runs: list[NewRun]


@dataclass(frozen=True)
class CancelRuns:
    group: str
    reason: str = ""


@dataclass(frozen=True)
class Written:
    changed: bool
    runs: list[str] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)


@dataclass(frozen=True)
class RunPage:
    items: list[Run] = field(default_factory=list, metadata={"required": True})
    next: str = ""


@dataclass(frozen=True)
class LiveRunPage(RunPage):
    older: str = ""


@dataclass(frozen=True)
class JobLogLine:
    task: str
    place: str
    line: str
    stream: str = ""
    time: Optional[datetime] = None
    instance: Optional[int] = None
    run: str = ""
    partial: bool = False
    missing: int = 0
    note: str = ""
    ended: bool = False
