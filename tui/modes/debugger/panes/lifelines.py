"""Lays out the node columns of the debugger's sequence diagram.

Each column has a heading, such as `n1 ★ term 2`, above its lifeline. The lifeline shows the node's state by its shape,
so that colour is not needed: it is thick for a leader and dashed for a candidate.
"""

from collections.abc import Sequence
from functools import lru_cache
from itertools import pairwise

import msgspec

from cluster.core.types import NodeId
from cluster.debugger.traces.participants import is_node, participant_number
from cluster.debugger.traces.trace import RunTrace
from tui.state import Span
from tui.widgets.drawing.node_glyphs import node_glyph
from tui.widgets.log_cells import term_style

LIFELINE_GLYPHS = {"leader": "┃", "stale": "┃", "candidate": "╎", "paused": "‖", "dead": " ", "starting": " "}
_STATE_BY_ROLE = {role: role for role in ("leader", "candidate", "learner", "observer")} | {"precandidate": "candidate"}
COLUMN_GAP_MIN = 7  # cells between two lifelines
_LEFT_MARGIN = 2  # before the first lifeline, in cells
_RIGHT_MARGIN = 15  # after the last lifeline
_RIGHT_MARGIN_NARROW = 5
_NARROW_PANE_WIDTH = 90  # a narrower pane uses the narrow right margin


class NodeAtStep(msgspec.Struct, frozen=True):
    """A node's state and Raft term at one step.

    `state` is one of:
    - the node's Raft role, such as "follower";
    - "stale": the node acts as leader, but another node leads a later term;
    - "paused", "dead" or "starting": the node's process is not running normally;
    - "observer": the node is not a Raft member, or the column shows the clients or a service instead of a node.
    """

    state: str
    term: int

    @property
    def lifeline(self) -> Span:
        """The glyph and style of the node's lifeline."""
        return Span(LIFELINE_GLYPHS.get(self.state, "│"), term_style(self.term))


class PartitionSides(msgspec.Struct, frozen=True):
    """A network partition and its sides.

    The partition is active while `began_step <= step < ended_step`.
    """

    began_step: int
    ended_step: int
    sides: tuple[tuple[NodeId, ...], ...]

    def side_index(self, node: NodeId) -> int:
        """Return the index of the node's side, or `len(sides)` if the node is on no side."""
        return next((index for index, side in enumerate(self.sides) if node in side), len(self.sides))


class ColumnLayout(msgspec.Struct, frozen=True, eq=False):
    """The column layout of the diagram.

    Attributes:
        x_by_node: The x position of each node, from left to right.
        spacing: Cells between adjacent lifelines.
        hidden_count: Number of nodes without a column.
        partition: If set, the columns are grouped by the sides of this partition.
    """

    x_by_node: dict[NodeId, int]
    spacing: int
    hidden_count: int = 0
    partition: PartitionSides | None = None

    def partition_boundaries(self, step: int) -> list[int]:
        """Return the x positions of the boundaries between sides, if the partition is active at `step`."""
        partition = self.partition
        if partition is None or not partition.began_step <= step < partition.ended_step:
            return []
        return [
            x + self.spacing // 2
            for (node, x), right in pairwise(self.x_by_node.items())
            if partition.side_index(node) != partition.side_index(right[0])
        ]


