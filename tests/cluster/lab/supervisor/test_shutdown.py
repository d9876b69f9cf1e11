"""No process outlives its lab, whichever dies first, even with a paused node and a partition."""

import asyncio
import json
import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.lab.session.live import LiveSession
from cluster.processes import rundir
from cluster.processes.owner import ZYGOTE_GONE
from cluster.telemetry.events import FaultEnded, LabClosed
from cluster.telemetry.specs import LabSpec
from tests.cluster.lab.supervisor.labs import (
    DEADLINE_S,
    Labs,
    Listener,
    ProcessWatcher,
    children_of,
    parent_of,
    state_of,
)

pytestmark = [pytest.mark.exhaustive, pytest.mark.processes]

ROOT = Path(__file__).resolve().parents[4]


async def _open_faulty_lab(labs: Labs) -> tuple[Listener, ProcessWatcher]:
    """Start a lab with a paused node and a partition, and watch all its processes."""
    lab = await labs.open()
    await lab.order(f"cut {await lab.leader()} | rest")
    paused = await lab.fault("pause n2 1h")
    view = await lab.until(lambda view: view.nodes["n2"].process == "paused")
    assert paused.targets == ("n2",)
    assert state_of(view.nodes["n2"].pid) == "T"
    return lab, ProcessWatcher(_lab_pids(lab))


def _lab_pids(lab: Listener) -> list[int]:
    """Return the pids of the supervisor, zygote, nodes and clients."""
    supervisor = lab.session.supervisor_pid
    assert supervisor is not None
    zygote = parent_of(lab.node_pids[0])
    assert parent_of(zygote) == supervisor
    return [supervisor, zygote, *children_of(zygote)]


async def test_last_client_detaching_stops_the_lab(labs: Labs) -> None:
    lab, family = await _open_faulty_lab(labs)
    run_dir = lab.session.run_dir
    await lab.session.close()
    await family.all_gone()
    await lab.over()
    closed = lab.heard[-1]
    assert isinstance(closed, LabClosed)
    assert closed.clean
    assert lab.session.exit_code == 0
    assert [ended.reason for ended in lab.all_of(FaultEnded)] == ["the lab ended"] * 2
    assert not run_dir.exists()


@pytest.mark.parametrize("signum", [signal.SIGTERM, (signal.SIGINT)])
async def test_signal_to_the_supervisor_shuts_down_cleanly(labs: Labs, signum: signal.Signals) -> None:
    lab, family = await _open_faulty_lab(labs)
    os.kill(_pid(lab), signum)
    await lab.over()
    await family.all_gone()
    assert lab.view.clean
    assert signum.name in lab.view.closed
    assert labs.run_dirs == []


async def test_killed_supervisor_leaves_nothing_behind(labs: Labs) -> None:
    lab, family = await _open_faulty_lab(labs)
    os.kill(_pid(lab), signal.SIGKILL)
    await family.all_gone()
    await lab.over()
    assert lab.lost is not None
    assert not lab.view.clean
    assert labs.run_dirs == []  # removed by the surviving client


async def test_killed_zygote_leaves_nothing_behind(labs: Labs) -> None:
    lab, family = await _open_faulty_lab(labs)
    os.kill(parent_of(lab.node_pids[0]), signal.SIGKILL)
    await family.all_gone()
    await lab.over()
    assert lab.view.closed == f"{ZYGOTE_GONE}: SIGKILL from outside"
    assert not lab.view.clean
    assert labs.run_dirs == []


async def test_stopped_zygote_is_killed_with_its_children(labs: Labs) -> None:
    lab, family = await _open_faulty_lab(labs)
    os.kill(parent_of(lab.node_pids[0]), signal.SIGSTOP)
    await lab.session.close()
    await family.all_gone()
    assert lab.session.exit_code == 1  # unclean shutdown
    assert labs.run_dirs == []


