"""The archives that scheduler/daemon/released_test.go opens."""

import datetime
import json
import pathlib
import tarfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
SETTINGS_FILES = ("secrets.key", "jobs.git")  # the state is incomplete without them


def now():
    return datetime.datetime.now(datetime.timezone.utc).strftime("%Y-%m-%dT%H:%M:%S.%fZ")


def take_responses(cluster, paths):
    return {path: cluster.get(path) for path in paths}


def save(cluster, name, notes, parts):
    """Archives some files of a cluster's directory, and notes.json with what tests must know about them."""
    notes = {"at": now(), "token": cluster.token, **notes}
    (cluster.dir / "notes.json").write_text(json.dumps(notes), encoding="utf-8")
    path = ROOT / f"scheduler/daemon/testdata/released/{name}.tar.gz"
    with tarfile.open(path, "w:gz") as archive:
        for part in ("notes.json", *parts, *(f for f in SETTINGS_FILES if (cluster.dir / f).exists())):
            archive.add(cluster.dir / part, part)
    print(f"{path.relative_to(ROOT)}: {path.stat().st_size >> 10} KiB")
