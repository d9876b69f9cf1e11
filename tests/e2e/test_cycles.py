"""Starting and stopping labs in sequence leaks no process, descriptor, thread, socket or directory."""

import gc
import os

import pytest

from cluster.telemetry.specs import LabSpec
from tests.cluster.lab.supervisor.labs import Labs, ProcessWatcher, children_of, parent_of
from tests.e2e.cli_process import sockets_of
from tests.linux import needs_linux

pytestmark = [pytest.mark.processes, pytest.mark.exhaustive]


async def _cycle(labs: Labs) -> None:
    lab = await labs.open(LabSpec(nodes=3))
    zygote = parent_of(lab.node_pids[0])
    family = ProcessWatcher([lab.session.supervisor_pid or 0, zygote, *children_of(zygote)])
    await lab.session.close()
    await lab.over()
    assert lab.view.clean
    await family.all_gone()
    family.close()
    labs.forget(lab)


def _open_files() -> int:
    return len(os.listdir("/proc/self/fd"))


@pytest.mark.timeout(1_800)
@pytest.mark.parametrize("cycles", [5, pytest.param(200, marks=pytest.mark.slow)])
@needs_linux
async def test_repeated_labs_leak_nothing(cycles: int, labs: Labs) -> None:
    children = set(children_of(os.getpid()))  # of other tests' session fixtures
    await _cycle(labs)  # the first cycle creates executor threads and caches
    gc.collect()  # or the descriptors of earlier tests could be closed during this one
    before, threads = _open_files(), len(os.listdir("/proc/self/task"))
    for _ in range(cycles):
        await _cycle(labs)
    assert _open_files() == before
    # asyncio's executor keeps its threads, up to its own limit.
    assert len(os.listdir("/proc/self/task")) <= threads + 32
    assert set(children_of(os.getpid())) <= children
    assert labs.run_dirs == []
    assert sockets_of(labs.base) == []
