"""Nodes as processes: how they exit, and how they handle SIGSTOP and SIGKILL."""

import asyncio
import os
import signal
from pathlib import Path

import msgspec
import pytest

from cluster.clock.monotonic import now_us
from cluster.core.kv.ops import Get, Put
from cluster.core.policy import Policy, RaftPolicy
from cluster.core.types import SECOND
from cluster.faults.plan import FaultPlan, NodeFault
from cluster.lab.workload.connection import Connection
from cluster.storage import wal
from cluster.telemetry.events import NodeState, RoleReported
from tests.cluster.lab.node.lab import PATIENCE_US, Processes, Supervisor, specs, wait_for_exit

pytestmark = [pytest.mark.exhaustive, pytest.mark.processes]

TRIO = ["n1", "n2", "n3"]
# A single voter steps down only if its disk stalls.
PATIENT_WITH_DISK = Policy(raft=RaftPolicy(storage_stall_us=PATIENCE_US))


def flip(directory: Path, offset: int) -> Path:
    """Corrupt one byte of the only segment."""
    (path,) = directory.glob("wal-*")
    data = bytearray(path.read_bytes())
    data[offset] ^= 1
    path.write_bytes(data)
    return path


async def test_process_exits_when_the_control_connection_closes(
    run_dir: Path, supervisor: Supervisor, processes: Processes
) -> None:
    process = processes.start(specs(run_dir, 1)["n1"])
    await supervisor.leader(["n1"])
    supervisor.hang_up("n1")
    assert await wait_for_exit(process) == (0, "")


async def test_exit_does_not_wait_for_a_hung_disk(run_dir: Path, supervisor: Supervisor, processes: Processes) -> None:
    process = processes.start(specs(run_dir, 1)["n1"])
    await supervisor.leader(["n1"])
    await supervisor.plan(FaultPlan(1, nodes=(NodeFault("n1", disk="hang"),)))
    supervisor.hang_up("n1")
    assert (await wait_for_exit(process))[0] == 0


async def test_sigterm_stops_the_node_and_sigint_does_not(
    run_dir: Path, supervisor: Supervisor, processes: Processes
) -> None:
    process = processes.start(specs(run_dir, 1)["n1"])
    await supervisor.leader(["n1"])
    process.send_signal(signal.SIGINT)
    await supervisor.state(lambda s: s.node == "n1")
    process.send_signal(signal.SIGTERM)
    assert await wait_for_exit(process) == (0, "")


async def test_damaged_log_is_a_one_line_error(run_dir: Path, supervisor: Supervisor, processes: Processes) -> None:
    spec = specs(run_dir, 1, policy=PATIENT_WITH_DISK)["n1"]
    process = processes.start(spec)
    await supervisor.leader(["n1"])
    client = Connection("c1", spec.ports["n1"], spec.secret)
    for number in range(3):
        assert (await client.request(Put("k", str(number)), 5 * SECOND)).outcome == "ok"
    client.close()
    process.kill()
    await wait_for_exit(process)
    path = flip(Path(spec.data_dir), wal.SEGMENT_HEADER_BYTES + wal.RECORD_HEADER_BYTES)
    code, line = await wait_for_exit(processes.start(msgspec.structs.replace(spec, epoch=2)))
    assert code == 4
    assert line.count("\n") == 1
    assert f"{path}: corrupt record at offset {wal.SEGMENT_HEADER_BYTES}" in line
    complaint = await supervisor.wait_for_event("complaint")
    assert "corrupt record" in complaint.message


async def test_node_does_not_start_without_a_supervisor(run_dir: Path, processes: Processes) -> None:
    code, line = await wait_for_exit(processes.start(specs(run_dir, 1)["n1"]))
    assert code == 4
    assert line.count("\n") == 1
    assert "control socket" in line


@pytest.mark.parametrize("spec", [b"", b"\xc1", b"\x80"])
async def test_malformed_spec_is_a_usage_error(processes: Processes, spec: bytes) -> None:
    code, line = await wait_for_exit(processes.start_from("n1", spec))
    assert code == 2
    assert line.count("\n") == 1


