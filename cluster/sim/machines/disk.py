"""A simulated disk that stores the real write-ahead log format, with write latency, faults and crashes.

A node submits *requests* (`Persist`) to store log entries, its term and vote, or a snapshot. As in a live node, the
disk stores all queued requests together, in one *group commit*. For example, if two requests arrive while the disk is
busy, both go into the next group commit.

A crash keeps all durable data, but may keep only a part of the write in progress.

Invariant: nothing is reported durable before its bytes are, and a snapshot is durable before any record that depends on
it.
"""

from collections import deque
from collections.abc import Callable

import msgspec

from cluster.core.raft.messages import Snapshot
from cluster.core.raft.ready import Persist
from cluster.core.types import Micros, NodeId
from cluster.sim.machines.disk_stages import RecoveredState, RemoveSegments, Stage
from cluster.sim.rng import SeededRng
from cluster.storage import wal, wal_replay
from cluster.storage.wal_writer import WalWriter

# Small segments, so that logs roll over in the middle of a run.
SEGMENT_BYTES = 32 * 1024
SECTOR_BYTES = 512


class Disk:
    """The disk of one node.

    Args:
        call_later: Schedules a call in the simulation, as `call_later(delay_us, callback, argument)`.
        on_durable: Called after each group commit, with the sequence number (`token`) of its last request.
    """

    def __init__(
        self,
        node: NodeId,
        typical_write_us: Micros,
        rng: SeededRng,
        call_later: Callable[[Micros, Callable[[int], None], int], None],
        on_durable: Callable[[int], None],
    ) -> None:
        self._node = node
        self._typical_us = typical_write_us
        self._rng = rng
        self._call_later = call_later
        self._on_durable = on_durable
        self._files = DiskFiles(node, rng.randrange(1 << 32))
        self._waiting: list[Persist] = []
        self._pending_stages: deque[Stage] = deque()
        self._writing = b""
        self._token = 0
        self._valid_completion = 0  # incremented by every stage and crash, so that stale completions are ignored
        self._mode = "ok"
        self._delay_us = 0
        self._is_held_by_fault = False  # a group waits for the fault to end
        self.crashes_during_write = 0

    @property
    def idle(self) -> bool:
        """Whether all submitted requests are durable."""
        return not self._pending_stages and not self._waiting

    def submit(self, persist: Persist) -> None:
        """Queue a request. Requests become durable in the order of submission."""
        self._waiting.append(persist)
        if not self._pending_stages and not self._is_held_by_fault:
            self._start_group_commit()

    def reseed(self, seed: int) -> None:
        self._rng.reseed(seed)

    def set_fault(self, mode: str, delay_us: Micros) -> None:
        """Set the fault mode: "ok", "slow", "hang" or "fail". Blocked writes continue when a hang or failure ends."""
        self._mode = mode
        self._delay_us = delay_us
        if self._is_held_by_fault and mode in ("ok", "slow"):
            self._is_held_by_fault = False
            self._start_group_commit()

    def _start_group_commit(self) -> None:
        """Start a group commit of all queued requests, unless a fault blocks the disk."""
        if self._mode in ("hang", "fail"):
            self._is_held_by_fault = True
            return
        group = self._waiting
        self._waiting = []
        self._token = group[-1].token
        self._pending_stages.extend(_plan_stages(group))
        self._begin_stage(self._delay_us)

    def _begin_stage(self, delay_us: Micros) -> None:
        stage = self._pending_stages[0]
        if isinstance(stage, list):
            self._writing = self._files.encode(stage)
        self._valid_completion += 1
        self._call_later(
            self._rng.long_tailed_us(self._typical_us) + delay_us, self._stage_completed, self._valid_completion
        )

    def _stage_completed(self, completion: int) -> None:
        if completion != self._valid_completion:
            return
        self._apply_stage(self._pending_stages.popleft())
        if self._pending_stages:
            self._begin_stage(0)
            return
        token = self._token
        if self._waiting:
            self._start_group_commit()
        self._on_durable(token)

    def _apply_stage(self, stage: Stage) -> None:
        if isinstance(stage, list):
            self._files.append(self._writing)
            self._writing = b""
        elif isinstance(stage, Snapshot):
            self._files.snapshot = stage
        elif self._files.remove_oldest_segment(stage.keep_from):
            self._pending_stages.append(stage)

    # ---- crash and recovery -------------------------------------------------------------------------------------

    def crash(self) -> None:
        """Simulate a power loss: drop the queued requests, and keep a random part of the write in progress."""
        if self._pending_stages:
            self.crashes_during_write += 1
            stage = self._pending_stages[0]
            if isinstance(stage, list):
                self._files.append_torn(self._tear_write(self._writing))
            # A snapshot is kept whole or not at all, because its file is renamed into place.
            elif isinstance(stage, Snapshot) and self._rng.chance(0.5):
                self._files.snapshot = stage
        # A write that a disk fault blocked has not started, so it is lost.
        self._pending_stages.clear()
        self._writing = b""
        self._waiting = []
        self._is_held_by_fault = False
        self._valid_completion += 1

    def wipe(self) -> None:
        """Delete everything. The node must be down."""
        self._files = DiskFiles(self._node, self._rng.randrange(1 << 32))

    def _tear_write(self, data: bytes) -> bytes:
        """Return the part of a write that survives a crash: nothing, everything, a prefix or random sectors."""
        roll = self._rng.randrange(4)
        if roll == 0:
            return b""
        if roll == 1:
            return data
        if roll == 2:
            return data[: self._rng.randrange(len(data) + 1)]
        torn = bytearray(data)
        for at in range(0, len(data), SECTOR_BYTES):
            if self._rng.chance(0.5):
                torn[at : at + SECTOR_BYTES] = bytes(len(torn[at : at + SECTOR_BYTES]))
        return bytes(torn)

    def recover(self) -> RecoveredState:
        """Read the log back with the real decoder. Raise `CorruptLog` if it is damaged, which indicates a bug."""
        return self._files.recover()


