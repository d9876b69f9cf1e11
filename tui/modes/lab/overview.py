"""`Overview`: the facts that the summary bar and the cluster picture share, in the same form for every kind of lab."""

from collections import defaultdict
from typing import NamedTuple

from cluster.core.types import Micros, NodeId
from cluster.telemetry.queries.memoize import memoize_last
from cluster.telemetry.queries.quorum import NO_LEADER, NO_QUORUM, cluster_status
from cluster.telemetry.queries.reach import measure_reach
from cluster.telemetry.reducers.freeze import lab_duration_us
from cluster.telemetry.reducers.rumours import STARTUP_RUMOUR, quote_rumour
from cluster.telemetry.view import ClusterView, Rumour
from tui.modes.lab.panes.suspicion import convicted_peers, current_reports
from tui.modes.lab.state import LabState
from tui.state import UiState
from tui.widgets.drawing.node_glyphs import display_states


class Suspicion(NamedTuple):
    """The nodes that suspect a peer, and the number of running nodes that have an opinion of it."""

    observers: list[NodeId]
    opinion_count: int

    @property
    def is_majority(self) -> bool:
        """Whether the peer counts as suspected. In a partition, a minority suspects even the healthy leader."""
        return 2 * len(self.observers) > self.opinion_count


class Spread(NamedTuple):
    """How far a rumor or a broadcast value has spread.

    Attributes:
        noun, name: As in "rumor" and "“deploy”". The name can be "".
        receipts: The sender and the delay, for each node that has it. The origin's sender is "".
        is_old: Whether it had reached every node before an active fault began.
        has_shrunk: Whether a node that had it lacks it now.
        is_withdrawn: As in `Reach`. No node is then shown as having or lacking it.
    """

    noun: str
    name: str
    receipts: dict[NodeId, tuple[NodeId, Micros]]
    waiting: tuple[NodeId, ...]
    is_old: bool = False
    has_shrunk: bool = False
    is_withdrawn: bool = False


class Overview(NamedTuple):
    """Who leads, who is suspected, and who has the rumor.

    Attributes:
        states: Each node's key in `NODE_GLYPHS`.
        terms: The terms that are known.
        suspicions: By suspected peer. None if no running node reports its suspects.
        write_problem: Why the cluster cannot write, in a few words, or "".
        has_roles, has_detector, has_gossip: Whether the lab can show leaders, suspicions, and a rumor.
    """

    states: dict[NodeId, str]
    terms: dict[NodeId, int]
    suspicions: dict[NodeId, Suspicion] | None
    spread: Spread | None
    write_problem: str
    has_roles: bool = True
    has_detector: bool = True
    has_gossip: bool = True

    def nodes_in_state(self, *states: str) -> list[NodeId]:
        return [node for node, state in self.states.items() if state in states]


def build_overview(view: ClusterView, ui: UiState) -> Overview:
    """Describe a lab of built-in nodes, with the rumor that the user has selected."""
    rumour = select_rumour(view, ui)
    return Overview(
        states=display_states(view),
        terms={name: node.state.term for name, node in view.nodes.items() if node.state and node.state.term},
        suspicions=_collect_suspicions(view),
        spread=_describe_rumour(view, rumour) if rumour else None,
        write_problem=_find_write_problem(view),
    )


@memoize_last
def _collect_suspicions(view: ClusterView) -> dict[NodeId, Suspicion] | None:
    reports = {state.node: state for state in current_reports(view)}
    if not reports:
        return None
    observers: dict[NodeId, list[NodeId]] = defaultdict(list)
    for observer, state in reports.items():
        for peer in convicted_peers(state):
            observers[peer].append(observer)
    return {
        peer: Suspicion(observers[peer], len(reports) - (peer in reports)) for peer in view.nodes if peer in observers
    }


def list_rumours(view: ClusterView) -> list[Rumour]:
    """Return the rumors since the last reset, oldest first."""
    return [rumour for rumour in view.rumours if rumour.began_us >= view.reset_us]


def select_rumour(view: ClusterView, ui: UiState) -> Rumour | None:
    rumours = list_rumours(view)
    return rumours[max(0, len(rumours) - 1 - ui.mode_state(LabState).rumour_index)] if rumours else None


def _describe_rumour(view: ClusterView, rumour: Rumour) -> Spread:
    name = "" if rumour.text == STARTUP_RUMOUR else quote_rumour(rumour.text)
    reach = measure_reach(view, rumour)
    if reach.is_withdrawn:
        return Spread("rumor", name, {}, (), is_withdrawn=True)
    held = [reach.deliveries[index] for index in reach.holders.values()]
    receipts = {each.node: (each.sender, lab_duration_us(view, reach.began_us, each.at_us)) for each in held}
    arrived_us = max((each.at_us for each in held), default=0)
    is_old = not reach.never_reached and any(active.fault.at_us > arrived_us for active in view.faults.values())
    return Spread("rumor", name, receipts, tuple(reach.missing), is_old, len(reach.missing) > len(reach.never_reached))


def _find_write_problem(view: ClusterView) -> str:
    quorum = cluster_status(view)
    return quorum.reason or {NO_QUORUM: "no quorum", NO_LEADER: "election needed"}.get(quorum.status, "")
