"""A scheduler and a devcluster of one release."""

import contextlib
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import urllib.error
import urllib.request

from .peers import Peers
from .storage import stop
from .wait import wait

INIT_CODE = "kept-for-tests-of-later-versions"
SMALL = {"cpus": 0.05, "memory": "16MiB", "disk": "16MiB"}
SLEEP = "exec sleep 100000"


@contextlib.contextmanager
def running_cluster(programs, storage_type):
    """Yields a Cluster whose scheduler is yet to be started."""
    with contextlib.ExitStack() as cleanup:
        directory = pathlib.Path(cleanup.enter_context(tempfile.TemporaryDirectory()))
        directory.chmod(0o755)  # tasks run as nobody
        yield Cluster(programs / "perigee", directory, storage_type(directory, cleanup), cleanup)


class Cluster:
    """Releases spell their commands differently, so it uses the HTTP API where it can."""

    def __init__(self, perigee, directory, storage, cleanup):
        self.perigee, self.dir, self.storage, self.cleanup = perigee, directory, storage, cleanup
        self.api = self.token = ""
        self.peers = cleanup.enter_context(Peers())
        self.flags = set(re.findall(r"--([a-z-]+)", self.run("scheduler", "--help")))
        _, self.master = self.start(
            "devcluster", r"master http://(\S+)", "--listen=127.0.0.1:0", f"--dir={directory}/mesos", "--agents=4",
            "--attributes=rack:r{n}", "--allocation-interval=200ms", "--ephemeral")

    def start(self, command, announcement, *arguments):
        """Returns a new process, and the address that it announces."""
        log = self.dir / f"{command}.log"
        with open(log, "wb") as out:
            process = subprocess.Popen([self.perigee, command, *arguments], stdout=out, stderr=out)
        self.cleanup.callback(stop, process)

        def announced():
            if process.poll() is not None:
                sys.exit(f"perigee {command} has ended:\n{log.read_text(encoding='utf-8')}")
            return re.search(announcement, log.read_text(encoding="utf-8"))

        return process, wait(f"perigee {command} listens", announced)[1]

    def start_scheduler(self, settings):
        """Starts a scheduler with those of the settings that the release has, and waits until it leads."""
        settings = {
            "config": os.devnull, "api-listen": "127.0.0.1:0", "mesos-master": self.master, "defaults-user": "nobody",
            "access-mode": "token", "access-init-code": INIT_CODE, "executor-cache-dir": self.dir / "cache",
            **self.storage.settings, **settings,
        }
        flags = [f"--{name}={value}" for name, value in settings.items() if name in self.flags]
        self.scheduler, self.api = self.start("scheduler", r"answers at (http://\S+)", *flags)
        wait("the scheduler is ready", lambda: urllib.request.urlopen(self.api + "/readyz")).close()
        self.token = self.token or self.run("token", "init", "--code", INIT_CODE, "-m", "ann")
        self.openapi = self.get("/openapi.json")

    def stop_scheduler(self):
        stop(self.scheduler)

    def has_route(self, path):
        return path in self.openapi["paths"]

    def has_field(self, name, schema="Spec"):
        return name in self.openapi["components"]["schemas"].get(schema, {}).get("properties", {})

    def run(self, *arguments):
        """Runs a command of the release, and returns its output."""
        environment = {"PATH": os.environ["PATH"], "HOME": str(self.dir), "PERIGEE_API": self.api}
        done = subprocess.run([self.perigee, *arguments], env=environment, stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, check=False)
        if done.returncode:
            sys.exit(f"perigee {arguments}: {done.stdout}{done.stderr}")
        return done.stdout.strip()

    def request(self, method, path, body=None, headers=None):
        headers = {"Authorization": "Bearer " + self.token, "Content-Type": "application/json", **(headers or {})}
        data = None if body is None else json.dumps(body).encode()
        try:
            with urllib.request.urlopen(urllib.request.Request(self.api + path, data, headers, method=method)) as resp:
                return json.loads(resp.read() or "null")
        except urllib.error.HTTPError as error:
            raise OSError(f"{method} {path}: {error.code} {error.read().decode()}") from None

    def get(self, path):
        return self.request("GET", path)

    def items(self, path):
        return self.get(path)["items"] or []

    def post(self, path, body=None):
        return self.request("POST", path, body)

    def deploy(self, spec, message="first", until="succeeded"):
        """Deploys a job, and waits until the deploy is in a state."""
        path = f"/v1/jobs/{spec['job']}/deploys"
        links = {"ci": "https://ci.example.com/7"}
        self.post(path, {"spec": spec, "author": "ann", "message": message, "links": links})
        number = max(deploy["number"] for deploy in self.items(path) if deploy.get("message") == message)
        self.wait_for_state(f"{path}/{number}", until)

    def start_run(self, job, until, **run):
        """Starts a run, waits until it is in a state, and returns its ID."""
        run_id = self.post(f"/v1/jobs/{job}/runs", {"runs": [run]})["runs"][0]
        self.wait_for_state(f"/v1/jobs/{job}/runs/{run_id}", until)
        return run_id

    def wait_for_state(self, path, state):
        wait(f"{path} is {state}", lambda: self.get(path)["state"] == state)


def service(job, **fields):
    return {"job": job, "kind": "service", "command": SLEEP, "resources": SMALL, "instances": 1,
            "ready": {"after": "100ms"}, **fields}


def batch(job, **fields):
    return {"job": job, "kind": "batch", "command": SLEEP, "resources": SMALL, **fields}
