"""The GOSSIP pane for the `broadcast` workload: how one value spread, with a row for each node that received it.

It has no expected curve, because the protocol is unknown.
"""

from collections.abc import Iterator

from cluster.core.types import SECOND, NodeId
from cluster.telemetry.reducers.freeze import lab_duration_us
from cluster.telemetry.reducers.spreads import Spread, find_origin
from cluster.telemetry.view import ClusterView
from cluster.text.plaintext import mask_controls
from tui.modes.lab.connectivity import sorted_by_side
from tui.modes.lab.panes.gossip.columns import (
    SIDE_SEPARATOR,
    ColumnLayout,
    align_in_column,
    lay_out_columns,
    nodes_by_column,
    render_column_headings,
)
from tui.modes.own.panes.nodes import format_latency
from tui.modes.own.state import SpreadState
from tui.state import Line, Row, Span, UiState
from tui.widgets.drawing.spans import fit, format_clock, join_names, merge_spans, wrap_to_rows

# Maps a node's state to (glyph, ASCII glyph, style). A column that several nodes share shows the first of their states.
CELL_GLYPHS = {
    "not": ("·", ".", "dim"),
    "new": ("◐", "+", "candidate"),
    "knows": ("●", "o", "follower"),
    "origin": ("◉", "@", "leader"),
}
_TIME_WIDTH = 11
_MESSAGE_WIDTH = 32
_SHOWN_US = 2 * SECOND  # how long each value stays on screen, unless the user selects one


def selected_value(view: ClusterView, ui: UiState) -> int | None:
    """Return the value that the user selected, or else a recent one that has had time to spread."""
    spreads = view.traffic.spreads.by_value
    if (value := ui.mode_state(SpreadState).value) in spreads:
        return value
    until_us = (view.now_us // _SHOWN_US - 1) * _SHOWN_US
    older = (value for value in reversed(spreads) if find_origin(spreads[value])[1].at_us <= until_us)
    return next(older, next(iter(spreads), None))


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    value = selected_value(view, ui)
    if view.lab is None or value is None:
        is_broadcast = view.lab is not None and view.lab.workload == "broadcast"
        hint = " No value has been broadcast yet." if is_broadcast else " Needs the broadcast workload: -w broadcast"
        return fit([[Span(hint, "text")]], width, height, ascii=ui.ascii)
    spread = view.traffic.spreads.by_value[value]
    origin, request = find_origin(spread)
    title: Line = [
        Span(" value ", "dim"),
        Span(str(value), "title"),
        Span(f" from {origin} at {format_clock(request.at_us, view.lab.at_us)}  ", "dim"),
        Span("{ }" if ui.mode == "REPLAY" else "[ ]", "key"),
        Span(" select  ", "dim"),
        *([Span("esc", "key"), Span(" follow", "dim")] if value == ui.mode_state(SpreadState).value else []),
    ]
    layout = lay_out_columns(view, sorted_by_side(view, view.nodes), max(4, width - _TIME_WIDTH - _MESSAGE_WIDTH))
    heading = render_column_headings(layout, _TIME_WIDTH)
    heading[-1].append(Span("  first message with the value", "axis"))
    body: list[Line] = []
    for position, (node, receipt) in enumerate(spread.items()):
        delay = format_latency(lab_duration_us(view, request.at_us, receipt.at_us))
        cells = _render_cells(layout, list(spread)[: position + 1], ascii=ui.ascii)
        transfer = f"  {receipt.sender}→{node} m{receipt.message_id} {receipt.type}"
        time = f"{'≤' if receipt.may_be_late else '+'}{delay} "
        body.append([Span(time.rjust(_TIME_WIDTH), "axis"), *cells, Span(mask_controls(transfer), "text")])
    summary = [row for text, style in _summarize(view, spread) for row in wrap_to_rows(text, width, style, " ")]
    room = max(2, height - 1 - len(heading) - len(summary))
    if len(body) > room:
        body = [[Span(f" … {len(body) - room + 1} earlier nodes", "dim")], *body[1 - room :]]
    return fit([title, *heading, *body, *summary], width, height, ascii=ui.ascii)


def _render_cells(layout: ColumnLayout, reached: list[NodeId], *, ascii: bool) -> list[Span]:
    cells: list[Span] = []
    for index, side in enumerate(nodes_by_column(layout)):
        if index:
            cells.append(Span(SIDE_SEPARATOR, "warn"))
        for nodes in side:
            states = {_find_cell_state(reached, node) for node in nodes}
            shape, plain, style = next(look for state, look in CELL_GLYPHS.items() if state in states)
            cells.append(Span(align_in_column(plain if ascii else shape, layout.column_width), style))
    return merge_spans(cells)


def _find_cell_state(reached: list[NodeId], node: NodeId) -> str:
    if node not in reached:
        return "not"
    return "origin" if node == reached[0] else "new" if node == reached[-1] else "knows"


def _summarize(view: ClusterView, spread: Spread) -> Iterator[Span]:
    missing = [node for node in view.nodes if node not in spread]
    if not missing:
        yield Span(f"Reached all {len(spread)} nodes.", "good")
    else:
        yield Span(f"No readable message has delivered it to {join_names(missing)}.", "warn")
    is_unreadable = any(view.traffic.spreads.may_have_missed(spread, node) for node in missing)
    if is_unreadable or any(receipt.may_be_late for receipt in spread.values()):
        yield Span("Some messages were truncated or not logged, and may have carried it.", "dim")
    elif missing and len(spread) == 1:
        yield Span("Values are recognized only as JSON numbers, in a list or in a field such as 'message'.", "dim")
