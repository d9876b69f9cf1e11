"""The TIMELINE pane: a sequence diagram with one column per node, in which time runs downward.

A message is drawn in the row of its delivery. The selected row (`▸`), its causes (`↑`) and its effects (`↓`) are
marked with glyphs, so that the diagram is readable without colour.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import lru_cache

from cluster.causes.diagram import FAULT, FOLD, GATHER, HELD, LOSS, NOTE, DiagramRow, is_violation_row
from cluster.causes.trace import RunTrace
from cluster.core.types import SECOND, NodeId
from cluster.telemetry.events import FaultBegan
from cluster.telemetry.turns import SentMessage, Turn
from tui.modes.debugger.panes import aligned, labels, lifelines, related, selection, shown_nodes
from tui.modes.debugger.panes.arrows import Line
from tui.modes.debugger.panes.lifelines import Columns
from tui.modes.debugger.view import Branch, DebugView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit, window_around

_TIME_CELLS = 7
_MARK_CELL = 8
_GUTTER = 10
HEADING_INTERVAL = 40  # rows between repeated headings in an export
_ROWS_BEFORE = 3  # rows above the selection in a comparison, where the differences follow it
_MARKS = {"here": ("▸", "marked"), "cause": ("↑", "accent"), "effect": ("↓", "good")}
_PRE_VOTE = "starts a pre-vote"  # short label, without the term


def rows(view: DebugView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the heading and the rows around the selection. In a comparison, render the older branch."""
    both = aligned.compared_branches(view, ui)
    if both is not None:
        return render_comparison_side(view, ui, both, 0, width, height)
    future = view.future
    found = selection.visible_rows(view, ui)
    if not found:
        return fit([(("starting the run …", "dim"),)], width, height, ascii=ui.ascii)
    at = selection.selected_index(view, ui)
    placed = shown_nodes.columns(view, ui, future, _GUTTER, width, _nodes_involved(future, found[at]))
    marks = {
        at: "here",
        **dict.fromkeys(related.effects(view, ui), "effect"),
        **dict.fromkeys(related.causes(view, ui), "cause"),
    }
    marks[at] = "here"
    shown = window_around(len(found), at, height - 1)
    message = selection.message(view, ui)
    lines = [_heading(future, placed, selection.step(view, ui), width, ascii=ui.ascii)]
    lines += [
        _draw_row(future, found[place], placed, width, marks.get(place, ""), message if place == at else 0)
        for place in shown
    ]
    return fit(lines, width, height, ascii=ui.ascii)


def render_all_rows(future: Branch, width: int) -> list[Row]:
    """Render all rows for export, without a selection and with the heading repeated at intervals."""
    shown = shown_nodes.default_nodes(future)
    placed = lifelines.columns(shown, _GUTTER, width, frozenset(), len(future.nodes) - len(shown))
    lines: list[Row] = []
    for place, row in enumerate(future.rows):
        if place % HEADING_INTERVAL == 0:
            lines.append(_heading(future, placed, row.last, width, ascii=False))
        lines.append(_draw_row(future, row, placed, width, "", 0))
    return lines


def row_at(view: DebugView, ui: UiState, height: int, line: int) -> int | None:
    """Return the index of the row at a line of the pane. Return None if there is none, or in a comparison."""
    shown = window_around(len(selection.visible_rows(view, ui)), selection.selected_index(view, ui), height - 1)
    return shown[line - 1] if 0 < line <= len(shown) and aligned.compared_branches(view, ui) is None else None


