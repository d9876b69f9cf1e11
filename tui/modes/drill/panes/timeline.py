"""The debrief's TIMELINE pane, which lists all events of the drill."""

from cluster.text.durations import format_minutes
from tui.modes.drill.panes.rendering import visible_rows, wrap_whole
from tui.modes.drill.view import DrillView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    if view.debrief is None:
        return fit([(Span(" No debrief available.", "dim"),)], width, height, ascii=ui.ascii)
    events = [
        row
        for at_s, text in view.debrief.events
        for row in wrap_whole(text, width - 2, "text", f" {format_minutes(at_s):>5}  ")
    ]
    return fit(visible_rows(ui, "debrief_timeline", events, height), width, height, ascii=ui.ascii)
