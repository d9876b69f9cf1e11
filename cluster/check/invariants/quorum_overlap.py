"""Quorum overlap (Raft §6; dissertation §4.1): any majorities of two consecutive configurations share a node.

A leader must also commit one configuration before it appends the next, because a later leader might know neither of
two uncommitted ones. Both rules are checked on the ordered reports of a single leader.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping

from cluster.check.invariants.monitor import NODES_KEPT_MAX, Handler, Monitor, forget_oldest
from cluster.check.violation import Observation, Violation
from cluster.core.raft.membership import Membership
from cluster.core.types import NodeId
from cluster.telemetry.events import GroupChanged


class QuorumOverlap(Monitor):
    name = "quorums overlap"

    def __init__(self) -> None:
        super().__init__()
        self._groups: dict[NodeId, GroupChanged] = {}  # leader -> the newest configuration of its log

    def handlers(self) -> Mapping[type, Handler]:
        return {GroupChanged: self._on_group_changed}

    def _on_group_changed(self, event: GroupChanged) -> Violation | None:
        self.checked += 1
        known = self._groups.get(event.node)
        self._groups[event.node] = event
        forget_oldest(self._groups, NODES_KEPT_MAX)
        if known is None or known.term != event.term or known.index >= event.index:
            return None
        if not quorums_intersect(known.membership, event.membership):
            return self._violation_of_overlap(event, known, "although their quorums need not overlap")
        if not known.committed:
            return self._violation_of_overlap(event, known, "before the previous change is committed")
        return None

    def _violation_of_overlap(self, event: GroupChanged, known: GroupChanged, why: str) -> Violation:
        return self._violated(
            event.at_us,
            f"{event.node} changes membership from “{known.membership}” to “{event.membership}”, {why}",
            Observation(
                known.node,
                known.at_us,
                f"entry {known.index}: {known.membership}{'' if known.committed else ' (not committed)'}",
            ),
            Observation(event.node, event.at_us, f"entry {event.index}: {event.membership}"),
        )


def quorums_intersect(one: Membership, other: Membership) -> bool:
    """Return whether all quorums of `one` and `other` intersect. For a joint configuration, one half is enough."""
    return any(
        _must_majorities_meet(set(half), set(half_of_other)) for half in one.halves for half_of_other in other.halves
    )


def _must_majorities_meet(one: Collection[NodeId], other: Collection[NodeId]) -> bool:
    """Return whether two majorities must intersect: together they need more shared nodes than exist."""
    common = len([node for node in one if node in other])
    wanted = sum(max(0, len(half) // 2 + 1 - (len(half) - common)) for half in (one, other))
    return wanted > common
