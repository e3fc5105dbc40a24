"""Single HTTP requests to one scheduler. They take no locks, so a signal handler may send one."""

from __future__ import annotations

import http.client
import io
import ipaddress
import os
import socket
import ssl
import time
import urllib.error
import urllib.parse
import urllib.request
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any, Callable

from ._codec import decode
from ._errors import Error, Misconfigured
from ._models import ProblemDetails

CONNECTION_ERRORS = (OSError, http.client.HTTPException)

# A machine that is down should not delay the next scheduler for as long as a response may take.
_CONNECT_TIMEOUT = 5.0
# How long a response may be awaited before each health check, and how long that check may take, in seconds.
_HEALTH_INTERVAL = 1.0
_HEALTH_TIMEOUT = 2.0

# OpenSSL's codes for certificates that a CA cannot make valid.
_CERTIFICATE_ADVICE = {
    9: "compare the clocks of both machines",  # X509_V_ERR_CERT_NOT_YET_VALID
    10: "renew it",  # X509_V_ERR_CERT_HAS_EXPIRED
    62: "use a name that its certificate lists",  # X509_V_ERR_HOSTNAME_MISMATCH
    64: "use a name that its certificate lists",  # X509_V_ERR_IP_ADDRESS_MISMATCH
}


@dataclass
class Limits:
    """The time limits of one request. They also apply to the body of its response."""

    idle: float
    """How long the connection may be silent, in seconds."""
    cutoff: float
    """When the request is given up, as a time of time.monotonic()."""
    check_health: Callable[[float], None] | None = None
    """Is called with a cutoff from time to time until the response begins, and raises to give the request up."""

    def next_timeout(self) -> float:
        """Returns the timeout for the next operation on the socket."""
        remaining = self.cutoff - time.monotonic()
        if remaining <= 0:
            raise socket.timeout("timed out")
        return min(remaining, self.idle)


class _Reader(io.RawIOBase):
    """Reads a socket within limits. The socket's own timeout would begin anew with each byte that arrives."""

    def __init__(self, sock: socket.socket, limits: Limits) -> None:
        self._socket = sock
        self._file = sock.makefile("rb", buffering=0)
        self._limits = limits

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int | None:
        if check_health := self._limits.check_health:
            self._limits.check_health = None
            return self._read_first(buffer, check_health)
        self._socket.settimeout(self._limits.next_timeout())
        return self._file.readinto(buffer)

    def _read_first(self, buffer: Any, check_health: Callable[[float], None]) -> int:
        wait = Limits(_HEALTH_INTERVAL, time.monotonic() + self._limits.next_timeout())
        while True:
            self._socket.settimeout(wait.next_timeout())
            try:
                return self._socket.recv_into(buffer)  # the file cannot be read again after a timeout
            except socket.timeout:
                check_health(wait.cutoff)

    def fileno(self) -> int:
        return self._file.fileno()

    def close(self) -> None:
        self._file.close()
        super().close()


class _Connection(http.client.HTTPConnection):
    def __init__(self, host: str, *, limits: Limits, **options: Any) -> None:
        super().__init__(host, **options)
        self._limits = limits
        self._create_connection = self._open_socket
        self.response_class = self._open_response  # type: ignore[assignment]

    def _open_socket(self, address: tuple[str, int], *_: object) -> socket.socket:
        """Divides the time between the addresses of a host, where socket.create_connection gives all of it to each."""
        candidates = [info[4] for info in socket.getaddrinfo(*address, type=socket.SOCK_STREAM)]
        while True:
            timeout = min(self._limits.next_timeout() / len(candidates), _CONNECT_TIMEOUT)
            try:
                sock = socket.create_connection((str(candidates.pop(0)[0]), address[1]), timeout)
            except OSError:
                if not candidates:
                    raise
                continue
            self.sock = sock  # so that it is closed if the time is up
            sock.settimeout(min(self._limits.next_timeout(), _CONNECT_TIMEOUT))  # for the TLS handshake
            return sock

    def send(self, data: Any) -> None:
        if self.sock is None:
            self.connect()
        self.sock.settimeout(self._limits.next_timeout())
        super().send(data)

    def _open_response(self, sock: socket.socket, *args: Any, **options: Any) -> http.client.HTTPResponse:
        response = http.client.HTTPResponse(sock, *args, **options)
        response.fp.close()
        response.fp = io.BufferedReader(_Reader(sock, self._limits))
        return response


class _TLSConnection(_Connection, http.client.HTTPSConnection):
    pass


class _Request(urllib.request.Request):
    limits: Limits


class _Handler(urllib.request.HTTPHandler, urllib.request.HTTPSHandler):
    def __init__(self, tls: ssl.SSLContext | None) -> None:
        urllib.request.AbstractHTTPHandler.__init__(self)
        self._tls = tls

    def http_open(self, req: Any) -> http.client.HTTPResponse:
        return self.do_open(_Connection, req, limits=req.limits)  # type: ignore[arg-type]

    def https_open(self, req: Any) -> http.client.HTTPResponse:
        return self.do_open(_TLSConnection, req, limits=req.limits, context=self._tls)  # type: ignore[arg-type]


