"""The SERVERS pane: each server's name, role, client address and resource usage."""

from __future__ import annotations

from cluster.telemetry.servers import UNRESPONSIVE, ServerInfo
from cluster.telemetry.view import ClusterView
from tui.modes.lab.connectivity import is_partitioned, side_letter
from tui.modes.lab.panes.live.nodes import nodes_in_display_order
from tui.modes.lab.state import LabState
from tui.modes.own.panes.nodes import COLUMNS, Column, columns_that_fit
from tui.modes.own.servers.view import UNRESPONSIVE_GLYPH, describe_server_state, server_state
from tui.modes.own.view import traffic_of
from tui.state import Row, Span, UiState
from tui.widgets.drawing.node_glyphs import node_glyph
from tui.widgets.drawing.spans import fit, window_around

_STATE_WIDTH = 14
_ADDRESS_WIDTH = 15
# The width of a row without the server's name and `_COLUMNS`. The 7 characters hold the cursor, the selection mark,
# the letter of the server's side in a partition, and the state glyph.
_FIXED_WIDTH = 7 + _STATE_WIDTH + _ADDRESS_WIDTH
_COLUMNS = (
    Column("id", 4, 0, lambda node, traffic: (traffic.node, "dim")),
    *(column for column in COLUMNS if column.heading in ("pid", "cpu", "mem", "restarts", "pending")),
)


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    """Return the heading and the servers around the selected one, grouped by partition side."""
    servers = {server.node: server for server in view.servers}
    longest = max([len("server"), *(len(server.name) for server in view.servers)])
    name_width = max(1, min(longest, width - _FIXED_WIDTH))
    columns = columns_that_fit(_COLUMNS, width - _FIXED_WIDTH - name_width)
    nodes = [node for node in nodes_in_display_order(view, ui) if node in servers]
    cursor = ui.mode_state(LabState).selected_node
    shown = window_around(len(nodes), nodes.index(cursor) if cursor in nodes else 0, height - 1)
    title = f"{len(shown)} of {len(nodes)}" if len(shown) < len(nodes) else "server"
    heading = f"  {title:<{name_width + 3}}{'state':<{_STATE_WIDTH + 2}}{'client address':<{_ADDRESS_WIDTH}}"
    heading += "".join(column.heading.rjust(column.width) for column in columns)
    table = [_server_row(view, ui, servers[nodes[index]], name_width, columns) for index in shown]
    return fit([((heading, "axis"),), *table], width, height, ascii=ui.ascii)


def _server_row(view: ClusterView, ui: UiState, server: ServerInfo, name_width: int, columns: list[Column]) -> Row:
    node = view.nodes[server.node]
    selection = ui.mode_state(LabState)
    is_selected = server.node == selection.selected_node
    state = server_state(view, server.node)
    glyph, state_style = (UNRESPONSIVE_GLYPH, "warn") if state == UNRESPONSIVE else (node_glyph(state, ui.ascii), state)
    # The instances of a server differ only at the end of their names.
    name = server.name if len(server.name) <= name_width else f"…{server.name[-name_width:][1:]}"
    spans: list[Span] = [
        ("▸" if is_selected else " ", "marked"),
        (("+" if ui.ascii else "•") if server.node in selection.marked_nodes else " ", "marked"),
        (name.ljust(name_width), "title"),
        (f" {side_letter(node.side)} " if is_partitioned(view) else "   ", f"side.{'abcd'[node.side % 4]}"),
        (f"{glyph} {describe_server_state(view, server.node)[: _STATE_WIDTH - 1]:<{_STATE_WIDTH}}", state_style),
        ((server.client_address or "–").ljust(_ADDRESS_WIDTH), "accent"),
    ]
    traffic = traffic_of(view, server.node)
    for column in columns:
        text, style = column.format_value(node, traffic)
        spans.append((text.rjust(column.width), style))
    return tuple((text, f"{style}+cursor") for text, style in spans) if is_selected else tuple(spans)
