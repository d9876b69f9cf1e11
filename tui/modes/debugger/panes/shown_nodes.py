"""Chooses which nodes get a column in the debugger's sequence diagram, and in what order.

A large cluster does not fit on screen, so the diagram can hide the nodes that are not Raft voters. It still shows the
nodes that are involved in the selected row, such as the sender and receiver of a message.

Columns are sorted by node number, or grouped by the sides of a network partition. For example, the order `n1 n3 n2 n4`
shows that n1 and n3 are cut off from n2 and n4.
"""

from functools import lru_cache
from typing import Final

from cluster.commands import parse
from cluster.commands.dialect import USER_NODE_LAB
from cluster.commands.verbs.partitions import Isolate, Partition
from cluster.core.errors import UsageError
from cluster.core.raft.ready import MembershipChanged
from cluster.core.types import NodeId
from cluster.telemetry.events import FaultBegan, FaultEnded
from tui.modes.debugger.panes import lifelines, selection
from tui.modes.debugger.panes.lifelines import ColumnLayout, PartitionSides
from tui.modes.debugger.view import Branch, DebugView
from tui.state import UiState

SHOW_ALL_NODES_MAX: Final = 9  # with more nodes than this, only voters are shown by default
_NEVER_ENDED_STEP: Final = 1 << 62


def shows_only_voters(view: DebugView, ui: UiState) -> bool:
    """Return whether non-voters are hidden."""
    wanted = selection.debugger_state(ui).voters_only
    return len(view.branch.nodes) > SHOW_ALL_NODES_MAX if wanted is None else wanted


def default_nodes(branch: Branch) -> tuple[NodeId, ...]:
    voting = find_voters(branch) if len(branch.nodes) > SHOW_ALL_NODES_MAX else frozenset()
    return tuple([node for node in branch.nodes if node in voting]) or branch.nodes


def lay_out_visible_nodes(
    view: DebugView, ui: UiState, branch: Branch, left_x: int, width: int, involved: frozenset[NodeId]
) -> ColumnLayout:
    """Lay out the visible nodes between `left_x` and `width`. `involved` holds the nodes of the selected row."""
    shown = branch.nodes
    partition = sorting_partition(view, ui, branch)
    if shows_only_voters(view, ui) and (voting := find_voters(branch)):
        shown = tuple([node for node in shown if node in voting or node in involved])
    if partition is not None:
        shown = tuple(sorted(shown, key=partition.side_index))
    return lifelines.lay_out_columns(shown, left_x, width, involved, len(branch.nodes) - len(shown), partition)


def sorting_partition(view: DebugView, ui: UiState, branch: Branch) -> PartitionSides | None:
    """Return the partition by whose sides the columns are grouped, or None if they are sorted by number."""
    candidates = find_partitions(branch) if selection.debugger_state(ui).sort_by_side else ()
    step = selection.selected_step(view, ui)
    # Use the latest partition that began at or before the selected step, so that columns never move during a partition.
    # If none has begun yet, use the run's first partition.
    return next(
        (partition for partition in reversed(candidates) if partition.began_step <= step),
        candidates[0] if candidates else None,
    )


@lru_cache(maxsize=4)
def find_voters(branch: Branch) -> frozenset[NodeId]:
    """Return every node that was a voter at some point in the run."""
    memberships = [
        report.membership
        for turn in branch.trace.turns
        for report in turn.reports
        if isinstance(report, MembershipChanged)
    ]
    return frozenset([node for membership in memberships for node in (*membership.voters, *membership.outgoing)])


@lru_cache(maxsize=4)
def find_partitions(branch: Branch) -> tuple[PartitionSides, ...]:
    """Return the run's partitions, oldest first. Only faults that split the nodes into sides count."""
    external_events = branch.trace.events
    ends = {external.event.id: external.step for external in external_events if isinstance(external.event, FaultEnded)}
    return tuple(
        [
            PartitionSides(external.step, ends.get(external.event.id, _NEVER_ENDED_STEP), parts)
            for external in external_events
            if isinstance(external.event, FaultBegan) and (parts := _parse_sides(external.event.text, branch.nodes))
        ]
    )


def _parse_sides(command: str, members: tuple[NodeId, ...]) -> tuple[tuple[NodeId, ...], ...]:
    """Parse a recorded fault command and return its partition sides, or () if it is not a partition."""
    try:
        fault = parse(command, USER_NODE_LAB)  # accepts n0, and every partition of a built-in lab
    except UsageError:
        return ()
    if isinstance(fault, Isolate):
        return (*((node,) for node in fault.targets), tuple([node for node in members if node not in fault.targets]))
    return fault.sides if isinstance(fault, Partition) else ()
