"""The PEERS pane, which lists one observer's current suspicion level (φ) for every other node.

The chart beside the pane plots φ for one selected peer. Below the list, the pane shows the observer's statistics on
that peer's heartbeats.
"""

from __future__ import annotations

from cluster.core.types import NodeId, sorted_by_number
from cluster.telemetry.events import PeerStatus
from cluster.telemetry.heartbeat_reports import latest_sample
from cluster.telemetry.view import ClusterView
from tui.modes.lab.panes.detector.pair import NodePair, selected_pair
from tui.modes.lab.panes.suspicion import format_phi
from tui.state import Row, Span, UiState
from tui.widgets.drawing.node_glyphs import display_states, node_glyph
from tui.widgets.drawing.spans import duration, fit, window_around

STATISTICS_HEIGHT_MIN = 12


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    """Return a heading and the nodes that fit, including the selected peer, followed by the statistics."""
    pair = selected_pair(view, ui)
    if pair is None:
        return fit([[(" no peers", "dim")]], width, height, ascii=ui.ascii)
    observer = view.nodes[pair.observer]
    report = observer.state if observer.process == "up" else None
    beliefs = {belief.node: belief for belief in report.peer_statuses} if report is not None else {}
    nodes = sorted_by_number(view.nodes)
    statistics = _render_statistics_rows(view, pair) if height >= STATISTICS_HEIGHT_MIN else []
    list_rows = height - len(statistics) - 1
    free_rows = list_rows if len(nodes) <= list_rows else list_rows - 1
    shown = window_around(len(nodes), nodes.index(pair.peer), free_rows)
    lines: list[Row] = [((f" {'phi' if ui.ascii else 'φ'} as seen by {pair.observer}", "axis"),)]
    lines += [_render_node_row(view, ui, pair, nodes[index], beliefs.get(nodes[index])) for index in shown]
    if len(shown) < len(nodes):
        lines.append(((f"   … {len(nodes) - len(shown)} more", "dim"),))
    return fit([*lines, *statistics], width, height, ascii=ui.ascii)


def _render_statistics_rows(view: ClusterView, pair: NodePair) -> list[Row]:
    """Return the heartbeat statistics that φ is computed from, including the floor for the standard deviation."""
    sample = latest_sample(view, *pair)
    if sample is None:
        return []
    values = {"mean": sample.mean_us, "deviation": sample.std_us, "floor": sample.tuning.std_floor_us}
    return [
        (),
        ((" heartbeat intervals", "axis"),),
        *(((f" {label:<11}", "dim"), (f"{duration(value):>7}", "text")) for label, value in values.items()),
    ]


def _render_node_row(view: ClusterView, ui: UiState, pair: NodePair, node: NodeId, belief: PeerStatus | None) -> Row:
    state = display_states(view)[node]
    is_selected = node == pair.peer
    value: Span
    if node == pair.observer:
        value = (" observer", "dim")
    elif belief is None:
        value = ("   -", "dim")
    elif belief.alive:
        value = (f"{format_phi(belief.phi_tenths):>4}", "" if belief.phi_tenths >= 10 else "dim")
    else:
        value = (f"{format_phi(belief.phi_tenths):>4} suspected", "bad")
    style = "cursor" if is_selected else ""
    return (("▸" if is_selected else " ", style), (node_glyph(state, ui.ascii), state), (f" {node:<3}", style), value)
