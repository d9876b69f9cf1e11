"""Draws the debugger's TIMELINE pane: a sequence diagram with one column per node, in which time runs downward.

A message from n1 to n2 is an arrow between their lifelines, in the row in which the message is delivered. Other rows
show faults or state changes.

Glyphs mark the selected row (`▸`), its causes (`↑`) and its effects (`↓`), so that the diagram is readable without
colour.

A `DiagramRow` is the content of one row. Drawing it gives a `Row`.

In a *comparison*, two branches are drawn in adjacent panes. This pane then shows the branch that was created first.
"""

import re
from collections.abc import Sequence
from functools import lru_cache

from msgspec.structs import replace

from cluster.core.types import SECOND, NodeId
from cluster.debugger.answers.descriptions import describe_input
from cluster.debugger.diagrams.diagram_rows import (
    EXTERNAL_EVENT,
    FOLD,
    HELD,
    LOCAL_EVENT,
    LOSS,
    RESPONSES,
    DiagramRow,
    is_violation_row,
)
from cluster.debugger.traces.trace import RunTrace
from cluster.telemetry.events import FaultBegan
from cluster.telemetry.tracing.observed import Noted
from cluster.telemetry.tracing.turns import SentMessage, Turn
from tui.modes.debugger.panes import branch_alignment, causality, labels, lifelines, selection, shown_nodes
from tui.modes.debugger.panes.arrows import LineBuffer
from tui.modes.debugger.panes.lifelines import ColumnLayout
from tui.modes.debugger.view import Branch, DebugView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit, window_around

_TIMESTAMP_WIDTH = 7  # in terminal columns
_MARK_X = 8  # x position of the selection, cause or effect mark
_GUTTER_WIDTH = 10  # terminal columns left of the diagram, for the timestamp and the mark
HEADING_INTERVAL_ROWS = 40  # rows between repeated headings in an export
_COMPARISON_CONTEXT_ROWS = 3  # rows shown above the selection when two branches are compared
_MARKS = {"here": Span("▸", "marked"), "cause": Span("↑", "accent"), "effect": Span("↓", "good")}
# A log line's own timestamp, or the fields before its JSON message, would fill a narrow row. MESSAGE shows them.
_LOG_PREFIX = re.compile(r'(?<=“)(?:\{.*?"(?:msg|message)":|.{0,30}?\d\d:\d\d:\d\d\S* )')
_NOTE_STYLES = {"log": "text", "suspicion": "warn", "history": "accent"}
_PRE_VOTE_LABEL = "starts a pre-vote"  # short label, without the term


