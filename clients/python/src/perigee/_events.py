"""The stream of events."""

from __future__ import annotations

import contextlib
import socket
import threading
from collections.abc import Iterator, Mapping
from http.client import HTTPResponse

from . import _operations as ops
from ._errors import Misconfigured, Problem
from ._http import CONNECTION_ERRORS, read_lines
from ._models import Event
from ._transport import Request, Retry, Transport, backoff, parse

# No event has this ID. The error response to it names the oldest position that the scheduler still has.
_UNKNOWN_ID = "none-0-0"
# A busy cluster may drop its oldest event between two requests.
_MAX_REWINDS = 10


class Events:
    """An iterator of events that resumes after lost connections and failovers. Close it, or use it in `with`.

    It raises a Problem with status 410 if the events after last_id are no longer kept.
    """

    def __init__(self, transport: Transport, filters: Mapping[str, str], after: str, follow: bool) -> None:
        self.last_id = after
        """The position in the stream. Pass it as `after` to continue in another process."""
        self._transport = transport
        self._filters = filters
        self._follow = follow
        self._must_rewind = not follow and not after
        self._closed = threading.Event()
        self._reading = threading.Lock()  # its holder owns the response
        transport.send(self._request(), self._begin)

    def _request(self) -> Request[Event]:
        return Request(ops.FOLLOW_EVENTS, query={**self._filters, "after": self.last_id})

    def _begin(self, response: HTTPResponse) -> None:
        self._response, self._lines = response, read_lines(response)
        # Only a shutdown of the socket interrupts a read in another thread, and a response exposes just its descriptor.
        self._socket = socket.fromfd(response.fileno(), socket.AF_INET, socket.SOCK_STREAM)
        self._backlog_end = response.headers.get(ops.BACKLOG_END)
        try:
            if response.headers.get_content_type() != "text/event-stream":
                raise Misconfigured(f"the response from {response.url} is not a stream of events")
            if not self.last_id:
                self._read()  # a stream begins with its position, without which it could not be resumed
        except BaseException:
            self._disconnect()
            raise

    def _disconnect(self) -> None:
        self._response.close()
        self._socket.close()

    def _read(self) -> Event | None:
        """Reads one message. A heartbeat has only an ID."""
        fields: dict[bytes, bytes] = {}
        for line in self._lines:
            if line.rstrip(b"\r"):
                name, _, value = line.partition(b":")
                fields[name] = fields.get(name, b"") + value.strip()
                continue
            event = parse(self._request(), fields[b"data"]) if b"data" in fields else None
            self.last_id = fields.get(b"id", b"").decode() or self.last_id
            return event
        raise ConnectionError("the stream of events has ended")

    def __next__(self) -> Event:
        try:
            with self._reading:
                return self._next()
        finally:
            if self._closed.is_set():
                self.close()

    def _rewind(self) -> None:
        """Continues with the oldest event that the scheduler has."""
        self._disconnect()
        self.last_id = _UNKNOWN_ID
        for attempt in range(1, _MAX_REWINDS + 1):
            try:
                self._transport.send(self._request(), self._begin, sleep=self._sleep)
                break
            except Problem as problem:
                if problem.status != 410 or not problem.errors or attempt == _MAX_REWINDS:
                    raise
                self.last_id = problem.errors[0].value
        self._must_rewind = False

    def _next(self) -> Event:
        if self._must_rewind and not self._closed.is_set():  # until now, last_id has told the present position
            self._rewind()
        failures = 0
        while not self._closed.is_set() and (self._follow or self.last_id != self._backlog_end):
            position = self.last_id
            try:
                if event := self._read():
                    return event
            except CONNECTION_ERRORS:
                self._disconnect()
                self._sleep(backoff(failures))
                failures += 1
                self._transport.prefer_next()
                retry = Retry.ENDLESS if self._follow else Retry.PATIENT
                self._transport.send(self._request(), self._begin, retry=retry, sleep=self._sleep)
            if self.last_id != position:
                failures = 0
        self._closed.set()
        raise StopIteration

    def _sleep(self, seconds: float) -> None:
        if self._closed.wait(seconds):
            raise StopIteration

    def __iter__(self) -> Iterator[Event]:
        return self

    def close(self) -> None:
        """Ends the iteration, also while another thread waits for an event."""
        self._closed.set()
        with contextlib.suppress(OSError):  # it is closed already
            self._socket.shutdown(socket.SHUT_RDWR)
        if self._reading.acquire(blocking=False):  # otherwise the reader disconnects
            self._disconnect()
            self._reading.release()

    def __enter__(self) -> Events:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()
