"""Checks that Raft's membership changes are safe (Raft §6; dissertation §4.1).

There are two rules:
- Every quorum of a configuration shares a node with every quorum of the next one.
- A leader commits one configuration before it appends the next. Otherwise a later leader might have neither entry in
  its log. It would use an older configuration, whose quorums need not overlap with those of the newest.

Each leader reports its configurations in order. The check compares consecutive reports of one leader in one term.
"""

from collections.abc import Collection, Mapping

from cluster.check.invariants.monitor import NODES_KEPT_MAX, Handler, Monitor, forget_oldest
from cluster.check.violation import Observation, Violation
from cluster.core.raft.membership import Membership
from cluster.core.types import NodeId
from cluster.telemetry.events import MembershipReported


class QuorumOverlap(Monitor):
    name = "quorums overlap"

    def __init__(self) -> None:
        super().__init__()
        self._groups: dict[NodeId, MembershipReported] = {}  # leader -> the newest configuration of its log

    def handlers(self) -> Mapping[type, Handler]:
        return {MembershipReported: self._on_membership_reported}

    def _on_membership_reported(self, event: MembershipReported) -> Violation | None:
        self.checked += 1
        previous = self._groups.get(event.node)
        self._groups[event.node] = event
        forget_oldest(self._groups, NODES_KEPT_MAX)
        if previous is None or previous.term != event.term or previous.index >= event.index:
            return None
        if not quorums_intersect(previous.membership, event.membership):
            return self._report_unsafe_change(event, previous, "although their quorums can be disjoint")
        if not previous.is_committed:
            return self._report_unsafe_change(event, previous, "before the previous change is committed")
        return None

    def _report_unsafe_change(self, event: MembershipReported, previous: MembershipReported, reason: str) -> Violation:
        return self._violated(
            event.at_us,
            f"{event.node} changes membership from “{previous.membership}” to “{event.membership}”, {reason}",
            Observation(
                previous.node,
                previous.at_us,
                f"entry {previous.index}: {previous.membership}{'' if previous.is_committed else ' (not committed)'}",
            ),
            Observation(event.node, event.at_us, f"entry {event.index}: {event.membership}"),
        )


def quorums_intersect(first: Membership, second: Membership) -> bool:
    """Return whether every quorum of `first` shares a node with every quorum of `second`.

    A joint configuration has two voter sets, old and new, and a quorum needs a majority of each. It is therefore enough
    that the majorities of one voter set of `first` overlap those of one voter set of `second`.
    """
    return any(
        _majorities_intersect(set(half), set(second_half))
        for half in first.voter_sets
        for second_half in second.voter_sets
    )


def _majorities_intersect(first: Collection[NodeId], second: Collection[NodeId]) -> bool:
    """Return whether every majority of `first` shares a node with every majority of `second`.

    Each majority needs some minimum number of the nodes that are in both sets. The majorities must overlap if the two
    minimums add up to more than the number of such nodes.
    """
    common = len([node for node in first if node in second])
    wanted = sum(max(0, len(half) // 2 + 1 - (len(half) - common)) for half in (first, second))
    return wanted > common
