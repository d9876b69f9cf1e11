"""Snapshot transfers of several chunks, with flow control and retransmission."""

import random

import pytest

from cluster.core.errors import InvariantViolation
from cluster.core.policy import RaftPolicy
from cluster.core.raft.in_flight import SnapshotStream
from cluster.core.raft.machine import Raft
from cluster.core.raft.membership import Membership
from cluster.core.raft.messages import (
    AppendEntries,
    AppendEntriesResponse,
    HardState,
    InstallSnapshot,
    InstallSnapshotResponse,
    Snapshot,
)
from cluster.core.raft.ready import Compact, Persisted, Propose, Received
from cluster.core.types import MS, SNAPSHOT_BYTES_MAX, SNAPSHOT_CHUNK_BYTES, SNAPSHOT_CHUNKS_MAX
from tests.cluster.core.raft.transcript import Luck
from tests.cluster.core.raft.world import World

PIECE = SNAPSHOT_CHUNK_BYTES
GROUP = Membership(("n1", "n2", "n3"))


def behind(pieces: float) -> World:
    """Build a cluster in which n3 needs n1's snapshot, which has the given number of chunks."""
    world = World(3, RaftPolicy(snapshot_trailing=0), {f"n{number}": Luck(number / 10) for number in range(1, 4)})
    world.run(1_000 * MS)
    world.cut |= {link for link in world.links if "n3" in link}
    world.step("n1", Propose((b"x" * round(pieces * PIECE),)))
    world.deliver()
    world.tick("n1", 50 * MS)
    world.deliver()
    world.compact("n1")
    world.cut.clear()
    return world


@pytest.mark.parametrize("pieces", [0.001, 1, 2.5, 9.3])
def test_large_snapshot_arrives_in_chunks(pieces: float) -> None:
    world = behind(pieces)
    world.run(200 * MS)
    assert world.members["n3"].state == world.members["n1"].state
    assert world.raft("n3").snapshot_index == world.raft("n1").snapshot_index == 2
    assert {state for _, _, _, state, _ in world.raft("n1").progress(world.now)} == {"replicate"}


@pytest.mark.parametrize("seed", range(20))
def test_transfer_survives_lost_duplicated_and_reordered_chunks(seed: int) -> None:
    world, rng = behind(6.5), random.Random(seed)
    for _ in range(400):
        if rng.random() < 0.1:
            world.tick("n1", 50 * MS)
        for link in world.busy_links():
            queue = world.links[link]
            luck = rng.random()
            if luck < 0.15:
                queue.popleft()
            elif luck < 0.3:
                queue.append(queue[0])
            else:
                world.deliver_one(link, rng.randrange(min(3, len(queue))))
    world.run(500 * MS)
    assert world.members["n3"].state == world.members["n1"].state


def test_chunks_in_flight_are_bounded_and_silent_follower_gets_none() -> None:
    world = behind(9)
    world.tick("n1", 50 * MS)
    world.deliver(("n1", "n3"))
    world.deliver(("n3", "n1"))
    for _ in range(3):
        world.tick("n1", 50 * MS)
    asked = list(world.links["n1", "n3"])
    assert [len(message.data) for message in asked if isinstance(message, InstallSnapshot)] == [0, 0, 0]
    world.deliver(("n1", "n3"))
    world.deliver(("n3", "n1"))
    pieces = [message for message in world.links["n1", "n3"] if isinstance(message, InstallSnapshot) and message.data]
    assert [piece.offset for piece in pieces] == [number * PIECE for number in range(SNAPSHOT_CHUNKS_MAX)]


def test_heartbeat_response_reveals_lost_chunks() -> None:
    stream = SnapshotStream(Snapshot(9, 1, GROUP, bytes(3 * PIECE)))
    assert [stream.next_chunk() is not None for _ in range(4)] == [True, True, True, False]
    stream.record_heartbeat(seq=7)
    stream.record_response(acked_bytes=PIECE, seq=6)  # answers an older question: the rest may still be on its way
    assert stream.next_chunk() is None
    stream.record_response(acked_bytes=PIECE, seq=7)
    assert stream.next_chunk() == (PIECE, bytes(PIECE))


def follower() -> Raft:
    return Raft("n1", GROUP.voters, RaftPolicy(), random.Random(1), hard=HardState(1))


def install(index: int, data: bytes, offset: int = 0, total: int = 0, term: int = 1) -> Received:
    return Received("n2", InstallSnapshot(term, index, 1, GROUP, total or len(data), offset, data, 1))


def test_chunk_of_another_snapshot_restarts_the_transfer() -> None:
    machine = follower()
    machine.step(install(5, b"aa", total=4), 0)
    assert machine.step(install(6, b"bb", total=4), 0).sends == [("n2", InstallSnapshotResponse(1, 6, 2, 1))]
    assert machine.step(install(5, b"aa", offset=2, total=4), 0).sends == [("n2", InstallSnapshotResponse(1, 5, 0, 1))]
    machine.step(install(5, b"aa", total=4), 0)
    ready = machine.step(install(5, b"cc", offset=2, total=4), 0)
    assert ready.snapshot_to_restore == Snapshot(5, 1, GROUP, b"aacc")


def test_new_leader_restarts_the_transfer_and_old_leader_is_rejected() -> None:
    machine = follower()
    machine.step(install(5, b"aa", total=4), 0)
    ready = machine.step(install(5, b"cc", offset=2, total=4, term=2), 0)
    assert ready.snapshot_to_restore is None
    ready = machine.step(Persisted(ready.persist.token if ready.persist else 0), 0)
    assert ready.sends == [("n2", InstallSnapshotResponse(2, 5, 0, 1))]
    assert machine.step(install(5, b"cc", offset=2, total=4, term=1), 0).sends == [
        ("n2", AppendEntriesResponse(2, False, 5, 0, 0, 1))
    ]


def test_a_snapshot_is_bounded() -> None:
    with pytest.raises(InvariantViolation, match="snapshots are bounded"):
        follower().step(install(5, b"", total=SNAPSHOT_BYTES_MAX + 1), 0)


def test_a_snapshot_covers_only_what_is_applied() -> None:
    machine = follower()
    machine.step(Received("n2", AppendEntries(1, 0, 0, (), 0, 1)), 0)
    with pytest.raises(InvariantViolation, match="covers what is applied"):
        machine.step(Compact(1, b""), 0)
