"""Fixtures for end-to-end tests: real labs, run directories and a small disk."""

import shutil
import signal
import subprocess
import tempfile
from collections.abc import AsyncIterator, Iterator
from pathlib import Path

import pytest

from tests.cluster.lab.supervisor.labs import Labs
from tests.e2e.small_disk import SmallDisk


@pytest.fixture
async def labs() -> AsyncIterator[Labs]:
    labs = Labs()
    yield labs
    await labs.close()


@pytest.fixture
def runtime() -> Iterator[Path]:
    """Provide a parent for run directories, with a path short enough for Unix sockets."""
    path = Path(tempfile.mkdtemp(prefix="fl-", dir="/tmp"))
    yield path
    shutil.rmtree(path)


def pytest_configure() -> None:
    """Restore the default handlers of SIGHUP and SIGINT.

    `nohup` ignores SIGHUP and a script's background job ignores SIGINT. Child processes would inherit that, which
    breaks the tests that close a terminal or send an interrupt.
    """
    for number, handler in ((signal.SIGHUP, signal.SIG_DFL), (signal.SIGINT, signal.default_int_handler)):
        if signal.getsignal(number) is signal.SIG_IGN:
            signal.signal(number, handler)


@pytest.fixture
def small_disk(runtime: Path) -> Iterator[SmallDisk]:
    place = runtime / "small"
    place.mkdir()
    mounted = subprocess.run(
        ["mount", "-t", "tmpfs", "-o", "size=400k", "tmpfs", str(place)], capture_output=True, check=False
    )
    if mounted.returncode != 0:
        pytest.skip("mounting a small disk needs root")
    yield SmallDisk(place)
    subprocess.run(["umount", str(place)], check=True)
