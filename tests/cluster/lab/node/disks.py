"""Data directories of three nodes with the same log, small enough to be corrupted a thousand times."""

import random
from pathlib import Path
from typing import Final

import pytest

from cluster.core.kv.ops import Put, encode_command
from cluster.core.raft.membership import Membership
from cluster.core.raft.messages import Entry, EntryKind, HardState, Snapshot
from cluster.core.raft.ready import Persist
from cluster.lab.node.recovered_state import RecoveredState
from cluster.lab.node.segments import SegmentedLog
from cluster.storage import segment_files, wal
from cluster.telemetry.events import NodeReady

NODES = ("n1", "n2", "n3")
GROUP = Membership(NODES)
COUNT = 60
# Two terms, so that a log of the first is out of date however long it is.
ENTRIES = tuple(
    Entry(1 + (index > COUNT // 2), EntryKind.COMMAND, encode_command(Put(f"k{index}", f"{index:04d}" * 750)))
    for index in range(1, COUNT + 1)
)


def small_segments(patch: pytest.MonkeyPatch) -> None:
    """Reduce the segment size so that a short log has several segments."""
    patch.setattr(segment_files, "SEGMENT_BYTES_FIRST", wal.LENGTH_UNIT_BYTES)
    patch.setattr(segment_files, "SEGMENT_BYTES_MAX", wal.LENGTH_UNIT_BYTES)


def write(directory: Path, *, snapshot_at: int = 0, count: int = COUNT) -> None:
    """Write one node's log, one entry per write. Each write records the previous entry as committed."""
    log = SegmentedLog(directory)
    for index, entry in enumerate(ENTRIES[:count], 1):
        news = index == 1 or entry.term > ENTRIES[index - 2].term
        log.append(
            [Persist(index, HardState(entry.term, "n1") if news else None, None, index, (entry,), commit=index - 1)]
        )
        if index == snapshot_at:
            snapshot = Snapshot(index, entry.term, GROUP, b"the state at %d" % index)
            log.append([Persist(index, None, None, index + 1, (), snapshot, keep_from=index - 10, commit=index)])
    log.close()


def read_log(directory: Path) -> RecoveredState:
    """Read the state that a node would start with, without repairing it. May raise `CorruptLog`."""
    replay, segments, snapshot = segment_files.read(directory)
    replay.reconcile(snapshot, str(directory))
    base = replay.first_index - 1, replay.base_term or 0
    cut_bytes = segments[-1].torn_bytes if segments else 0
    return RecoveredState(replay.hard, replay.entries, cut_bytes, snapshot, base, replay.committed)


def is_prefix(held: RecoveredState) -> bool:
    """Return whether the log is a prefix of the written one, starting at its beginning or at a snapshot."""
    first, (last, _) = held.base[0], held.last
    covered = held.snapshot is None or held.snapshot.data == b"the state at %d" % held.snapshot.index
    return (
        covered
        and tuple(held.entries) == ENTRIES[first:last]
        and first <= (held.snapshot.index if held.snapshot else 0)
    )


def ready_event(node: str, held: RecoveredState) -> NodeReady:
    """Build the event that the node reports at startup."""
    last_index, last_term = held.last
    return NodeReady(node, 1, 1, 1, held.hard.term, last_index, last_term, *held.committed, GROUP)


def zero_from(path: Path, offset: int) -> None:
    data = path.read_bytes()
    path.write_bytes(data[:offset] + bytes(len(data) - offset))


def record_offsets(path: Path) -> list[int]:
    """Return the offsets of the records, using only their length fields."""
    data, at, found = path.read_bytes(), wal.SEGMENT_HEADER_BYTES, []
    while data[at : at + 4] == wal.MARKER:
        found.append(at)
        at += wal.RECORD_HEADER_BYTES + int.from_bytes(data[at + 8 : at + 12], "big")
    return found


KINDS: Final = (
    "cut",
    "flip",
    "zero to the end",
    "zero a piece",
    "double a piece",
    "lose a piece",
    "end at a record",
    "remove",
    "swap",
    "swap with another node",
)


def damage(folder: Path, kind: str, rng: random.Random) -> None:
    """Apply damage of type `kind` to one of the node's files."""
    path = rng.choice(sorted(folder.iterdir()))
    data = path.read_bytes()
    at = rng.randrange(len(data.rstrip(b"\x00")))
    length = min(rng.choice((1, 40, 512, 4_096)), len(data) - at)
    match kind:
        case "cut":
            path.write_bytes(data[: rng.randrange(len(data))])
        case "flip":
            path.write_bytes(data[:at] + bytes([data[at] ^ 1 << rng.randrange(8)]) + data[at + 1 :])
        case "zero to the end":
            zero_from(path, at)
        case "zero a piece":
            path.write_bytes(data[:at] + bytes(length) + data[at + length :])
        case "double a piece":
            path.write_bytes(data[: at + length] + data[at:])
        case "lose a piece":
            path.write_bytes(data[:at] + data[at + length :])
        case "end at a record":
            path = segment_files.list_segments(folder)[-1]
            zero_from(path, rng.choice(record_offsets(path)))
        case "remove":
            path.unlink()
        case "swap":
            _swap(path, rng.choice(sorted(folder.iterdir())))
        case "swap with another node":
            _swap(
                path, rng.choice([each / path.name for each in folder.parent.iterdir() if (each / path.name).exists()])
            )


def _swap(one: Path, other: Path) -> None:
    content = one.read_bytes()
    one.write_bytes(other.read_bytes())
    other.write_bytes(content)


def contents(data: Path) -> dict[Path, bytes]:
    return {path: path.read_bytes() for path in data.rglob("*.*")}


def restore(whole: dict[Path, bytes]) -> None:
    for path, content in whole.items():
        if not path.exists() or path.read_bytes() != content:
            path.write_bytes(content)