def lay_out_columns(
    nodes: Sequence[NodeId],
    left_x: int,
    width: int,
    priority_nodes: frozenset[NodeId],
    hidden_count: int = 0,
    partition: PartitionSides | None = None,
) -> ColumnLayout:
    """Lay out the columns between `left_x` and `width`.

    If not all nodes fit, those in `priority_nodes` get columns first. `hidden_count` counts nodes that the caller has
    already hidden.
    """
    left = left_x + _LEFT_MARGIN
    right = _RIGHT_MARGIN if width >= _NARROW_PANE_WIDTH else _RIGHT_MARGIN_NARROW
    usable_width = max(1, width - left - right)
    columns_max = max(1, usable_width // COLUMN_GAP_MIN + 1)
    return _place_columns(
        tuple(nodes),
        left,
        usable_width,
        columns_max,
        priority_nodes if len(nodes) > columns_max else frozenset(),
        hidden_count,
        partition,
    )


@lru_cache(maxsize=32)
def _place_columns(
    nodes: tuple[NodeId, ...],
    first_x: int,
    usable_width: int,
    columns_max: int,
    priority_nodes: frozenset[NodeId],
    hidden_count: int,
    partition: PartitionSides | None,
) -> ColumnLayout:
    first = frozenset(
        sorted(nodes, key=lambda node: (node not in priority_nodes, participant_number(node)))[:columns_max]
    )
    kept = [node for node in nodes if node in first]
    gap = usable_width // max(1, len(kept) - 1)
    return ColumnLayout(
        {node: first_x + index * gap for index, node in enumerate(kept)},
        gap,
        hidden_count + len(nodes) - len(kept),
        partition,
    )


def node_at_step(trace: RunTrace, node: NodeId, step: int) -> NodeAtStep:
    """Return a node's state and term as of the end of `step`."""
    if trace.protocols.has_user_nodes and not is_node(node):
        return NodeAtStep("observer", 0)  # the clients, or a service
    term = trace.int_value(node, "term", step)
    process = trace.process_state(node, step)
    if process != "up":
        return NodeAtStep({"down": "dead", "paused": "paused"}.get(process, "starting"), term)
    role = str(trace.value(node, "role", step))
    if role == "leader" and any(_term_as_leader(trace, other, step) > term for other in trace.nodes):
        return NodeAtStep("stale", term)
    # A user-supplied node's role can be any word, or unknown.
    return NodeAtStep(_STATE_BY_ROLE.get(role, "follower"), term)


def _term_as_leader(trace: RunTrace, node: NodeId, step: int) -> int:
    """Return the term in which a node is leader, or 0."""
    return trace.int_value(node, "term", step) if trace.value(node, "role", step) == "leader" else 0


def render_headings(
    trace: RunTrace, layout: ColumnLayout, step: int, width: int, *, ascii: bool
) -> list[tuple[int, Span]]:
    """Return the x position and text of each node's heading: its name, role glyph and term."""
    labels = []
    in_full = layout.spacing >= 16 and width - max(layout.x_by_node.values(), default=0) > _RIGHT_MARGIN_NARROW * 2
    longest = max(map(len, layout.x_by_node), default=0)
    for node, x in layout.x_by_node.items():
        state = node_at_step(trace, node, step)
        # Where the trace has a gap, the role and the term are unknown and appear as `?`.
        traced = trace.gap_at(node, step) is None
        glyph, style = (
            (node_glyph(state.state, ascii), state.state)
            if traced or state.state in ("dead", "paused")
            else ("?", "dim")
        )
        term = state.term if traced else "?"
        if trace.protocols.has_user_nodes:
            name = trace.protocols.name_servers(node)
            labels.append(_render_user_node_heading(node, name, x, state, Span(glyph, style), layout.spacing, width))
            continue
        if in_full:
            text = f"{node} {glyph} term {term}"
        elif layout.spacing < longest + 6:
            text = f"{node}{glyph}{term}"
        else:
            text = f"{node} {glyph} t{term}"
        labels.append((max(0, x - len(node) - 1), Span(text, style)))
    return labels


def _render_user_node_heading(
    node: str, name: str, x: int, state: NodeAtStep, glyph: Span, spacing: int, width: int
) -> tuple[int, Span]:
    """Return the x position and text of one heading in a run of user-supplied nodes."""
    if not is_node(node):
        text = name[: max(1, spacing - 1)]
        return min(x - len(text) // 2, width - len(text)), Span(text, "dim")
    if len(name) > (room := max(spacing, COLUMN_GAP_MIN) - 3):
        name = f"{name[: room - 2]}…{name[-1]}"  # the servers of a group differ in their last character
    term = f" t{state.term}" if state.term and spacing > len(name) + 6 else ""
    return max(0, x - len(name) - 1), Span(f"{name} {glyph.text}{term}", glyph.style)