def rows(view: DebugView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the heading and the rows around the selection."""
    branches = branch_alignment.compared_branches(view, ui)
    if branches is not None:
        return render_comparison_side(view, ui, branches, 0, width, height)
    branch = view.branch
    visible = selection.visible_rows(view, ui)
    if not visible:
        return fit([(Span("loading …", "dim"),)], width, height, ascii=ui.ascii)
    selected_index = selection.selected_index(view, ui)
    layout = shown_nodes.lay_out_visible_nodes(
        view, ui, branch, _GUTTER_WIDTH, width, _nodes_involved(branch, visible[selected_index])
    )
    marks = {
        selected_index: "here",
        **dict.fromkeys(causality.effect_row_indexes(view, ui), "effect"),
        **dict.fromkeys(causality.cause_row_indexes(view, ui), "cause"),
    }
    marks[selected_index] = "here"
    shown = window_around(len(visible), selected_index, height - 1)
    message = selection.selected_message(view, ui)
    lines = [_render_heading(branch, layout, selection.selected_step(view, ui), width, ascii=ui.ascii)]
    lines += [
        _draw_row(
            branch, visible[index], layout, width, marks.get(index, ""), message if index == selected_index else 0
        )
        for index in shown
    ]
    return fit(lines, width, height, ascii=ui.ascii)


def render_all_rows(branch: Branch, width: int) -> list[Row]:
    """Render all rows for export, without a selection and with the heading repeated at intervals."""
    shown = shown_nodes.default_nodes(branch)
    layout = lifelines.lay_out_columns(shown, _GUTTER_WIDTH, width, frozenset(), len(branch.nodes) - len(shown))
    lines: list[Row] = []
    for index, row in enumerate(branch.rows):
        if index % HEADING_INTERVAL_ROWS == 0:
            lines.append(_render_heading(branch, layout, row.last_step, width, ascii=False))
        lines.append(_draw_row(branch, row, layout, width, "", 0))
    return lines


def row_index_at_line(view: DebugView, ui: UiState, height: int, line: int) -> int | None:
    """Return the index of the diagram row that is drawn `line` lines below the top of the pane.

    Return None if there is no row there, or during a comparison.
    """
    shown = window_around(len(selection.visible_rows(view, ui)), selection.selected_index(view, ui), height - 1)
    return shown[line - 1] if 0 < line <= len(shown) and branch_alignment.compared_branches(view, ui) is None else None


def render_comparison_side(
    view: DebugView, ui: UiState, branches: tuple[Branch, Branch], branch_index: int, width: int, height: int
) -> list[Row]:
    """Render `branches[branch_index]` so that its rows line up with those of the other branch.

    `branches` is in order of creation.
    """
    branch = branches[branch_index]
    row = selection.selected_row(view, ui)
    if row is None:
        return fit([(Span("starting the run …", "dim"),)], width, height, ascii=ui.ascii)
    pairs = branch_alignment.align_rows(*branches, selection.debugger_state(ui).expanded_folds)
    selected_side = branches.index(view.branch)
    selected_index = next((index for index, pair in enumerate(pairs) if pair[selected_side] is row), 0)
    layout = shown_nodes.lay_out_visible_nodes(
        view, ui, branch, _GUTTER_WIDTH, width, _nodes_involved(view.branch, row)
    )
    lines = [_render_heading(branch, layout, selection.selected_step(view, ui), width, ascii=ui.ascii)]
    lines_of_both = height // 2 * 2 - 1  # the panes may differ by one line, but must start at the same row
    first = max(0, min(selected_index - min(_COMPARISON_CONTEXT_ROWS, lines_of_both // 2), len(pairs) - lines_of_both))
    shown = range(first, min(first + height - 1, len(pairs)))
    step = next(
        (row.last_step for pair in reversed(pairs[: shown.start]) if (row := pair[branch_index]) is not None), 0
    )
    for index in shown:
        side_row = pairs[index][branch_index]
        step = step if side_row is None else side_row.last_step
        mark = "here" if index == selected_index and branch_index == selected_side else ""
        if side_row is None:
            lines.append(_draw_lifelines_only(branch, layout, step, width))
        else:
            lines.append(
                _draw_row(branch, side_row, layout, width, mark, selection.selected_message(view, ui) if mark else 0)
            )
    return fit(lines, width, height, ascii=ui.ascii)


def _draw_lifelines_only(branch: Branch, layout: ColumnLayout, step: int, width: int) -> Row:
    """Draw a line with only the lifelines. It fills the gap where only the other compared branch has a row."""
    line = LineBuffer(width)
    for node, x in layout.x_by_node.items():
        line.put(x, *lifelines.node_at_step(branch.trace, node, step).lifeline)
    return line.to_row()


def _render_heading(branch: Branch, layout: ColumnLayout, step: int, width: int, *, ascii: bool) -> Row:
    line = LineBuffer(width)
    if layout.hidden_count:
        line.put(0, f"+ {layout.hidden_count}", "dim")
    for x, (text, style) in lifelines.render_headings(branch.trace, layout, step, width, ascii=ascii):
        line.put(x, text, style)
    return line.to_row()


def _nodes_involved(branch: Branch, row: DiagramRow) -> frozenset[NodeId]:
    """Return the nodes that send a message, receive one or handle another input in `row`."""
    sent = [
        message_record.sent
        for number in row.messages
        if (message_record := branch.trace.find_message(number)) is not None
    ]
    return frozenset(
        [node for message in sent for node in (message.sender, message.receiver)] + [turn.node for turn in row.turns]
    )


def _draw_row(
    branch: Branch, row: DiagramRow, layout: ColumnLayout, width: int, mark: str, selected_message: int
) -> Row:
    """Draw a row. `mark` is a key of `_MARKS` or "", and `selected_message` is a message ID to highlight or 0."""
    time = Span(f"{row.at_us / SECOND:.4f}"[:_TIMESTAMP_WIDTH].ljust(_MARK_X), "dim")
    spans = (time, _MARKS.get(mark, Span(" ")), *_draw_events(branch.trace, row, layout, width, selected_message))
    return tuple([Span(text, f"{style or 'text'}+selected") for text, style in spans]) if mark == "here" else spans


@lru_cache(maxsize=512)  # past events never change, even in a live cluster
def _draw_events(trace: RunTrace, row: DiagramRow, layout: ColumnLayout, width: int, selected_message: int) -> Row:
    """Draw a row without its timestamp and mark."""
    line = LineBuffer(width)
    for x in layout.partition_boundaries(row.step):
        line.put(x, "╎", "cut")
    step_by_node = dict(row.lifeline_steps) | {turn.node: turn.step for turn in row.turns}
    for node, x in layout.x_by_node.items():
        step = step_by_node.get(node, row.step if row.kind != FOLD else row.last_step)
        line.put(x, *lifelines.node_at_step(trace, node, step).lifeline)
    if row.kind == EXTERNAL_EVENT:  # faults, process changes and invariant violations
        _draw_external_event(line, trace, row, width)
    elif row.kind == FOLD:
        _draw_fold(line, trace, row, layout, width)
    elif row.kind == LOCAL_EVENT and isinstance(note := row.turns[0].input, Noted):
        # A log line needs the whole width, so it covers the lifelines.
        text = trace.protocols.name_servers(describe_input(trace.protocols, row.turns[0]))
        if len(text) > width - _GUTTER_WIDTH:
            text = _LOG_PREFIX.sub("…", text, count=1)
        return (Span(f" {text}", _NOTE_STYLES[note.kind]),)
    elif row.kind == LOCAL_EVENT:  # a state change that no message triggered
        _draw_local_event(line, trace, row.turns[0], layout, width)
    elif row.kind == HELD and len(row.messages) > 1:  # messages held at a breakpoint
        _draw_held_queue(line, trace, row, layout, selected_message, width)
    else:  # includes a broadcast (FAN), responses from several nodes to one (GATHER), and lost messages (LOSS)
        _draw_messages(line, trace, row, layout, selected_message, width)
    return line.to_row(_MARK_X + 1)


def _draw_external_event(line: LineBuffer, trace: RunTrace, row: DiagramRow, width: int) -> None:
    """Draw an event that comes from outside the nodes, such as a fault."""
    begins = any(
        isinstance(external.event, FaultBegan) or getattr(external.event, "state", "up") != "up"
        for external in row.events
    )
    line.put(_GUTTER_WIDTH, "━" * (width - _GUTTER_WIDTH), "cut" if begins else "line")
    style = "warn" if begins else "text"
    if is_violation_row(row):
        style = "bad"
    label = trace.protocols.name_servers(f" {labels.describe_external_events(row.events)} ")
    text_width = width - _GUTTER_WIDTH - 3
    if (
        len(label) > text_width and trace.protocols.has_user_nodes
    ):  # the evidence lists values, and half of one misleads
        label = f"{label[: text_width - 2].rpartition(' ')[0]} … "
    line.put(_GUTTER_WIDTH + 2, label[:text_width], style)


def _draw_fold(line: LineBuffer, trace: RunTrace, row: DiagramRow, layout: ColumnLayout, width: int) -> None:
    first = min(layout.x_by_node.values()) + 2
    text = labels.first_fitting(
        labels.fold_labels(row, has_user_nodes=trace.protocols.has_user_nodes), width - first - 5
    )
    line.put(first, f" · {text} · ", "dim")


def _draw_local_event(line: LineBuffer, trace: RunTrace, turn: Turn, layout: ColumnLayout, width: int) -> None:
    """Draw a state change that no message triggered: a glyph on the lifeline, and a label beside it."""
    change_labels = tuple(map(trace.protocols.name_servers, labels.state_change_labels(turn)))
    x = layout.x_by_node.get(turn.node)
    if x is None:
        line.put(_GUTTER_WIDTH + 4, f" {trace.protocols.name_servers(turn.node)}: {change_labels[-1]} ", "text")
        return
    line.put(x, *state_change_glyph(turn))
    role = turn.change("role")
    for texts in (change_labels, (_PRE_VOTE_LABEL,) if role is not None and role.after == "precandidate" else ()):
        if text := labels.first_fitting(texts, width - x - 3):
            line.put(x + 1, f" {text} ", "text")
            return
        if text := labels.first_fitting(texts, x - _GUTTER_WIDTH - 2):
            line.put(x - len(text) - 2, f" {text} ", "text")
            return


def state_change_glyph(turn: Turn) -> Span:
    """Return the glyph and style for the node's state change in `turn`, such as `★` for becoming leader.

    Return ("", "") if there is no change to show.
    """
    role = turn.change("role")
    leader = turn.change("leader")
    if role is not None and role.after == "leader":
        return Span("★", "leader")
    if role is not None and role.after in ("candidate", "precandidate"):
        return Span("▲", "candidate")
    if turn.truncated_range is not None:  # the node truncated its log
        return Span("!", "bad")
    if role is not None and role.after in ("observer", "learner"):
        return Span("○", str(role.after))
    if role is not None or (leader is not None and leader.after is not None):
        return Span("●", "follower")
    return Span("•", "warn") if labels.gossip_event_labels(turn) else Span("")


def _draw_held_queue(
    line: LineBuffer, trace: RunTrace, row: DiagramRow, layout: ColumnLayout, selected_message: int, width: int
) -> None:
    """Draw a row of messages that are held at a breakpoint: one arrow, and the number of other messages.

    The arrow shows the selected message, or the first one if none is selected.
    """
    _draw_messages(
        line, trace, replace(row, messages=(selected_message or row.messages[0],)), layout, selected_message, width
    )
    line.put(max(layout.x_by_node.values()) + 1, f" +{len(row.messages) - 1}", "warn")


def _draw_messages(
    line: LineBuffer, trace: RunTrace, row: DiagramRow, layout: ColumnLayout, selected_message: int, width: int
) -> None:
    """Draw a row's arrows, longest first, so that shorter ones stay visible on top."""
    sent_messages = [
        message_record.sent for number in row.messages if (message_record := trace.find_message(number)) is not None
    ]
    drawable = [sent for sent in sent_messages if sent.sender in layout.x_by_node and sent.receiver in layout.x_by_node]
    drawable.sort(key=lambda sent: -abs(layout.x_by_node[sent.receiver] - layout.x_by_node[sent.sender]))
    late = find_late_votes(row)
    endpoints = {sent.sender if row.kind == RESPONSES else sent.receiver for sent in drawable}
    for sent in drawable:
        if sent.number == selected_message:
            style = "marked"
        elif sent.number in late:
            style = "faint"
        else:
            style = "bad" if row.kind == LOSS else "text"
        names = labels.arrow_labels(sent, is_late=sent.number in late)
        _draw_message(
            line,
            sent,
            names,
            layout,
            style,
            arrowhead={LOSS: Span("✗", "bad"), HELD: Span("‖", "warn")}.get(row.kind),
            endpoint_nodes=endpoints,
        )
    for turn in row.turns:
        glyph = state_change_glyph(turn)
        if glyph.text and turn.node in layout.x_by_node:
            line.put(layout.x_by_node[turn.node], *glyph)
    if len(drawable) < len(sent_messages):
        line.put(max(layout.x_by_node.values()) + 2, f"+ {len(sent_messages) - len(drawable)}", "dim")
    if drawable:
        _draw_outcomes(line, row, layout, drawable, width)


def _draw_message(
    line: LineBuffer,
    sent: SentMessage,
    labels: Sequence[str],
    layout: ColumnLayout,
    style: str,
    *,
    arrowhead: Span | None,
    endpoint_nodes: set[NodeId],
) -> None:
    """Draw the arrow of one message.

    Args:
        arrowhead: A glyph to draw instead of the normal arrowhead, for a message that was not delivered.
        endpoint_nodes: The nodes at which the row's arrows begin or end. Where this arrow passes the lifeline of any
            other node, a crossing glyph is drawn.
    """
    start = layout.x_by_node[sent.sender]
    stop = layout.x_by_node[sent.receiver]
    low, high = sorted((start, stop))
    passed = {node: x for node, x in layout.x_by_node.items() if low < x < high}
    crossed = [x for node, x in passed.items() if node not in endpoint_nodes]
    line.draw_arrow(
        start,
        stop,
        labels,
        style,
        lifelines_between=[*passed.values()],
        crossings=crossed,
        stroke="─" if arrowhead is None else "┄",
    )
    if arrowhead is not None:
        line.put(stop + (-1 if stop > start else 1), *arrowhead)


def find_late_votes(row: DiagramRow) -> frozenset[int]:
    """Return the message IDs of the votes that arrived after the election was decided."""
    decided = next((index for index, turn in enumerate(row.turns) if turn.change("role") is not None), len(row.turns))
    return frozenset(row.messages[decided + 1 :]) if row.kind == RESPONSES else frozenset()


def _draw_outcomes(
    line: LineBuffer, row: DiagramRow, layout: ColumnLayout, drawn_messages: Sequence[SentMessage], width: int
) -> None:
    """Label the state changes that the row's messages caused, such as "becomes leader"."""
    # Only the leftmost and rightmost nodes get a label, on the outer side of the lifeline. Between them, the arrows are
    # in the way.
    positions = [layout.x_by_node[node] for sent in drawn_messages for node in (sent.sender, sent.receiver)]
    last = max(layout.x_by_node.values())
    for turn in row.turns:
        x = layout.x_by_node.get(turn.node)
        if not state_change_glyph(turn)[0] or x not in (min(positions), max(positions)):
            continue
        texts = labels.outcome_labels(turn)
        if x == max(positions) and (
            text := labels.first_fitting(texts, width - x - 2 if x == last else layout.spacing - 3)
        ):
            line.put(x + 2, text, "text")
        elif (
            x == min(positions)
            and x - layout.spacing > _GUTTER_WIDTH
            and (text := labels.first_fitting(texts, layout.spacing - 3))
        ):
            line.put(x - 1 - len(text), text, "text")
