"""Requests to a cluster: authentication, retries, and failover between its schedulers."""

from __future__ import annotations

import logging
import math
import os
import random
import re
import ssl
import time
import uuid
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from http.client import HTTPResponse
from typing import Callable, Generic, TypeVar
from urllib.parse import quote, urlencode

from . import _operations as ops
from ._codec import decode, encode
from ._errors import Error, Problem, Unavailable
from ._http import CONNECTION_ERRORS, Scheduler, normalize_url

T = TypeVar("T")
R = TypeVar("R")

log = logging.getLogger("perigee")

# How long a connection may be silent. Streams have a heartbeat every 15 s, and a write waits for up to 30 s.
_IDLE_TIMEOUT = 45.0
# The last poll of a wait still gets this long.
_MIN_TIMEOUT = 10.0

# The deadline of requests that are retried until they succeed.
NEVER = math.inf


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
    retry_after: float = 0
    is_copying: bool = False  # images are being copied to the mirror
    is_leader_behind: bool = False  # the leader has not reached min_index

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
        try:
            tls = ssl.create_default_context(cafile=ca_file or None) if "https" in schemes else None
        except OSError as error:
            raise Error(f"read the CA certificates in {ca_file}: {error}") from error
        self._schedulers = [Scheduler(url, tls) for url in urls]
        self._current = 0
        self._token = _check_token(token or "", "the token")
        self._token_file = token_file
        self._actor = actor
        self._patience = patience
        # The highest journal index seen. Reads wait for it, so that a standby never takes the client back in time.
        self._index = 0

    def call(self, request: Request[T], deadline: float | None = None) -> T:
        return self.call_with_status(request, deadline)[1]

    def call_with_status(self, request: Request[T], deadline: float | None = None) -> tuple[int, T]:
        def read(response: HTTPResponse) -> tuple[int, T]:
            with response:
                return response.status, parse(request, response.read())

        return self.send(request, read, deadline)

    def send(
        self,
        request: Request[T],
        read: Callable[[HTTPResponse], R],
        deadline: float | None = None,
        sleep: Callable[[float], None] | None = None,
    ) -> R:
        """Passes a successful response to read, which must close it. If read loses the connection, it is retried too.

        deadline is a time of time.monotonic(). By default, it is the client's patience after the first failure. sleep
        waits before a retry, and may raise to prevent it.
        """
        assert set(request.query) <= set(request.operation.query), "undeclared query parameter"
        assert isinstance(request.body, request.operation.body or type(None)), "undeclared body"
        body = None if request.body is None else encode(request.body)
        key = request.idempotency_key or uuid.uuid4().hex
        failing_since, rounds = math.inf, 0
        while True:
            try:
                return self._try_each(request, key, body, read, deadline or NEVER)
            except _RoundFailed as error:
                failure = error
            if failure.is_copying:  # the scheduler itself waits for the copy, which may take any time
                time.sleep(0.1)
                continue
            now, delay = time.monotonic(), max(backoff(rounds), failure.retry_after)
            failing_since, rounds = min(failing_since, now), rounds + 1
            patience_ends = failing_since + self._patience
            if failure.is_leader_behind and now + delay > patience_ends:
                self._index = 0  # the cluster must have been restored from a backup
            if now + delay > (deadline or patience_ends):
                advice = f". The write may have taken effect: repeat it with the idempotency key {key}"
                raise Unavailable(f"request failed: {failure}{advice if request.operation.is_write else ''}")
            log.warning("%s; retrying in %.1fs", failure, delay)
            (sleep or time.sleep)(delay)

    def _try_each(
        self, request: Request[T], key: str, body: bytes | None, read: Callable[[HTTPResponse], R], deadline: float
    ) -> R:
        """Tries each scheduler once, and raises _RoundFailed if a retry may succeed."""
        failure, first = _RoundFailed(), self._current
        for i in [*range(first, len(self._schedulers)), *range(first)]:
            scheduler, headers = self._schedulers[i], self._headers(request, key)
            timeout = min(_IDLE_TIMEOUT, max(deadline - time.monotonic(), _MIN_TIMEOUT))
            try:
                response = scheduler.send(request.operation.method, self._target(request), headers, body, timeout)
                if 200 <= response.status < 300:
                    self._current = i
                    self._index = max(self._index, int(response.headers.get(ops.INDEX, 0)))
                    return read(response)
                with response:
                    details = scheduler.read_problem(response)
            except CONNECTION_ERRORS as error:
                failure.errors[scheduler.url] = str(error) or type(error).__name__
                continue
            problem = Problem(response.status, details)
            if problem.status not in (429, 502, 503, 504) or problem.type == "urn:perigee:no-history":
                raise problem
            failure.errors[scheduler.url] = str(problem)
            failure.retry_after = max(failure.retry_after, _retry_after(response))
            failure.is_copying = bool(details.copying)
            if problem.type == "urn:perigee:behind" and response.headers.get(ops.ROLE) == "leader":
                failure.is_leader_behind = True
            if failure.is_copying or problem.status == 429:  # another scheduler would not help
                self._current = i
                break
        raise failure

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
        raise Error(f"the response to {route} is not from Perigee's API: {text[:200]!r}") from error


def _check_token(text: str, source: str) -> str:
    if not re.fullmatch(r"[!-~]*", text.strip()):
        raise ValueError(f"{source} is not a token: it must be one word, as it was printed")
    return text.strip()


def _retry_after(response: HTTPResponse) -> float:
    """Returns the delay that a response asks for, with jitter. A proxy may leave it out, or use another format."""
    text = response.headers.get("Retry-After", "")
    seconds = int(text) if text.isdecimal() and int(text) <= 3600 else int(response.status == 429)
    return seconds * random.uniform(1, 1.25)
