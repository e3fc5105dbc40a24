"""Time limits of calls."""

from __future__ import annotations

import math
import time

# How long the requests of a call with a timeout of 0 may take together, in seconds.
_SINGLE_CHECK = 10.0


class Deadline:
    """The end of a call that begins now. All its requests, retries and waits share it. Times are monotonic."""

    def __init__(self, timeout: float | None) -> None:
        self.timeout = timeout
        self.end = math.inf if timeout is None else time.monotonic() + timeout
        """No retry or wait lasts beyond this."""
        self.cutoff = self.end if timeout is None or timeout > 0 else time.monotonic() + _SINGLE_CHECK
        """No request lasts beyond this. It is later than end only for a timeout of 0, which means "do not wait"."""

    @property
    def remaining(self) -> float:
        return max(self.end - time.monotonic(), 0)

    @property
    def has_passed(self) -> bool:
        return self.remaining == 0


NEVER = Deadline(None)
