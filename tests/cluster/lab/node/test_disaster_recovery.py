"""Disaster recovery: creating a new cluster from one survivor's data directory."""

import errno
from pathlib import Path
from unittest import mock

import pytest

from cluster.core.errors import CorruptLog, UsageError
from cluster.core.kv.ops import Put, encode_command
from cluster.core.kv.store import Store
from cluster.core.raft.membership import Membership, encode_membership
from cluster.core.raft.messages import Entry, EntryKind, HardState, Snapshot
from cluster.core.raft.ready import Persist
from cluster.lab.node.disaster_recovery import Recovery, recover
from cluster.lab.node.errors import StorageFailed
from cluster.lab.node.segments import SegmentedLog
from cluster.storage import snapshot_files
from tui.cli import run

GROUP = Membership(("n1", "n2", "n3"))


def survivor(path: Path, *, snapshot_at: int = 0) -> Path:
    """Write a node with a no-op, four writes, a configuration and, optionally, a snapshot."""
    writes = [Entry(2, EntryKind.COMMAND, encode_command(Put(f"k{number}", str(number)))) for number in range(4)]
    entries = (Entry(1, EntryKind.NOOP, b""), *writes, Entry(2, EntryKind.CONFIG, encode_membership(GROUP)))
    log = SegmentedLog(path)
    log.append([Persist(1, HardState(3, "n2"), None, 1, entries)])
    if snapshot_at:
        store = Store()
        for index, entry in enumerate(entries[:snapshot_at], 1):
            store.apply(index, entry.term, entry.kind, entry.data)
        snapshot = Snapshot(snapshot_at, 2, GROUP, store.dump())
        log.append([Persist(2, None, None, 7, (), snapshot, keep_from=2)])
    log.close()
    return path


@pytest.mark.parametrize("snapshot_at", [0, 3])
def test_new_nodes_start_with_all_of_the_survivors_data(tmp_path: Path, snapshot_at: int) -> None:
    done = recover(survivor(tmp_path / "n3", snapshot_at=snapshot_at), tmp_path / "new", 3)
    assert done == Recovery(6, 2, 6 - snapshot_at, 4, 0, ("n1", "n2", "n3"))
    images = set()
    for node in done.nodes:
        log = SegmentedLog(tmp_path / "new" / node)
        log.close()
        held = log.recovered
        assert held.snapshot is not None
        assert (held.hard, held.entries, held.base) == (HardState(3), [], (6, 2))
        assert held.snapshot.membership == GROUP
        images.add(held.snapshot.data)
    (image,) = images
    assert Store.load(image).scan("", 9).items == tuple((f"k{number}", str(number)) for number in range(4))


def test_survivor_is_left_as_after_a_restart(tmp_path: Path) -> None:
    directory = survivor(tmp_path / "n3")
    before = {path.name: path.read_bytes() for path in directory.iterdir()}
    recover(directory, tmp_path / "new", 1)
    assert {path.name: path.read_bytes() for path in directory.iterdir()} == before


def test_unrecoverable_directory_is_rejected_and_nothing_is_created(tmp_path: Path) -> None:
    with pytest.raises(UsageError, match="contains no log"):
        recover(tmp_path / "nowhere", tmp_path / "new", 3)
    assert not (tmp_path / "nowhere").exists()
    SegmentedLog(tmp_path / "empty").close()
    with pytest.raises(UsageError, match="no log entries"):
        recover(tmp_path / "empty", tmp_path / "new", 3)
    held = survivor(tmp_path / "n3")
    with pytest.raises(UsageError, match="is not empty"):
        recover(held, tmp_path, 3)
    running = SegmentedLog(held)
    with pytest.raises(StorageFailed, match="locked by another process"):
        recover(held, tmp_path / "new", 3)
    running.close()
    (path,) = held.glob("wal-*")
    path.write_bytes(b"garbage")
    with pytest.raises(CorruptLog):
        recover(held, tmp_path / "new", 3)
    assert not (tmp_path / "new").exists()


def test_failed_recovery_leaves_no_partial_cluster(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The disk fills up at the second node. The first is removed too, so the next attempt finds an empty target."""
    held, save, made = survivor(tmp_path / "n3"), snapshot_files.save, list[Path]()

    def full(directory: Path, directory_fd: int, snapshot: Snapshot) -> None:
        made.append(directory)
        if len(made) == 2:
            raise OSError(errno.ENOSPC, "No space left on device")
        save(directory, directory_fd, snapshot)

    monkeypatch.setattr(snapshot_files, "save", full)
    with pytest.raises(StorageFailed, match=r"/new: No space left on device$"):
        recover(held, tmp_path / "new", 3)
    assert len(made) == 2
    assert not (tmp_path / "new").exists()
    assert recover(held, tmp_path / "new", 3).nodes == ("n1", "n2", "n3")


def test_concurrent_recovery_to_one_target_is_rejected_and_removes_nothing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """One recovery starts after the other has found the target empty."""
    held, load, first = survivor(tmp_path / "n3"), Store.dump, list[Recovery]()

    def meanwhile(store: Store) -> bytes:
        if not first:
            first.append(Recovery(0, 0, 0, 0, 0, ()))
            first[0] = recover(held, tmp_path / "new", 2)
        return load(store)

    monkeypatch.setattr(Store, "dump", meanwhile)
    with pytest.raises(UsageError, match=r"/new: another process is creating a cluster there$"):
        recover(held, tmp_path / "new", 3)
    assert {path.name for path in (tmp_path / "new").iterdir()} == set(first[0].nodes)
    for node in first[0].nodes:
        SegmentedLog(tmp_path / "new" / node).close()


def test_recovery_can_be_retried_if_its_last_file_does_not_fit(tmp_path: Path) -> None:
    command = ["recover", str(survivor(tmp_path / "n3")), "--to", str(tmp_path / "new"), "-n", "1"]
    with mock.patch("cluster.lab.supervisor.data_dir.replacing", side_effect=OSError(errno.ENOSPC, "No space")):
        assert run(command) == 4
    assert run(command) == 0
