"""The cluster that e2e/python has started. Run the tests with `scripts/test ./e2e/python`."""

import http.server
import json
import os
import re
import ssl
import subprocess
import threading
import time
import urllib.request
import uuid
from pathlib import Path

import perigee

DIR = Path(os.environ["TEST_DIR"])
URLS = os.environ["PERIGEE_API"].split(",")
TOKEN = os.environ["PERIGEE_TOKEN"]
CA = os.environ["PERIGEE_CA"]
TLS = ssl.create_default_context(cafile=CA)
TIMEOUT = 300  # only a hang reaches it
PROBLEM = {"Content-Type": "application/problem+json"}

client = perigee.Client.from_env()


def get(url):
    request = urllib.request.Request(url, headers={"Authorization": "Bearer " + TOKEN})
    with urllib.request.urlopen(request, context=TLS, timeout=TIMEOUT) as response:
        return json.load(response)


def cli(*args):
    command = [DIR / "perigee", *args, "--api", URLS[0], "-o", "json"]
    return json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE).stdout)


def spec(command, kind="batch", **fields):
    """Returns the spec of a new job."""
    resources = {"cpus": 0.05, "memory": "32MiB", "disk": "64MiB"}
    job = f"py/devel/j{uuid.uuid4().hex[:12]}"
    return {"job": job, "kind": kind, "command": command, "resources": resources, **fields}


def batch(command, **fields):
    """Deploys a new job, and returns its name."""
    return client.deploy(spec(command, **fields)).job


class Gate:
    """Makes tasks wait until the test lets them continue."""

    def __init__(self):
        self.path = DIR / f"gate-{uuid.uuid4().hex}"
        self.wait = f"until test -e {self.path}; do sleep 0.05; done"

    def delay_stop(self, then="true"):
        """Returns a command that prints "started", waits for SIGTERM and only then for the gate.

        A cancellation returns before its signal arrives, and a task that exits with 0 in between has succeeded.
        """
        return f"trap '{self.wait}; {then}; exit' TERM; echo started; while true; do sleep 0.05; done"

    def open(self):
        self.path.touch()


def eventually(condition):
    """Returns the first true result of a function."""
    start = time.monotonic()
    while not (result := condition()):
        waited = time.monotonic() - start
        assert waited < TIMEOUT, "the condition has not become true"
        time.sleep(min(0.05 + waited / 10, 1))
    return result


def stdout(lines):
    return [line.text for line in lines if line.stream == "stdout"]


def await_line(job, run, text):
    assert any(line.text == text for line in client.logs(job, run, follow=True)), f"{run} has not written {text}"


def guide_blocks():
    """Returns the code blocks of the guide as pairs of language and text."""
    return re.findall(r"^```(\w+)\n(.*?)^```", (DIR / "guide.md").read_text("utf-8"), re.S | re.M)


def guide_file(name):
    (text,) = [text for _, text in guide_blocks() if text.startswith(f"# {name}\n")]
    return text


def problem(name, **fields):
    return json.dumps({"title": name, "type": "urn:perigee:" + name, **fields}).encode()


def stay_silent(request):
    request.rfile.read()  # until the client disconnects


def serve(test, handle, tls=None):
    """Calls handle with each request, until the test ends. Returns the server's URL and the list of its requests."""
    requests = []

    class Handler(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_GET(self):
            self.body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            self.close_connection = True
            requests.append(self)
            handle(self)

        do_POST = do_DELETE = do_GET

        def log_message(self, *args):
            pass

        def respond(self, status, body=b"", headers=()):
            self.send_response_only(status)
            for name, value in {"Content-Length": len(body), **dict(headers)}.items():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(body)

        def forward(self):
            """Returns the response of a real scheduler to this request."""
            headers = {name: value for name, value in self.headers.items() if name != "Host"}
            request = urllib.request.Request(URLS[0] + self.path, self.body or None, headers)
            return urllib.request.urlopen(request, context=TLS, timeout=TIMEOUT)

        def relay(self):
            with self.forward() as response:
                names = ["Content-Type", "X-Perigee-Index"]
                self.respond(response.status, response.read(), {n: response.headers[n] for n in names})

    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    if tls:
        server.socket = tls.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
    test.addCleanup(server.server_close)
    test.addCleanup(server.shutdown)
    return f"{'https' if tls else 'http'}://127.0.0.1:{server.server_port}", requests
