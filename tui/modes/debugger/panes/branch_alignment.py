"""Aligns the diagram rows of two branches for a side-by-side comparison."""

from functools import lru_cache

from cluster.debugger.diagrams.diagram_rows import FOLD, LOCAL_EVENT, ROW_SPAN_MAX_US, DiagramRow
from tui.modes.debugger.panes import selection
from tui.modes.debugger.view import Branch, DebugView
from tui.state import UiState

# The rows of the left and the right branch that share one screen line.
RowPair = tuple[DiagramRow | None, DiagramRow | None]


def compared_branches(view: DebugView, ui: UiState) -> tuple[Branch, Branch] | None:
    """Return the compared branches, older first, or None if no comparison is shown."""
    other = view.comparison_branch if selection.debugger_state(ui).is_comparing else None
    if other is None:
        return None
    left, right = sorted((view.branch, other), key=lambda branch: branch.name)
    return left, right


@lru_cache(maxsize=4)
def align_rows(left: Branch, right: Branch, expanded_folds: selection.ExpandedFolds) -> tuple[RowPair, ...]:
    """Merge the rows of both branches by time, pairing those that show the same event. No row is omitted.

    A row without a counterpart is paired with None. `expanded_folds` lists the folds that the user has opened.
    """
    left_rows = list(selection.expand_folds(left, expanded_folds))
    right_rows = list(selection.expand_folds(right, expanded_folds))
    pairs: list[RowPair] = []
    i = j = 0
    while i < len(left_rows) or j < len(right_rows):
        left_row = left_rows[i] if i < len(left_rows) else None
        right_row = right_rows[j] if j < len(right_rows) else None
        if left_row is not None and right_row is not None and _is_same_event(left_row, right_row):
            pairs.append((left_row, right_row))
            i += 1
            j += 1
        elif right_row is None or (left_row is not None and left_row.at_us <= right_row.at_us):
            pairs.append((left_row, None))
            i += 1
        else:
            pairs.append((None, right_row))
            j += 1
    return tuple(pairs)


def _is_same_event(left_row: DiagramRow, right_row: DiagramRow) -> bool:
    """Return whether two rows show the same request, or responses to the same node, at about the same time."""
    is_near = abs(left_row.at_us - right_row.at_us) <= ROW_SPAN_MAX_US
    return is_near and _event_key(left_row) == _event_key(right_row)


def _event_key(row: DiagramRow) -> tuple[object, ...]:
    """Return a key that is equal for rows that show the same event in different branches."""
    if not row.turns or row.kind in (FOLD, LOCAL_EVENT):
        return row.kind, row.turns[0].node if row.turns else len(row.messages)
    first = row.turns[0]
    return first.input_kind, first.node if first.input_kind.endswith("Response") else first.sender