async def test_paused_follower_detects_the_pause_and_starts_no_election(
    run_dir: Path, supervisor: Supervisor, processes: Processes
) -> None:
    """After a pause of several election timeouts, a node must read the queued heartbeats before it campaigns."""
    raft = RaftPolicy()
    for spec in specs(run_dir, 3).values():
        processes.start(spec)
    leader = (await supervisor.leader(TRIO)).node
    paused = next(node for node in TRIO if node != leader)
    follower = processes.running[paused]

    def is_follower_alive(state: NodeState) -> bool:
        return any(peer.node == paused and peer.alive and peer.heartbeat for peer in state.peer_statuses)

    await supervisor.state(lambda s: s.node == leader and is_follower_alive(s))
    follower.send_signal(signal.SIGSTOP)
    await asyncio.to_thread(os.waitpid, follower.pid, os.WUNTRACED)
    timed_out_us = now_us() + 2 * raft.election_max_us
    await supervisor.state(lambda s: s.node == leader and s.at_us > timed_out_us and not is_follower_alive(s))
    resumed_us = now_us()
    follower.send_signal(signal.SIGCONT)
    gap = await supervisor.wait_for_event("gap", lambda e: e.node == paused and e.at_us >= resumed_us)
    assert gap.gap_us >= 2 * raft.election_max_us
    await supervisor.state(lambda s: s.node == leader and is_follower_alive(s))
    # From then on, the follower rightly campaigns if the leader has stalled.
    earliest_timeout_us = gap.at_us + raft.election_min_us
    await supervisor.state(lambda s: s.node == paused and s.leader is not None and s.at_us > earliest_timeout_us)
    campaigns = [e for e in supervisor.events if isinstance(e, RoleReported) and e.role != "follower"]
    assert [e for e in campaigns if e.node == paused and resumed_us <= e.at_us < earliest_timeout_us] == []


async def test_acknowledged_writes_survive_sigkill(run_dir: Path, supervisor: Supervisor, processes: Processes) -> None:
    """With a single voter, the writes can only come from its own disk."""
    spec = specs(run_dir, 1, policy=PATIENT_WITH_DISK)["n1"]
    acked: dict[str, str] = {}
    for epoch in (1, 2, 3):
        process = processes.start(msgspec.structs.replace(spec, epoch=epoch))
        since = len(supervisor.events)
        await supervisor.wait_for_event("role", lambda e: e.role == "leader", since)
        client = Connection("c1", spec.ports["n1"], spec.secret)
        # Connect first. Writes that still wait for the connection are not sent before the kill, and rightly fail.
        assert (await client.request(Get("unused"), 5 * SECOND)).outcome == "ok"
        for key, value in acked.items():
            assert (await client.request(Get(key), 5 * SECOND)).value == value
        batch = {f"{epoch}/{number}": f"{epoch}.{number}" for number in range(40)}
        writes = [asyncio.create_task(client.request(Put(key, value), 5 * SECOND)) for key, value in batch.items()]
        await asyncio.wait(writes, return_when=asyncio.FIRST_COMPLETED)
        process.kill()
        await wait_for_exit(process)
        replies = await asyncio.gather(*writes)
        assert {reply.outcome for reply in replies} <= {"ok", "unknown"}
        acked |= {key: batch[key] for key, reply in zip(batch, replies, strict=True) if reply.outcome == "ok"}
        client.close()
    assert len(acked) >= 3


FORKING = """
import os, sys
from pathlib import Path
from cluster.lab.node.process import run
children = []
for path in sys.argv[1:]:
    child = os.fork()
    if child == 0:
        run(Path(path).read_bytes())
    children.append(child)
sys.exit(max(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) for child in children))
"""


async def test_nodes_run_when_forked_from_a_preloaded_parent(
    run_dir: Path, supervisor: Supervisor, processes: Processes
) -> None:
    """Start nodes as the zygote does: import once, then fork without exec."""
    paths: list[str] = []
    for spec in specs(run_dir, 3).values():
        paths.append(str(run_dir / f"{spec.node}.spec"))
        (run_dir / f"{spec.node}.spec").write_bytes(msgspec.msgpack.encode(spec))
    parent = processes.start_command("parent", ["-c", FORKING, *paths])
    await supervisor.leader(TRIO)
    for node in TRIO:
        supervisor.hang_up(node)
    assert await wait_for_exit(parent) == (0, "")
