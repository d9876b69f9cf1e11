"""Disaster recovery: a new cluster from one survivor's directory, when the quorum is lost for good.

Law 1: it is a new cluster. All of its nodes begin with the same snapshot of everything that the survivor holds, and a log that is
       empty behind it; they elect among themselves, and the dead have no say if they come back.
Law 2: whatever the survivor's log holds counts as committed: nobody is left who could tell. So a write may appear whose client
       heard nothing, and one may be missing that only others held. That is the loss, and it is told.
Law 3: the survivor's directory is left as a restart would leave it, and must not be in use. A damaged one is refused, unless what can
       be read of it is asked for (`salvage`): then it is left as it is.
Law 4: a new cluster that cannot be made whole is not there at all, so that the next attempt finds the place empty.
"""

from __future__ import annotations

import shutil
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

import msgspec

from cluster.core.errors import UsageError
from cluster.core.kv.store import Store
from cluster.core.raft.membership import Membership
from cluster.core.raft.messages import HardState, Snapshot
from cluster.core.raft.ready import Persist
from cluster.node.failures import StorageFailed
from cluster.node.recovered import Recovered
from cluster.node.salvage import Salvaged, salvage
from cluster.node.segments import Segments
from cluster.storage.segment_files import segments_in
from cluster.storage.snapshot_files import snapshots_in


class Recovery(msgspec.Struct, frozen=True, omit_defaults=True):
    """What was saved: the state up to `index`, of `term`; `entries` of it came from the log, `cut_bytes` of an unfinished write not.

    `damage`: where the log was damaged, a line each; `last_seen`: the newest entry of which there was a trace, if it was left out.
    """

    index: int
    term: int
    entries: int
    keys: int
    cut_bytes: int
    nodes: tuple[str, ...]
    damage: tuple[str, ...] = ()
    last_seen: int = 0


def recover(survivor: Path, target: Path, count: int, *, damaged: bool = False) -> Recovery:
    """Make node directories `target/n1` … from `survivor`, or, when it is `damaged`, from what can be read of it.

    Raises `UsageError`, `CorruptLog` or `StorageFailed`.
    """
    if not (segments_in(survivor) or snapshots_in(survivor)):
        raise UsageError(f"{survivor} is not a node's data directory: it contains no log")
    if target.exists() and any(target.iterdir()):
        raise UsageError(f"{target} is not empty: choose a new directory with --to")
    salvaged = salvage(survivor) if damaged else _read_undamaged_log(survivor)
    recovered_log = salvaged.recovered_log
    store, entries = _rebuild_store(recovered_log)
    if not store.applied:
        raise UsageError(f"{survivor} has no log entries to recover")
    nodes = tuple(f"n{number}" for number in range(1, count + 1))
    term = (
        recovered_log.entries[-1].term
        if recovered_log.entries
        else recovered_log.snapshot.term
        if recovered_log.snapshot
        else 0
    )
    snapshot = Snapshot(store.applied, term, Membership(nodes), store.dump())
    is_new_target = not target.exists()
    new_directories = list[Path]()
    try:
        for node in nodes:
            (target / node).mkdir(mode=0o700, parents=True)  # its first owner is the only one
            new_directories.append(target / node)
            _write_initial_log(target / node, snapshot, recovered_log.hard.term)
    except BaseException as error:
        _remove_new_directories(target, new_directories, is_new_target)
        if isinstance(error, FileExistsError):
            raise UsageError(f"{target}: another process is creating a cluster there") from error
        if isinstance(error, OSError):
            raise StorageFailed(f"{error.filename or target}: {error.strerror}") from error
        raise
    last_seen = salvaged.last_seen if salvaged.last_seen > store.applied else 0
    return Recovery(
        store.applied, term, entries, len(store), recovered_log.cut_bytes, nodes, salvaged.damage, last_seen
    )


def _read_undamaged_log(survivor: Path) -> Salvaged:
    """As a node that starts: damage is refused."""
    log = Segments(survivor)
    log.close()
    return Salvaged(log.recovered, (), 0)


def _rebuild_store(recovered_log: Recovered) -> tuple[Store, int]:
    """The state machine after everything held, and how many entries beyond the snapshot that took."""
    store = Store() if recovered_log.snapshot is None else Store.load(recovered_log.snapshot.data)
    first = store.applied + 1
    for index, entry in enumerate(recovered_log.entries, recovered_log.base[0] + 1):
        if index >= first:
            store.apply(index, entry.term, entry.kind, entry.data)
    return store, store.applied + 1 - first


def _remove_new_directories(target: Path, made: Iterable[Path], fresh: bool) -> None:
    """Law 4."""
    for directory in made:
        shutil.rmtree(directory, ignore_errors=True)
    if fresh:
        with suppress(OSError):
            target.rmdir()


def _write_initial_log(directory: Path, snapshot: Snapshot, term: int) -> None:
    log = Segments(directory)
    log.append(
        [
            Persist(
                1, HardState(term), None, snapshot.index + 1, (), snapshot, installed=True, keep_from=snapshot.index + 1
            )
        ]
    )
    log.close()
