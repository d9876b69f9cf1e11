"""Helpers shared by the drill panes: batch glyphs, time formatting, focus and scrolling."""

from __future__ import annotations

from collections.abc import Sequence

from tui.modes.drill.state import DrillState
from tui.modes.drill.view import DEBRIEF_PANES, PANES, Batch, DebriefedBatch, DrillView
from tui.state import Row, Span, UiState

# Glyph and style for each batch state: "work" is running, "harmed" has customer impact, "strained" is not scored.
BATCH_GLYPHS = {"work": ("▸", "accent"), "clean": ("✓", "good"), "harmed": ("✖", "bad"), "strained": ("?", "dim")}


def batch_status(batch: Batch | DebriefedBatch) -> Span:
    """Return a batch's status: `✓` clean, `✖10` violations, `↓40%` low throughput only, or `?` not scored."""
    glyph, style = BATCH_GLYPHS[batch.state]
    if batch.state == "harmed" and not batch.violations:
        return f"↓{batch.served:.0%}", style
    return f"{glyph}{batch.violations}" if batch.state == "harmed" else glyph, style


def format_minutes(seconds: float) -> str:
    """Format a duration as `1:05`."""
    whole = max(0, int(seconds))
    return f"{whole // 60}:{whole % 60:02}"


def scrolled(ui: UiState, pane: str, lines: Sequence[Row], room: int) -> list[Row]:
    """Return the visible lines of a pane. Only the focused pane scrolls. On overflow, the last line counts the rest."""
    chosen = is_focused(ui, pane) if pane in PANES else DEBRIEF_PANES[(ui.pane - 1) % len(DEBRIEF_PANES)] == pane
    first = min(max(0, ui.scroll), max(0, len(lines) - room)) if chosen else 0
    shown = [*lines[first : first + room]]
    if len(lines) > first + room > first:
        shown[-1] = ((f" … {len(lines) - first - room + 1} more lines: ", "warn"), ("↓" if chosen else "tab", "key"))
    return shown


def older_batch(view: DrillView, ui: UiState) -> int:
    """Return the number of the batch shown if it is not the newest, else 0."""
    state = ui.of(DrillState)
    shown = view.shown_batch(state.batch) if state.batch else None
    return shown.number if shown is not None and shown.number != view.batches[-1].number else 0


def is_log_filtered(ui: UiState) -> bool:
    """Return whether the log is filtered by text or by process."""
    return bool(ui.filter or ui.of(DrillState).process)


def is_focused(ui: UiState, pane: str) -> bool:
    return not ui.of(DrillState).asks and PANES[(ui.pane - 1) % len(PANES)] == pane


def overflow_key(ui: UiState, pane: str) -> str:
    """Return the key to press to see the rows that do not fit in a pane."""
    return "↑↓" if is_focused(ui, pane) else "tab"


def selected_name_index(ui: UiState, names: Sequence[str]) -> int:
    """Return the index of the selected name, or 0 if it is not in `names`."""
    state = ui.of(DrillState)
    return names.index(state.name) if state.name in names else 0
