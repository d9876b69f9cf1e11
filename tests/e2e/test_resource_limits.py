"""Low resource limits and unusable directories produce a one-line error."""

import os
import resource
import subprocess
import sys
from pathlib import Path

import pytest

from tests.e2e.cli_process import environment

pytestmark = pytest.mark.exhaustive

USAGE, ENVIRONMENT = 2, 4
LAB = ("live", "--headless", "-n", "3", "--for", "0.1s")
INCIDENT = ("run", "stale-lock-holder")
TOO_MANY_FILES = "too many open files: raise the limit with ulimit -n 1024"


def last_line(
    runtime: Path, *arguments: str, here: Path | None = None, files: int = 0, gone: bool = False
) -> tuple[int, str]:
    """Run a command and return its exit code and its only error line.

    `files` is the open file limit. With `gone`, the working directory `here` is removed before the command starts.
    """

    def prepare() -> None:
        if files:
            resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))
        if gone:
            Path.cwd().rmdir()

    done = subprocess.run(
        [sys.executable, "-P", "-m", "tui", *arguments],
        cwd=here,
        env=environment(runtime),
        capture_output=True,
        text=True,
        check=False,
        preexec_fn=prepare,
    )
    *others, last = [line for line in done.stderr.splitlines() if "this machine is busy" not in line]
    assert all(line.endswith("…") for line in others), done.stderr  # "stale-lock-holder: broken …"
    return done.returncode, last


@pytest.mark.parametrize(
    ("files", "arguments", "message"),
    [
        (6, LAB, TOO_MANY_FILES),
        (7, LAB, TOO_MANY_FILES),
        (9, LAB, TOO_MANY_FILES),
        (24, LAB, "a lab of 3 nodes needs 30 open files per process, but the limit is 24: run ulimit -n 1024"),
        (
            64,
            (*LAB, "-n", "60"),
            "a lab of 60 nodes needs 84 open files per process, but the limit is 64: run ulimit -n 1024",
        ),
        (
            32,
            ("sim", "--jobs", "16"),
            "--jobs 16 needs 48 open files per process, but the limit is 32: run ulimit -n 1024",
        ),
        (32, INCIDENT, "stale-lock-holder needs 64 open files per process, but the limit is 32: run ulimit -n 1024"),
    ],
)
def test_low_open_file_limit_is_reported_before_start(
    runtime: Path, files: int, arguments: tuple[str, ...], message: str
) -> None:
    assert last_line(runtime, *arguments, files=files) == (ENVIRONMENT, f"faultline: {message}")


@pytest.mark.parametrize(
    ("arguments", "place"),
    [((*LAB, "--data"), "data"), ((*INCIDENT, "--runs"), "runs")],
    ids=["data", "runs"],
)
def test_non_utf8_directory_is_rejected(runtime: Path, arguments: tuple[str, ...], place: str) -> None:
    """The invalid name is either part of the argument or of the working directory."""
    odd = Path(os.fsdecode(os.fsencode(runtime) + b"/\xff"))
    odd.mkdir()
    for named, here in ((str(odd / place), None), (place, odd)):
        assert last_line(runtime, *arguments, named, here=here) == (
            USAGE,
            rf"faultline: '{runtime}/\udcff/{place}' is not valid UTF-8",
        )


@pytest.mark.parametrize(
    "arguments",
    [
        (*LAB, "--data", "d"),
        (*INCIDENT, "--runs", "d"),
        ("verify", "d"),
    ],
    ids=["data", "runs", "verify"],
)
def test_removed_working_directory_is_reported(runtime: Path, arguments: tuple[str, ...]) -> None:
    here = runtime / "here"
    here.mkdir()
    expected = (ENVIRONMENT, "faultline: cannot find d: the working directory has been removed")
    assert last_line(runtime, *arguments, here=here, gone=True) == expected
