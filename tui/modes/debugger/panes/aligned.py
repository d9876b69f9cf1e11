"""Aligns the rows of two branches for a side-by-side comparison."""

from __future__ import annotations

from functools import lru_cache

from cluster.causes.diagram import FOLD, NOTE, ROW_SPAN_MAX_US, DiagramRow
from tui.modes.debugger.panes import selection
from tui.modes.debugger.view import Branch, DebugView
from tui.state import UiState

Line = tuple[DiagramRow | None, DiagramRow | None]


def compared_branches(view: DebugView, ui: UiState) -> tuple[Branch, Branch] | None:
    """Return the compared branches, older first, or None if no comparison is shown."""
    other = view.other if selection.debugger_state(ui).compares else None
    if other is None:
        return None
    left, right = sorted((view.future, other), key=lambda future: future.name)
    return left, right


@lru_cache(maxsize=4)
def align_rows(left: Branch, right: Branch, opened: selection.Opened) -> tuple[Line, ...]:
    """Merge the rows of both branches by time, pairing those that show the same event. No row is omitted."""
    ours = list(selection.expand_folds(left, opened))
    theirs = list(selection.expand_folds(right, opened))
    found: list[Line] = []
    i = j = 0
    while i < len(ours) or j < len(theirs):
        one = ours[i] if i < len(ours) else None
        other = theirs[j] if j < len(theirs) else None
        if one is not None and other is not None and _is_same_event(one, other):
            found.append((one, other))
            i += 1
            j += 1
        elif other is None or (one is not None and one.at_us <= other.at_us):
            found.append((one, None))
            i += 1
        else:
            found.append((None, other))
            j += 1
    return tuple(found)


def _is_same_event(one: DiagramRow, other: DiagramRow) -> bool:
    """Return whether two rows show the same request, or responses to the same node, at about the same time."""
    return abs(one.at_us - other.at_us) <= ROW_SPAN_MAX_US and _identity_of_row(one) == _identity_of_row(other)


def _identity_of_row(row: DiagramRow) -> tuple[object, ...]:
    if not row.turns or row.kind in (FOLD, NOTE):
        return row.kind, row.turns[0].node if row.turns else len(row.messages)
    first = row.turns[0]
    return first.took, first.node if first.took.endswith("Response") else first.sender
