"""What `sim` and `doctor` report about a Python on which the shim cannot start."""

import platform
import resource
import sys

import pytest

from cluster.user_systems.sim.runtimes.children import stop_fork_servers
from tui.cli import run
from tui.cli.exits import ENVIRONMENT
from tui.cli.setup import doctor

pytestmark = pytest.mark.exhaustive

# Functions that the shim needs before a fork server forks, and afterwards
EARLY = "os.DirEntry"
LATE = "faulthandler.register"


@pytest.fixture
def remove_from_python(tmp_path, monkeypatch):
    """Return a function that removes a name from the standard library of every node."""

    def remove(name):
        (tmp_path / "sitecustomize.py").write_text(f"import faulthandler, os; del {name}")
        monkeypatch.setenv("PYTHONPATH", str(tmp_path))
        monkeypatch.setenv("FAULTLINE_PYTHONPATH", str(tmp_path))

    monkeypatch.chdir(tmp_path)
    yield remove
    stop_fork_servers()


def describe_failure(name):
    module, attribute = name.split(".")
    reason = f"AttributeError: module '{module}' has no attribute '{attribute}'"
    version = platform.python_version()
    return f"the shim cannot start on Python {version} ({reason}); try --runtime native on x86-64 Linux"


@pytest.mark.parametrize(
    ("name", "wrapper"),
    [(EARLY, ()), (LATE, ()), (EARLY, ("sh", "-c", '"$@"', "sh"))],
    ids=["early", "late", "wrapper"],
)
def test_sim_names_the_version_and_the_native_runtime(remove_from_python, capsys, name, wrapper):
    remove_from_python(name)
    code = run(["sim", "-w", "echo", "-n", "1", "--seeds", "0..0", "--", *wrapper, sys.executable, "-c", "input()"])
    (line,) = capsys.readouterr().err.splitlines()
    assert (code, line.endswith(describe_failure(name))) == (ENVIRONMENT, True), line


@pytest.mark.parametrize("name", [EARLY, LATE])
def test_doctor_shows_no_check_mark(remove_from_python, name):
    remove_from_python(name)
    finding = doctor._check_python()
    assert (finding.state, finding.remedy.endswith(describe_failure(name))) == ("note", True), finding


def test_doctor_also_tries_the_python3_on_path(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path))
    assert doctor._check_python().state == "ok"
    (tmp_path / "python3").write_text("#!/bin/sh\necho 3.8.0 python3")
    (tmp_path / "python3").chmod(0o755)
    finding = doctor._check_python()
    assert (finding.state, f"{tmp_path}/python3 is version 3.8.0" in finding.remedy) == ("note", True), finding


def test_doctor_keeps_the_open_file_limit():
    _, hard = original = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (1_000, hard))
    try:
        doctor._check_python()
        assert resource.getrlimit(resource.RLIMIT_NOFILE) == (1_000, hard)
    finally:
        resource.setrlimit(resource.RLIMIT_NOFILE, original)
