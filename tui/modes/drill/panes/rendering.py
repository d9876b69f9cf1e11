"""Helpers shared by the drill panes: headings, focus and scrolling."""

from collections.abc import Sequence

from tui.modes.drill.state import CONSOLE_PANES, DEBRIEF_PANES, DrillState
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import clip, width_of, wrap_to_rows

LEVEL_STYLES = {"DEBUG": "faint", "INFO": "dim", "WARN": "warn", "ERROR": "bad"}


def render_heading(ui: UiState, pane: str, title: str, width: int, text: Row = (), hint: Row = ()) -> Row:
    """Render the first row of a console pane: `─ TITLE text ───── hint ─`. The title shows whether it has the focus."""
    line_style = rule_style(ui, pane)
    if ui.zoom:
        hint = (*hint, Span("  z " if hint else "z ", "key"), Span("all panes", "dim"))
    right: Row = (Span(" "), *hint, Span(" ─", line_style)) if hint else ()
    text = clip(text, heading_room(title, width) - width_of(right))
    left: Row = (Span("─", line_style), render_title(ui, pane, title), *((Span(" "), *text, Span(" ")) if text else ()))
    return (*left, Span("─" * (width - width_of(left) - width_of(right)), line_style), *right)


def render_title(ui: UiState, pane: str, title: str) -> Span:
    return Span(f" {title} ", "badge" if is_focused(ui, pane) else "heading")


def rule_style(ui: UiState, pane: str) -> str:
    return "frame.lit" if is_focused(ui, pane) else "frame"


def heading_room(title: str, width: int) -> int:
    """Return the width that a heading has for its text and its hint."""
    return width - len(f"─ {title}   ─")


def deviation_arrow(deviation: float) -> Span:
    """Return an up or down arrow for a metric that deviates from its baseline, or else blanks of the same width."""
    if not deviation:
        return Span("  ")
    return Span("↑ " if deviation > 0 else "↓ ", "warn")


def visible_rows(ui: UiState, pane: str, lines: Sequence[Row], height: int) -> list[Row]:
    """Return the part of `lines` that is visible in the pane named `pane`.

    Only the focused pane scrolls. In the debrief, the count of any further lines replaces the last visible line.
    """
    focused = (
        is_focused(ui, pane) if pane in CONSOLE_PANES else DEBRIEF_PANES[(ui.pane - 1) % len(DEBRIEF_PANES)] == pane
    )
    first = min(max(0, ui.scroll), max(0, len(lines) - height)) if focused else 0
    shown = [*lines[first : first + height]]
    if len(lines) > first + height > first and pane not in CONSOLE_PANES:
        shown[-1] = (
            Span(f" … {len(lines) - first - height + 1} more lines: ", "warn"),
            Span("↓" if focused else "tab", "key"),
        )
    return shown


def wrap_whole(text: str, width: int, style: str, prefix: str = "", prefix_style: str = "dim") -> list[Row]:
    """Wrap `text` without omitting any of it, for a pane that scrolls."""
    return wrap_to_rows(text, width, style, prefix, prefix_style, lines_max=len(text) + 1)


def is_log_filtered(ui: UiState) -> bool:
    """Return whether the log is filtered by text or by process."""
    return bool(ui.filter or ui.mode_state(DrillState).process_filter)


def is_log_grouped(ui: UiState) -> bool:
    """Return whether the log shows groups of repeated lines instead of single lines."""
    state = ui.mode_state(DrillState)
    return not (state.shows_lines or state.batch or is_log_filtered(ui))


def is_searching_all_batches(ui: UiState) -> bool:
    """Return whether the log shows the matches of a search across the whole drill."""
    return bool(ui.filter) and ui.mode_state(DrillState).searches_all_batches


def is_focused(ui: UiState, pane: str) -> bool:
    """Return whether a pane of the console has the focus. No pane has it while a dialog is open."""
    return not ui.mode_state(DrillState).dialog and CONSOLE_PANES[(ui.pane - 1) % len(CONSOLE_PANES)] == pane


def overflow_key(ui: UiState, pane: str) -> str:
    """Return the key to press to see the rows that do not fit in a pane."""
    return "↑↓" if is_focused(ui, pane) else "tab"


def selected_item_index(ui: UiState, keys: Sequence[str]) -> int:
    """Return the index of the selected row, given the `keys` of a pane's rows. Return 0 if it is not among them."""
    state = ui.mode_state(DrillState)
    return keys.index(state.selected_item) if state.selected_item in keys else 0
