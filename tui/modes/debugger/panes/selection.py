"""Determines which rows of the debugger's sequence diagram are visible, and which row, message and step are selected.

One row can show several steps, such as the deliveries of one broadcast.

When the user expands a fold, its inner rows replace it. The result is the list of *visible rows*, to which every row
index in this module refers.
"""

from bisect import bisect_right
from collections.abc import Callable
from functools import lru_cache
from itertools import takewhile
from operator import attrgetter

import msgspec

from cluster.core.types import Micros
from cluster.debugger.answers.descriptions import describe_effects
from cluster.debugger.built_in.protocols import PROTOCOLS
from cluster.debugger.diagrams.diagram_rows import FOLD, ROW_SPAN_MAX_US, DiagramRow
from cluster.telemetry.tracing.turns import Turn
from tui.modes.debugger.state import DebuggerState
from tui.modes.debugger.view import Branch, DebugView
from tui.state import UiState

ExpandedFolds = tuple[int, ...]  # the expanded folds, each identified by its first step


class RowIndex(msgspec.Struct, frozen=True, eq=False):
    """Lookup tables for the visible rows.

    Attributes:
        row_by_message: The index of the row that shows each message, by message ID.
        row_by_step: The index of the row that shows each step.
        fold_by_row: The collapsed folds, by row index.
    """

    row_by_message: dict[int, int]
    row_by_step: dict[int, int]
    fold_by_row: dict[int, DiagramRow]


@lru_cache(maxsize=8)
def expand_folds(branch: Branch, expanded_folds: ExpandedFolds) -> tuple[DiagramRow, ...]:
    """Return the visible rows, with each expanded fold replaced by its contents."""
    return tuple(
        [
            inner
            for row in branch.rows
            for inner in (row.folded_rows if row.kind == FOLD and row.step in expanded_folds else (row,))
        ]
    )


@lru_cache(maxsize=8)
def index_rows(branch: Branch, expanded_folds: ExpandedFolds) -> RowIndex:
    row_index = RowIndex({}, {}, {})
    for index, row in enumerate(expand_folds(branch, expanded_folds)):
        if row.kind == FOLD:
            # The inner rows are not indexed, because a live cluster keeps adding rows to the last fold.
            row_index.fold_by_row[index] = row
            continue
        for number in row.messages:
            row_index.row_by_message[number] = index
        for turn in row.turns:
            row_index.row_by_step[turn.step] = index
        row_index.row_by_step.setdefault(row.step, index)
    return row_index


def row_index_of_message(branch: Branch, expanded_folds: ExpandedFolds, message: int) -> int | None:
    """Return the index of the row in which a message was delivered or lost, or None if it is in flight or unknown."""
    row_index = index_rows(branch, expanded_folds)
    record = branch.trace.find_message(message)
    if record is None or message in row_index.row_by_message:
        return row_index.row_by_message.get(message)
    end = record.received or record.lost
    return None if end is None else _index_of_fold(row_index, end.step, lambda row: message in row.messages)


def row_index_of_step(branch: Branch, expanded_folds: ExpandedFolds, step: int) -> int | None:
    """Return the index of the row that shows a step, or None."""
    row_index = index_rows(branch, expanded_folds)
    if step in row_index.row_by_step:
        return row_index.row_by_step[step]
    return _index_of_fold(row_index, step, lambda row: step in (row.step, *[turn.step for turn in row.turns]))


def _index_of_fold(row_index: RowIndex, step: int, is_wanted: Callable[[DiagramRow], bool]) -> int | None:
    """Return the index of the collapsed fold with an inner row that shows `step` and satisfies `is_wanted`, or None."""
    for index, fold in row_index.fold_by_row.items():
        # A row spans only a short time, so test only the rows that start shortly before `step`.
        begun = fold.folded_rows[: bisect_right(fold.folded_rows, step, key=attrgetter("step"))]
        near = takewhile(lambda row: begun[-1].at_us - row.at_us <= ROW_SPAN_MAX_US, reversed(begun))  # noqa: B023 - consumed below
        if any(map(is_wanted, near)):
            return index
    return None


def debugger_state(ui: UiState) -> DebuggerState:
    return ui.mode_state(DebuggerState)


