"""Starting and stopping 200 labs in sequence leaks no process, descriptor, thread, socket or directory."""

from __future__ import annotations

import os
import time

import pytest

from cluster.telemetry.specs import LabSpec
from tests.cluster.supervisor.labs import Labs, ProcessWatcher, children_of, parent_of
from tests.e2e.cli_process import sockets_of

pytestmark = [pytest.mark.processes, pytest.mark.slow]

CYCLES = 200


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
async def test_repeated_labs_leak_nothing(labs: Labs, capsys: pytest.CaptureFixture[str]) -> None:
    await _cycle(labs)  # the first cycle creates executor threads and caches
    before, threads = _open_files(), len(os.listdir("/proc/self/task"))
    began = time.monotonic()
    for _ in range(CYCLES):
        await _cycle(labs)
    took_s = time.monotonic() - began
    assert _open_files() == before
    # asyncio's executor keeps its threads, up to its own limit.
    assert len(os.listdir("/proc/self/task")) <= threads + 32
    assert children_of(os.getpid()) == []
    assert labs.run_dirs == []
    assert sockets_of(labs.base) == []
    with capsys.disabled():
        print(  # noqa: T201
            f"\n{CYCLES} labs of 3 nodes, from start to leader election to shutdown: "
            f"{took_s:.0f} s, {1e3 * took_s / CYCLES:.0f} ms each"
        )
