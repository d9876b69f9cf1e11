"""What the panes of a drill share: signs of batches, times, and which row is chosen."""

from __future__ import annotations

from collections.abc import Sequence

from tui.modes.drill.state import DrillState
from tui.modes.drill.view import DEBRIEF_PANES, PANES, Batch, DebriefedBatch, DrillView
from tui.state import Row, Span, UiState

# state of a batch -> its sign and style
SIGNS = {"work": ("▸", "accent"), "clean": ("✓", "good"), "harmed": ("✖", "bad"), "strained": ("?", "dim")}


def sign_of(batch: Batch | DebriefedBatch) -> Span:
    """`✖10`, `✓`, `↓40%` where nobody was harmed and few were served, `?` for what does not count: never by colour alone."""
    sign, style = SIGNS[batch.state]
    if batch.state == "harmed" and not batch.violations:
        return f"↓{batch.served:.0%}", style
    return f"{sign}{batch.violations}" if batch.state == "harmed" else sign, style


def minutes(seconds: float) -> str:
    """`1:05`."""
    whole = max(0, int(seconds))
    return f"{whole // 60}:{whole % 60:02}"


def scrolled(ui: UiState, pane: str, lines: Sequence[Row], room: int) -> list[Row]:
    """What a pane shows of its lines: only the chosen one moves. What has no room is counted."""
    chosen = is_chosen(ui, pane) if pane in PANES else DEBRIEF_PANES[(ui.pane - 1) % len(DEBRIEF_PANES)] == pane
    first = min(max(0, ui.scroll), max(0, len(lines) - room)) if chosen else 0
    shown = [*lines[first : first + room]]
    if len(lines) > first + room > first:
        shown[-1] = ((f" … {len(lines) - first - room + 1} more lines: ", "warn"), ("↓" if chosen else "tab", "key"))
    return shown


def older_batch(view: DrillView, ui: UiState) -> int:
    """The batch that log and processes show, where that is not the newest; else 0."""
    state = ui.of(DrillState)
    shown = view.shown_batch(state.batch) if state.batch else None
    return shown.number if shown is not None and shown.number != view.batches[-1].number else 0


def log_is_narrowed(ui: UiState) -> bool:
    """To one process, or to lines with a text in them: escape shows all lines again before it leads to the newest batch."""
    return bool(ui.filter or (ui.of(DrillState).process))


def is_chosen(ui: UiState, pane: str) -> bool:
    return not ui.of(DrillState).asks and PANES[(ui.pane - 1) % len(PANES)] == pane


def key_to_more(ui: UiState, pane: str) -> str:
    """What leads to rows that have no room in a pane."""
    return "↑↓" if is_chosen(ui, pane) else "tab"


def chosen(ui: UiState, names: Sequence[str]) -> int:
    """The place of the chosen name; the first, where none is chosen or it is gone."""
    state = ui.of(DrillState)
    return names.index(state.name) if state.name in names else 0
