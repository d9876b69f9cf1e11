"""Fixtures: a run directory, a fake supervisor, and nodes."""

import tempfile
from collections.abc import AsyncIterator, Iterator
from pathlib import Path

import pytest

from tests.cluster.lab.node.lab import Nodes, Processes, Supervisor, specs


@pytest.fixture
def run_dir() -> Iterator[Path]:
    """Create a directory with a path short enough for Unix sockets."""
    with tempfile.TemporaryDirectory(prefix="fl-", dir="/tmp") as name:
        yield Path(name)


@pytest.fixture
async def supervisor(run_dir: Path) -> AsyncIterator[Supervisor]:
    supervisor = Supervisor(run_dir / "s")
    await supervisor.open()
    yield supervisor
    await supervisor.close()


@pytest.fixture
async def trio(run_dir: Path, supervisor: Supervisor) -> AsyncIterator[Nodes]:
    """Start three voters in this process."""
    nodes = Nodes(specs(run_dir, 3))
    for name in nodes.specs:
        nodes.start(name)
    for name in nodes.specs:
        await supervisor.wait_for_event("role", lambda e, node=name: e.node == node and e.leader is not None)
    yield nodes
    for name in list(nodes.runs):
        await nodes.stop(name)


@pytest.fixture
def processes(run_dir: Path) -> Iterator[Processes]:
    processes = Processes(run_dir)
    yield processes
    processes.end()
