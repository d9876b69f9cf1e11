"""What pages somebody who looks after a cluster: figures of what its nodes and clients tell, and never what was done to it.

Law 1: a figure must stay beyond its limit for a while: an election is no reason to wake anybody.
"""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Iterator, Sequence
from statistics import median
from typing import Final

import msgspec

from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.telemetry.events import NodeState, OpsCounted
from cluster.telemetry.view import ClusterView

# Alert kind -> display name.
NAMES: Final = {
    "unanswered": "HighErrorRate",
    "latency": "HighLatency",
    "throughput": "LowThroughput",
    "suspected": "MemberSuspected",
    "lag": "ReplicationLag",
}
# How long a condition must hold before its alert fires.
LASTING_US: Final[dict[str, Micros]] = {
    "unanswered": 0,  # it is about some seconds already
    "latency": 3 * SECOND,
    "throughput": 3 * SECOND,
    "suspected": 2 * SECOND,
    "lag": 2 * SECOND,
}
WINDOW_US: Final[Micros] = 3 * SECOND
ANSWERED_MIN = 0.5  # of what was asked in that time
SLOW_US: Final[Micros] = 150 * MS
SLOWER = 3  # than on a calm day
FEWER = 0.6  # of the answers of a calm day: clients that wait for one another ask less, so nothing is left unanswered
BEHIND = 80  # entries, which is some seconds of work
# What a node has said longer ago counts no more.
_OLD_US: Final[Micros] = 1_500 * MS


class Alarm(msgspec.Struct, frozen=True):
    """`value`: the figure that it is about; `says`: a sentence made of it."""

    kind: str
    value: float
    says: str

    @property
    def name(self) -> str:
        """Return the display name."""
        return NAMES[self.kind]


class Alarms:
    """`look(view)` after every news: those that are raised now."""

    def __init__(self) -> None:
        self._since: dict[str, Micros] = {}
        self._counted: deque[OpsCounted] = deque()
        self._calm: list[Micros] = []
        self._calm_answered: list[int] = []  # in `WINDOW_US`

    def learn(self, view: ClusterView) -> None:
        """After `look`: what answers take on a calm day, and how many there are."""
        if view.ops is not None and view.ops.p99_us:
            self._calm.append(view.ops.p99_us)
            asked, answered = self._served(view.ops)
            self._calm_answered += [answered] if asked else []

    def look(self, view: ClusterView) -> list[Alarm]:
        found = {alarm.kind: alarm for alarm in self._alarms_now(view)}
        self._since = {kind: self._since.get(kind, view.now_us) for kind in found}
        return [alarm for kind, alarm in found.items() if view.now_us - self._since[kind] >= LASTING_US[kind]]

    def _alarms_now(self, view: ClusterView) -> Iterator[Alarm]:
        """Everything that is beyond its limit now."""
        if view.ops is not None and view.ops.rate:
            yield from self._of_clients(view.ops)
        if suspected := suspicions(view):
            most = max(suspected.values())
            nodes = [node for node, count in suspected.items() if count == most]
            yield Alarm("suspected", most, f"{listed(nodes)} suspected by {most} nodes")
        if behind := {node: count for node, count in entries_behind(view).items() if count > BEHIND}:
            node, count = max(behind.items(), key=lambda one: one[1])
            yield Alarm("lag", count, f"{node} is {count} log entries behind the leader")

    def _of_clients(self, ops: OpsCounted) -> Iterator[Alarm]:
        asked, answered = self._served(ops)
        if asked and answered < asked * ANSWERED_MIN:
            yield Alarm(
                "unanswered",
                asked - answered,
                f"{answered} of {asked} requests succeeded in the last {WINDOW_US // SECOND} s",
            )
            return
        if ops.p99_us > max(SLOW_US, SLOWER * (calm_us := median(self._calm or [0]))):
            calm = f" (baseline {calm_us / MS:.0f} ms)" if calm_us else ""
            yield Alarm("latency", ops.p99_us / MS, f"p99 latency {ops.p99_us / MS:.0f} ms{calm}")
        if asked and answered < FEWER * (usual := median(self._calm_answered or [0])):
            yield Alarm(
                "throughput",
                answered,
                f"{answered} successful requests in {WINDOW_US // SECOND} s (baseline {usual:.0f})",
            )

    def _served(self, ops: OpsCounted) -> tuple[int, int]:
        """Requests and answers of the last seconds; none before so many have passed."""
        counted = self._counted
        if not counted or counted[-1] != ops:
            counted.append(ops)
        while len(counted) > 1 and counted[1].at_us <= ops.at_us - WINDOW_US:
            counted.popleft()
        first = counted[0]
        return (0, 0) if ops.at_us - first.at_us < WINDOW_US else (ops.invoked - first.invoked, ops.ok - first.ok)


def suspicions(view: ClusterView) -> Counter[NodeId]:
    """Voters that at least two others take for dead, and how many do."""
    voters = frozenset(view.lab.voters) if view.lab is not None else frozenset()
    dead = Counter(
        belief.node
        for state in recent_states(view)
        for belief in state.beliefs
        if not belief.alive and belief.node in voters
    )
    return Counter({node: count for node, count in sorted(dead.items()) if count > 1})


def entries_behind(view: ClusterView) -> dict[NodeId, int]:
    """Follower -> entries that it has not confirmed, by the word of the newest leader."""
    leading = [state for state in recent_states(view) if state.role == "leader"]
    leader = max(leading, key=lambda state: state.term, default=None)
    voters = view.lab.voters if view.lab is not None else ()
    return (
        {}
        if leader is None
        else {peer.node: leader.last_index - peer.match_index for peer in leader.progress if peer.node in voters}
    )


def recent_states(view: ClusterView) -> list[NodeState]:
    """What the nodes say, as far as they have said it just now."""
    states = (node.state for node in view.nodes.values())
    return [state for state in states if state is not None and view.now_us - state.at_us < _OLD_US]


def listed(nodes: Sequence[NodeId]) -> str:
    """`n1, n2 and n4`."""
    return " and ".join(filter(None, (", ".join(nodes[:-1]), nodes[-1])))
