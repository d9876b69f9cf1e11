"""Who stands where: sides and their letters, spoilt links, and how long a node has been as it is.

Law 1: truth (processes, links, sides) comes from the supervisor's fields, belief (roles, terms) from the nodes' last states.
Law 2: a fact is computed once per pane and handed on; nothing here is stored.
"""

from __future__ import annotations

from collections.abc import Iterable

from cluster.commands.roster import Pair
from cluster.core.types import Micros, NodeId, sorted_by_number
from cluster.faults.plan import LinkFault
from cluster.telemetry.events import FaultBegan, NodeState
from cluster.telemetry.view import ClusterView, NodeView

SIDE_LETTERS = "ABCDEFGHIJKLMNOPQRSTUVWXYZ"


def side_letter(side: int) -> str:
    """0 -> "A"; far beyond any alphabet the last letter stands for "the others"."""
    return SIDE_LETTERS[min(side, len(SIDE_LETTERS) - 1)]


def highest_term(view: ClusterView) -> int:
    return max((node.state.term for node in view.nodes.values() if node.state is not None), default=0)


def faulty_links(view: ClusterView) -> dict[Pair, LinkFault]:
    """(source, target) -> what is wrong with this direction; healthy links are absent."""
    return {(link.source, link.target): link for link in view.plan.links}


def has_quorum_contact(view: ClusterView, state: NodeState) -> bool:
    """A leader that a quorum answered within its own election timeout (the rule of check-quorum)."""
    limit = 2 * view.lab.election_min_us if view.lab else 0
    age = state.quorum_age_us + state_age_us(view, state)
    return view.nodes[state.node].process == "up" and 0 <= state.quorum_age_us and age <= limit


def split(view: ClusterView) -> bool:
    """A cut has made more than one side."""
    return len(view.sides) > 1


def by_side(view: ClusterView, nodes: Iterable[NodeId]) -> list[NodeId]:
    """Reading order within each side, the sides one after the other."""
    return sorted(sorted_by_number(nodes), key=lambda node: view.nodes[node].side)


def state_age_us(view: ClusterView, state: NodeState) -> Micros:
    """How old a node's last words are, in the lab's own time: by so much every age in them has grown."""
    return max(0, round((view.now_us - state.at_us) * view.plan.pace))


def left_us(view: ClusterView, fault: FaultBegan) -> Micros:
    """Until a fault ends by itself, in the lab's own time, in which its length was asked for."""
    return max(0, round((fault.until_us - view.now_us) * view.plan.pace))


def time_in_process_state(view: ClusterView, node: NodeView) -> Micros:
    """How long the process has been in its present state."""
    return max(0, view.now_us - node.since_us)
