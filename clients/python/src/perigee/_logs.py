"""The merged log of a job's tasks."""

from __future__ import annotations

import time
from collections.abc import Iterator
from dataclasses import dataclass, replace
from datetime import datetime, timedelta, timezone
from http.client import HTTPResponse
from typing import Callable

from . import _operations as ops
from ._deadline import NEVER, Deadline
from ._errors import Misconfigured, Timeout, Unavailable
from ._http import CONNECTION_ERRORS, read_lines
from ._models import JobLogLine, Run
from ._transport import Request, Retry, Transport, backoff, parse

# Longer lines are yielded in pieces, so that output without line breaks cannot exhaust memory. In characters.
_MAX_LINE = 1 << 20
_MAX_CLOCK_SKEW = timedelta(hours=1)
_EPOCH = datetime.fromtimestamp(0, timezone.utc)


@dataclass(frozen=True)
class LogLine:
    """A line that a task wrote, or a note, for example that a task has ended or that lines are missing."""

    text: str
    """The line without its line ending. U+FFFD replaces invalid UTF-8."""
    stream: str
    """One of "stdout", "stderr" and "note"."""
    task: str
    run: str = ""
    instance: int | None = None
    time: datetime | None = None
    partial: bool = False
    """True if the line continues in the next one of its task and stream."""


class LogReader:
    """Reads one log over any number of connections.

    With retry set, it raises Unavailable after that kind of retry even while it follows. The next read then resumes.
    on_idle is called now and then while no lines arrive.
    """

    def __init__(
        self,
        transport: Transport,
        job: str,
        process: str = "",
        since: datetime | None = None,
        *,
        deadline: Deadline = NEVER,
        retry: Retry | None = None,
        on_idle: Callable[[], None] = lambda: None,
    ) -> None:
        if since and not since.tzinfo:
            raise ValueError("since has no time zone: use datetime.now(timezone.utc), or call astimezone()")
        self._transport = transport
        self._path = ops.job_path(job)
        self._process = process
        self._since = since
        self._job = job
        self._deadline = deadline
        self._retry = retry
        self._on_idle = on_idle
        self._places: dict[tuple[str, str], str] = {}  # by task and stream
        self._unfinished: dict[tuple[str, str], LogLine] = {}  # lines whose end has not arrived
        self._ended: set[str] = set()  # tasks whose logs are complete

    def read_job(self, follow: bool) -> Iterator[LogLine]:
        yield from self._read("", follow)
        yield from self._flush()

    def read_run(self, run: Run, follow: bool) -> Iterator[LogLine]:
        self._since = self._since or run.created_at - _MAX_CLOCK_SKEW  # spares the scheduler a search of history
        follow = follow or run.finished  # only then does it report each task's end
        while True:
            is_last = run.finished or not follow
            yield from self._read(run.id, follow)
            if is_last:
                break
            request = Request(ops.GET_RUN, {**self._path, "run": run.id})
            run = self._transport.call(request, self._deadline, Retry.ENDLESS)
            if run.finished and (not run.task or run.task in self._ended):
                break
            self._on_idle()
            self._sleep(backoff(1))  # a proxy has ended the response early
        yield from self._flush()
        if follow and run.started_at and run.task and run.task not in self._ended:
            yield LogLine(
                f"the log of task {run.task} is missing here: try `perigee logs {run.task}`", "note", run.task
            )

    def _read(self, run: str, follow: bool) -> Iterator[LogLine]:
        failures, patience = 0, NEVER
        while True:
            self._check_deadline()
            # Without `from`, a request with `after` would omit the earlier lines of the streams that it does not list.
            since = self._since or (_EPOCH if self._places else None)
            query = {
                "run": run,
                "process": self._process,
                "follow": "true" if follow else "",
                "from": since.astimezone(timezone.utc).isoformat() if since else "",
                "after": ",".join(f"{task}:{stream}:{place}" for (task, stream), place in self._places.items()),
            }
            request = Request(ops.READ_LOG, self._path, query)
            retry = self._retry or (Retry.ENDLESS if follow and failures else Retry.PATIENT)
            response = self._transport.send(request, _check_stream, self._deadline, retry)
            try:
                with response:
                    for text in read_lines(response):
                        failures = 0
                        self._check_deadline()
                        if text:
                            yield from self._add(parse(request, text))
                        else:  # a heartbeat
                            self._on_idle()
                return
            except CONNECTION_ERRORS as error:
                self._check_deadline()
                self._transport.prefer_next()
                if not failures:
                    patience = Deadline(self._transport.patience)
                elif retry is Retry.NONE or (retry is Retry.PATIENT and patience.has_passed):
                    raise Unavailable(f"the log of {self._job} is cut off again and again: {error!r}") from error
                self._sleep(backoff(failures))
                failures += 1

    def _sleep(self, seconds: float) -> None:
        time.sleep(min(seconds, self._deadline.remaining))

    def _check_deadline(self) -> None:
        if self._deadline.has_passed:
            raise Timeout(f"the log of {self._job} has not ended after {self._deadline.timeout}s") from None

    def _add(self, item: JobLogLine) -> Iterator[LogLine]:
        if item.task in self._ended:  # it is sent again after a reconnection
            return
        line = LogLine(item.line, item.stream, item.task, item.run, item.instance, item.time, item.partial)
        if item.note:
            if item.ended:
                yield from self._flush(item.task)
                self._ended.add(item.task)
                for stream in ("stdout", "stderr"):  # keeps the URL short while tasks come and go
                    self._places.pop((item.task, stream), None)
            yield replace(line, text=item.note, stream="note")
            return
        key = (item.task, item.stream)
        self._places[key] = item.place
        if item.missing:
            if start := self._unfinished.pop(key, None):
                yield replace(start, partial=False)
            note = f"{item.missing} bytes of {item.stream} were rotated away before they could be read"
            yield replace(line, text=note, stream="note", partial=False)
        if start := self._unfinished.pop(key, None):
            line = replace(start, text=start.text + line.text, partial=line.partial)
        if line.partial and len(line.text) < _MAX_LINE:
            self._unfinished[key] = line
        else:
            yield line

    def _flush(self, task: str = "") -> Iterator[LogLine]:
        """Yields last lines that have no line ending, of one task or of all."""
        for key in [key for key in self._unfinished if task in ("", key[0])]:
            yield replace(self._unfinished.pop(key), partial=False)


def _check_stream(response: HTTPResponse) -> HTTPResponse:
    if "Content-Type" in response.headers and response.headers.get_content_type() != "application/x-ndjson":
        response.close()
        raise Misconfigured(f"the response from {response.url} is not a log, but {response.headers['Content-Type']}")
    return response
