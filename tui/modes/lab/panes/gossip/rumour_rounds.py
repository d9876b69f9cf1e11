"""The GOSSIP pane: shows how a rumor spreads through the cluster, with a row per round and a column per node.

For example, the row of round 2 may show that 4 of 5 nodes are informed. Each row also marks the count that the model in
`epidemic.py` predicts for that round.

Invariants:
- Each informed node reports which peer sent it the rumor, and the pane shows that peer as the sender.
- An uninformed node that was paused, down or partitioned in a round is drawn with that state.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

from cluster.core.types import Micros, NodeId
from cluster.telemetry.freeze import lab_age_us, lab_duration_us, lab_us
from cluster.telemetry.outages import partitioned_since
from cluster.telemetry.rumours import measure_spread_us
from cluster.telemetry.view import ClusterView, Rumour
from cluster.text.durations import format_duration
from tui.modes.lab.connectivity import side_letter, sorted_by_side
from tui.modes.lab.panes.gossip.columns import (
    SIDE_SEPARATOR,
    ColumnLayout,
    align_in_column,
    lay_out_columns,
    nodes_by_column,
    render_column_headings,
)
from tui.modes.lab.panes.gossip.epidemic import expected_spread, min_push_rounds
from tui.modes.lab.state import LabState
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import count, draw_bar, duration, fit, join_names, merge_spans, wrap_to_rows

ROUND_LABEL_WIDTH = 7  # the column of round numbers
# Maps a node's state in one round to (glyph, ASCII glyph, style).
CELL_GLYPHS = {
    "origin": ("◉", "@", "leader"),
    "new": ("◐", "+", "candidate"),
    "knows": ("●", "o", "follower"),
    "not": ("·", ".", "dim"),
    "cut": ("╳", "/", "warn"),
    "paused": ("‖", "=", "paused"),
    "dead": ("✖", "x", "dead"),
    "uncounted": ("–", "-", "dim"),
}
LEGEND_LABELS = {"new": "received", "knows": "has it", "not": "not yet", "cut": "partitioned", "dead": "down"}
# From this pane width, the summary also says how many rounds gossip would need if nodes only pushed and never pulled.
PUSH_ONLY_WIDTH_MIN = 105
# In a narrow pane, several nodes share a column. It shows whichever of their states comes first in this list.
STATE_PRIORITY = ("not", "cut", "paused", "dead", "new", "knows", "origin", "uncounted")


class RumourSpread(NamedTuple):
    """The spread of one rumor.

    Attributes:
        interval_us: The gossip interval when the rumor started. It is the length of a round.
        fanout: The number of peers that a node contacts per round, as set when the rumor started.
        receipts: Maps each informed node to the round in which it received the rumor, and the sender.
        last_round: The round in which the last node was reached, or the current round while the rumor is spreading.
    """

    rumour: Rumour
    interval_us: Micros
    fanout: int
    receipts: dict[NodeId, tuple[int, NodeId]]
    last_round: int


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    """Return the selected rumor's spread, or a hint on how to start a rumor."""
    if view.lab is None or not view.rumours:
        return fit(_render_no_rumour_hint(view, ui, width), width, height, ascii=ui.ascii)
    spread = group_by_round(
        view, view.rumours[-1 - min(max(0, ui.mode_state(LabState).rumour_index), len(view.rumours) - 1)]
    )
    nodes = sorted_by_side(view, view.nodes)
    # Reserve room for the list of senders before widening the columns.
    tail = 56 if width >= 140 else 20 if width >= 70 else 8
    layout = lay_out_columns(view, nodes, max(4, width - ROUND_LABEL_WIDTH - tail))
    head = [_render_title(view, ui, spread, width)] if height >= 5 else []
    head += _render_header(layout, spread, width) if height >= 4 else []
    footer = _render_summary(view, spread, width) if height >= 4 else []
    footer += [_render_legend(ui)] if height >= 10 else []
    shown = _rounds_to_draw(spread, height - len(head) - len(footer))
    body = [_render_round(view, ui, spread, layout, number, width) for number in shown]
    return fit([*head, *body, *footer], width, height, ascii=ui.ascii)


def _render_no_rumour_hint(view: ClusterView, ui: UiState, width: int) -> list[Row]:
    hint: list[Span] = [] if ui.observer or ui.presenting else [(": press ", ""), ("n", "key"), (" to start one", "")]
    lines: list[Row] = [(("No rumor yet", ""), *hint, (".", ""))]
    if view.lab is not None and len(view.nodes) > 1:
        nodes = len(view.nodes)
        fanout = view.lab.fanout
        rounds = len(expected_spread(nodes, fanout)) - 1
        text = (
            f"Every {duration(view.lab.gossip_interval_us)} each node gossips with {count(fanout, 'peer')}, "
            f"so a rumor should reach all {nodes} nodes in about {count(rounds, 'round')}."
        )
        lines += wrap_to_rows(text, width, "dim")
    return lines


