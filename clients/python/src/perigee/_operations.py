"""The operations that the client uses. A test compares them with the scheduler's OpenAPI document."""

from dataclasses import dataclass
from typing import Generic, Optional, TypeVar

from . import _models as m

T = TypeVar("T")


@dataclass(frozen=True)
class Operation(Generic[T]):
    """The transport sends nothing that is not declared here."""

    method: str
    path: str
    response: type[T]
    """The type of the body, or of each item of a stream."""
    query: tuple[str, ...] = ()
    body: Optional[type] = None

    @property
    def is_write(self) -> bool:
        return self.method != "GET"


_JOB = "/v1/jobs/{team}/{stage}/{name}"

GET_SCHEDULER = Operation("GET", "/v1/scheduler", m.Scheduler)
GET_JOB = Operation("GET", _JOB, m.Job, ("min_index",))
REMOVE_JOB = Operation("DELETE", _JOB, m.Written)
START_DEPLOY = Operation("POST", _JOB + "/deploys", m.WrittenDeploy, body=m.DeployRequest)
GET_DEPLOY = Operation("GET", _JOB + "/deploys/{number}", m.Deploy, ("min_index",))
GET_OUTCOME = Operation("GET", _JOB + "/outcomes/{outcome}", m.Outcome, ("min_index",))
START_RUNS = Operation("POST", _JOB + "/runs", m.Written, body=m.StartRuns)
GET_RUN = Operation("GET", _JOB + "/runs/{run}", m.Run, ("min_index",))
GET_WORKFLOW_RUN = Operation("GET", _JOB + "/workflow-runs/{run}", m.WorkflowRun, ("min_index",))
GET_TASK = Operation("GET", "/v1/tasks/{task}", m.Task, ("min_index",))
CANCEL_RUN = Operation("DELETE", _JOB + "/runs/{run}", m.Written)
CANCEL_GROUP = Operation("POST", _JOB + "/run-groups/cancel", m.Written, body=m.CancelRuns)
LIST_RUNS = Operation("GET", _JOB + "/runs", m.LiveRunPage, ("min_index", "limit", "cursor", "group", "state"))
LIST_PAST_RUNS = Operation("GET", "/v1/history/runs", m.RunPage, ("job", "limit", "cursor", "group", "state"))
READ_LOG = Operation("GET", _JOB + "/log", m.JobLogLine, ("min_index", "run", "process", "from", "after", "follow"))
FOLLOW_EVENTS = Operation("GET", "/v1/events", m.Event, ("after", "team", "job", "type"))

# Headers of requests that write.
ACTOR = "X-Perigee-Actor"
IDEMPOTENCY_KEY = "Idempotency-Key"

# Headers of responses.
INDEX = "X-Perigee-Index"
ROLE = "X-Perigee-Role"
VERSION = "X-Perigee-Version"
BACKLOG_END = "X-Perigee-Backlog-End"


def job_path(job: str, **more: str) -> dict[str, str]:
    """Returns the path parameters of an operation on a job."""
    if not isinstance(job, str):
        raise TypeError(f"the job is {job!r}: pass a string of the form team/stage/name")
    parts = job.split("/")
    if len(parts) != 3 or not all(parts):
        raise ValueError(f"{job!r} is not a job: write it as team/stage/name")
    return {"team": parts[0], "stage": parts[1], "name": parts[2], **more}
