"""The EVIDENCE pane and dialog of the on-call console: the log lines that the trainee has pinned."""

from __future__ import annotations

from tui.modes.drill.view import DrillView
from tui.state import Row, UiState
from tui.widgets.drawing.blocks import render_visible_blocks
from tui.widgets.drawing.spans import fit, wrap_to_rows

NO_PINS = "No pins. Press e on a log line to pin it."


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    return fit(render_visible_blocks(rows_per_pin(view, width), 0, height, "p"), width, height, ascii=ui.ascii)


def rows_per_pin(view: DrillView, width: int, selected: int = -1) -> list[list[Row]]:
    """Render each pin's location and text. `selected` is the index of the pin under the cursor.

    The location `4:ledger/payd:12` means line 12 of the log `ledger/payd` in the drill's fourth workload run.
    """
    if not view.pins:
        return [wrap_to_rows(NO_PINS, width - 2, "dim", " ")]
    result = []
    for index, (target, text) in enumerate(view.pins.items()):
        lead, style = ("▸★ ", "text+cursor") if index == selected else (" ★ ", "text")
        result.append(
            wrap_to_rows(f"{target}  {text or '(whole file)'}", width - 2, style, lead, "accent", lines_max=6)
        )
    return result
