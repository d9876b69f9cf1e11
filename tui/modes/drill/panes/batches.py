"""The batch bar: the result of each batch and the time until the next one."""

from __future__ import annotations

from tui.modes.drill.panes.marks import batch_status
from tui.modes.drill.state import DrillState
from tui.modes.drill.view import DrillView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit, width_of


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render as many recent batches as fit."""
    if not view.batches:
        return fit(
            [((f" The service runs a batch of work every {view.beat_s:g} s, with new processes each time.", "dim"),)],
            width,
            height,
            ascii=ui.ascii,
        )
    newest = view.batches[-1]
    if not view.in_progress:
        after = ""
    elif newest.state == "work":
        after = f"running for {max(0.0, view.now_s - newest.began_s):.0f} s "
    elif view.measuring:
        after = "comparison batch running "
    elif view.held:
        after = "held by the instructor "
    elif newest.number == view.batches_max or (view.declared and view.recovered):
        after = "last batch "
    else:
        after = f"next batch in {view.next_s:.0f} s "
    shown_batch = view.shown_batch(ui.of(DrillState).batch)
    shown: list[Span] = []
    for batch in reversed(view.batches):
        here = shown_batch is not None and batch.number == shown_batch.number
        one: list[Span] = [(f"{batch.number} ", "cursor" if here else "dim"), batch_status(batch), ("  ", "")]
        if width_of([*one, *shown]) + len(after) + 12 > width:
            break
        shown = [*one, *shown]
    row: list[Span] = [(" batches  ", "dim"), *shown]
    gap = max(1, width - width_of(row) - len(after))
    return fit([[*row, (" " * gap, ""), (after, "dim")]], width, height, ascii=ui.ascii)