async def test_stopped_supervisor_is_killed_by_the_detaching_client(
    labs: Labs, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("cluster.lab.session.live._SHUTDOWN_TIMEOUT_S", 0.5)
    lab, family = await _open_faulty_lab(labs)
    os.kill(_pid(lab), signal.SIGSTOP)
    await lab.session.close()
    await family.all_gone()
    assert lab.session.exit_code == -signal.SIGKILL
    assert labs.run_dirs == []


_FRONT = """
import asyncio, json, sys
from cluster.lab.session.live import LiveSession
from cluster.telemetry.specs import LabSpec
from cluster.telemetry.fold import fold
from tests.cluster.lab.supervisor.labs import Listener, standing

async def front():
    lab = Listener(await LiveSession.open(LabSpec(nodes=3, run_base=sys.argv[1], keep=sys.argv[2] == "keep")))
    await lab.until(standing)
    await lab.order(f"cut {await lab.leader()} | rest")
    await lab.order("pause n2 1h")
    await lab.until(lambda view: view.nodes["n2"].process == "paused")
    print(json.dumps({"supervisor": lab.session.supervisor_pid, "node": lab.node_pids[0]}), flush=True)
    await lab.over()

asyncio.run(front())
"""


async def _front(labs: Labs, keep: str = "") -> tuple[subprocess.Popen[bytes], dict[str, int]]:
    environment = {**os.environ, "PYTHONPATH": str(ROOT)}
    front = subprocess.Popen(  # noqa: ASYNC220 - starting takes a moment, and the deadlines here are seconds
        [sys.executable, "-c", _FRONT, str(labs.base), keep], stdout=subprocess.PIPE, env=environment, cwd=ROOT
    )
    assert front.stdout is not None
    line = await asyncio.wait_for(asyncio.to_thread(front.stdout.readline), DEADLINE_S)
    return front, json.loads(line)


async def test_killed_ui_process_leaves_nothing_behind(labs: Labs) -> None:
    front, pids = await _front(labs)
    zygote = parent_of(pids["node"])
    family = ProcessWatcher([pids["supervisor"], zygote, *children_of(zygote)])
    front.kill()
    front.communicate()
    await family.all_gone()
    assert labs.run_dirs == []


async def test_kept_lab_outlives_its_ui_process_until_stopped(labs: Labs) -> None:
    front, pids = await _front(labs, "keep")
    front.kill()
    front.communicate()
    run_dir = rundir.find_running_lab(labs.base)
    seat = Listener(await LiveSession.attach(run_dir, "second"))
    assert seat.view.nodes["n2"].process == "paused"  # the welcome message carries the full state
    assert len(seat.view.faults) == 2
    zygote = parent_of(pids["node"])
    family = ProcessWatcher([pids["supervisor"], zygote, *children_of(zygote)])
    await seat.session.close(end=True)
    await family.all_gone()
    assert labs.run_dirs == []


async def test_ui_process_dying_before_it_attaches_leaves_nothing_behind(labs: Labs) -> None:
    """Until the UI process attaches, the supervisor notices its death only through the stdin pipe."""
    front = subprocess.Popen(  # noqa: ASYNC220 - starting takes a moment, and the deadlines here are seconds
        [sys.executable, "-m", "cluster.supervisor_main"],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        env={**os.environ, "PYTHONPATH": str(ROOT)},
        cwd=ROOT,
    )
    assert front.stdin is not None
    assert front.stdout is not None
    import msgspec

    body = msgspec.msgpack.encode(LabSpec(nodes=3, run_base=str(labs.base)))
    front.stdin.write(len(body).to_bytes(4, "big") + body)
    front.stdin.flush()
    assert await asyncio.to_thread(front.stdout.read)  # Opened
    family = ProcessWatcher([front.pid, *children_of(front.pid)])
    front.stdin.close()
    await family.all_gone()
    assert front.wait() == 0
    front.stdout.close()
    assert labs.run_dirs == []


async def test_stale_run_directory_is_removed_by_the_next_lab(labs: Labs) -> None:
    stale = labs.base / "120000-dead"
    stale.mkdir(mode=0o700)
    (stale / rundir.PID_NAME).write_text("1\n")
    lab = await labs.open(stand=False)
    assert labs.run_dirs == [lab.session.run_dir]


async def test_invalid_spec_raises_a_usage_error(labs: Labs) -> None:
    with pytest.raises(UsageError, match="1 to 100 nodes"):
        await labs.open(LabSpec(nodes=101))
    assert labs.run_dirs == []


def _pid(lab: Listener) -> int:
    assert lab.session.supervisor_pid is not None
    return lab.session.supervisor_pid


async def test_unresponsive_lab_is_reported_with_a_kill_command(labs: Labs, monkeypatch: pytest.MonkeyPatch) -> None:
    lab = await labs.open()
    family, supervisor = ProcessWatcher(_lab_pids(lab)), _pid(lab)
    os.kill(supervisor, signal.SIGSTOP)
    monkeypatch.setattr("cluster.lab.session.live._WELCOME_TIMEOUT_S", 0.1)
    with pytest.raises(EnvironmentFailed, match=rf"handshake timed out.* kill -9 {supervisor}$"):
        await LiveSession.attach(lab.session.run_dir)
    os.kill(supervisor, signal.SIGKILL)
    await family.all_gone()
    family.close()
