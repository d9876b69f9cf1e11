"""Pure functions that keep the UI state of a drill consistent with the drill."""

from __future__ import annotations

from msgspec.structs import replace

from tui.modes.drill.state import DrillState
from tui.modes.drill.view import DrillView
from tui.state import UiState


def sync_with_drill(ui: UiState, drill: DrillView) -> UiState:
    """Update the screen, the selected batch and the unavailable actions to match the drill."""
    state = ui.of(DrillState)
    screen = "desk" if drill.in_progress else "debrief"
    if screen != ui.screen:
        ui = replace(ui, screen=screen, pane=1, zoom=False, scroll=0, filter="", prompt=None)
        state = DrillState()
    known = {batch.number for batch in drill.batches}
    batch_running = any(batch.state == "work" for batch in drill.batches)
    # For each action, whether it is unavailable. "take" is acknowledge, "over" is resolve and "act" is mitigate.
    idle = {
        "take": not drill.pages or drill.taken_s is not None,
        "over": not drill.pages or drill.measuring,
        "hint": not drill.pages or drill.measuring,
        "diagnose": not drill.answers or drill.measuring,
        "act": not drill.levers or drill.measuring,
        "search": not known,
        "pin-line": not known,
        "follow": not known,
        "restart-process": not batch_running,
        "batch-back": len(known) < 2,
        "post-mortem": drill.debrief is None,
    }
    state = replace(
        state,
        idle=tuple(name for name, is_idle in idle.items() if is_idle),
        batch=state.batch if state.batch in known else 0,
    )
    return ui.updated(state)


def clear_stale_selection(before: UiState, ui: UiState) -> UiState:
    """Clear the selected row when another pane is focused or the search text is edited."""
    is_searching = before.prompt is not None and ui.prompt is not None and ui.prompt.verb == "/"
    if ui.pane != before.pane or (is_searching and ui.prompt is not before.prompt):
        return ui.changed(DrillState, row=-1, name="")
    return ui