def _plan_stages(group: list[Persist]) -> list[Stage]:
    """Split a group commit into *stages*: the writes and deletions that the disk performs one after another."""
    if all(persist.snapshot is None for persist in group):
        return [group]
    # Use the order of a live node: the term and vote, the snapshot, the records that depend on the snapshot, and the
    # removal of old log segments.
    stages: list[Stage] = []
    begin = 0
    last = None
    for at, persist in enumerate(group):
        if persist.snapshot is not None:
            term = msgspec.structs.replace(persist, truncate_from=None, entries=(), is_leader_snapshot=False, commit=0)
            stages += [[*group[begin:at], term], persist.snapshot]
            begin = at
            last = persist
    stages.append(group[begin:])
    if last is not None:
        stages.append(RemoveSegments(last.keep_from))
    return stages


class DiskFiles:
    """The contents of a disk: the log segments by number, oldest first, and the newest snapshot.

    `salt` seeds the checksum of each log record.
    """

    def __init__(self, node: NodeId, salt: int) -> None:
        self._node = node
        self._salt = salt
        self.snapshot: Snapshot | None = None
        self._writer = WalWriter(salt)
        self._segments: dict[int, bytearray] = {}
        self._newest_segment = 0
        self._origins: dict[int, int] = {}  # segment -> the last index before it
        self._create_segment(1, 1)

    def _create_segment(self, number: int, first_sequence: int) -> None:
        """Start a new segment. Its header is durable before any record is written to it."""
        self._newest_segment = number
        self._segments[number] = bytearray(wal.SegmentHeader(number, first_sequence, self._salt).encode())

    def encode(self, persists: list[Persist]) -> bytes:
        """Return the bytes of one write. Start a new segment if the current one has no room for them."""
        records = self._writer.encode_persist
        if len(persists) == 1:
            return self._encode_into_segment(lambda: records(persists[0]))
        return self._encode_into_segment(lambda: b"".join(map(records, persists)))

    def _encode_into_segment(self, encode: Callable[[], bytes]) -> bytes:
        writer = self._writer
        number = self._newest_segment
        size = len(self._segments[number])
        sequence = writer.sequence
        origin = writer.origin
        data = encode()
        if not data:
            return data
        full = size + len(data) > SEGMENT_BYTES
        if full or (size == wal.SEGMENT_HEADER_BYTES and number > 1):
            writer.rewind(sequence, origin)
            data = writer.encode_origin() + encode()
        if full:
            number += 1
            self._create_segment(number, sequence + 1)
        self._origins.setdefault(number, origin.last_index)
        return data

    def append(self, data: bytes) -> None:
        """Append `data`, and mark it and everything before it as durable."""
        self._segments[self._newest_segment] += data
        self._writer.mark_synced()

    def append_torn(self, data: bytes) -> None:
        """Append the part of a write that survived a crash. Recovery detects where the valid records end."""
        self._segments[self._newest_segment] += data

    def remove_oldest_segment(self, keep_from: int) -> bool:
        """Remove the oldest segment if it has no entry at or after `keep_from`. Return whether it was removed."""
        oldest = next(iter(self._segments))
        if self._origins.get(oldest + 1, keep_from) >= keep_from:
            return False
        del self._segments[oldest]
        self._origins.pop(oldest, None)
        return True

    def recover(self) -> RecoveredState:
        """Replay the segments, truncate a torn tail, and prepare the writer to append after it."""
        replay = wal_replay.Replay()
        offset = 0
        for number, segment in self._segments.items():
            offset = replay.apply_segment(
                bytes(segment), f"{self._node}/wal-{number}", last=number == self._newest_segment
            )
        del self._segments[self._newest_segment][offset:]
        last_term = replay.entries[-1].term if replay.entries else replay.base_term or 0
        self._writer = WalWriter(self._salt, replay.sequence, wal.Origin(replay.last_index, last_term, replay.hard))
        self._origins = dict(replay.origins)
        snapshot = self.snapshot
        if replay.reconcile(snapshot, self._node) and snapshot is not None:
            self.append(self._encode_into_segment(lambda: self._writer.encode_reset(snapshot.index, snapshot.term)))
        return RecoveredState(
            replay.hard, replay.entries, snapshot, (replay.first_index - 1, replay.base_term or 0), replay.committed
        )
