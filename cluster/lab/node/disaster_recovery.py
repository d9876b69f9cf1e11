"""Creates a new Raft cluster from one surviving node's data directory, after a permanent loss of quorum.

For example, if two of three nodes have lost their disks, `recover` applies the survivor's log to its snapshot. It then
creates a directory for each new node, with the result as the snapshot and an empty log. The lost nodes have no vote in
the new cluster, even if they return.

The survivor's whole log is treated as committed. An unacknowledged write may therefore appear, and a write that only
other nodes had is lost.

A failed recovery removes what it created, so that it can be retried.
"""

import shutil
from collections.abc import Callable, Iterable
from contextlib import suppress
from pathlib import Path

import msgspec

from cluster.core.errors import UsageError
from cluster.core.kv.store import Store
from cluster.core.raft.membership import Membership
from cluster.core.raft.messages import HardState, Snapshot
from cluster.core.raft.ready import Persist
from cluster.lab.node.errors import StorageFailed
from cluster.lab.node.recovered_state import RecoveredState
from cluster.lab.node.salvage import SalvagedLog, salvage
from cluster.lab.node.segments import SegmentedLog
from cluster.storage.segment_files import list_segments
from cluster.storage.snapshot_files import list_snapshots


class Recovery(msgspec.Struct, frozen=True, omit_defaults=True):
    """The result of a recovery.

    Attributes:
        index: The index of the last entry that was recovered.
        term: The term of that entry.
        entries: The number of entries that came from the survivor's log rather than its snapshot.
        keys: The number of keys in the recovered store.
        torn_bytes: The size of a last write that a crash left incomplete, and that was therefore discarded. Its
            name in JSON is `cut_bytes`.
        damage: One line for each damaged place in the log.
        last_seen: The highest index of an entry that was found in a damaged log but not recovered, or 0 if none was.
    """

    index: int
    term: int
    entries: int
    keys: int
    torn_bytes: int = msgspec.field(name="cut_bytes")
    nodes: tuple[str, ...]
    damage: tuple[str, ...] = ()
    last_seen: int = 0


def recover(
    survivor: Path,
    target: Path,
    node_count: int,
    *,
    damaged: bool = False,
    finish: Callable[[tuple[str, ...]], None] = lambda _: None,
) -> Recovery:
    """Create the directories of `node_count` new nodes in `target`, from the directory `survivor` of a stopped node.

    A damaged log is rejected by default. With `damaged`, its readable part is used and its files are not modified.
    `finish` receives the new nodes as the last step. If it raises, their directories are removed too.

    Raises `UsageError` if `survivor` has no entries or `target` is not empty, `CorruptLog` if the log is unusable, and
    `StorageFailed` if a directory cannot be used.
    """
    if not (list_segments(survivor) or list_snapshots(survivor)):
        raise UsageError(f"{survivor} is not a node's data directory: it contains no log")
    if target.exists() and any(target.iterdir()):
        raise UsageError(f"{target} is not empty: choose a new directory with --to")
    salvaged = salvage(survivor) if damaged else _read_undamaged_log(survivor)
    recovered_log = salvaged.recovered_log
    store, entries = _rebuild_store(recovered_log)
    if not store.applied:
        raise UsageError(f"{survivor} has no log entries to recover")
    nodes = tuple(f"n{number}" for number in range(1, node_count + 1))
    term = _last_term(recovered_log)
    snapshot = Snapshot(store.applied, term, Membership(nodes), store.dump())
    is_new_target = not target.exists()
    new_directories = list[Path]()
    try:
        for node in nodes:
            (target / node).mkdir(mode=0o700, parents=True)  # fails if a concurrent recovery created it
            new_directories.append(target / node)
            _write_initial_log(target / node, snapshot, recovered_log.hard.term)
        finish(nodes)
    except BaseException as error:
        _remove_new_directories(target, new_directories, is_new_target)
        if isinstance(error, FileExistsError):
            raise UsageError(f"{target}: another process is creating a cluster there") from error
        if isinstance(error, OSError):
            raise StorageFailed(f"{error.filename or target}: {error.strerror}") from error
        raise
    last_seen = salvaged.last_seen if salvaged.last_seen > store.applied else 0
    return Recovery(
        store.applied, term, entries, len(store), recovered_log.torn_bytes, nodes, salvaged.damage, last_seen
    )


def _last_term(recovered_log: RecoveredState) -> int:
    if recovered_log.entries:
        return recovered_log.entries[-1].term
    return recovered_log.snapshot.term if recovered_log.snapshot else 0


def _read_undamaged_log(survivor: Path) -> SalvagedLog:
    """Read the log as a starting node does: discard an incomplete last write, and reject any other damage."""
    log = SegmentedLog(survivor)
    log.close()
    return SalvagedLog(log.recovered, (), 0)


def _rebuild_store(recovered_log: RecoveredState) -> tuple[Store, int]:
    """Apply the whole log to the snapshot. Return the store and the number of entries applied."""
    store = Store() if recovered_log.snapshot is None else Store.load(recovered_log.snapshot.data)
    first = store.applied + 1
    for index, entry in enumerate(recovered_log.entries, recovered_log.base[0] + 1):
        if index >= first:
            store.apply(index, entry.term, entry.kind, entry.data)
    return store, store.applied + 1 - first


def _remove_new_directories(target: Path, created: Iterable[Path], is_new_target: bool) -> None:
    for directory in created:
        shutil.rmtree(directory, ignore_errors=True)
    if is_new_target:
        with suppress(OSError):
            target.rmdir()


def _write_initial_log(directory: Path, snapshot: Snapshot, term: int) -> None:
    log = SegmentedLog(directory)
    first = snapshot.index + 1
    log.append([Persist(1, HardState(term), None, first, (), snapshot, is_leader_snapshot=True, keep_from=first)])
    log.close()
