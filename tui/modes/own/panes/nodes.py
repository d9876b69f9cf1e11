"""The NODES or SERVERS pane: each one's state and resource usage, and its queues or its client address."""

from collections.abc import Callable, Sequence
from functools import partial
from typing import NamedTuple

from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.telemetry.event_types.reported_state import ReportedState
from cluster.telemetry.event_types.servers import UNRESPONSIVE
from cluster.telemetry.event_types.traffic import NodeTraffic
from cluster.telemetry.view import ClusterView, NodeView
from cluster.text.phrases import shorten
from cluster.text.plaintext import mask_controls
from tui.modes.lab.connectivity import is_partitioned, side_letter
from tui.modes.lab.panes.live.nodes import nodes_in_display_order
from tui.modes.lab.state import LabState
from tui.modes.own.node_states import with_node_states
from tui.modes.own.view import (
    UNRESPONSIVE_GLYPH,
    describe_state,
    display_state,
    find_server,
    node_noun,
    state_of,
    traffic_of,
)
from tui.state import Row, Span, UiState
from tui.widgets.drawing.node_glyphs import node_glyph
from tui.widgets.drawing.spans import duration, fit, window_around

# Input that has been unread for this long means that the node is not reading.
UNREAD_WARNING_US: Micros = SECOND // 2
_SYMBOLS_WIDTH = 7  # the cursor, the mark, the side of a partition and the state's glyph
_ADDRESS_WIDTH = 15
_FIELD_WIDTH_MAX = 12


class Column(NamedTuple):
    """A right-aligned column. A narrow pane keeps the columns with the lowest `priority` numbers."""

    heading: str
    width: int
    priority: float
    format_value: Callable[[NodeView, NodeTraffic], Span]


def format_memory(size_bytes: int) -> str:
    mebibytes = size_bytes / 2**20
    return f"{mebibytes:.0f}M" if mebibytes < 10_000 else f"{mebibytes / 1024:.0f}G"


def format_latency(latency_us: Micros) -> str:
    return f"{latency_us / MS:.1f} ms" if latency_us < 100 * MS else duration(latency_us)


def _format_counter(number: int, *, is_warning: bool = False) -> Span:
    return Span(str(number), "warn" if is_warning else "text" if number else "dim")


def _format_if_running(node: NodeView, value: object) -> Span:
    return Span(str(value), "text") if value and node.pid and node.process != "down" else Span("–", "dim")