def render_comparison_side(
    view: DebugView, ui: UiState, both: tuple[Branch, Branch], which: int, width: int, height: int
) -> list[Row]:
    """Render branch `which` of a comparison, aligned with the other branch."""
    future = both[which]
    row = selection.row(view, ui)
    if row is None:
        return fit([(("starting the run …", "dim"),)], width, height, ascii=ui.ascii)
    pairs = aligned.align_rows(*both, selection.debugger_state(ui).opened)
    own = both.index(view.future)
    at = next((place for place, pair in enumerate(pairs) if pair[own] is row), 0)
    placed = shown_nodes.columns(view, ui, future, _GUTTER, width, _nodes_involved(view.future, row))
    lines = [_heading(future, placed, selection.step(view, ui), width, ascii=ui.ascii)]
    lines_of_both = height // 2 * 2 - 1  # the panes may differ by one line, but must start at the same row
    first = max(0, min(at - min(_ROWS_BEFORE, lines_of_both // 2), len(pairs) - lines_of_both))
    shown = range(first, min(first + height - 1, len(pairs)))
    step = next((row.last for pair in reversed(pairs[: shown.start]) if (row := pair[which]) is not None), 0)
    for place in shown:
        here = pairs[place][which]
        step = step if here is None else here.last
        mark = "here" if place == at and which == own else ""
        if here is None:
            lines.append(_row_without_event(future, placed, step, width))
        else:
            lines.append(_draw_row(future, here, placed, width, mark, selection.message(view, ui) if mark else 0))
    return fit(lines, width, height, ascii=ui.ascii)


def _row_without_event(future: Branch, placed: Columns, step: int, width: int) -> Row:
    """Draw only the lifelines, opposite an event that occurs only in the other branch."""
    line = Line(width)
    for node, x in placed.at.items():
        line.put(x, *lifelines.node_at_step(future.story, node, step).line)
    return line.row()


def _heading(future: Branch, placed: Columns, step: int, width: int, *, ascii: bool) -> Row:
    line = Line(width)
    if placed.hidden:
        line.put(0, f"+ {placed.hidden}", "dim")
    for x, (text, style) in lifelines.heading(future.story, placed, step, width, ascii=ascii):
        line.put(x, text, style)
    return line.row()


def _nodes_involved(future: Branch, row: DiagramRow) -> frozenset[NodeId]:
    sent = [
        message_record.sent for number in row.messages if (message_record := future.story.message(number)) is not None
    ]
    return frozenset([node for one in sent for node in (one.sender, one.receiver)] + [turn.node for turn in row.turns])


def _draw_row(future: Branch, row: DiagramRow, placed: Columns, width: int, mark: str, message: int) -> Row:
    """Draw a row. `mark` is a key of `_MARKS` or "", and `message` is the number of the selected message."""
    time = (f"{row.at_us / SECOND:.4f}"[:_TIME_CELLS].ljust(_MARK_CELL), "dim")
    whole = (time, _MARKS.get(mark, (" ", "")), *_draw_events(future.story, row, placed, width, message))
    return tuple([(text, f"{style or 'text'}+cursor") for text, style in whole]) if mark == "here" else whole


@lru_cache(maxsize=512)  # a key changes only the marks; past events never change, even in a live cluster
def _draw_events(story: RunTrace, row: DiagramRow, placed: Columns, width: int, message: int) -> Row:
    """Draw a row without its timestamp and mark."""
    line = Line(width)
    for x in placed.partition_boundaries(row.step):
        line.put(x, "╎", "cut")
    own = dict(row.ahead) | {turn.node: turn.step for turn in row.turns}
    for node, x in placed.at.items():
        line.put(
            x, *lifelines.node_at_step(story, node, own.get(node, row.step if row.kind != FOLD else row.last)).line
        )
    if row.kind == FAULT:
        _draw_fault(line, row, width)
    elif row.kind == FOLD:
        _draw_fold(line, row, placed, width)
    elif row.kind == NOTE:
        _draw_note(line, row.turns[0], placed, width)
    else:
        _draw_messages(line, story, row, placed, message, width)
    return line.row(_MARK_CELL + 1)


def _draw_fault(line: Line, row: DiagramRow, width: int) -> None:
    begins = any(
        isinstance(one.event, FaultBegan) or getattr(one.event, "state", "up") != "up" for one in row.happenings
    )
    line.put(_GUTTER, "━" * (width - _GUTTER), "cut" if begins else "line")
    style = "bad" if is_violation_row(row) else "warn" if begins else "text"
    line.put(_GUTTER + 2, f" {labels.faults_and_changes(row.happenings)} "[: width - _GUTTER - 3], style)


def _draw_fold(line: Line, row: DiagramRow, placed: Columns, width: int) -> None:
    first = min(placed.at.values()) + 2
    text = labels.first_fitting(labels.fold_labels(row), width - first - 5)
    line.put(first, f" · {text} · ", "dim")


def _draw_note(line: Line, turn: Turn, placed: Columns, width: int) -> None:
    x = placed.at.get(turn.node)
    if x is None:
        line.put(_GUTTER + 4, f" {turn.node}: {labels.state_change_labels(turn)[-1]} ", "text")
        return
    line.put(x, *step_glyph(turn))
    own = labels.state_change_labels(turn)
    role = turn.change("role")
    for texts in (own, (_PRE_VOTE,) if role is not None and role.after == "precandidate" else ()):
        if text := labels.first_fitting(texts, width - x - 3):
            line.put(x + 1, f" {text} ", "text")
            return
        if text := labels.first_fitting(texts, x - _GUTTER - 2):
            line.put(x - len(text) - 2, f" {text} ", "text")
            return


def step_glyph(turn: Turn) -> tuple[str, str]:
    """Return the glyph and style for a step's role, leader or log change, or ("", "") if there is none."""
    role = turn.change("role")
    leader = turn.change("leader")
    if role is not None and role.after == "leader":
        return "★", "leader"
    if role is not None and role.after in ("candidate", "precandidate"):
        return "▲", "candidate"
    if turn.cut is not None:
        return "!", "bad"
    if role is not None and role.after in ("observer", "learner"):
        return "○", str(role.after)
    if role is not None or (leader is not None and leader.after is not None):
        return "●", "follower"
    return "", ""


def _draw_messages(line: Line, story: RunTrace, row: DiagramRow, placed: Columns, message: int, width: int) -> None:
    """Draw a row's arrows, longest first, so that shorter ones stay visible on top."""
    sent_messages = [
        message_record.sent for number in row.messages if (message_record := story.message(number)) is not None
    ]
    there = [sent for sent in sent_messages if sent.sender in placed.at and sent.receiver in placed.at]
    there.sort(key=lambda sent: -abs(placed.at[sent.receiver] - placed.at[sent.sender]))
    late = late_votes(row)
    ends = {sent.sender if row.kind == GATHER else sent.receiver for sent in there}
    for sent in there:
        if sent.number == message:
            style = "marked"
        elif sent.number in late:
            style = "faint"
        else:
            style = "bad" if row.kind == LOSS else "text"
        names = labels.arrow_labels(sent, late=sent.number in late)
        _draw_message(
            line, sent, names, placed, style, end={LOSS: ("✗", "bad"), HELD: ("‖", "warn")}.get(row.kind), ends=ends
        )
    for turn in row.turns:
        sign = step_glyph(turn)
        if sign[0] and turn.node in placed.at:
            line.put(placed.at[turn.node], *sign)
    if len(there) < len(sent_messages):
        line.put(max(placed.at.values()) + 2, f"+ {len(sent_messages) - len(there)}", "dim")
    if there:
        _draw_outcomes(line, row, placed, there, width)


def _draw_message(
    line: Line,
    sent: SentMessage,
    names: Sequence[str],
    placed: Columns,
    style: str,
    *,
    end: Span | None,
    ends: set[NodeId],
) -> None:
    """Draw one arrow. `end` replaces the arrowhead of a lost or held message."""
    start = placed.at[sent.sender]
    stop = placed.at[sent.receiver]
    low, high = sorted((start, stop))
    passed = {node: x for node, x in placed.at.items() if low < x < high}
    crossed = [x for node, x in passed.items() if node not in ends]
    line.arrow(
        start, stop, names, style, passed=[*passed.values()], crossed=crossed, stroke="─" if end is None else "┄"
    )
    if end is not None:
        line.put(stop + (-1 if stop > start else 1), *end)


def late_votes(row: DiagramRow) -> frozenset[int]:
    """Return the numbers of the votes that arrived after the election was decided."""
    decided = next((at for at, turn in enumerate(row.turns) if turn.change("role") is not None), len(row.turns))
    return frozenset(row.messages[decided + 1 :]) if row.kind == GATHER else frozenset()


def _draw_outcomes(line: Line, row: DiagramRow, placed: Columns, there: Sequence[SentMessage], width: int) -> None:
    """Label the state changes of the leftmost and rightmost nodes, where no arrow is in the way."""
    at = [placed.at[node] for sent in there for node in (sent.sender, sent.receiver)]
    last = max(placed.at.values())
    for turn in row.turns:
        x = placed.at.get(turn.node)
        if not step_glyph(turn)[0] or x not in (min(at), max(at)):
            continue
        texts = labels.outcome_labels(turn)
        if x == max(at) and (text := labels.first_fitting(texts, width - x - 2 if x == last else placed.gap - 3)):
            line.put(x + 2, text, "text")
        elif x == min(at) and x - placed.gap > _GUTTER and (text := labels.first_fitting(texts, placed.gap - 3)):
            line.put(x - 1 - len(text), text, "text")
