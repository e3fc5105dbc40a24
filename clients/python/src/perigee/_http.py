"""Single HTTP requests to one scheduler. They take no locks, so a signal handler may send one."""

from __future__ import annotations

import http.client
import ipaddress
import ssl
import urllib.error
import urllib.parse
import urllib.request
from collections.abc import Iterator

from ._codec import decode
from ._errors import Error
from ._models import ProblemDetails

CONNECTION_ERRORS = (OSError, http.client.HTTPException)

# A machine that is down should not delay the next scheduler for as long as a response may take.
_CONNECT_TIMEOUT = 5.0


class _Connection(http.client.HTTPConnection):
    def connect(self) -> None:
        read_timeout, self.timeout = self.timeout, _CONNECT_TIMEOUT
        super().connect()
        self.sock.settimeout(read_timeout)


class _TLSConnection(_Connection, http.client.HTTPSConnection):
    pass


class _Handler(urllib.request.HTTPHandler, urllib.request.HTTPSHandler):
    def __init__(self, tls: ssl.SSLContext | None) -> None:
        urllib.request.AbstractHTTPHandler.__init__(self)
        self._tls = tls

    def http_open(self, req: urllib.request.Request) -> http.client.HTTPResponse:
        return self.do_open(_Connection, req)

    def https_open(self, req: urllib.request.Request) -> http.client.HTTPResponse:
        return self.do_open(_TLSConnection, req, context=self._tls)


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

    def __init__(self, url: str, tls: ssl.SSLContext | None) -> None:
        self.url = url
        self._opener = urllib.request.OpenerDirector()
        self._opener.add_handler(_Handler(tls))
        if not _is_loopback(urllib.parse.urlsplit(url).hostname or ""):
            self._opener.add_handler(urllib.request.ProxyHandler())

    def send(
        self, method: str, target: str, headers: dict[str, str], body: bytes | None, timeout: float
    ) -> http.client.HTTPResponse:
        """Returns a response of any status. Raises Error if TLS is misconfigured, which no retry can fix."""
        request = urllib.request.Request(self.url + target, body, headers, method=method)
        try:
            response: http.client.HTTPResponse = self._opener.open(request, timeout=timeout)
        except urllib.error.URLError as error:
            cause = error.reason
            if isinstance(cause, ssl.SSLCertVerificationError):
                advice = "pass its CA as ca_file, or in PERIGEE_CA"
                raise Error(f"{self.url} is not trusted ({cause.verify_message}): {advice}") from cause
            if isinstance(cause, ssl.SSLError) and cause.reason in ("WRONG_VERSION_NUMBER", "RECORD_LAYER_FAILURE"):
                raise Error(f"this is an http server: use {self.url.replace('https', 'http', 1)}") from cause
            raise (cause if isinstance(cause, OSError) else error) from None
        return response

    def read_problem(self, response: http.client.HTTPResponse) -> ProblemDetails:
        """Explains an error response, which may come from something other than Perigee, such as a proxy."""
        body = response.read(1 << 20)
        if response.headers.get_content_type() == "application/problem+json":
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
