"""The NODES pane of `faultline own`, which runs the user's own programs as the nodes of a cluster.

It shows each node's process, role, resource usage, unread input and pending requests. The role is inferred from the
messages between the nodes.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import NamedTuple

from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.telemetry.traffic import NodeTraffic
from cluster.telemetry.view import ClusterView, NodeView
from tui.modes.lab.connectivity import is_partitioned, side_letter
from tui.modes.lab.panes.live.nodes import nodes_in_display_order
from tui.modes.lab.state import LabState
from tui.modes.own.view import display_state, last_term_as_leader, traffic_of
from tui.state import Row, Span, UiState
from tui.widgets.drawing.node_glyphs import node_glyph
from tui.widgets.drawing.spans import duration, fit, window_around

# Input that has been unread for this long means that the node is not reading.
UNREAD_WARNING_US: Micros = SECOND // 2
_FIXED_WIDTH = 23  # the cursor, the node's name, its side of a network partition, and its state
_STATE_WIDTH = 12
# Maps node states to their display names. Other states are shown unchanged.
_STATE_NAMES = {"follower": "up", "dead": "down"}


class Column(NamedTuple):
    """A numeric column. A narrow pane keeps the columns with the lowest `priority` numbers."""

    heading: str
    width: int
    priority: int
    format_value: Callable[[NodeView, NodeTraffic], Span]


def format_memory(size_bytes: int) -> str:
    mebibytes = size_bytes / 2**20
    return f"{mebibytes:.0f}M" if mebibytes < 10_000 else f"{mebibytes / 1024:.0f}G"


def format_latency(latency_us: Micros) -> str:
    return f"{latency_us / MS:.1f} ms" if latency_us < 100 * MS else duration(latency_us)


def _format_counter(number: int, *, is_warning: bool = False) -> Span:
    return str(number), "warn" if is_warning else "text" if number else "dim"


def _format_if_running(node: NodeView, value: object) -> Span:
    return (str(value), "text") if value and node.process != "down" else ("–", "dim")


COLUMNS = (
    Column("pid", 8, 5, lambda node, traffic: _format_if_running(node, node.pid)),
    Column("cpu", 5, 2, lambda node, traffic: _format_if_running(node, f"{traffic.cpu_percent:.0f}%")),
    Column("mem", 6, 3, lambda node, traffic: _format_if_running(node, format_memory(traffic.memory_bytes))),
    Column("restarts", 9, 4, lambda node, traffic: _format_counter(max(0, node.epoch - 1))),
    Column(
        "unread",
        7,
        0,
        lambda node, traffic: _format_counter(traffic.unread, is_warning=traffic.unread_age_us >= UNREAD_WARNING_US),
    ),
    Column("pending", 8, 1, lambda node, traffic: _format_counter(traffic.pending)),
    Column(
        "rtt",
        9,
        6,
        lambda node, traffic: _format_if_running(node, traffic.round_trip_us and format_latency(traffic.round_trip_us)),
    ),
    Column("sent", 9, 7, lambda node, traffic: _format_counter(traffic.sent)),
    Column("received", 10, 8, lambda node, traffic: _format_counter(traffic.received)),
)


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    """Return the heading and the nodes around the selected one, grouped by partition side."""
    columns = columns_that_fit(COLUMNS, width - _FIXED_WIDTH)
    nodes = nodes_in_display_order(view, ui)
    cursor = ui.mode_state(LabState).selected_node
    shown = window_around(len(nodes), nodes.index(cursor) if cursor in nodes else 0, height - 1)
    left = f"  {len(shown)} of {len(nodes)} nodes" if len(shown) < len(nodes) else "  node     state"
    heading = left.ljust(_FIXED_WIDTH) + "".join(column.heading.rjust(column.width) for column in columns)
    table = [_node_row(view, ui, nodes[index], columns) for index in shown]
    return fit([((heading, "axis"),), *table], width, height, ascii=ui.ascii)


def columns_that_fit(columns: Sequence[Column], free_width: int) -> list[Column]:
    """Return the most important columns that fit, in their original order."""
    kept = []
    for column in sorted(columns, key=lambda column: column.priority):
        free_width -= column.width
        if free_width >= 0:
            kept.append(column)
    return [column for column in columns if column in kept]


def describe_state(view: ClusterView, node: NodeId) -> str:
    """Name a node's state, with the term for a leader or stale leader: `leader t3`."""
    state = display_state(view, node)
    if state in ("leader", "stale") and (term := last_term_as_leader(view, node)):
        return f"{state} t{term}"
    if state == "follower" and traffic_of(view, node).is_throttled:
        return "throttled"
    return _STATE_NAMES.get(state, state)


def _node_row(view: ClusterView, ui: UiState, name: NodeId, columns: list[Column]) -> Row:
    node = view.nodes[name]
    selection = ui.mode_state(LabState)
    is_selected = name == selection.selected_node
    state = display_state(view, name)
    traffic = traffic_of(view, name)
    spans: list[Span] = [
        ("▸" if is_selected else " ", "marked"),
        (("+" if ui.ascii else "•") if name in selection.marked_nodes else " ", "marked"),
        (name.ljust(4), "title"),
        (f" {side_letter(node.side)} " if is_partitioned(view) else "   ", f"side.{'abcd'[node.side % 4]}"),
        (f"{node_glyph(state, ui.ascii)} {describe_state(view, name)[:_STATE_WIDTH]:<{_STATE_WIDTH}}", state),
    ]
    for column in columns:
        text, style = column.format_value(node, traffic)
        spans.append((text.rjust(column.width), style))
    return tuple((text, f"{style}+cursor") for text, style in spans) if is_selected else tuple(spans)
