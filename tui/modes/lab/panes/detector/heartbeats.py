"""The HEARTBEATS part of the Phi screen: for each peer, its recent heartbeats and the observer's opinion of it."""

from collections.abc import Sequence

from cluster.core.types import SECOND, NodeId, sorted_by_number
from cluster.telemetry.queries.ground_truth import find_present_truth
from cluster.telemetry.queries.outages import process_outages
from cluster.telemetry.reducers.freeze import lab_us
from cluster.telemetry.reducers.heartbeat_reports import NO_HEARTBEAT, PeerSample, latest_sample, peer_samples
from cluster.telemetry.view import ClusterView, SuspicionCause
from tui.modes.lab.panes.detector.names import find_cursor, render_name
from tui.modes.lab.panes.detector.pair import NodePair
from tui.modes.lab.panes.detector.plot import TimeAxis
from tui.modes.lab.panes.detector.reading import (
    describe_current_silence,
    is_late,
    is_outdated,
    is_suspended,
    list_present_causes,
)
from tui.modes.lab.panes.suspicion import convicted_peers, format_phi, name_phi
from tui.modes.lab.state import CHART_SPANS_S, LabState, is_in_debugger
from tui.state import Row, Span, UiState
from tui.widgets.drawing.rule import render_rule
from tui.widgets.drawing.spans import join_names, merge_spans

_NAME_WIDTH = 5
_STATUS_WIDTH = 48  # the silence, φ and the longest opinion
_STRIP_WIDTH_MIN = 8
_TRUTHS = {
    SuspicionCause.CRASHED: Span(" ✓ crashed", "text"),
    SuspicionCause.PARTITIONED: Span(" ✓ unreachable", "text"),
    SuspicionCause.PAUSED: Span(" ✗ only paused", "warn"),
    SuspicionCause.FALSE: Span(" ✗ false alarm", "warn"),
}


def render_heartbeats(view: ClusterView, ui: UiState, pair: NodePair, width: int, height: int) -> list[Row]:
    """Return the rule and the peers that fit."""
    state = ui.mode_state(LabState)
    span_s = CHART_SPANS_S[state.chart_span_index]
    columns = max(_STRIP_WIDTH_MIN, width - _NAME_WIDTH - _STATUS_WIDTH)
    # The newest column ends at a running observer's last report, so that it does not flicker.
    end_us = lab_us(view, view.now_us)
    if view.nodes[pair.observer].process == "up":
        end_us = view.heartbeat_reports[pair.observer][-1].lab_us
    axis = TimeAxis.ending_at(end_us, span_s * SECOND, columns, _NAME_WIDTH)
    background = _render_observer_outages(view, pair.observer, axis)
    peers = sorted_by_number(view.nodes.keys() - {pair.observer})
    shown = peers if len(peers) < height else _choose_peers(view, ui, pair, peers, max(1, height - 2))
    lines = [_render_title(ui, pair.observer, span_s, width)]
    for peer in shown:
        strip = _render_strip(peer_samples(view, pair.observer, peer, axis.start_us), axis, background)
        status = _render_status(view, ui, NodePair(pair.observer, peer))
        lines.append((*_render_row_name(ui, peer, is_explained=peer == pair.peer), *strip, *status))
    if len(shown) < len(peers):
        lines.append(_summarize_hidden(view, pair.observer, set(peers) - set(shown)))
    return lines[:height]


def _choose_peers(view: ClusterView, ui: UiState, pair: NodePair, peers: Sequence[NodeId], room: int) -> list[NodeId]:
    """Return the peers that get a row, suspects first. The explained peer and the cursor are never folded away."""
    state = view.nodes[pair.observer].state
    suspects = set(convicted_peers(state)) if state else set()

    def rank(peer: NodeId) -> tuple[bool, ...]:
        is_running = view.nodes[peer].process == "up"
        cursor = find_cursor(ui, peer)
        return peer != pair.peer, not cursor.has_pointer, peer not in suspects, not cursor.is_marked, is_running

    chosen = sorted_by_number(sorted(peers, key=rank)[:room])
    return sorted(chosen, key=lambda peer: peer not in suspects)


