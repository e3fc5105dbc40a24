"""Requests to a cluster: authentication, retries, and failover between its schedulers."""

from __future__ import annotations

import logging
import math
import os
import random
import re
import socket
import time
import uuid
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import Enum, auto
from http.client import HTTPResponse
from typing import Callable, Generic, TypeVar
from urllib.parse import quote, urlencode

from . import _operations as ops
from ._codec import decode, encode
from ._deadline import NEVER, Deadline
from ._errors import Error, Misconfigured, Problem, RequestTimeout, Unavailable
from ._http import CONNECTION_ERRORS, Limits, Scheduler, Trust, is_problem, normalize_url
from ._version import __version__

T = TypeVar("T")
R = TypeVar("R")

log = logging.getLogger("perigee")

# How long a connection may be silent. Streams have a heartbeat every 15 s, and a write waits for up to 30 s.
_IDLE_TIMEOUT = 45.0
# The time that an attempt leaves for each scheduler that has not been tried yet, in seconds.
_RESERVE = 5.0

# The limit of the request for a scheduler's version, which only improves an error.
_VERSION_TIMEOUT = 2.0

_RETRYABLE_STATUSES = (429, 502, 503, 504)


class Retry(Enum):
    """How long a request is retried. The deadline of its call always applies too."""

    NONE = auto()  # each scheduler is tried once
    PATIENT = auto()  # for the client's patience
    ENDLESS = auto()


@dataclass(frozen=True)
class Request(Generic[T]):
    """A request that may be sent several times. Empty query parameters are omitted."""

    operation: ops.Operation[T]
    path: Mapping[str, str] = field(default_factory=dict)
    query: Mapping[str, str] = field(default_factory=dict)
    body: object = None
    idempotency_key: str = ""


@dataclass
class _RoundFailed(Exception):
    errors: dict[str, str] = field(default_factory=dict)  # by the scheduler's URL
    permanent: list[Error] = field(default_factory=list)  # of the schedulers for which a retry is of no use
    retry_after: float = math.inf  # the shortest delay, so that one server cannot keep the client from the others
    is_copying: bool = False  # images are being copied to the mirror
    is_leader_behind: bool = False  # the leader has not reached min_index
    has_timed_out: bool = False

    def add(self, url: str, error: Exception, retry_after: float = 0) -> None:
        self.errors[url] = str(error) or type(error).__name__
        self.retry_after = min(self.retry_after, retry_after)
        self.has_timed_out |= isinstance(error, socket.timeout)

    def add_permanent(self, url: str, error: Error) -> None:
        self.errors[url] = str(error)
        self.permanent.append(error)

    def permanent_error(self) -> Error:
        """Prefers a response, which has a status, to the errors of URLs that gave none."""
        problem = next((error for error in self.permanent if isinstance(error, Problem)), None)
        return problem or (self.permanent[0] if len(self.permanent) == 1 else Error(str(self)))

    def __str__(self) -> str:
        return "; ".join(f"{url}: {error}" for url, error in self.errors.items())


def backoff(failures: int) -> float:
    """Returns the delay before a retry in seconds, with jitter."""
    return min(0.1 * 2.0 ** min(failures, 6), 5.0) * random.uniform(0.5, 1)


