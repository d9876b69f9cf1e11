"""Builds the wheel, and installs it with its direct dependencies at their lower bounds. This needs a package index.

All workers of a session share the wheel and the installations, which are kept in the `shared_path` fixture's directory.
"""

import fcntl
import json
import os
import shlex
import shutil
import subprocess
import sys
from contextlib import contextmanager

from packaging.requirements import Requirement

from tests.bootstrap.test_locks import CHECKOUT, PROJECT

PACKAGES = ("cluster", "scenarios", "tui")
BASE = PROJECT["project"]["dependencies"]
EXTRAS = PROJECT["project"]["optional-dependencies"]


def pin_lower_bounds(lines):
    """Turn `name>=1.2,<2` into `name==1.2`."""
    pins = []
    for requirement in map(Requirement, lines):
        (lowest,) = (bound.version for bound in requirement.specifier if bound.operator == ">=")
        pins.append(f"{requirement.name}=={lowest}")
    return pins


class Installation:
    """A virtual environment in `folder`. Its commands run outside the checkout and cannot import from it."""

    def __init__(self, folder, interpreter=sys.executable):
        self.folder = folder
        self.python = folder / "venv" / "bin" / "python"
        self.script = self.python.with_name("faultline")
        self.settings = {"XDG_STATE_HOME": str(folder / "state"), "XDG_CONFIG_HOME": str(folder / "config")}
        if not self.python.exists():
            self.run(interpreter, "-m", "venv", "--without-pip", folder / "venv")

    def run(self, *command):
        """Run a command that must succeed, and return its standard output."""
        environ = {
            name: value for name, value in os.environ.items() if not name.startswith(("PYTHONPATH", "FAULTLINE_"))
        }
        done = subprocess.run(
            command, cwd=self.folder, env=environ | self.settings, capture_output=True, text=True, check=False
        )
        assert done.returncode == 0, f"{shlex.join(map(str, command))}\n{done.stdout}\n{done.stderr}"
        return done.stdout

    def pip(self, *arguments):
        return self.run(sys.executable, "-m", "pip", "--python", self.python, *arguments)

    def report(self, *arguments):
        return json.loads(self.run(self.script, *arguments, "--json"))


@contextmanager
def _locked_installation(folder, interpreter=sys.executable):
    folder.mkdir(exist_ok=True)
    with (folder / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield Installation(folder, interpreter)


def build_wheel(shared_path):
    """Build the wheel with the lowest allowed build backend, from a copy of the sources. Return its path."""
    with _locked_installation(shared_path / "wheel") as builder:
        if not any(builder.folder.glob("*.whl")):
            source = builder.folder / "source"
            caches = shutil.ignore_patterns("__pycache__")
            for package in (*PACKAGES, "api", "docs"):
                shutil.copytree(CHECKOUT / package, source / package, ignore=caches, dirs_exist_ok=True)
            for name in ("pyproject.toml", "README.md", "LICENSE", "faultline_start.py"):
                shutil.copy(CHECKOUT / name, source)
            builder.pip("install", *pin_lower_bounds(PROJECT["build-system"]["requires"]))
            builder.pip("wheel", "--no-deps", "--no-build-isolation", source)
        (wheel,) = builder.folder.glob("*.whl")
    return wheel


def install_wheel(shared_path, *extras, interpreter=sys.executable):
    """Return the installation of the wheel with `extras`."""
    folder = shared_path / "-".join(("installed", os.path.basename(interpreter), *extras))
    with _locked_installation(folder, interpreter) as installation:
        if not installation.script.exists():
            wheel = build_wheel(shared_path)
            pins = pin_lower_bounds([*BASE, *(line for extra in extras for line in EXTRAS[extra])])
            installation.pip("install", "--no-compile", f"{wheel}[{','.join(extras)}]" if extras else wheel, *pins)
    return installation