def group_by_round(view: ClusterView, rumour: Rumour) -> RumourSpread:
    assert view.lab is not None, "the lab has started"
    tuning = view.tuning_at(rumour.began_us)
    interval = max(1, view.lab.gossip_interval_us if tuning is None else tuning.interval_us)
    fanout = view.lab.fanout if tuning is None else tuning.fanout
    learned: dict[NodeId, tuple[int, NodeId]] = {}
    for report in rumour.learned:
        late = lab_duration_us(view, rumour.began_us, report.at_us)
        number = 0 if report.node == rumour.origin else max(1, -(-late // interval))
        learned.setdefault(report.node, (number, report.sender))
    newest = max((number for number, _ in learned.values()), default=0)
    current_round = lab_age_us(view, rumour.began_us) // interval
    last = max(newest, current_round) if rumour.waiting else newest
    return RumourSpread(rumour, interval, fanout, learned, last)


def _rounds_to_draw(spread: RumourSpread, max_rows: int) -> list[int]:
    """Return the numbers of the rounds to draw, at most `max_rows`. Rounds that informed no node are omitted first."""
    newest = max((number for number, _ in spread.receipts.values()), default=0)
    after = [newest + 1] if spread.last_round > newest else []
    after += [spread.last_round] if spread.last_round > newest + 1 else []
    if newest + 1 + len(after) <= max_rows:
        return [*range(newest + 1), *after]
    # A node may receive the rumor days later, so never iterate over all elapsed rounds.
    kept = sorted({number for number, _ in spread.receipts.values()} | {*after[-1:]})
    return kept[-max_rows:] if max_rows > 0 else []


def _render_title(view: ClusterView, ui: UiState, spread: RumourSpread, width: int) -> list[Span]:
    rumour = spread.rumour
    text = f"“{rumour.text}”" if rumour.text else rumour.key
    spans: list[Span] = [("rumor ", "dim"), (text[: max(8, width // 3)], "title")]
    spans.append((f" from {rumour.origin}, {duration(lab_age_us(view, rumour.began_us))} old", "dim"))
    if len(view.rumours) > 1:
        index = min(max(0, ui.mode_state(LabState).rumour_index), len(view.rumours) - 1) + 1
        spans += [
            (f" · {index} of {len(view.rumours)}  ", "dim"),
            ("{ }" if ui.mode == "REPLAY" else "[ ]", "key"),
            (" select", "dim"),
        ]
    return spans


def _render_header(layout: ColumnLayout, spread: RumourSpread, width: int) -> list[list[Span]]:
    lines = render_column_headings(layout, ROUND_LABEL_WIDTH)
    lines[-1][0] = ("round".ljust(ROUND_LABEL_WIDTH), "axis")
    lines[-1].append(("  nodes", "axis"))
    if width - ROUND_LABEL_WIDTH - layout.width >= 20:
        lines[-1].append(("   ┆ expected", "axis"))
    return lines


def _render_round(
    view: ClusterView, ui: UiState, spread: RumourSpread, layout: ColumnLayout, round_number: int, width: int
) -> list[Span]:
    end_us = lab_us(view, spread.rumour.began_us) + round_number * spread.interval_us
    cells = render_cells(layout, lambda node: _state_in_round(view, spread, node, round_number, end_us), ascii=ui.ascii)
    informed = sum(arrival_round <= round_number for arrival_round, _ in spread.receipts.values())
    spans: list[Span] = [(f"{round_number:>4}".ljust(ROUND_LABEL_WIDTH), "axis"), *cells]
    spans += [(f"  {informed:>2}/{spread.rumour.node_count:<2}", "title")]
    return spans + _render_progress_bar(
        ui, spread, round_number, informed, width - ROUND_LABEL_WIDTH - layout.width - 8
    )


def render_cells(layout: ColumnLayout, state_of: Callable[[NodeId], str], *, ascii: bool) -> list[Span]:
    """Draw a glyph in each column. `state_of` returns a node's key in `CELL_GLYPHS`."""
    cells: list[Span] = []
    for index, side in enumerate(nodes_by_column(layout)):
        if index:
            cells.append((SIDE_SEPARATOR, "warn"))
        for nodes in side:
            states = set(map(state_of, nodes))
            shape, plain, style = CELL_GLYPHS[next(state for state in STATE_PRIORITY if state in states)]
            cells.append((align_in_column(plain if ascii else shape, layout.column_width), style))
    return merge_spans(cells)


def _state_in_round(view: ClusterView, spread: RumourSpread, node_id: NodeId, round_number: int, end_us: Micros) -> str:
    """Return a node's state (a key of `CELL_GLYPHS`) in round `round_number`, which ends at the lab time `end_us`."""
    if node_id == spread.rumour.origin:
        return "origin"
    learned = spread.receipts.get(node_id)
    if learned is not None and learned[0] <= round_number:
        return "new" if learned[0] == round_number else "knows"
    node = view.nodes[node_id]
    if node.process in ("paused", "down") and lab_us(view, node.since_us) <= end_us:
        return "dead" if node.process == "down" else "paused"
    if learned is None and node_id not in spread.rumour.waiting:
        return "uncounted"
    since_us = partitioned_since(view, node_id, spread.rumour.origin)
    return "cut" if since_us is not None and lab_us(view, since_us) <= end_us else "not"


def _render_progress_bar(
    ui: UiState, spread: RumourSpread, round_number: int, informed_count: int, max_width: int
) -> list[Span]:
    """Draw a bar of informed nodes with a mark at the expected count, followed by the senders."""
    if max_width < 8:
        return []
    nodes = spread.rumour.node_count
    curve = expected_spread(nodes, spread.fanout)
    expected_count = curve[min(round_number, len(curve) - 1)]
    bar_width = min(20, max_width - 2)
    text = draw_bar(informed_count / nodes, bar_width, ascii=ui.ascii)
    mark = min(bar_width - 1, round(expected_count / nodes * bar_width))
    style = "good" if informed_count >= int(expected_count) else "warn"
    spans: list[Span] = [("  ", ""), (text[:mark], style)]
    # The mark is drawn over the bar too, to show how far the spread is ahead of the curve.
    spans.append(("|" if ui.ascii else "┆", "axis"))
    spans.append((text[mark + 1 :], style))
    if max_width - bar_width >= 12:
        spans.append(("  " + _describe_transfers(spread, round_number, max_width - bar_width - 4), "dim"))
    return spans


def _describe_transfers(spread: RumourSpread, round_number: int, max_width: int) -> str:
    """List a round's senders and receivers, as in `n3→n1 n2, n5→n6`, or count the receivers if that is too long."""
    receivers_by_sender: dict[NodeId, list[NodeId]] = {}
    for receiver, (arrival_round, sender) in spread.receipts.items():
        if arrival_round == round_number and receiver != spread.rumour.origin:
            receivers_by_sender.setdefault(sender, []).append(receiver)
    if not receivers_by_sender:
        return f"starts at {spread.rumour.origin}" if round_number == 0 else "no new nodes"
    text = ", ".join(f"{sender}→{' '.join(receivers)}" for sender, receivers in receivers_by_sender.items())
    return text if len(text) <= max_width else f"+{count(sum(map(len, receivers_by_sender.values())), 'node')}"


def _render_summary(view: ClusterView, spread: RumourSpread, width: int) -> list[list[Span]]:
    nodes = spread.rumour.node_count
    informed = len(spread.receipts)
    fanout = spread.fanout
    rounds = len(expected_spread(nodes, fanout)) - 1
    model = f"expected {count(rounds, 'round')}"
    if width >= PUSH_ONLY_WIDTH_MIN:
        model += f". Push-only gossip would need at least {count(min_push_rounds(nodes, fanout), 'round')}"
    newest = max((number for number, _ in spread.receipts.values()), default=0)
    if not spread.rumour.waiting:
        spread_us = measure_spread_us(view, spread.rumour)
        text = f"Reached all {nodes} nodes in {count(newest, 'round')} ({format_duration(spread_us)}); {model}."
        lines: list[list[Span]] = [[(text, "warn" if newest > rounds * 1.5 else "good")]]
        if uncounted := [node for node in view.nodes if node not in spread.receipts]:
            lines.append([(f"Not counted: {join_names(uncounted, 5)} (down, or started later).", "dim")])
        return lines
    missing = sorted_by_side(view, spread.rumour.waiting)
    return [
        [(f"Reached {informed} of {nodes} nodes in {count(spread.last_round, 'round')}; {model}.", "")],
        [(f"Not reached: {_describe_unreached(view, spread, missing)}.", "warn")],
    ]


def _describe_unreached(view: ClusterView, spread: RumourSpread, missing: list[NodeId]) -> str:
    """List the uninformed nodes, grouped by reason."""
    groups: dict[str, list[NodeId]] = {}
    origin = view.nodes.get(spread.rumour.origin)
    for name in missing:
        node = view.nodes[name]
        if origin is None:
            reason = f"origin {spread.rumour.origin} forgotten"
        elif node.process == "paused":
            reason = "paused"
        elif partitioned_since(view, name, origin.node) is not None:
            reason = f"partitioned, side {side_letter(node.side)}" if node.side != origin.side else "partitioned"
        else:
            reason = "still spreading"
        groups.setdefault(reason, []).append(name)
    return "; ".join(f"{join_names(names, 5)} ({reason})" for reason, names in groups.items())


def _render_legend(ui: UiState) -> list[Span]:
    spans: list[Span] = []
    for state, (shape, plain, style) in CELL_GLYPHS.items():
        if state != "uncounted":  # the summary names these nodes
            spans += [(plain if ui.ascii else shape, style), (f" {LEGEND_LABELS.get(state, state)}  ", "dim")]
    return spans
