"""Runs configuration files of Apache Aurora, and writes their jobs and problems as JSON.

Usage: load.py [--bind NAME=VALUE]... -- FILE...
"""

import importlib.machinery
import json
import os
import re
import sys
import tokenize
import traceback
import types

try:
    import pystachio
except ImportError:
    sys.exit("this Python lacks pystachio, the library of Aurora's files: install it with "
             f"`{sys.executable} -m pip install pystachio`, or name a Python that has it with --python")
from pystachio import Empty, Ref

import python2
import vocabulary

LIBRARIES = tuple(os.path.dirname(module.__file__) + os.sep for module in (os, pystachio, vocabulary))
NAMES = {name: value for name, value in vars(vocabulary).items() if not name.startswith("_")}
SCHEMA_MODULES = ("apache.aurora.config.schema.base", "apache.thermos.config.schema",
                  "apache.thermos.config.schema_base", "apache.thermos.config.schema_helpers")


def is_library(path):
    return path.startswith(LIBRARIES + ("<",)) or re.search("/(site|dist)-packages/", path)


def run(path, names):
    with tokenize.open(path) as f:
        python2.run(f.read(), path, names)


class OwnModules:
    """Imports the user's own modules as Python 2, like the files that import them."""

    def find_spec(self, name, path, target=None):
        spec = importlib.machinery.PathFinder.find_spec(name, path)
        if spec and (spec.origin or "").endswith(".py") and not is_library(spec.origin):
            spec.loader.exec_module = lambda module: run(spec.origin, vars(module))
            return spec
        return None


def provide_module(name):
    if name not in sys.modules:
        sys.modules[name] = types.ModuleType(name)
        parent, _, child = name.rpartition(".")
        if parent:
            setattr(provide_module(parent), child, sys.modules[name])
    return sys.modules[name]


def load(path):
    """Returns the jobs that a file defines."""
    stack = [""]

    def include(name):
        stack.append(os.path.join(os.path.dirname(stack[-1]), name))
        try:
            run(stack[-1], names)
        finally:
            stack.pop()

    names = {**NAMES, "include": include}
    include(path)
    return [vocabulary.Job(job) if isinstance(job, dict) else job for job in names.get("jobs", [])]


AT_START = re.compile(r"(mesos\.(instance|hostname)|thermos\.(task_id|user|ports\[.*\])|docker\.image\[.*)$")
CONTEXT = {"mesos.role": "{{role}}", "mesos.cluster": "{{cluster}}", "thermos.user": "{{role}}"}


def key_segment(job, field):
    """Returns a part of the job's key, or "" if it is not known."""
    try:
        text = getattr(job, field)().get()
    except Exception:  # check reports it
        return ""
    return "" if "{{" in text or "__var_" in text else text


def require_values(text, bindings):
    """Returns a problem for each variable whose placeholder (see migrate.Variable) is in text."""
    return [f"{{{{{name}}}}} cannot stay a variable, because the import needs its value: add --bind {name}=VALUE"
            for name, value in bindings.items() if value.startswith("__var_") and value in text]


def check(job, bindings):
    """Returns the problems of a job."""
    try:
        complete, refs = job.interpolate()
        result = complete.bind(mesos={"instance": 0, "hostname": ""}).check()
    except Exception as e:  # pystachio's errors have no common type
        return require_values(str(e), bindings) or [str(e)]
    missing = sorted({ref.address() for ref in refs if not AT_START.match(ref.address())})
    if missing:
        return [f"{{{{{name}}}}} has no value: add --bind {name}=VALUE, or, in a command or other free text, "
                f"--bind {name} to keep it as a variable" for name in missing]
    if not result.ok():
        return require_values(result.message(), bindings) or [result.message()]
    if complete.task().resources() is Empty:
        return ["its task has no resources"]
    fields = json.loads(complete.json_dumps())
    needed = [fields.get(name) for name in ("role", "environment", "name", "tier", "cron_collision_policy")]
    needed += [fields.get("announce", {}).get(name) for name in ("primary_port", "portmap")]
    needed += [text for text in fields.get("constraints", {}).values() if text.startswith("limit:")]
    return require_values(json.dumps(needed), bindings)


def describe_job(path, job, bindings):
    job = job.bind({Ref.from_address(name): value for name, value in {**CONTEXT, **bindings}.items()})
    key = [key_segment(job, field) for field in ("cluster", "role", "environment", "name")]
    problems = [f"{key[3]}: {text}" if key[3] else text for text in check(job, bindings)]
    return {"file": path, "key": key, "problems": problems,
            "job": None if problems else json.loads(job.interpolate()[0].json_dumps())}


OLD = re.compile("urllib2|urlparse|StringIO|ConfigParser|commands|execfile")


def describe_error(e):
    """Returns what went wrong in a file, and where."""
    lines = [f"{f.filename}:{f.lineno}" for f in traceback.extract_tb(e.__traceback__) if not is_library(f.filename)]
    hint = ""
    if isinstance(e, SyntaxError) or isinstance(e, (ImportError, NameError)) and OLD.search(str(e)):
        hint = ": Python 3 runs it, so rewrite this if only Python 2 has it"
    elif isinstance(e, NameError):
        hint = ": if your site's Aurora client defines it, import from the scheduler: perigee import aurora URL"
    return f"{type(e).__name__}{' at ' + lines[-1] if lines else ''}: {e}{hint}"


def main(args):
    out, sys.stdout = sys.stdout, sys.stderr  # files may print
    sys.path[0] = ""  # files import modules from where the command runs
    sys.meta_path.insert(sys.meta_path.index(importlib.machinery.PathFinder), OwnModules())
    for name in SCHEMA_MODULES:
        vars(provide_module(name)).update(NAMES)
    bindings, results = {}, []
    while args and args[0] == "--bind":
        name, _, value = args[1].partition("=")
        bindings[name] = value
        args = args[2:]
    for path in args[1:]:  # after --
        try:
            results += [describe_job(path, job, bindings) for job in load(path)]
        except SystemExit as e:
            results.append({"file": path, "problems": [f"ended the program: {e}"]})
        except Exception as e:  # whatever the file does
            results.append({"file": path, "problems": [describe_error(e)]})
    json.dump(results, out)


if __name__ == "__main__":
    main(sys.argv[1:])
