"""The status line at the bottom of the drill screens, such as `batch 3 log, matching order-7: 12 lines`."""

from __future__ import annotations

from tui.modes.drill.panes import log
from tui.modes.drill.panes.rendering import is_focused, is_log_filtered, older_batch
from tui.modes.drill.state import DrillState
from tui.modes.drill.view import LOG_PANE, DrillView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit, width_of


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render which log is shown and how it is filtered, the keys that apply to it, and the last action's result.

    The debrief shows only the result of the last action.
    """
    state = ui.of(DrillState)
    if view.debrief is not None:
        return fit([((f" {ui.status.text}" if ui.status else "", "dim"),)], width, height, ascii=ui.ascii)
    batch = view.shown_batch(state.batch)
    if batch is None:
        return [()]
    line_count = len(log.lines(view, ui))
    spans: list[Span] = [(" batch ", "dim"), (str(batch.number), "text"), (" log", "dim")]
    if state.process_filter:
        spans += [(", ", "dim"), (state.process_filter, "accent")]
    if ui.filter:
        spans += [(", matching ", "dim"), (ui.filter, "accent")]
    spans.append((f": {line_count} {'line' if line_count == 1 else 'lines'}", "dim"))
    if state.dialog:
        return fit([spans], width, height, ascii=ui.ascii)
    keys: list[tuple[str, str]] = []
    if is_log_filtered(ui) and not is_focused(ui, "processes"):
        keys.append(("esc", "all lines"))
    elif older_batch(view, ui):
        keys.append(("esc", f"batch {view.batches[-1].number}"))
    selected_line = log.line(view, ui)
    if selected_line is not None and ui.pane == LOG_PANE:
        keys.append(("e", f"pin {selected_line.file}"))
    for key, label in keys:  # omit a hint that does not fit: a truncated file name would mislead
        more: list[Span] = [(f"   {key} ", "key"), (label, "dim")]
        spans += more if width_of([*spans, *more]) <= width else []
    if ui.status:
        spans += [("   last: ", "dim"), (ui.status.text, "text")]
    return fit([spans], width, height, ascii=ui.ascii)
