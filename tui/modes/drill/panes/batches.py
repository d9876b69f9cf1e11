"""The bar below the drill's title: the result of each batch and the time until the next one.

The bar highlights the batch whose log is currently on screen.
"""

from __future__ import annotations

from scenarios.drill.trainee.trends import BatchState
from tui.modes.drill.panes.rendering import batch_status
from tui.modes.drill.state import DrillState
from tui.modes.drill.view import DrillView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit, width_of


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render as many recent batches as fit."""
    if not view.batches:
        text = f" The service processes a batch of work every {view.batch_interval_s:g} s."
        return fit([((text, "dim"),)], width, height, ascii=ui.ascii)
    newest = view.batches[-1]
    if not view.in_progress:
        status = ""
    elif newest.state == BatchState.RUNNING:
        status = f"running for {max(0.0, view.now_s - newest.began_s):.0f} s "
    elif view.is_rerunning_unmitigated:
        status = "comparison batch running "
    elif view.is_paused:
        status = "paused by the instructor "
    elif newest.number == view.batches_max or (view.has_accepted_resolve and view.recovered):
        status = "last batch "
    else:
        status = f"next batch in {view.next_batch_in_s:.0f} s ({view.batches_max - newest.number} left) "
    shown_batch = view.shown_batch(ui.mode_state(DrillState).batch)
    shown: list[Span] = []
    for batch in reversed(view.batches):
        is_shown = shown_batch is not None and batch.number == shown_batch.number
        spans: list[Span] = [(f"{batch.number} ", "cursor" if is_shown else "dim"), batch_status(batch), ("  ", "")]
        if width_of([*spans, *shown]) + len(status) + 12 > width:  # 12 cells for the " batches  " label and a gap
            break
        shown = [*spans, *shown]
    row: list[Span] = [(" batches  ", "dim"), *shown]
    unit: Span = (f"(✖ {view.impact_unit})  ", "dim")
    has_count = any(batch.state == BatchState.IMPACTED and batch.violations for batch in view.batches)
    if has_count and width_of([*row, unit]) + len(status) <= width:
        row.append(unit)
    gap = max(1, width - width_of(row) - len(status))
    return fit([[*row, (" " * gap, ""), (status, "dim")]], width, height, ascii=ui.ascii)
