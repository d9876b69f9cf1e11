"""Converts the protocol events of a node's `Replica` to telemetry events, identically for live and simulated nodes.

A `Replica` is the node's state machine. Each private function converts one event type, as listed in `_EVENTS`.
`at_us` is true time, unaffected by the node's clock skew.
"""

from __future__ import annotations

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
    VoteHeard,
)
from cluster.core.types import Micros, NodeId
from cluster.telemetry import events

PHI_TENTHS_MAX: Final = 999  # φ, the failure detector's suspicion level, is reported in tenths and capped at 99.9


def to_telemetry_event(node: NodeId, at_us: Micros, event: ReplicaEvent) -> events.NodeEvent | None:
    """Return the telemetry event for a replica event, or None if it is not reported."""
    return _EVENTS[type(event)](node, at_us, event)


def _tenths(phi: float) -> int:
    return max(-1, min(PHI_TENTHS_MAX, round(phi * 10)))


def _role(node: NodeId, at_us: Micros, e: RoleChanged) -> events.NodeEvent:
    return events.RoleReported(node, at_us, e.role.value, e.term, e.leader, e.why, e.cause)


def _vote(node: NodeId, at_us: Micros, e: VoteDecided) -> events.NodeEvent:
    return events.VoteReported(node, at_us, e.candidate, e.term, e.pre, e.granted, e.reason, e.cause)


def _truncated(node: NodeId, at_us: Micros, e: Truncated) -> events.NodeEvent:
    return events.LogTruncated(node, at_us, e.from_index, e.to_index, e.term)


def _snapshot(node: NodeId, at_us: Micros, e: SnapshotTaken) -> events.NodeEvent:
    return events.SnapshotSaved(node, at_us, e.index, e.term, e.size_bytes, e.first_index, "")


def _installed(node: NodeId, at_us: Micros, e: SnapshotInstalled) -> events.NodeEvent:
    return events.SnapshotSaved(node, at_us, e.index, e.term, e.size_bytes, e.index + 1, e.leader)


def _group(node: NodeId, at_us: Micros, e: MembershipChanged) -> events.NodeEvent:
    return events.MembershipReported(node, at_us, e.index, e.term, e.membership, e.committed)


def _stalled(node: NodeId, at_us: Micros, e: StorageStalled) -> events.NodeEvent:
    return events.DiskStalled(node, at_us, e.since_us)


def _verdict(node: NodeId, at_us: Micros, e: VerdictChanged) -> events.NodeEvent:
    return events.SuspicionChanged(node, at_us, e.subject, e.convicted, _tenths(e.phi), e.detector, e.silence_us)


def _shadow(node: NodeId, at_us: Micros, e: ShadowConvicted) -> events.NodeEvent:
    return events.ShadowSuspicion(node, at_us, e.subject, e.detector, e.silence_us)


def _rumour(node: NodeId, at_us: Micros, e: RumourReceived) -> events.NodeEvent:
    return events.RumourLearned(node, at_us, e.key, e.origin, e.version, e.teller, e.text)


def _marked(node: NodeId, at_us: Micros, e: AppliedDigest) -> events.NodeEvent:
    return events.DigestReported(node, at_us, e.index, e.term, e.digest)


def _committed(node: NodeId, at_us: Micros, e: LeaderCommitted) -> events.NodeEvent:
    return events.LeaderCommit(node, at_us, e.index, e.term)


def _ignore_vote_heard(node: NodeId, at_us: Micros, e: VoteHeard) -> None:
    """Report nothing: the voter has already reported this vote."""


_EVENTS: dict[type, Callable[[NodeId, Micros, Any], events.NodeEvent | None]] = {
    RoleChanged: _role,
    VoteDecided: _vote,
    VoteHeard: _ignore_vote_heard,
    Truncated: _truncated,
    SnapshotTaken: _snapshot,
    MembershipChanged: _group,
    SnapshotInstalled: _installed,
    StorageStalled: _stalled,
    VerdictChanged: _verdict,
    ShadowConvicted: _shadow,
    RumourReceived: _rumour,
    AppliedDigest: _marked,
    LeaderCommitted: _committed,
}
