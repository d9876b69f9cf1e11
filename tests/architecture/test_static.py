"""The checkout passes ruff and strict mypy."""

from __future__ import annotations

import fcntl
import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.architecture.source import CHECKOUT, paths


def run(*command: str | Path) -> subprocess.CompletedProcess[str]:
    # Drop the launcher's PYTHONPATH: mypy treats packages found there as third-party.
    environ = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
    return subprocess.run(
        [sys.executable, "-m", *command],
        cwd=CHECKOUT,
        env=environ,
        capture_output=True,
        text=True,
        check=False,
    )


def test_ruff_finds_nothing() -> None:
    python = [path for path in paths() if path.endswith(".py")]
    done = run("ruff", "check", "--output-format", "concise", *python)
    assert done.returncode == 0, done.stdout + done.stderr


def mypy(*args: str | Path) -> subprocess.CompletedProcess[str]:
    """Run mypy with a test-only cache, under a lock, because concurrent runs on one cache crash."""
    cache = CHECKOUT / ".mypy_cache" / "tests"
    cache.mkdir(parents=True, exist_ok=True)
    with (cache / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        return run("mypy", "--no-error-summary", "--cache-dir", cache, *args)


@pytest.mark.exhaustive
@pytest.mark.timeout(900)
def test_mypy_finds_nothing() -> None:
    done = mypy()
    assert done.returncode == 0, done.stdout + done.stderr
