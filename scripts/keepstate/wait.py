"""Waiting for conditions."""

import contextlib
import sys
import time

TIMEOUT = 180  # seconds


def wait(description, condition, interval=0.2):
    """Returns the first true result of condition. A refused connection or a failed request counts as false."""
    deadline = time.monotonic() + TIMEOUT
    while time.monotonic() < deadline:
        with contextlib.suppress(OSError):
            if result := condition():
                return result
        time.sleep(interval)
    sys.exit(f"timed out waiting until {description}")