_NODE_COLUMNS = (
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
_SERVER_COLUMNS = (
    Column("id", 4, 0, lambda node, traffic: Span(traffic.node, "dim")),
    *(column for column in _NODE_COLUMNS if column.heading in ("pid", "cpu", "mem", "restarts", "pending")),
)


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    """Return the heading and the nodes around the selected one, grouped by partition side."""
    noun = node_noun(view)
    state_width = 14 if view.servers or view.traffic.states else 12
    has_address = bool(view.servers) and width >= _SYMBOLS_WIDTH + len(noun) + state_width + _ADDRESS_WIDTH
    address_heading = "client address".ljust(_ADDRESS_WIDTH) if has_address else ""
    free_width = width - _SYMBOLS_WIDTH - state_width - len(address_heading)
    name_width = max(1, min(free_width, max(map(len, [noun, *map(view.name_of, view.nodes)]))))
    if view.servers:
        available = (*_list_disk_columns(view), *_SERVER_COLUMNS)
    else:
        available = (*_list_state_columns(view), *_NODE_COLUMNS)
    columns = _columns_that_fit(available, free_width - name_width)
    nodes = nodes_in_display_order(with_node_states(view), ui)
    cursor = ui.mode_state(LabState).selected_node
    shown = window_around(len(nodes), nodes.index(cursor) if cursor in nodes else 0, height - 1)
    title = f"  {noun:<{name_width + (3 if view.servers else 5)}}state"
    left = f"  {len(shown)} of {len(nodes)} {noun}s" if len(shown) < len(nodes) else title
    heading = left.ljust(_SYMBOLS_WIDTH + name_width + state_width) + address_heading
    heading += "".join(column.heading.rjust(column.width) for column in columns)
    table = [
        _node_row(view, ui, nodes[index], name_width, state_width, columns, has_address=has_address) for index in shown
    ]
    return fit([(Span(heading, "axis"),), *table], width, height, ascii=ui.ascii)


def _list_disk_columns(view: ClusterView) -> list[Column]:
    """Return the column that shows each server's disk fault, or none while no such fault is active."""
    modes = {fault.node: fault.disk for fault in view.plan.nodes}

    def format_mode(node: NodeView, traffic: NodeTraffic) -> Span:
        return Span(modes[node.node], "warn") if node.node in modes else Span("ok", "dim")

    return [Column("disk", 5, -1, format_mode)] if modes else []


def _list_state_columns(view: ClusterView) -> list[Column]:
    """Return a column for each reported field, except the role and the term, which the state includes."""
    values = {node: _format_fields(state_of(view, node)) for node in view.nodes}

    def format_value(name: str, node: NodeView, traffic: NodeTraffic) -> Span:
        return Span(
            values[node.node].get(name, "–"), "text" if name in values[node.node] and node.process != "down" else "dim"
        )

    columns = []
    for name in dict.fromkeys(name for fields in values.values() for name in fields):
        heading = _shorten(name)
        width = 1 + max(len(heading), *(len(fields.get(name, "")) for fields in values.values()))
        priority = -1 if name in ("commit", "last") else 1.5
        columns.append(Column(heading, width, priority, partial(format_value, name)))
    return sorted(columns, key=lambda column: column.priority)


def _format_fields(state: ReportedState) -> dict[str, str]:
    fields = {name: text for name, text in state.fields.items() if name not in ("role", "term")}
    fields |= {} if state.log is None else {"last": str(state.log.last_index)}
    return {name: _shorten(text.replace('"', "")) for name, text in fields.items()}


def _shorten(text: str) -> str:
    """Return at most `_FIELD_WIDTH_MAX` characters, each one cell wide, so that the columns stay aligned."""
    text = text.encode("ascii", "replace").decode()
    return mask_controls(shorten(text, _FIELD_WIDTH_MAX))


def _columns_that_fit(columns: Sequence[Column], free_width: int) -> list[Column]:
    """Return the most important columns that fit, in their original order."""
    kept = []
    for column in sorted(columns, key=lambda column: column.priority):
        free_width -= column.width
        if free_width >= 0:
            kept.append(column)
    return [column for column in columns if column in kept]


def _node_row(
    view: ClusterView,
    ui: UiState,
    node_id: NodeId,
    name_width: int,
    state_width: int,
    columns: list[Column],
    *,
    has_address: bool,
) -> Row:
    node = view.nodes[node_id]
    cursor = ui.mode_state(LabState).selection.cursor_at(node_id)
    state = display_state(view, node_id)
    glyph, state_style = (UNRESPONSIVE_GLYPH, "warn") if state == UNRESPONSIVE else (node_glyph(state, ui.ascii), state)
    name = view.name_of(node_id)
    if len(name) > name_width:  # the instances of a server differ only at the end of their names
        name = f"…{name[-name_width:][1:]}"
    name_style = cursor.style_name("title")
    spans: list[Span] = [
        Span("▸" if cursor.has_pointer else " ", name_style),
        Span(("+" if ui.ascii else "•") if cursor.is_marked else " ", name_style),
        Span(name.ljust(name_width), name_style),
        Span(f" {side_letter(node.side)} " if is_partitioned(view) else "   ", f"side.{'abcd'[node.side % 4]}"),
        Span(f"{glyph} {describe_state(view, node_id)[:state_width]:<{state_width}}", state_style),
    ]
    if has_address and (server := find_server(view, node_id)) is not None:
        spans.append(Span((server.faultable_address or "–").ljust(_ADDRESS_WIDTH), "accent"))
    traffic = traffic_of(view, node_id)
    for column in columns:
        text, style = column.format_value(node, traffic)
        spans.append(Span(text.rjust(column.width), style))
    return tuple(spans)
