"""WHY: from the chosen row back to what began it, a cause a line; or the answer to the last line of words.

Law 1: what has no room is counted in the last line, with the key that leads there.
"""

from __future__ import annotations

from cluster.causes.diagram import FOLD, is_broken_law, starts
from tui.modes.debugger.panes import related, selection
from tui.modes.debugger.view import DebugView
from tui.state import Row, UiState
from tui.widgets.drawing.spans import count, fit, window_around, wrapped

PANE = 3  # of the screen
_STEP = 8
_LINES_MAX, _ANSWER_LINES_MAX, _CHOSEN_LINES_MAX = 2, 4, 12  # for one cause
_COUNTED_LEAST = 4  # rows: in fewer, what is chosen could be the last


def rows(view: DebugView, ui: UiState, width: int, height: int) -> list[Row]:
    """The newest cause first. The chosen line is told in full."""
    told = _causes(view, ui) if view.reasons or not view.asked else _answer(view)
    if not told:
        return fit(wrapped(without_causes(view, ui), width, "dim"), width, height, ascii=ui.ascii)
    at = min(selection.moment(ui).reason, len(told) - 1)
    lines: list[Row] = [((view.asked, "accent"),)] if view.asked else []
    focus = 0
    for place, (lead, text) in enumerate(told):
        marked = place == at and ui.pane == PANE
        most = _CHOSEN_LINES_MAX if marked else _ANSWER_LINES_MAX if view.asked else _LINES_MAX
        first = len(lines)
        lines += wrapped(text, width, "title" if marked else "text", f"{'▸' if marked else ' '}{lead}", lines_max=most)
        if place == at > 0:
            focus = min(len(lines) - 1, first + height // 2 - 1)  # all of it, or else its beginning
    shown = window_around(len(lines), focus, height)
    return fit(_rows_from(lines, shown.start, height, ui), width, height, ascii=ui.ascii)


def without_causes(view: DebugView, ui: UiState) -> str:
    """Why nothing stands here, and which row has an answer."""
    row = selection.row(view, ui)
    if row is not None and row.kind == FOLD:
        return "Collapsed messages. Press enter to expand the row, then w to explain one message."
    if row is not None and is_broken_law(row):
        return "A checker reported an invariant violation. Press w to see its causes."
    began = row is None or all(map(starts, row.happenings))
    what = (
        "The processes start here, so there is no earlier cause."
        if began
        else "This event came from outside the cluster, so it has no traced cause."
    )
    return f"{what} Press ↓ for the next event, then w to explain it."


def _causes(view: DebugView, ui: UiState) -> list[tuple[str, str]]:
    """Each with its step before it."""
    return [(f"{reason.step:>{_STEP - 2}} ", reason.text) for reason in related.listed(view, ui)]


def _answer(view: DebugView) -> list[tuple[str, str]]:
    """Its lines, with what they are indented by."""
    return [(" " * (len(text) - len(text.lstrip())), text.strip()) for text in view.answer]


def _rows_from(lines: list[Row], first: int, height: int, ui: UiState) -> list[Row]:
    """As many as fit (law 1)."""
    shown = lines[first : first + height]
    more = len(lines) - first - height
    if more > 0 and height >= _COUNTED_LEAST:
        shown[-1] = (
            (f"{'':{_STEP}}… {count(more + 1, 'more line')}: ", "dim"),
            ("↓" if ui.pane == PANE else "w ↓", "key"),
        )
    return shown
