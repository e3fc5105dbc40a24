"""Handles the items of a queue. On SIGTERM it finishes its current item, so a scale-down loses none."""

import os
import signal
import time
import urllib.request
from types import FrameType

stopping = False


def stop(_signal: int, _frame: "FrameType | None") -> None:
    global stopping
    stopping = True


def post(path: str) -> bytes:
    with urllib.request.urlopen(os.environ["BROKER"] + path, data=b"") as response:
        body: bytes = response.read()
    return body


signal.signal(signal.SIGTERM, stop)
while not stopping:
    item = post("/take")
    time.sleep(0.5)  # the work, or the wait for more
    if item:
        post("/done")
