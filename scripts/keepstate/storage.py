"""The two kinds of storage for the journal and the history."""

import os
import pathlib
import shutil
import socket
import subprocess

from .wait import wait

CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache") / "perigee"  # of scripts/deps


class Files:
    """State in local files."""

    name = "files"

    def __init__(self, directory, _cleanup):
        self.journal = f"file://{directory}/journal"
        self.settings = {"journal-url": self.journal}

    def export(self, cluster):
        """Returns the files that hold the state of a stopped scheduler."""
        (cluster.dir / "backup").unlink(missing_ok=True)
        cluster.run("state", "backup", "--journal", self.journal, cluster.dir / "backup")
        return ["backup", "journal", *(path.name for path in cluster.dir.glob("journal-history.db"))]


class Servers:
    """State in ZooKeeper and PostgreSQL, as packaged by Debian."""

    name = "servers"

    def __init__(self, directory, cleanup):
        self.dir, self.cleanup = directory, cleanup
        port = self.start_zookeeper()
        self.start_postgres()
        self.settings = {
            "new-cluster": "true",
            "journal-url": f"zk://127.0.0.1:{port}/perigee",
            "journal-credentials": "perigee:kept",
            "history-url": f"postgres:///postgres?host={directory}/postgres&user=perigee",
        }

    def start(self, command, **options):
        process = subprocess.Popen(command, stderr=subprocess.DEVNULL, **options)
        self.cleanup.callback(stop, process)
        return process

    def start_zookeeper(self):
        with socket.create_server(("127.0.0.1", 0)) as unused:
            port = unused.getsockname()[1]
        data = self.dir / "zookeeper/1"  # the directory of the first server in zktest
        data.mkdir(parents=True)
        (self.dir / "zoo.cfg").write_text(
            f"dataDir={data}\nclientPort={port}\nclientPortAddress=127.0.0.1\nadmin.enableServer=false\n",
            encoding="utf-8")
        self.zookeeper = self.start([
            CACHE / "bin/java", "-XX:TieredStopAtLevel=1", "-Dzookeeper.preAllocSize=64",
            "-cp", CACHE / "debian/usr/share/java/*",
            "org.apache.zookeeper.server.quorum.QuorumPeerMain", self.dir / "zoo.cfg"])
        wait("ZooKeeper serves", lambda: socket.create_connection(("127.0.0.1", port))).close()
        return port

    def start_postgres(self):
        # PostgreSQL refuses to run as root, and other users cannot read root's cache.
        user = "nobody" if os.getuid() == 0 else None
        if subprocess.run(["cp", "-al", CACHE / "debian", self.dir], check=False, capture_output=True).returncode:
            subprocess.run(["cp", "-a", CACHE / "debian", self.dir], check=True)
        libraries = (CACHE / "debian/library-path").read_text().replace(str(CACHE), str(self.dir))
        self.env = {**os.environ, "LD_LIBRARY_PATH": libraries}
        self.programs = next(self.dir.glob("debian/usr/lib/postgresql/*/bin"))
        home = self.dir / "postgres"
        home.mkdir()
        if user:
            shutil.chown(home, user)
        options = {"user": user, "cwd": home, "env": self.env}
        subprocess.run([self.programs / "initdb", "-D", "data", "-U", "perigee", "-A", "trust", "-E", "UTF8",
                        "--locale=C.UTF-8", "--no-sync"], check=True, stdout=subprocess.DEVNULL, **options)
        self.start([self.programs / "postgres", "-D", "data", "-k", home, "-c", "listen_addresses="], **options)
        is_ready = [self.programs / "pg_isready", "-q", "-h", home]
        wait("PostgreSQL serves", lambda: subprocess.run(is_ready, check=False, env=self.env).returncode == 0)

    def export(self, _cluster):
        """Returns the files that hold the state of a stopped scheduler."""
        subprocess.run([self.programs / "pg_dump", "-h", self.dir / "postgres", "-U", "perigee", "--no-owner",
                        "--file", self.dir / "history.sql", "postgres"], check=True, env=self.env)
        stop(self.zookeeper)
        return ["zookeeper", "history.sql"]


def stop(process):
    process.terminate()
    process.wait()
