"""Salvaging the readable part of a damaged log, and repairing the log."""

from pathlib import Path

import pytest

from cluster.core.errors import CorruptLog, UsageError
from cluster.core.kv.ops import Put, encode_command
from cluster.core.kv.store import Store
from cluster.core.raft.messages import Entry, EntryKind, HardState, Snapshot
from cluster.core.raft.ready import Persist
from cluster.lab.node.disaster_recovery import recover
from cluster.lab.node.errors import StorageFailed
from cluster.lab.node.log_repair import repair_log
from cluster.lab.node.salvage import salvage
from cluster.lab.node.segments import SegmentedLog
from cluster.storage import segment_files, snapshot_files
from tests.cluster.lab.node import disks
from tests.cluster.lab.node.disks import GROUP, record_offsets

COUNT = 40


def entry(index: int) -> Entry:
    return Entry(1, EntryKind.COMMAND, encode_command(Put(f"k{index}", "v" * 5_000)))


@pytest.fixture
def node(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Write forty keys in four segments."""
    disks.small_segments(monkeypatch)
    log = SegmentedLog(tmp_path / "n1")
    for index in range(1, COUNT + 1):
        log.append(
            [Persist(index, HardState(1) if index == 1 else None, None, index, (entry(index),), commit=index - 1)]
        )
    log.close()
    assert len(segment_files.list_segments(tmp_path / "n1")) == 4
    return tmp_path / "n1"


def with_snapshot(node: Path, index: int) -> None:
    """Add a snapshot that was taken before any segment was removed."""
    store = Store()
    for each in range(1, index + 1):
        store.apply(each, 1, EntryKind.COMMAND, entry(each).data)
    log = SegmentedLog(node)
    log.append([Persist(99, None, None, COUNT + 1, (), Snapshot(index, 1, GROUP, store.dump()), keep_from=1)])
    log.close()


def flip(path: Path, record: int) -> None:
    """Flip a bit in the given record."""
    data, at = bytearray(path.read_bytes()), record_offsets(path)[record] + 100
    data[at] ^= 1
    path.write_bytes(data)


def test_prefix_is_salvaged_and_the_loss_is_reported(node: Path, tmp_path: Path) -> None:
    path = segment_files.list_segments(node)[1]
    flip(path, 3)
    before = {each.name: each.read_bytes() for each in node.iterdir()}
    with pytest.raises(CorruptLog, match="; use --damaged"):
        recover(node, tmp_path / "new", 3)
    assert not (tmp_path / "new").exists()
    done = recover(node, tmp_path / "new", 3, damaged=True)
    whole = salvage(tmp_path / "new" / "n2").recovered_log
    assert whole.snapshot is not None
    assert done.keys == done.index == whole.snapshot.index
    assert [f"k{index}" for index in range(1, done.index + 1)] == sorted(
        (key for key, _ in Store.load(whole.snapshot.data).scan("", COUNT).items), key=lambda key: int(key[1:])
    )
    (where,) = done.damage
    assert where.startswith(f"{path}: corrupt record at offset {record_offsets(path)[3]}: checksum does not match")
    assert 10 < done.index < done.last_seen == COUNT
    assert {each.name: each.read_bytes() for each in node.iterdir()} == before


def test_truncated_log_is_read_up_to_the_truncation(node: Path) -> None:
    path = segment_files.list_segments(node)[-1]
    path.write_bytes(path.read_bytes()[: record_offsets(path)[4] + 10])
    found = salvage(node)
    assert found.recovered_log.last == (found.last_seen, 1)
    assert COUNT // 2 < found.last_seen < COUNT
    assert "bytes, expected" in found.damage[0]


def test_entries_after_the_damage_are_kept_if_a_snapshot_covers_the_gap(node: Path) -> None:
    with_snapshot(node, 25)
    flip(segment_files.list_segments(node)[0], 2)
    found = salvage(node)
    assert (len(found.damage), found.recovered_log.last[0]) == (1, COUNT)
    assert found.recovered_log.base[0] <= 25
    flip(segment_files.list_segments(node)[2], 6)  # this leaves a gap between the snapshot and the rest
    assert salvage(node).recovered_log.last[0] < salvage(node).last_seen == COUNT


def test_snapshot_alone_is_salvaged(node: Path) -> None:
    with_snapshot(node, 25)
    for path in segment_files.list_segments(node):
        path.unlink()
    found = salvage(node)
    assert (found.recovered_log.last, found.recovered_log.entries) == ((25, 1), [])
    assert "no log segments" in found.damage[0]


def test_damaged_snapshot_is_skipped_only_if_the_log_is_complete(node: Path) -> None:
    with_snapshot(node, 25)
    (path,) = snapshot_files.list_snapshots(node)
    path.write_bytes(path.read_bytes()[:-1])
    assert salvage(node).recovered_log.last[0] == COUNT
    segment_files.list_segments(node)[0].unlink()
    with pytest.raises(CorruptLog, match="no snapshot covers"):
        salvage(node)


def test_intact_log_is_complete_and_locked_log_is_rejected(node: Path, tmp_path: Path) -> None:
    found = salvage(node)
    assert (found.damage, found.recovered_log.last[0], found.last_seen) == ((), COUNT, COUNT)
    log = SegmentedLog(node)
    with pytest.raises(StorageFailed, match="another process"):
        salvage(node)
    log.close()
    for path in segment_files.list_segments(node):
        path.write_bytes(b"garbage")
    with pytest.raises(UsageError, match="no log entries"):
        recover(node, tmp_path / "new", 3, damaged=True)


# ---- repairing a node's log ------------------------------------------------------------------------------------------


@pytest.mark.parametrize("snapshot_at", [0, 25])
def test_repaired_log_replaces_the_damaged_one(node: Path, snapshot_at: int) -> None:
    if snapshot_at:
        with_snapshot(node, snapshot_at)
    flip(segment_files.list_segments(node)[-1], 3)
    before = {each.name: each.read_bytes() for each in node.iterdir()}
    found, kept = repair_log(node)
    assert kept is not None
    assert {each.name: each.read_bytes() for each in kept.iterdir()} == before
    log = SegmentedLog(node)
    log.close()
    held = log.recovered
    assert held.last == found.recovered_log.last == (COUNT - 2, 1)
    assert held.committed == found.recovered_log.committed == (held.last[0] - 1, 1)
    assert held.hard == HardState(2)  # the damaged log knew of term 1, and of no vote
    assert held.snapshot == found.recovered_log.snapshot
    assert held.entries == [entry(index) for index in range(snapshot_at + 1, held.last[0] + 1)]
    assert repair_log(node)[1] is None
    assert sorted(each.name for each in node.parent.iterdir()) == ["n1", "n1.damaged-1"]


def test_interrupted_repair_is_finished_at_the_next_start(node: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    flip(segment_files.list_segments(node)[1], 3)
    rename = Path.rename

    def dies(path: Path, target: Path) -> Path:
        if target == node:
            raise KeyboardInterrupt
        return rename(path, target)

    with monkeypatch.context() as patch:
        patch.setattr(Path, "rename", dies)
        with pytest.raises(KeyboardInterrupt):
            repair_log(node)
    assert not node.exists()
    log = SegmentedLog(node)
    log.close()
    assert 10 < log.recovered.last[0] < COUNT
