"""Infers the initial voters from the Raft logs in a data directory of an older release, which did not record them.

A lab (a local cluster) needs the voters with which it was first started, because they define the quorum until the first
membership change. These sources are tried in order:
1. The voters in the newest snapshot.
2. The voters before the earliest membership change in any log.
3. The nodes from n1 up to the highest-numbered node that has a Raft term on disk.

The inference relies on a new lab's initial voters being its first nodes: n1, n2, and so on.

A corrupt log or snapshot raises no error here, because the affected node reports it when it starts.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path

from cluster.core.errors import CorruptLog, NewerFormat
from cluster.core.raft.membership import Membership, decode_membership
from cluster.core.raft.messages import EntryKind, Snapshot
from cluster.core.types import NodeId
from cluster.storage import segment_files, snapshot_files, wal_replay


def infer_initial_voters(directory: Path, nodes: Sequence[NodeId]) -> tuple[NodeId, ...]:
    """Return the initial voters among `nodes`, which must be sorted by number. Return () if they are unknown."""
    disks = {node: disk for node in nodes if (disk := _read_node_disk(directory / node)) is not None}
    snapshots = [snapshot for _, snapshot in disks.values() if snapshot is not None]
    if snapshots:  # a snapshot's membership is committed, and precedes the remaining entries of every log
        newest = max(snapshots, key=lambda snapshot: snapshot.index).membership
        return tuple(node for node in newest.voters if node in nodes)
    changes = [change for log, _ in disks.values() for change in _membership_changes(log)]
    if changes:
        return _voters_before_change(min(changes, key=lambda change: change[0])[1], nodes)
    # Only voters have seen a term, and every initial voter has, unless it was down from the start.
    with_term = [number for number, node in enumerate(nodes, 1) if node in disks and disks[node][0].hard.term]
    return tuple(nodes[: max(with_term, default=0)])


def _read_node_disk(directory: Path) -> tuple[wal_replay.Replay, Snapshot | None] | None:
    """Return a node's log, up to any damage, and its newest snapshot. Return None if the files cannot be read."""
    log = wal_replay.Replay()
    snapshot = None
    paths = segment_files.list_segments(directory)
    try:
        # The records before the damage in a log are still used. If they were ignored, an initial voter with a truncated
        # log would be permanently mistaken for a node that joined later.
        with suppress(CorruptLog):
            for path in paths:
                segment_files.read_segment(log, path, last=path == paths[-1])
        with suppress(CorruptLog):
            snapshot = snapshot_files.read_newest(directory)
    except (NewerFormat, OSError):
        return None
    return log, snapshot


def _membership_changes(log: wal_replay.Replay) -> Iterator[tuple[int, Membership]]:
    """Yield (log index, new membership) for each membership change in a log."""
    for index, entry in enumerate(log.entries, log.first_index):
        if entry.kind == EntryKind.CONFIG:
            yield index, decode_membership(entry.data)


def _voters_before_change(first: Membership, nodes: Sequence[NodeId]) -> tuple[NodeId, ...]:
    """Return the voters before the first membership change, given `first`, the membership that it produced."""
    if first.outgoing:  # a change by joint consensus lists the previous voters
        return tuple(node for node in first.outgoing if node in nodes)
    # Any other change either added a learner or removed one node, so infer the previous voters as a prefix of `nodes`.
    count = max(position for position, node in enumerate(nodes, 1) if node in first.voters)
    is_last_voter_removed = count == len(first.voters) and not (first.learners or first.goal)
    return tuple(nodes[: count + is_last_voter_removed])
