"""The built wheel works with every direct dependency at its declared lower bound. These tests need a package index.

Each bound is installed as an exact pin, so a bound that names no release or conflicts with another also fails.
"""

from __future__ import annotations

import json
import os
import shlex
import shutil
import subprocess
import sys
import zipfile
from contextlib import ExitStack, closing

import click
import pytest
from packaging.requirements import Requirement

from cluster.runtime import native
from tests.bootstrap.test_locks import CHECKOUT, PROJECT
from tests.cluster.sweep.test_dask_engine import Farm
from tests.e2e.terminal import Terminal
from tests.programs import needs
from tui.cli import LazyCommandGroup

pytestmark = [pytest.mark.slow, pytest.mark.processes, pytest.mark.timeout(1_200)]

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
    """A new virtual environment in `folder`. Its commands run outside the checkout and cannot import from it."""

    def __init__(self, folder):
        self.folder = folder
        self.python = folder / "venv" / "bin" / "python"
        self.script = self.python.with_name("faultline")
        self.settings = {"XDG_STATE_HOME": str(folder / "state"), "XDG_CONFIG_HOME": str(folder / "config")}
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


@pytest.fixture(scope="module")
def wheel(tmp_path_factory):
    """Build the wheel with the lowest allowed build backend, from a copy of the sources."""
    builder = Installation(tmp_path_factory.mktemp("build"))
    source = builder.folder / "source"
    for package in (*PACKAGES, "api"):
        shutil.copytree(CHECKOUT / package, source / package, ignore=shutil.ignore_patterns("__pycache__"))
    for name in ("pyproject.toml", "README.md", "LICENSE", "faultline_start.py"):
        shutil.copy(CHECKOUT / name, source)
    builder.pip("install", *pin_lower_bounds(PROJECT["build-system"]["requires"]))
    builder.pip("wheel", "--no-deps", "--no-build-isolation", source)
    (built,) = builder.folder.glob("*.whl")
    return built


@pytest.fixture(scope="module")
def base(wheel, tmp_path_factory):
    """Install the wheel without extras."""
    installation = Installation(tmp_path_factory.mktemp("base"))
    installation.pip("install", "--no-compile", wheel, *pin_lower_bounds(BASE))
    return installation


@pytest.fixture(scope="module")
def full(wheel, tmp_path_factory):
    """Install the wheel with all extras."""
    installation = Installation(tmp_path_factory.mktemp("full"))
    pins = pin_lower_bounds([*BASE, *(line for lines in EXTRAS.values() for line in lines)])
    installation.pip("install", "--no-compile", f"{wheel}[{','.join(EXTRAS)}]", *pins)
    return installation


def command_lines(group, words=()):
    """Yield the words that name `group` and each command below it."""
    yield words
    if isinstance(group, click.Group):
        context = click.Context(group)
        for name in group.list_commands(context):
            yield from command_lines(group.get_command(context, name), (*words, name))


@needs("git")
def test_wheel_has_type_markers_and_every_file_of_the_packages(wheel):
    with zipfile.ZipFile(wheel) as archive:
        names = archive.namelist()
    assert [name for name in names if not name.startswith("faultline")] == []
    shipped = {name.removeprefix("faultline_packages/") for name in names}
    tracked = subprocess.run(
        ["git", "ls-files", *PACKAGES], cwd=CHECKOUT, capture_output=True, text=True, check=True
    ).stdout
    assert {f"{package}/py.typed" for package in PACKAGES} <= shipped
    assert set(tracked.splitlines()) - shipped == set()


def test_every_command_prints_its_help(base):
    commands = list(command_lines(LazyCommandGroup()))
    assert {("live",), ("bench", "raft")} <= set(commands)
    for words in commands:
        assert base.run(base.script, *words, "--help").startswith(" ".join(("Usage: faultline", *words)))


def test_every_module_can_be_imported(full):
    program = """if True:
        import importlib, pkgutil, sys
        for package in map(importlib.import_module, sys.argv[1:]):
            assert package.__file__.startswith(sys.prefix), package.__file__
            for module in pkgutil.walk_packages(package.__path__, package.__name__ + "."):
                # The screenshot modules need development packages.
                if not module.name.endswith(".__main__") and not module.name.startswith("tui.tools.screenshots."):
                    importlib.import_module(module.name)
    """
    full.run(full.python, "-c", program, *PACKAGES)


@pytest.mark.terminal
@needs("tmux")
@pytest.mark.parametrize("extras", ["base", "full"])
def test_dashboard_draws_and_applies_a_fault(extras, request, runtime):
    installation = request.getfixturevalue(extras)
    settings = [f"{name}={value}" for name, value in installation.settings.items()]
    command = [
        "env",
        "-u",
        "PYTHONPATH",
        f"XDG_RUNTIME_DIR={runtime}",
        *settings,
        str(installation.script),
        "live",
        "--seed",
        "3",
    ]
    with closing(Terminal(runtime, 120, 36)) as terminal:
        terminal.type_line(f"cd {runtime}; clear; {shlex.join(command)}; echo over $?")
        terminal.until(r"5/5 QUORUM", r"n\d +★ ?(L|leader)")
        terminal.type_line(":crash n2")
        terminal.until(r"4/5 QUORUM")
        terminal.press("q", "q")
        assert "over 0" in terminal.wait_for_exit()


@pytest.mark.parametrize(
    "arguments",
    [
        pytest.param(("outbox-double-publish",), id="mqtt"),
        pytest.param(("rate-limit-bypass",), id="redis"),
        pytest.param(("stale-lock-holder", "--backend", "kv=etcd"), id="etcd", marks=needs("etcd")),
    ],
)
def test_incident_fails_when_broken_and_passes_when_fixed(full, arguments):
    report = full.report("pair", *arguments)
    assert (report["broken"]["verdict"], report["canonical"]["verdict"]) == ("FAIL", "PASS")


def test_dask_workers_produce_the_same_traces(full):
    sweep = ("sim", "--seeds", "0..7", "--steps", "1500")
    with ExitStack() as stack:
        farm = Farm(stack, full.folder, python=str(full.python), path=full.folder)
        farm.add_worker("only")
        remote = full.report(*sweep, "--engine", farm.address)
    assert remote["trace_hash"] == full.report(*sweep)["trace_hash"]


def test_benchmark_runs_beside_pysyncobj(full):
    assert "pysyncobj" in full.run(
        full.script, "bench", "raft", "--against", "pysyncobj", "--inflight", "16", "--for", "1s", "--rounds", "1"
    )


@needs("cc", "Python.h")
def test_hot_path_compiles(full):
    assert full.report("compile")["modules"] == len(native.MODULES)
