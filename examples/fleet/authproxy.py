"""A stand-in for an auth proxy: authproxy.py PORT APP_PORT forwards the GET requests that have the key in API_KEY."""

import hmac
import os
import sys
from contextlib import closing
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

PORT, APP_PORT = map(int, sys.argv[1:])
EXPECTED = f"Bearer {os.environ['API_KEY']}".encode()


class Proxy(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        if not hmac.compare_digest(self.headers.get("Authorization", "").encode(), EXPECTED):
            self.send_error(401)
            return
        with closing(HTTPConnection("127.0.0.1", APP_PORT, timeout=30)) as app:
            app.request("GET", self.path)
            response = app.getresponse()
            self.send_response(response.status)
            self.end_headers()
            self.wfile.write(response.read())


ThreadingHTTPServer(("", PORT), Proxy).serve_forever()