class Transport:
    """Sends each request to the scheduler that last responded, and to the others if that one fails."""

    def __init__(
        self,
        urls: Sequence[str],
        *,
        token: str | None,
        token_file: str | os.PathLike[str] | None,
        ca_file: str | os.PathLike[str] | None,
        actor: str,
        patience: float,
    ) -> None:
        urls = [normalize_url(url.strip()) for url in urls]
        schemes = {url.partition(":")[0] for url in urls}
        if len(schemes) != 1:  # or a failover could send the token without TLS
            raise ValueError("pass at least one scheduler, and use either https or http for all of them")
        trust = Trust(ca_file) if "https" in schemes else None
        self._schedulers = [Scheduler(url, trust) for url in urls]
        self._current = 0
        self._token = _check_token(token or "", "the token")
        self._token_file = token_file
        self._actor = actor
        self.patience = patience
        # The highest journal index seen. Reads wait for it, so that a standby never takes the client back in time.
        self._index = 0

    def call(self, request: Request[T], deadline: Deadline = NEVER, retry: Retry = Retry.PATIENT) -> T:
        def read(response: HTTPResponse) -> T:
            with response:
                return parse(request, response.read())

        return self.send(request, read, deadline, retry)

    def send(
        self,
        request: Request[T],
        read: Callable[[HTTPResponse], R],
        deadline: Deadline = NEVER,
        retry: Retry = Retry.PATIENT,
        sleep: Callable[[float], None] | None = None,
    ) -> R:
        """Passes a successful response to read, which must close it. If read loses the connection, it is retried too.

        If read returns before the end of a stream, only the deadline limits the rest. sleep waits before a retry, and
        may raise to prevent it.
        """
        assert set(request.query) <= set(request.operation.query), "undeclared query parameter"
        assert isinstance(request.body, request.operation.body or type(None)), "undeclared body"
        body = None if request.body is None else encode(request.body)
        key = request.idempotency_key or uuid.uuid4().hex
        patience, rounds = Deadline(self.patience), 0
        previous: _RoundFailed | None = None
        will_retry = retry is not Retry.NONE and self.patience > 0 and not deadline.has_passed
        while True:
            limit = deadline if retry is Retry.ENDLESS or deadline.end <= patience.end else patience
            cutoff = limit.cutoff if limit is deadline or self.patience > 0 else deadline.cutoff
            try:
                # An overloaded scheduler may fail a health check, so later rounds give it its full time.
                return self._try_each(request, key, body, read, cutoff, deadline, will_retry and rounds == 0)
            except _RoundFailed as error:
                failure = error
            if len(failure.permanent) == len(self._schedulers):
                raise failure.permanent_error()
            if failure.is_copying and not deadline.has_passed:  # the copy may take any time
                time.sleep(min(0.1, deadline.remaining))
                patience, previous = Deadline(self.patience), failure
                continue
            delay = max(backoff(rounds), failure.retry_after)
            # The leader reports that it is behind only after a wait, which may outlast the patience.
            may_be_behind = failure.is_leader_behind or (failure.has_timed_out and limit is patience)
            if may_be_behind and delay > patience.remaining:
                self._index = 0  # the cluster may have been restored from a backup
            if retry is Retry.NONE or delay > limit.remaining:
                is_cut_short = failure.has_timed_out and limit.has_passed
                message = f"request failed: {previous if previous and is_cut_short else failure}"
                if request.operation.is_write:
                    message += f". The write may have taken effect: repeat it with the idempotency key {key}"
                raise RequestTimeout(message) if limit is deadline or deadline.has_passed else Unavailable(message)
            log.warning("%s; retrying in %.1fs", failure, delay)
            (sleep or time.sleep)(delay)
            previous, rounds = failure, rounds + 1

    def prefer_next(self) -> None:
        """Begins the next request with another scheduler, because this one has cut off a stream."""
        self._current = (self._current + 1) % len(self._schedulers)

    def _try_each(
        self,
        request: Request[T],
        key: str,
        body: bytes | None,
        read: Callable[[HTTPResponse], R],
        cutoff: float,
        deadline: Deadline,
        skips_hung: bool,
    ) -> R:
        """Tries each scheduler once before cutoff. Raises a Problem that all would report, or else _RoundFailed."""
        failure, first = _RoundFailed(), self._current
        order = [*range(first, len(self._schedulers)), *range(first)]
        for tried, i in enumerate(order):
            scheduler, headers = self._schedulers[i], self._headers(request, key)
            limits = Limits(_IDLE_TIMEOUT, _attempt_cutoff(cutoff, len(order) - tried))
            if skips_hung and i != order[-1]:
                limits.check_health = scheduler.check_health
            try:
                response = scheduler.send(request.operation.method, self._target(request), headers, body, limits)
                if 200 <= response.status < 300:
                    result = read(response)
                    limits.cutoff = deadline.cutoff
                    self._current = i
                    self._index = max(self._index, int(response.headers.get(ops.INDEX, 0)))
                    return result
                with response:
                    details = scheduler.read_problem(response)
            except Misconfigured as error:
                failure.add_permanent(scheduler.url, error)
                continue
            except CONNECTION_ERRORS as error:
                failure.add(scheduler.url, error)
                continue
            problem = Problem(response.status, details)
            is_retryable = problem.status in _RETRYABLE_STATUSES and problem.type != "urn:perigee:no-history"
            is_local_fault = problem.status == 500 or not is_problem(response)
            if not is_retryable and is_local_fault:
                failure.add_permanent(scheduler.url, problem)
                continue
            if not is_retryable:
                self._current = i
                if version := self._skewed_version(scheduler, response, problem, cutoff):
                    detail = f"{problem.detail} (this client has version {__version__}, and the scheduler {version})"
                    problem = Problem(problem.status, replace(details, detail=detail))
                raise problem
            failure.add(scheduler.url, problem, _retry_after(response))
            if problem.type == "urn:perigee:behind" and response.headers.get(ops.ROLE) == "leader":
                failure.is_leader_behind = True
            failure.is_copying = bool(details.copying)
            if failure.is_copying or (problem.status == 429 and is_problem(response)):  # no other scheduler would help
                self._current = i
                failure.retry_after = _retry_after(response)
                break
        raise failure

    def _skewed_version(self, scheduler: Scheduler, response: HTTPResponse, problem: Problem, cutoff: float) -> str:
        """Returns the scheduler's version if the problem may be about a route or field that it does not know."""
        lacks_route = problem.status in (404, 405) and problem.type in ("", "urn:perigee:no-route")
        if version := response.headers.get(ops.VERSION):
            return version if lacks_route or any(e.unknown for e in problem.errors) else ""
        # A scheduler that sends no version marks no unknown fields either. Only its words show them.
        lacks_name = any(e.message.startswith(("unknown field", "unknown query parameter")) for e in problem.errors)
        if not lacks_route and not lacks_name:
            return ""
        request = Request(ops.GET_SCHEDULER)
        limits = Limits(_VERSION_TIMEOUT, min(cutoff, time.monotonic() + _VERSION_TIMEOUT))
        try:
            with scheduler.send("GET", self._target(request), self._headers(request, ""), None, limits) as status:
                return parse(request, status.read()).version
        except (*CONNECTION_ERRORS, Misconfigured):
            return ""

    def _target(self, request: Request[T]) -> str:
        for name, value in request.path.items():
            if value in ("", ".", ".."):  # these would address another resource
                raise ValueError(f"{value!r} is not a valid {name}")
        path = request.operation.path.format_map({k: quote(v, safe="") for k, v in request.path.items()})
        query = {name: value for name, value in request.query.items() if value}
        if self._index and "min_index" in request.operation.query:
            query["min_index"] = str(self._index)
        return f"{path}?{urlencode(query)}" if query else path

    def _headers(self, request: Request[T], key: str) -> dict[str, str]:
        headers = {"User-Agent": "perigee-python"}
        if token := self._token or self._read_token_file():
            headers["Authorization"] = "Bearer " + token
        if request.operation.is_write:
            headers[ops.IDEMPOTENCY_KEY] = key
            if self._actor:
                headers[ops.ACTOR] = self._actor
        if request.body is not None:
            headers["Content-Type"] = "application/json"
        # The scheduler expects UTF-8, and http.client encodes headers as Latin-1.
        return {name: value.encode().decode("latin-1") for name, value in headers.items()}

    def _read_token_file(self) -> str:
        if not self._token_file:
            return ""
        try:
            with open(self._token_file, encoding="utf-8") as file:
                return _check_token(file.read(), os.fspath(self._token_file))
        except OSError as error:
            raise Error(f"read the token: {error}") from error


def parse(request: Request[T], text: bytes) -> T:
    """Decodes the body of a response, or one item of a stream."""
    try:
        return decode(request.operation.response, text)
    except ValueError as error:
        route = f"{request.operation.method} {request.operation.path.format_map(request.path)}"
        raise Misconfigured(f"the response to {route} is not from Perigee's API: {text[:200]!r}") from error


def _attempt_cutoff(cutoff: float, schedulers: int) -> float:
    """Returns when to give up on the first of the schedulers that have not been tried, so that each gets its turn."""
    reserve = min((cutoff - time.monotonic()) / schedulers, _RESERVE)
    return cutoff - reserve * (schedulers - 1)


def _check_token(text: str, source: str) -> str:
    if not re.fullmatch(r"[!-~]*", text.strip()):
        raise ValueError(f"{source} is not a token: it must be one word, as it was printed")
    return text.strip()


def _retry_after(response: HTTPResponse) -> float:
    """Returns the delay that a response asks for, with jitter. A proxy may leave it out, or use another format."""
    text = response.headers.get("Retry-After", "")
    seconds = int(text) if text.isdecimal() and int(text) <= 3600 else int(response.status == 429)
    return seconds * random.uniform(1, 1.25)
