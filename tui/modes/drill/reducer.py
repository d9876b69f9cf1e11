"""Pure functions that update the UI state of an on-call drill when the drill progresses or the focus moves."""

from msgspec.structs import replace

from tui.modes.drill.panes import log
from tui.modes.drill.panes.rendering import is_focused, is_searching_all_batches
from tui.modes.drill.state import CONSOLE_SCREEN, DrillState
from tui.modes.drill.view import DrillView
from tui.state import UiState


def sync_with_drill(ui: UiState, drill: DrillView) -> UiState:
    """Return the UI state adjusted to the drill's progress.

    - Show the on-call console during the drill, and the debrief afterwards. A change of screen resets the selection.
    - If the selected batch does not exist, select the newest one.
    - Disable the keys that cannot act now, such as acknowledge before the first alert.
    """
    state = ui.mode_state(DrillState)
    screen = CONSOLE_SCREEN if drill.in_progress else "debrief"
    if screen != ui.screen:
        ui = replace(ui, screen=screen, pane=1, zoom=False, scroll=0, filter="", prompt=None)
        state = DrillState()
    known = {batch.number for batch in drill.batches}
    is_ending = drill.is_rerunning_unmitigated or bool(drill.final_step)
    is_disabled = {  # by action name in `keys.ACTIONS`
        "acknowledge": not drill.pages or drill.acknowledged_s is not None,
        "resolve": not drill.pages or is_ending,
        "hint": not drill.pages or not drill.has_hints or is_ending,
        "severity": not drill.pages or is_ending,
        "status-update": not drill.pages or is_ending,
        "write-detail": not drill.detail_question,
        "list-pins": not drill.pins,
        "unpin": not drill.pins,
        "diagnose": not drill.root_causes or is_ending,
        "mitigate": not drill.settings or is_ending,
        "open-shell": not drill.has_shell or not known or is_ending,
        "search": not known,
        "pin-line": not known,
        "follow": not known,
        "all-lines": not known,
        "restart-process": not known or is_ending,
        "roll-back": not drill.release_ids or is_ending,
        "answer": not drill.open_questions or is_ending,
        "previous-batch": len(known) < 2,
        "post-mortem": drill.debrief is None,
        "repeat-drill": not drill.can_repeat,
    }
    state = replace(
        state,
        disabled_actions=tuple(name for name, disabled in is_disabled.items() if disabled),
        batch=state.batch if state.batch in known else 0,
    )
    return ui.with_mode_state(state)


def clear_stale_selection(before: UiState, ui: UiState) -> UiState:
    """Clear the selected row when another pane is focused or the log filter changes."""
    is_searching = before.prompt is not None and ui.prompt is not None and ui.prompt.kind == "/"
    if ui.pane != before.pane or ui.filter != before.filter or (is_searching and ui.prompt is not before.prompt):
        return ui.with_mode_fields(DrillState, selected_line_id="", selected_item="")
    return ui


def anchor_selection(ui: UiState, drill: DrillView) -> UiState:
    """Copy the selected log line into the UI state, so that it stays selected when the list of lines changes.

    If the user has searched the logs of all batches and no line is selected, select the newest match. The selection
    then stays on that line when newer matches arrive.
    """
    state = ui.mode_state(DrillState)
    if state.selected_line_copy is not None and state.selected_line_copy.reference == state.selected_line_id:
        return ui
    entry = None
    if state.selected_line_id:
        found = log.find_matches(drill, ui).entries
        index = log.find_line(found, state.selected_line_id)
        entry = None if index is None else found[index]
    elif is_searching_all_batches(ui) and is_focused(ui, "log") and ui.prompt is None:
        # The selection also fixes the batch that is listed, which only a complete search can choose.
        is_batch_chosen = drill.has_steady_traffic or not log.is_search_pending(drill, ui)
        if is_batch_chosen:
            entry = next(reversed(log.find_matches(drill, ui).entries), None)
    if entry is not None:
        return ui.with_mode_fields(DrillState, selected_line_id=entry.reference, selected_line_copy=entry)
    return ui if state.selected_line_copy is None else ui.with_mode_fields(DrillState, selected_line_copy=None)
