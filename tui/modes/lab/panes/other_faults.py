"""Names the faults that the narrator's sentence would otherwise leave out.

For example, the sentence about a partition is followed by "n4 is paused. Also active: loss n1 70%."
"""

from collections.abc import Collection
from typing import NamedTuple

from cluster.commands import display_command
from cluster.core.types import NodeId
from cluster.telemetry.view import ClusterView
from cluster.text.phrases import join_words, pluralize
from tui.modes.lab.panes.fault_selection import Fault, name_fault
from tui.widgets.drawing.spans import count, join_names

_PROCESS_FAULTS = ("crash", "pause")  # their nodes' states describe them
_NAMES_MAX = 4
_FAULTS_MAX = 3  # more commands would bury the sentence itself


class Mentioned(NamedTuple):
    """The paused or crashed nodes, and the IDs of the other faults, that a sentence accounts for."""

    nodes: Collection[NodeId] = ()
    fault_ids: Collection[int] = ()


def describe_other_faults(view: ClusterView, mentioned: Mentioned) -> list[str]:
    """Return wordings for all that is not mentioned, the most detailed first. There are none if nothing is left."""
    nodes = [node for node in view.nodes if node not in mentioned.nodes]
    stopped = " ".join(f"{clause}." for clause in describe_stopped_nodes(view, nodes))
    faults = [Fault(active.fault) for fault_id, active in view.faults.items() if fault_id not in mentioned.fault_ids]
    faults = [fault for fault in faults if fault.start.kind not in _PROCESS_FAULTS]
    if not faults:
        return [stopped] if stopped else []

    lists = []
    if len(faults) <= _FAULTS_MAX:
        lists.append(join_words([name_fault(view, fault).wordings[0] for fault in faults]))
    verbs = list(dict.fromkeys(display_command(fault.start.kind) for fault in faults))
    lists.append(join_words(verbs) if len(verbs) <= _FAULTS_MAX else count(len(faults), "other fault"))
    return [f"{stopped} Also active: {each}.".lstrip() for each in lists]


def describe_stopped_nodes(view: ClusterView, nodes: Collection[NodeId]) -> list[str]:
    """Return clauses such as "n1 and n2 are down" and "n4 is paused" for those of `nodes` that are not running."""
    clauses = []
    for state in ("down", "paused"):
        names = [node for node in nodes if view.nodes[node].process == state]
        if names:
            clauses.append(f"{join_names(names, _NAMES_MAX)} {pluralize(len(names), 'is', 'are')} {state}")
    return clauses
