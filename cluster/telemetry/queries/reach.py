"""Computes a rumour's *reach*: which nodes have it now, who sent it to them, and why the others lack it.

Every screen takes these facts from `measure_reach`. A *holder* is a node whose current process has received the rumour.
Gossip state is kept only in memory, so a holder loses the rumour when it crashes, and can receive it again later.

Invariant: every node of the lab is either a holder or missing.
"""

from collections.abc import Collection
from enum import Enum, auto
from functools import lru_cache
from typing import Final, NamedTuple

from cluster.core.types import Micros, NodeId
from cluster.telemetry.events import RumourLearned
from cluster.telemetry.view import RUMOURS_MAX, ClusterView, Rumour

UNKNOWN_SENDER: Final = "?"


class Delivery(NamedTuple):
    """The arrival of a rumour at one process.

    Attributes:
        sender: "" at the origin. `UNKNOWN_SENDER` if the node has passed the rumour on, but its own report is missing.
        parent: The index of the sender's delivery. It is the origin's for an unknown sender, and -1 at the origin.
        lost_us: When the process crashed, or None.
    """

    node: NodeId
    sender: NodeId
    parent: int
    at_us: Micros
    lost_us: Micros | None


class Absence(Enum):
    """Why a node lacks a rumour."""

    CUT_OFF = auto()
    DOWN = auto()
    PAUSED = auto()
    NO_SOURCE = auto()  # no node has the rumour, or every holder within reach is paused
    NOT_YET = auto()


class Reach(NamedTuple):
    """A rumour's reach at one moment.

    Attributes:
        deliveries: The origin's comes first, and each sender's precedes those of its receivers.
        holders: The index of each holder's delivery.
        unreachable: The missing nodes, running or not, that cut links separate from every holder.
        is_withdrawn: Whether the origin has restarted or been forgotten. A rumour is part of its origin's state, so
            each holder then drops it, and does not report that. `holders` and `missing` are only history.
    """

    deliveries: tuple[Delivery, ...]
    holders: dict[NodeId, int]
    missing: dict[NodeId, Absence]
    unreachable: frozenset[NodeId]
    is_withdrawn: bool

    @property
    def began_us(self) -> Micros:
        return self.deliveries[0].at_us

    @property
    def never_reached(self) -> tuple[NodeId, ...]:
        """The missing nodes that have not lost the rumour in a crash."""
        reached = {each.node for each in self.deliveries}
        return tuple(node for node in self.missing if node not in reached)


def measure_reach(view: ClusterView, rumour: Rumour) -> Reach:
    deliveries = _trace_deliveries(rumour)
    holders = {
        each.node: index
        for index, each in enumerate(deliveries)
        if each.lost_us is None and each.node in view.nodes and view.nodes[each.node].process != "down"
    }
    lacking = [node for node in view.nodes if node not in holders]
    running = [node for node in holders if view.nodes[node].process != "paused"]
    unreachable = _find_separated(view, lacking, holders) if holders else frozenset()
    without_source = _find_separated(view, lacking, running) if running else frozenset(lacking)

    def explain(node: NodeId) -> Absence:
        if (process := view.nodes[node].process) in ("down", "paused"):
            return Absence.DOWN if process == "down" else Absence.PAUSED
        if node in unreachable:
            return Absence.CUT_OFF
        return Absence.NO_SOURCE if node in without_source else Absence.NOT_YET

    origin = view.nodes.get(rumour.origin)
    is_withdrawn = origin is None or (deliveries[0].lost_us is not None and _has_restarted(view, rumour))
    return Reach(deliveries, holders, {node: explain(node) for node in lacking}, unreachable, is_withdrawn)


def _has_restarted(view: ClusterView, rumour: Rumour) -> bool:
    return view.nodes[rumour.origin].process != "down" or len(rumour.crashes[rumour.origin]) > 1


def _find_separated(view: ClusterView, nodes: Collection[NodeId], sources: Collection[NodeId]) -> frozenset[NodeId]:
    """Return those of `nodes` that none of `sources` can reach."""
    groups = view.connectivity[-1].separated if view.connectivity and nodes else ()
    return frozenset(node for group, peers in groups if peers.issuperset(sources) for node in group if node in nodes)


@lru_cache(maxsize=RUMOURS_MAX)
def _trace_deliveries(rumour: Rumour) -> tuple[Delivery, ...]:
    """Build the tree of deliveries. Reports arrive in any order, and a crash can lose one."""
    pending = sorted((*rumour.learned, *rumour.learned_late), key=lambda report: report.at_us)
    deliveries: list[Delivery] = []
    newest: dict[NodeId, int] = {}

    def append(node: NodeId, sender: NodeId, parent: int, at_us: Micros) -> None:
        newest[node] = len(deliveries)
        deliveries.append(Delivery(node, sender, parent, at_us, rumour.find_crash_us(node, at_us)))

    def add(report: RumourLearned) -> None:
        if report.sender not in newest:
            # Two processes read the clock at different points of their turns, so the sender's time can be the later.
            own = next((each for each in pending if each.node == report.sender), None)
            if own and rumour.find_crash_us(own.node, own.at_us) == rumour.find_crash_us(own.node, report.at_us):
                pending.remove(own)
                add(own)
            else:
                append(report.sender, UNKNOWN_SENDER, 0, report.at_us)
        append(report.node, report.sender, newest[report.sender], report.at_us)

    append(rumour.origin, "", -1, pending[0].at_us if pending else rumour.began_us)
    while pending:
        if (report := pending.pop(0)).node != rumour.origin:
            add(report)
    return tuple(deliveries)
