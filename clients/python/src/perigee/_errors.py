"""The exceptions of the package. Invalid arguments raise ValueError or TypeError instead."""

from ._models import Deploy, ProblemDetails, Run


class Error(Exception):
    """The base class of the package's exceptions."""


class Problem(Error):
    """An error response (RFC 9457). Decide by status and type, such as urn:perigee:not-found."""

    def __init__(self, status: int, details: ProblemDetails) -> None:
        super().__init__(status, details)  # for pickle, which multiprocessing and Celery use
        self.status = status
        self.type = details.type
        self.detail = details.detail or details.title
        self.errors = details.errors
        self.deploy = details.deploy
        """The deploy in progress, if it caused a conflict."""

    def __str__(self) -> str:
        return self.detail + "".join(f"\n  {e.location or 'request'}: {e.message}" for e in self.errors)


class Unavailable(Error):
    """No scheduler served the request, despite retries. A write may still have taken effect."""


class Timeout(Error, TimeoutError):
    """The timeout of a call is over. The deploy or run continues."""


class RequestTimeout(Timeout, Unavailable):
    """The timeout of a call is over, and no scheduler has served its request. A write may still have taken effect."""


class Misconfigured(Error):
    """One URL does not lead to a trusted scheduler. Another URL may, but a retry would not help."""


class DeployFailed(Error):
    """A deploy has ended without success, or has failed and is paused, or the instances that it added fail."""

    def __init__(self, deploy: Deploy, reason: str) -> None:
        super().__init__(deploy, reason)
        self.deploy = deploy
        self.reason = reason

    def __str__(self) -> str:
        d = self.deploy
        if d.state == "succeeded":  # before the job was scaled
            return self.reason
        outcome = f"ended as {d.state}" if d.finished else "has failed, and is paused"
        return f"deploy {d.number} of {d.job} {outcome}" + (f": {self.reason}" if self.reason else "")


class RunFailed(Error):
    """A run has ended without success."""

    def __init__(self, run: Run) -> None:
        super().__init__(run)
        self.run = run

    def __str__(self) -> str:
        r = self.run
        return f"run {r.id} of {r.job} ended as {r.state}" + (f": {r.reason}" if r.reason else "")


class InvalidSignature(Error):
    """A webhook delivery is not authentic, or is too old."""
