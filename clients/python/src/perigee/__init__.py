"""A client for Perigee's HTTP API. The operator for Airflow is in perigee.airflow."""

from ._client import Client
from ._errors import DeployFailed, Error, InvalidSignature, Problem, RunFailed, Timeout, Unavailable
from ._events import Events
from ._logs import LogLine
from ._models import Deploy, DeployState, Event, EventData, Job, ProblemField, Rollout, Run, RunResources, RunState
from ._version import __version__ as __version__
from ._webhooks import verify_webhook

__all__ = [
    "Client",
    "Deploy",
    "DeployFailed",
    "DeployState",
    "Error",
    "Event",
    "EventData",
    "Events",
    "InvalidSignature",
    "Job",
    "LogLine",
    "Problem",
    "ProblemField",
    "Rollout",
    "Run",
    "RunFailed",
    "RunResources",
    "RunState",
    "Timeout",
    "Unavailable",
    "verify_webhook",
]
