#!/usr/bin/python3
"""Builds a PEX from a directory of Python sources with pex:

    examples/build_pex.py examples/hello hello.__main__ build/examples/hello.pex

Debian 12's pex 1.5.3 writes a bootstrap that Debian 12's Python 3.11 refuses
(ValueError: invalid mode: 'rU', if there is a .pth file, and python3-setuptools, which pex
needs, installs one). This script copies the output of pex without that mode. The copy is
reproducible, so its checksum only changes with the sources.

Without pex, it writes a plain zip application (PEP 441), which runs the same way, because
the examples have no dependencies.
"""

import os
import shutil
import subprocess
import sys
import tempfile
import zipapp
import zipfile

SHEBANG = b"#!" + os.fsencode(sys.executable) + b"\n"
UTIL = ".bootstrap/_pex/util.py"


def build(sources: str, entry_point: str, output: str) -> None:
    """Writes an executable file atomically."""
    os.makedirs(os.path.dirname(os.path.abspath(output)), exist_ok=True)
    with tempfile.TemporaryDirectory() as scratch:
        clean = os.path.join(scratch, "sources")
        shutil.copytree(sources, clean, ignore=shutil.ignore_patterns("__pycache__", "*.pyc"))
        written = os.path.join(scratch, "written.pex")
        if shutil.which("pex"):
            subprocess.run(
                ["pex", "--no-pypi", "--disable-cache", "--sources-directory", clean,
                 "--entry-point", entry_point, "--output-file", written],
                check=True)
        else:
            with open(os.path.join(clean, "__main__.py"), "w", encoding="utf-8") as main:
                main.write(f"import runpy\nrunpy.run_module({entry_point!r}, run_name='__main__')\n")
            zipapp.create_archive(clean, written)
        partial = output + ".partial"
        with open(partial, "wb") as file:
            file.write(SHEBANG)
            with zipfile.ZipFile(written) as old, zipfile.ZipFile(file, "w", zipfile.ZIP_DEFLATED) as new:
                copy(old, new)
        os.chmod(partial, 0o755)
        os.replace(partial, output)


def copy(old: zipfile.ZipFile, new: zipfile.ZipFile) -> None:
    for name in sorted(old.namelist()):
        if name.endswith(".pyc"):  # bytes differ from build to build
            continue
        content = old.read(name)
        if name == UTIL:
            content = content.replace(b"open(filename, 'rU')", b"open(filename)")
        entry = zipfile.ZipInfo(name)
        is_executable = entry.is_dir() or old.getinfo(name).external_attr >> 16 & 0o100
        entry.external_attr = (0o755 if is_executable else 0o644) << 16  # pex unpacks with these modes
        new.writestr(entry, content, zipfile.ZIP_DEFLATED)


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit("usage: build_pex.py SOURCES ENTRY_POINT OUTPUT")
    try:
        build(*sys.argv[1:])
    except (OSError, subprocess.CalledProcessError) as error:
        sys.exit(str(error))
