"""Who founded the group of a data directory that does not say so: an older release wrote the nodes' logs and no more.

Law 1: founders are the first of a lab's nodes: n1, n2 … up to some number.
Law 2: what cannot be read says nothing here: the node that it belongs to tells what is wrong with it. What stands before the damage
       counts: without it a founder whose log was cut would be taken for somebody who joined later, for ever.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path

from cluster.core.errors import CorruptLog, NewerFormat
from cluster.core.raft.membership import Membership, decode_membership
from cluster.core.raft.messages import EntryKind, Snapshot
from cluster.core.types import NodeId
from cluster.storage import segment_files, snapshot_files, wal


def initial_voters_of(directory: Path, nodes: Sequence[NodeId]) -> tuple[NodeId, ...]:
    """Those of `nodes`, which are in reading order; empty when their disks do not tell."""
    disks = {node: disk for node in nodes if (disk := _read_node_disk(directory / node)) is not None}
    snapshots = [snapshot for _, snapshot in disks.values() if snapshot is not None]
    if snapshots:  # it stands before what follows in any log, and was committed
        newest = max(snapshots, key=lambda snapshot: snapshot.index).membership
        return tuple(node for node in newest.voters if node in nodes)
    changes = [change for log, _ in disks.values() for change in _membership_changes(log)]
    if changes:
        return _voters_before_change(min(changes, key=lambda change: change[0])[1], nodes)
    # Only who has a voice has heard of a term, and all founders have, unless one was dead from the first moment on.
    heard = [place for place, node in enumerate(nodes, 1) if node in disks and disks[node][0].hard.term]
    return tuple(nodes[: max(heard, default=0)])


def _read_node_disk(directory: Path) -> tuple[wal.Replay, Snapshot | None] | None:
    log = wal.Replay()
    snapshot = None
    paths = segment_files.segments_in(directory)
    try:
        with suppress(CorruptLog):
            for path in paths:
                segment_files.read_segment(log, path, last=path == paths[-1])
        with suppress(CorruptLog):
            snapshot = snapshot_files.newest(directory)
    except (NewerFormat, OSError):
        return None
    return log, snapshot


def _membership_changes(log: wal.Replay) -> Iterator[tuple[int, Membership]]:
    for index, entry in enumerate(log.entries, log.first_index):
        if entry.kind == EntryKind.CONFIG:
            yield index, decode_membership(entry.data)


def _voters_before_change(first: Membership, nodes: Sequence[NodeId]) -> tuple[NodeId, ...]:
    """The voters before the first change: who joins only learns at first, and one who leaves alone is gone in one step."""
    if first.outgoing:
        return tuple(node for node in first.outgoing if node in nodes)
    count = max(place for place, node in enumerate(nodes, 1) if node in first.voters)
    last_left = count == len(first.voters) and not (first.learners or first.goal)
    return tuple(nodes[: count + last_left])
