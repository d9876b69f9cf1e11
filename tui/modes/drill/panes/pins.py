"""The EVIDENCE pane and dialog of the on-call console: the log lines that the trainee has pinned."""

from scenarios.drill.model.log_lines import LineId
from tui.modes.drill.panes.rendering import render_heading
from tui.modes.drill.view import DrillView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.blocks import render_visible_blocks
from tui.widgets.drawing.spans import fit, wrap_to_rows

NO_PINS = "No pins. Press e on a log line to pin it."


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    lines = render_visible_blocks(rows_per_pin(view, width), 0, height - 1, "p")
    heading = render_heading(ui, "pins", "EVIDENCE", width, hint=(Span("p ", "key"), Span("open", "dim")))
    return fit([heading, *lines], width, height, ascii=ui.ascii)


def rows_per_pin(view: DrillView, width: int, selected: int = -1) -> list[list[Row]]:
    """Render each pin's time, process and text. `selected` is the index of the pin under the cursor."""
    if not view.pins:
        return [wrap_to_rows(NO_PINS, width - 2, "dim", " ")]
    batches = {target: line_id.batch for target in view.pins if (line_id := LineId.parse(target))}
    # An incident's batches reuse their IDs, so two pins could look like one order's history.
    names_batches = not view.has_steady_traffic and len(set(batches.values())) > 1
    result = []
    for index, (target, text) in enumerate(view.pins.items()):
        lead, style = ("▸★ ", "text+selected") if index == selected else (" ★ ", "text")
        label = f"{view.pin_labels[target]}  {text}" if target in view.pin_labels else f"the whole log {target}"
        if names_batches and target in batches:
            label = f"batch {batches[target]}, {label}"
        result.append(wrap_to_rows(label, width - 2, style, lead, "accent", lines_max=6))
    return result