def visible_rows(view: DebugView, ui: UiState) -> tuple[DiagramRow, ...]:
    return expand_folds(view.branch, debugger_state(ui).expanded_folds)


def selected_index(view: DebugView, ui: UiState) -> int:
    """Return the index of the selected row, clamped to the visible rows."""
    return min(max(0, debugger_state(ui).row), max(0, len(visible_rows(view, ui)) - 1))


def selected_row(view: DebugView, ui: UiState) -> DiagramRow | None:
    """Return the selected row, or None if the run has no rows yet."""
    rows = visible_rows(view, ui)
    return rows[selected_index(view, ui)] if rows else None


def main_turn(diagram_row: DiagramRow, message: int) -> Turn | None:
    """Return the turn that represents a row, or None if the row has no turns.

    If the row shows the message with the ID `message`, return the turn in which a node handled that message. Otherwise,
    return the turn with the most important effect.
    """
    if message in diagram_row.messages and diagram_row.turns:
        return diagram_row.turns[diagram_row.messages.index(message)]
    return max(diagram_row.turns, key=_importance_of_turn, default=None)


def _importance_of_turn(turn: Turn) -> int:
    """Rank a turn by its effects. A role change counts most, then a log truncation, then any other effect."""
    return (
        3 * (turn.change("role") is not None)
        + 2 * (turn.truncated_range is not None)
        + (not turn.is_observed and bool(describe_effects(PROTOCOLS, turn)))
    )


def selected_message(view: DebugView, ui: UiState) -> int:
    """Return the ID of the selected message, or 0 if the row has no visible messages."""
    diagram_row = selected_row(view, ui)
    if diagram_row is None or not diagram_row.messages:
        return 0
    if debugger_state(ui).message_id in diagram_row.messages:
        return debugger_state(ui).message_id
    shown_turn = main_turn(diagram_row, 0)
    return diagram_row.messages[0] if shown_turn is None else shown_turn.trigger


def selected_step(view: DebugView, ui: UiState) -> int:
    """Return the number of the selected step. The screen shows the state after that step."""
    diagram_row = selected_row(view, ui)
    if diagram_row is None or debugger_state(ui).step_override:
        return debugger_state(ui).step_override
    shown_turn = main_turn(diagram_row, selected_message(view, ui))
    return diagram_row.last_step if shown_turn is None or diagram_row.kind == FOLD else shown_turn.step


def selected_time_us(view: DebugView, ui: UiState) -> Micros:
    if at_us := debugger_state(ui).time_override_us:
        return at_us
    return view.branch.time_of_step(min(selected_step(view, ui), view.branch.step_count))


def select_step(branch: Branch, state: DebuggerState, to_step: int, to_message: int = 0) -> DebuggerState:
    """Return a copy of `state` that selects a step or a message. If a fold hides the target, expand that fold."""
    opened = state.expanded_folds
    exact = to_step
    if not to_message:
        to_step = last_step_with_row(branch, to_step)
    for row in branch.rows:
        if row.kind == FOLD and row.step not in opened and _fold_contains(row, to_step, to_message):
            opened = (*opened, row.step)
            break
    index = row_index_of_message(branch, opened, to_message)
    if index is None:
        index = row_index_of_step(branch, opened, to_step) or 0
    rows = expand_folds(branch, opened)
    triggers = [turn.trigger for turn in rows[index].turns if turn.step == to_step] if rows and not to_message else []
    return msgspec.structs.replace(
        state,
        row=index,
        message_id=triggers[0] if triggers else to_message,
        expanded_folds=opened,
        step_override=exact * (exact != to_step),
    )


def last_step_with_row(branch: Branch, step: int) -> int:
    """Return the last step up to `step` that has a row. Client, timer and disk steps may have none."""
    last = 0
    for row in branch.rows:
        for inner in row.folded_rows or (row,):
            last = max(
                [last, *(shown for shown in (inner.step, *(turn.step for turn in inner.turns)) if shown <= step)]
            )
    return last


def _fold_contains(row: DiagramRow, step: int, message: int) -> bool:
    if message:
        return any(message in inner.messages for inner in row.folded_rows)
    return any(step == turn.step for inner in row.folded_rows for turn in inner.turns)
