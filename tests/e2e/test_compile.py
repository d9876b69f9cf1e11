"""`faultline compile` with a real C compiler: the compiled modules behave exactly like their sources."""

import fcntl
import json
import os
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from cluster.lab.session.journal import Journal
from cluster.runtime import native
from tests.cluster.sim.reenactment.live_runs import play
from tests.programs import needs
from tests.released.json_keys import assert_keeps_keys

pytestmark = [
    pytest.mark.exhaustive,
    pytest.mark.timeout(900),
    needs("cc", "Python.h"),
]


@pytest.fixture(scope="module")
def place(shared_path: Path) -> Path:
    """Compile once for all pytest workers, and return the output directory."""
    place = shared_path / "native" / "made"
    with (shared_path / "native.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        return place if place.exists() else _compiled(place)


def _compiled(place: Path) -> Path:
    # Optimization takes most of the time, and `compile` itself checks the optimized modules against their sources.
    compiler = place.parent.with_name("cc-unoptimized")
    compiler.write_text('#!/bin/sh\nexec cc "$@" -O0 -g0\n')
    compiler.chmod(0o755)
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("CC", str(compiler))
        done = faultline(place, "compile", "--json")
    assert done.returncode == 0, done.stderr
    report = json.loads(done.stdout)
    assert_keeps_keys("compile", report)
    assert report["modules"] == len(native.MODULES)
    assert report["path"] == str(place)
    left = {path.name for path in place.parent.iterdir()}
    assert left == {"made", "faultline-tools", "faultline-tools.lock"}  # no temporary build files
    return place


def faultline(place: Path | str, *args: str, cwd: Path = native.ROOT) -> subprocess.CompletedProcess[str]:
    environ = {**os.environ, native.ENV_VAR: str(place), "PYTHONPATH": str(native.ROOT)}
    return subprocess.run(
        [sys.executable, "-P", "-m", "tui", *args], env=environ, cwd=cwd, capture_output=True, text=True, check=False
    )


@pytest.mark.parametrize("options", [(), ("--remove",)])
def test_directory_with_the_users_files_is_not_replaced(tmp_path: Path, options: tuple[str, ...]) -> None:
    (tmp_path / "thesis.tex").touch()
    done = faultline(tmp_path, "compile", *options)
    assert (done.returncode, "thesis.tex is not a compiled module" in done.stderr) == (2, True)
    assert (tmp_path / "thesis.tex").exists()


def sim(place: Path | str, cwd: Path, *args: str) -> Any:
    report = json.loads(faultline(place, "sim", "--json", *args, cwd=cwd).stdout)
    return {
        name: value for name, value in report.items() if name not in ("wall_s", "cpu_s") and not name.endswith("_per_s")
    }


@pytest.mark.parametrize("count", [2, pytest.param(10, marks=pytest.mark.slow)])
def test_sweeps_are_the_same_compiled_or_not(place: Path, tmp_path: Path, count: int) -> None:
    options = ("--seeds", f"300..{299 + count}")
    compiled, sources = sim(place, tmp_path, *options), sim("0", tmp_path, *options)
    assert compiled == sources
    assert compiled["seeds"] == count
    assert compiled["violations"] == []


def test_reenactment_is_the_same_compiled_or_not(place: Path, tmp_path: Path) -> None:
    recording = str(tmp_path / "run.flt")
    journal = Journal(recording, pytest.fail)
    for event in play("at 1 loss all 10% for 3s; at 2 pause leader 1s"):
        journal.write(event)
    journal.close()
    command = ("debug", recording, "--what-if", "--do", "what if drop fault seeds 5")
    compiled, sources = faultline(place, *command), faultline("0", *command)
    assert compiled.returncode == 0, compiled.stderr
    assert compiled.stdout.startswith("This simulation matches")
    assert compiled.stdout == sources.stdout


@pytest.mark.slow
def test_injected_bugs_are_found_the_same_compiled_or_not(place: Path, tmp_path: Path) -> None:
    for bug in ("ack_before_fsync", "credit_acks_to_wrong_follower"):
        options = ("--break", bug, "--seeds", "0..19", "--stop", "1")
        compiled, sources = sim(place, tmp_path, *options), sim("0", tmp_path, *options)
        assert compiled == sources
        assert compiled["violations"]


@pytest.mark.processes
def test_live_cluster_runs_compiled(place: Path, tmp_path: Path) -> None:
    done = faultline(place, "live", "--headless", "--for", "4s", "--json", cwd=tmp_path)
    assert done.returncode == 0, done.stderr
    report = json.loads(done.stdout)
    assert report["linearizable"] is True
    assert report["leaders"]
    assert set(report["invariants"]["states"].values()) == {"ok"}


@pytest.mark.slow
def test_core_and_checker_tests_pass_compiled(place: Path) -> None:
    """Tests that patch module internals skip themselves. Injected-bug tests are excluded: they test the other tests."""
    environ = {**os.environ, native.ENV_VAR: str(place), "PYTHONPATH": str(native.ROOT)}
    command = [sys.executable, "-P", "-m", "pytest", "-q", "-p", "no:cacheprovider"]
    command += ["tests/cluster/core", "tests/cluster/check"]
    command += ["--ignore", "tests/cluster/check/workloads"]  # these checkers are not compiled
    command += ["-k", "not each_injected_bug", "-m", "not slow"]
    done = subprocess.run(command, env=environ, cwd=native.ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout[-4_000:]


def test_changed_source_disables_compiled_modules(place: Path, tmp_path: Path) -> None:
    copy = tmp_path / "made"
    shutil.copytree(place, copy)
    manifest = copy / native.MANIFEST
    manifest.write_text(manifest.read_text().replace("source cluster.core.raft.log ", "source cluster.core.raft.log 0"))
    findings = {finding["what"]: finding for finding in json.loads(faultline(copy, "doctor", "--json").stdout)}
    assert "not used" in findings["hot path"]["detail"]
    findings = {finding["what"]: finding for finding in json.loads(faultline(place, "doctor", "--json").stdout)}
    assert findings["hot path"]["state"] == "ok"


def test_remove_deletes_the_compiled_modules(place: Path, tmp_path: Path) -> None:
    copy = tmp_path / "made"
    shutil.copytree(place, copy)
    assert faultline(copy, "compile", "--remove").returncode == 0
    assert not copy.exists()
    assert "no compiled modules" in faultline(copy, "compile", "--remove").stderr
