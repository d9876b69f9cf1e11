"""Builds the wheel, and installs it with the locked releases of its dependencies. This needs a package index.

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

from tests.bootstrap.test_locks import CHECKOUT, LOCK, PROJECT

PACKAGES = ("cluster", "scenarios", "tui")
EXTRAS = PROJECT["project"]["optional-dependencies"]


class Installation:
    """A virtual environment in `folder`. Its commands run outside the checkout and cannot import from it."""

    def __init__(self, folder):
        self.folder = folder
        self.python = folder / "venv" / "bin" / "python"
        self.script = self.python.with_name("faultline")
        self.settings = {"XDG_STATE_HOME": str(folder / "state"), "XDG_CONFIG_HOME": str(folder / "config")}
        if not self.python.exists():
            self.run(sys.executable, "-m", "venv", "--without-pip", folder / "venv")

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
def _locked_installation(folder):
    folder.mkdir(exist_ok=True)
    with (folder / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield Installation(folder)


def build_wheel(shared_path):
    """Build the wheel from a copy of the sources. Return its path."""
    with _locked_installation(shared_path / "wheel") as builder:
        if not any(builder.folder.glob("*.whl")):
            source = builder.folder / "source"
            caches = shutil.ignore_patterns("__pycache__")
            for package in (*PACKAGES, "api", "docs"):
                shutil.copytree(CHECKOUT / package, source / package, ignore=caches, dirs_exist_ok=True)
            for name in ("pyproject.toml", "README.md", "LICENSE", "faultline_start.py"):
                shutil.copy(CHECKOUT / name, source)
            builder.pip("install", *PROJECT["build-system"]["requires"])
            builder.pip("wheel", "--no-deps", "--no-build-isolation", source)
        (wheel,) = builder.folder.glob("*.whl")
    return wheel


def install_wheel(shared_path, *extras):
    """Return the installation of the wheel with `extras`."""
    folder = shared_path / "-".join(("installed", *extras))
    with _locked_installation(folder) as installation:
        if not installation.script.exists():
            wheel = build_wheel(shared_path)
            pins = [f"{name}=={package['version']}" for name, package in LOCK.items() if name != "faultline"]
            (folder / "pins.txt").write_text("\n".join(pins))
            target = f"{wheel}[{','.join(extras)}]" if extras else wheel
            installation.pip("install", "--no-compile", "--constraint", "pins.txt", target)
    return installation