def _render_row_name(ui: UiState, peer: NodeId, *, is_explained: bool) -> Row:
    cursor = find_cursor(ui, peer)
    style = cursor.style_name("title" if is_explained else "text")
    return cursor.margin, Span(peer, style), Span(" " * (_NAME_WIDTH - 1 - len(peer)))


def _render_title(ui: UiState, observer: NodeId, span_s: int, width: int) -> Row:
    title = (Span("HEARTBEATS AT ", "heading"), render_name(ui, observer, "heading"), Span(f"  last {span_s} s", "dim"))
    peer_keys = "[ ]" if is_in_debugger(ui) else "↑↓"
    keys: Row = (Span(peer_keys, "key"), Span(" peer  ", "dim"), Span("< >", "key"), Span(" observer", "dim"))
    if ui.mode_state(LabState).observer_node:
        return render_rule(title, width, (*keys, Span("  a", "key"), Span(" auto", "dim")), keys)
    return render_rule(title, width, keys)


def _render_observer_outages(view: ClusterView, observer: NodeId, axis: TimeAxis) -> list[Span]:
    cells = [Span(" ")] * axis.column_count
    for outage in process_outages(view, observer):
        for column in axis.columns_between(lab_us(view, outage.began_us), lab_us(view, outage.ended_us or view.now_us)):
            cells[column] = Span("╱", "nodata")
    return cells


def _render_strip(samples: Sequence[PeerSample], axis: TimeAxis, background: Sequence[Span]) -> list[Span]:
    cells = list(background)
    suspected: list[int] = []
    previous_us = axis.start_us
    for sample in samples:
        for arrival_us in sample.arrivals_us:
            if 0 <= (column := axis.column_at(arrival_us)) < axis.column_count:
                cells[column] = Span("•", "good")
        if not sample.alive:
            overdue_us = max(0, sample.silence_us - sample.limit_us())
            suspected += axis.columns_between(max(previous_us, sample.lab_us - overdue_us), sample.lab_us)
        previous_us = sample.lab_us
    for column in suspected:
        if background[column][0] == " ":  # an observer that is not running has no opinion
            cells[column] = Span("■", "bad")
    return merge_spans(cells)


def _render_status(view: ClusterView, ui: UiState, pair: NodePair) -> Row:
    sample = latest_sample(view, *pair)
    process = view.nodes[pair.observer].process
    if process != "up":
        return (Span(f" not judged: {pair.observer} is {process}", "dim"),)
    if sample is None or is_outdated(view, pair, sample):
        return (Span(" not monitored yet", "dim"),)
    silence = ""
    level = ""
    if sample.silence_us == NO_HEARTBEAT:
        silence = "none yet"
    elif is_late(sample) or not sample.alive:
        silence = describe_current_silence(view, pair.observer, sample)
    if sample.tuning.detector != "timeout":
        level = f"{name_phi(ascii=ui.ascii)} {format_phi(sample.phi_tenths)}"
    return (Span(f" {silence:<15}{level:<8}", "text" if silence else "dim"), *_render_opinion(view, pair, sample))


def _render_opinion(view: ClusterView, pair: NodePair, sample: PeerSample) -> Row:
    present = find_present_truth(view, *pair)
    if not sample.alive:
        if not present.outages and list_present_causes(view, pair, sample):
            return (Span("SUSPECTED", "bad"), Span(" but is back", "text"))
        return (Span("SUSPECTED", "bad"), _TRUTHS[present.cause])
    if is_suspended(view, pair, sample):
        return (Span("detection suspended", "warn"),)
    if sample.silence_us == NO_HEARTBEAT:
        return (Span("startup grace period", "warn"),)
    if present.outages:
        return (Span(f"trusted, but {present.cause}", "warn"),)
    return (Span("trusted", "dim"),)


def _summarize_hidden(view: ClusterView, observer: NodeId, hidden: set[NodeId]) -> Row:
    node = view.nodes[observer]
    more = Span(f" and {len(hidden)} more", "dim")
    if node.state is None or node.process != "up":
        return (more,)
    suspected = sorted_by_number(hidden.intersection(convicted_peers(node.state)))
    if not suspected:
        return (more, Span(", all trusted", "dim"))
    return (
        more,
        Span(", of which ", "dim"),
        Span(f"{len(suspected)} SUSPECTED", "bad"),
        Span(f": {join_names(suspected)}", "dim"),
    )
