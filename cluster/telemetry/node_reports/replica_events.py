"""Converts the protocol events of a node's `Replica` to telemetry events, identically for live and simulated nodes.

In every function, `at_us` is the time of the event without the node's injected clock skew.
"""

from collections.abc import Callable
from typing import Any, Final

from cluster.core.effects import (
    AppliedDigest,
    LeaderCommitted,
    ReplicaEvent,
    RumourReceived,
    ShadowConvicted,
    VerdictChanged,
)
from cluster.core.raft.ready import (
    MembershipChanged,
    RoleChanged,
    SnapshotInstalled,
    SnapshotTaken,
    StorageStalled,
    Truncated,
    VoteDecided,
    VoteResponseReceived,
)
from cluster.core.types import Micros, NodeId
from cluster.telemetry import events

PHI_TENTHS_MAX: Final = 999  # φ, the failure detector's suspicion level, is reported in tenths and capped at 99.9


def to_telemetry_event(node: NodeId, at_us: Micros, event: ReplicaEvent) -> events.NodeEvent | None:
    """Return the telemetry event for a replica event, or None if it is not reported."""
    return _CONVERTERS[type(event)](node, at_us, event)


def _to_tenths(phi: float) -> int:
    return max(-1, min(PHI_TENTHS_MAX, round(phi * 10)))


def _convert_role_change(node: NodeId, at_us: Micros, e: RoleChanged) -> events.NodeEvent:
    return events.RoleReported(node, at_us, e.role.value, e.term, e.leader, e.cause_text, e.cause)


def _convert_vote(node: NodeId, at_us: Micros, e: VoteDecided) -> events.NodeEvent:
    return events.VoteReported(node, at_us, e.candidate, e.term, e.is_pre_vote, e.granted, e.cause_text, e.cause)


def _convert_truncation(node: NodeId, at_us: Micros, e: Truncated) -> events.NodeEvent:
    return events.LogTruncated(node, at_us, e.from_index, e.to_index, e.term)


def _convert_snapshot_taken(node: NodeId, at_us: Micros, e: SnapshotTaken) -> events.NodeEvent:
    return events.SnapshotSaved(node, at_us, e.index, e.term, e.size_bytes, e.first_index, "")


def _convert_snapshot_installed(node: NodeId, at_us: Micros, e: SnapshotInstalled) -> events.NodeEvent:
    return events.SnapshotSaved(node, at_us, e.index, e.term, e.size_bytes, e.index + 1, e.leader)


def _convert_membership_change(node: NodeId, at_us: Micros, e: MembershipChanged) -> events.NodeEvent:
    return events.MembershipReported(node, at_us, e.index, e.term, e.membership, e.committed)


def _convert_storage_stall(node: NodeId, at_us: Micros, e: StorageStalled) -> events.NodeEvent:
    return events.DiskStalled(node, at_us, e.pending_for_us)


def _convert_suspicion(node: NodeId, at_us: Micros, e: VerdictChanged) -> events.NodeEvent:
    """Convert the failure detector's decision to mark a peer down, or up again."""
    return events.SuspicionChanged(node, at_us, e.subject, e.convicted, _to_tenths(e.phi), e.detector, e.silence_us)


def _convert_shadow_suspicion(node: NodeId, at_us: Micros, e: ShadowConvicted) -> events.NodeEvent:
    """Convert a suspicion by a *shadow* detector: one that runs only for comparison and marks no peer down."""
    return events.ShadowSuspicion(node, at_us, e.subject, e.detector, e.silence_us)


def _convert_rumour(node: NodeId, at_us: Micros, e: RumourReceived) -> events.NodeEvent:
    return events.RumourLearned(node, at_us, e.key, e.origin, e.version, e.sender, e.text)


def _convert_applied_digest(node: NodeId, at_us: Micros, e: AppliedDigest) -> events.NodeEvent:
    """Convert the hash of the entries that the node has applied, which a checker compares between nodes."""
    return events.DigestReported(node, at_us, e.index, e.term, e.digest)


def _convert_leader_commit(node: NodeId, at_us: Micros, e: LeaderCommitted) -> events.NodeEvent:
    return events.LeaderCommit(node, at_us, e.index, e.term)


def _ignore_vote_heard(node: NodeId, at_us: Micros, e: VoteResponseReceived) -> None:
    """Report nothing when a candidate receives a vote response, because the voter has already reported its vote."""


_CONVERTERS: dict[type, Callable[[NodeId, Micros, Any], events.NodeEvent | None]] = {
    RoleChanged: _convert_role_change,
    VoteDecided: _convert_vote,
    VoteResponseReceived: _ignore_vote_heard,
    Truncated: _convert_truncation,
    SnapshotTaken: _convert_snapshot_taken,
    MembershipChanged: _convert_membership_change,
    SnapshotInstalled: _convert_snapshot_installed,
    StorageStalled: _convert_storage_stall,
    VerdictChanged: _convert_suspicion,
    ShadowConvicted: _convert_shadow_suspicion,
    RumourReceived: _convert_rumour,
    AppliedDigest: _convert_applied_digest,
    LeaderCommitted: _convert_leader_commit,
}