class Trust:
    """The CAs that a client trusts: those in a file, or else those of the system."""

    def __init__(self, ca_file: str | os.PathLike[str] | None) -> None:
        self._ca_file = os.path.abspath(ca_file) if ca_file else None
        try:
            self.context = ssl.create_default_context(cafile=self._ca_file)
        except OSError as error:
            raise Error(f"read the CA certificates in {ca_file}: {error}") from error
        # Python 3.13 sets this, and then rejects CAs without optional extensions, which the command line accepts.
        self.context.verify_flags &= ~ssl.VERIFY_X509_STRICT

    def __reduce__(self) -> tuple[Any, ...]:
        return Trust, (self._ca_file,)  # a context cannot be pickled

    def advice(self, error: ssl.SSLCertVerificationError) -> str:
        if error.verify_code in _CERTIFICATE_ADVICE:
            return _CERTIFICATE_ADVICE[error.verify_code]
        if self._ca_file:
            return f"check that {self._ca_file} has the CA that signed its certificate"
        return "pass its CA as ca_file, or in PERIGEE_CA"


def normalize_url(text: str) -> str:
    """Returns the base URL of a scheduler. The default scheme is http."""
    if "@" in text:
        raise ValueError("the address of a scheduler must not have a user or password: pass a token instead")
    url = urllib.parse.urlsplit(text if "://" in text else "http://" + text)
    if url.scheme not in ("http", "https") or not url.hostname or url.port == 0 or " " in text:
        raise ValueError(f"{text!r} is not the address of a scheduler: write it as https://HOST:PORT")
    return f"{url.scheme}://{url.netloc}{url.path.rstrip('/')}"


class Scheduler:
    """A scheduler, or a load balancer in front of several. No redirect is followed, so the token stays with it."""

    def __init__(self, url: str, trust: Trust | None) -> None:
        self.url = url
        self._trust = trust
        self._opener = urllib.request.OpenerDirector()
        self._opener.add_handler(_Handler(trust.context if trust else None))
        if not _is_loopback(urllib.parse.urlsplit(url).hostname or ""):
            self._opener.add_handler(urllib.request.ProxyHandler())

    def __reduce__(self) -> tuple[Any, ...]:
        return Scheduler, (self.url, self._trust)

    def send(
        self, method: str, target: str, headers: dict[str, str], body: bytes | None, limits: Limits
    ) -> http.client.HTTPResponse:
        """Returns a response of any status. Raises Misconfigured for failures of TLS that no retry can fix."""
        request = _Request(self.url + target, body, headers, method=method)
        request.limits = limits
        try:
            response: http.client.HTTPResponse = self._opener.open(request)
        except urllib.error.URLError as error:
            cause = error.reason
            if isinstance(cause, ssl.SSLCertVerificationError) and self._trust:
                advice = self._trust.advice(cause)
                raise Misconfigured(f"{self.url} is not trusted ({cause.verify_message}): {advice}") from cause
            if isinstance(cause, ssl.SSLError) and cause.reason in ("WRONG_VERSION_NUMBER", "RECORD_LAYER_FAILURE"):
                raise Misconfigured(f"this is an http server: use {self.url.replace('https', 'http', 1)}") from cause
            raise (cause if isinstance(cause, OSError) else error) from None
        return response

    def check_health(self, cutoff: float) -> None:
        """Tells a hung scheduler from a slow request. Any status will do, since a proxy may not pass the path on."""
        limits = Limits(_HEALTH_TIMEOUT, min(cutoff, time.monotonic() + _HEALTH_TIMEOUT))
        try:
            self.send("GET", "/healthz", {}, None, limits).close()
        except socket.timeout:
            if limits.cutoff < cutoff:  # otherwise the request itself is about to time out
                raise ConnectionError("no response, not even to GET /healthz") from None
        except (*CONNECTION_ERRORS, Misconfigured):
            pass  # a scheduler that shuts down refuses connections, but still finishes its requests

    def read_problem(self, response: http.client.HTTPResponse) -> ProblemDetails:
        """Explains an error response, which may come from something other than Perigee, such as a proxy."""
        body = response.read(1 << 20)
        if is_problem(response):
            try:
                return decode(ProblemDetails, body)
            except ValueError:
                pass
        text = body.decode(errors="replace").strip()
        if 300 <= response.status < 400:
            target = urllib.parse.urljoin(self.url, response.headers.get("Location", "")).partition("?")[0]
            detail = (
                f"{self.url} redirects to {target}, which is not followed: if that is your cluster, use its address"
            )
        elif response.status == 400 and ("request to an HTTPS server" in text or "sent to HTTPS port" in text):
            detail = f"this is an https server: use {self.url.replace('http', 'https', 1)}"
        else:
            detail = f"{self.url} responded with {response.status} {response.reason}: {text[:200]}"
        return ProblemDetails(title=response.reason, detail=detail)


def is_problem(response: http.client.HTTPResponse) -> bool:
    """Reports whether an error response has the format of Perigee's."""
    return response.headers.get_content_type() == "application/problem+json"


def _is_loopback(host: str) -> bool:
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"


def read_lines(response: http.client.HTTPResponse) -> Iterator[bytes]:
    """Yields the lines of a stream as they arrive, and raises one of CONNECTION_ERRORS if it is cut off.

    HTTPResponse.readline would report a chunked response that is cut off between two chunks as complete.
    """
    rest = b""
    while data := response.read1(1 << 16):
        *lines, rest = (rest + data).split(b"\n")
        yield from lines
    if rest or response.length:
        raise http.client.IncompleteRead(rest)
