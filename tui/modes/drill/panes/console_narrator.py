"""The narration line of the on-call console: suggests the trainee's next step, using only what the console shows."""

from cluster.text.durations import format_minutes
from scenarios.drill.model.batch_result import CANNOT_SLOW_DOWN, describe_scale_change, format_low_share
from scenarios.drill.report.postmortem.phrases import as_sentence
from scenarios.drill.trainee.countdown import Awaited
from scenarios.drill.trainee.trends import BatchState
from tui.modes.drill.panes import processes
from tui.modes.drill.panes.dialog import CHOICE_LETTERS
from tui.modes.drill.panes.rendering import is_focused, is_log_grouped
from tui.modes.drill.state import NO_SELECTION, DrillState
from tui.modes.drill.view import PINS_MAX, PINS_MIN, DrillView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit, wrap_to_rows

# Offer a hint if there is still no diagnosis this many batch intervals after the first page.
HINT_OFFER_AFTER_BATCHES = 3
HANDOVER_NOTE_S = 8.0  # the time to read two rows, and to find what they describe
_DIALOG_ADVICE = {
    "mitigate": "Select a setting with ↑ ↓ and a value with ← →, then press enter. Needless changes cost points.",
    "hint": "Hints cost points in this drill, but in a real incident you should ask for help early.",
    "resolve": "Confirm that the service has recovered before you resolve the incident.",
    "severity": "Apply this policy to the impact: press 1, 2 or 3, then enter. You can change the severity later.",
    "service": "Arrows point from each component to its dependencies. Press esc to go back.",
    "pins": f"Keep the {PINS_MIN} to {PINS_MAX} lines that best show the incident. Irrelevant pins lower the score.",
}


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    text, style = suggest_next_step(view, ui)
    return fit(
        wrap_to_rows(text, width - 2, style, " ", lines_max=max(1, min(2, height))), width, height, ascii=ui.ascii
    )


def suggest_next_step(view: DrillView, ui: UiState) -> Span:
    """Return the suggestion and its style. It fits in two rows of 80 columns."""
    state = ui.mode_state(DrillState)
    if view.is_rerunning_unmitigated:
        return Span(
            "For comparison, the service now runs briefly without your mitigations. The debrief opens next.", "text"
        )
    if state.dialog == "diagnose" and view.root_causes:
        return Span(_diagnosis_advice(view, state), "text")
    if state.dialog == "service" and not view.service.components:
        return Span("Press esc to go back.", "text")
    if state.dialog:
        return Span(_DIALOG_ADVICE[state.dialog], "text")
    if view.final_step:
        return Span(f"{as_sentence(view.final_step)} The debrief opens next.", "text")
    if view.pages and view.acknowledged_s is None:
        return Span(f"You were paged at {format_minutes(view.pages[0].at_s)}. Press a to acknowledge.", "bad")
    if process := processes.describe_selected(view, ui):
        return Span(f"{process} Press ↑ ↓ for another process, enter for its log, or r to restart it.", "text")
    if not view.pages:
        return _suggest_before_page(view)
    if view.is_reply_due:
        return Span(f"A stakeholder asks: {view.open_questions[0].text} Press R to reply.", "warn")
    outcome = _describe_outcome(view)
    if outcome is None:
        return _suggest_communication(view) or _suggest_investigation(view, ui)
    text, style = outcome
    return Span(f"{text} {_describe_skipped_step(view)}".strip(), style)


def _diagnosis_advice(view: DrillView, state: DrillState) -> str:
    """Return the advice for the diagnosis dialog: a letter key selects a root cause, and the enter key submits it."""
    if state.dialog_index == NO_SELECTION:
        return (
            f"Press a letter from A to {CHOICE_LETTERS[len(view.root_causes) - 1]} to select a root cause, then enter."
        )
    index = min(state.dialog_index, len(view.root_causes) - 1)
    letter = CHOICE_LETTERS[index]
    if index == view.diagnosis_index:
        return f"{letter} is your current diagnosis. Press another letter to change it. Only the last one is scored."
    return (
        f"{letter} is selected. Press enter to submit it. "
        "Only your last diagnosis is scored; the debrief shows the result."
    )


def _suggest_before_page(view: DrillView) -> Span:
    if view.has_shell and not view.batches:
        return Span("The servers are starting.", "text")
    if view.has_shell and not view.has_operator:
        return Span(
            "You are on call. Press o for an overview, or ! for a shell. In a second terminal, use drill --shell.",
            "text",
        )
    if not view.completed_batches:
        return Span("You are on call. Press o for an overview of the service while you wait for a page.", "text")
    if notice := _describe_host_load(view):
        return Span(notice, "text")
    notes = _list_handover_notes(view)
    since_s = view.batches[1].began_s if len(view.batches) > 1 else view.now_s  # when the first batch had ended
    return Span(notes[int((view.now_s - since_s) / HANDOVER_NOTE_S) % len(notes)], "text")


def _list_handover_notes(view: DrillView) -> list[str]:
    """Return what the previous shift would explain while the service is healthy."""
    service = [f"Handover: {view.service.summary}"] if view.service.summary else []
    return [
        "This is the healthy service. Press o for an overview, or tab to study its usual metrics and logs.",
        *service,
        "Handover: each card above is a part of the service. METRICS compares the present values with the usual ones.",
        "Handover: CHANGES lists the releases, most of them harmless. LOG groups repeated lines, with problems first.",
    ]


def _describe_host_load(view: DrillView) -> str:
    """Say why the last batch is not scored and how the time scale has changed since. Return "" if neither applies."""
    last = view.completed_batches[-1]
    scale = last.observation.scale or view.scale
    if last.state != BatchState.UNSCORED:
        return "" if view.scale == scale else as_sentence(describe_scale_change(scale, view.scale))
    period = f"The period from {format_minutes(last.began_s)} is not scored"
    if not last.is_overloaded:
        return f"{period} because it had no valid result."
    return f"{period}: {describe_scale_change(scale, view.scale) if view.scale > scale else CANNOT_SLOW_DOWN}."


def _describe_recovery(view: DrillView) -> str:
    if view.has_accepted_resolve:
        more = " It then runs briefly unmitigated, for comparison." if view.needs_unmitigated_rerun else ""
        return f"The incident will be resolved if the service stays healthy.{more}"
    if view.commander:
        first = "Ask" if view.diagnosis else "Press d to diagnose, then ask"
        return f"The service has recovered. {first} {view.commander} to resolve the incident."
    keys = "D to resolve" if view.diagnosis else "d to diagnose, then D to resolve"
    if view.has_shell:
        return f"The service has recovered. Restore any safeguard that is off, then press {keys}."
    return f"The service has recovered. Press {keys}."


def _describe_outcome(view: DrillView) -> Span | None:
    """Describe the effect of the trainee's changes, and the next step. Return None if there is nothing to verify."""
    if view.recovered:
        return Span(_describe_recovery(view), "good")
    if view.completed_batches and view.completed_batches[-1].state == BatchState.UNSCORED:
        return Span(_describe_host_load(view), "text")
    trainee_changes = [change for change in view.changes if change.author == "trainee"]
    paged_batch_s = max((batch.began_s for batch in view.batches if batch.began_s <= view.pages[0].at_s), default=0.0)
    last = next((batch for batch in reversed(view.completed_batches) if batch.began_s >= paged_batch_s), None)
    if last is not None and last.state == BatchState.CLEAN and view.has_accepted_resolve:
        return Span("The incident will be resolved if the service stays healthy.", "good")
    if not trainee_changes:
        return None
    if view.wait is not None and view.wait.awaited == Awaited.REPAIR:
        return Span(f"The repair crew reports in {view.wait.duration}.", "text")
    if view.wait is not None and view.wait.awaited == Awaited.RECOVERY:
        return Span(f"The impact has stopped. Confirming the recovery takes {view.wait.duration}.", "good")
    if view.has_shell:  # most commands only investigate
        return None if view.is_alert_firing else Span("The alerts have cleared. Wait to confirm recovery.", "text")
    if last is not None and last.state == BatchState.CLEAN:
        return Span("The recovery is not confirmed yet. Watch the charts and the alerts.", "text")
    if last is None or trainee_changes[-1].effective_s > last.began_s:
        return Span("Mitigation submitted. Watch the charts and the alerts for its effect.", "text")
    if not last.violations:
        share = format_low_share(last.served)
        return Span(
            f"No violations, but {share} of requests were served. The service must also stay available.", "warn"
        )
    if last.impact == 0:
        return Span(
            f"No more {view.impact_unit}, but other checks fail. Fix the root cause, then undo any stopgap.", "warn"
        )
    rollback = ", or b to roll back a release" if view.release_ids else ""
    return Span(f"The incident continues. Press m to try another mitigation or to undo yours{rollback}.", "warn")


def _describe_skipped_step(view: DrillView) -> str:
    """Name the most urgent scored step that the trainee has skipped, if any."""
    skipped = {
        "Press s to set the severity.": view.severity is None and not view.commander,
        "Press u to post a status update.": (not view.last_update or view.is_update_due) and not view.commander,
        "Press d to diagnose.": not view.diagnosis and not view.recovered,
        "Press d, then t, to add a detail.": bool(view.diagnosis and view.detail_question and not view.detail_answer),
        "Press e to pin evidence.": len(view.pins) < PINS_MIN,
    }
    return next((text for text, is_skipped in skipped.items() if is_skipped), "")


def _suggest_communication(view: DrillView) -> Span | None:
    if view.commander:  # severity and status updates are the commander's tasks
        return None
    if view.severity is None:
        return Span("Read the alert, then press s to set the severity.", "text")
    if not view.last_update:
        interval = format_minutes(view.update_interval_s)
        return Span(
            f"Press u to post a status update for your stakeholders. Post one at least every {interval}.", "text"
        )
    if view.is_update_due:
        return Span(
            f"Your last status update was {format_minutes(view.update_age_s)} ago. Press u to post another.", "warn"
        )
    return None


def _suggest_investigation(view: DrillView, ui: UiState) -> Span:
    """Suggest the next step of the investigation: check metrics, read the log, pin evidence, diagnose or mitigate."""
    if view.diagnosis and view.detail_question and not view.detail_answer:
        return Span(f"Complete your diagnosis: press d, then t. {view.detail_question}", "text")
    if view.has_shell:
        step = "tell the operator what to run" if view.has_operator else "press ! to investigate in a shell"
        return Span(f"Read the log and the changes, then {step}. {_describe_skipped_step(view)}", "text")
    if view.diagnosis:
        return Span(
            "Press m to mitigate. Make the smallest change that removes the root cause. "
            f"{_describe_skipped_step(view)}",
            "text",
        )
    if len(view.pins) >= PINS_MIN:
        text = "Check whether a change fits the timing, then press d to diagnose."
        text = text if view.changes else "When the evidence points to one cause, press d to diagnose."
    elif is_focused(ui, "log") and is_log_grouped(ui):
        text = "New kinds of lines come first. Select one with ↑ ↓, then press enter to read and pin its lines."
    elif is_focused(ui, "log") and view.pins:
        text = f"Pin {PINS_MIN} to {PINS_MAX} lines with e, then press d to diagnose. Press / to search the log."
    elif is_focused(ui, "log"):
        lines = f"{PINS_MIN} to {PINS_MAX} lines that show the cause or impact"
        text = f"Pin {lines}: select one (↑ ↓), then press e. Press enter to search for its ID."
    elif is_focused(ui, "batch_metrics"):
        text = "↑ and ↓ mark deviations from the baseline. Select an event and press enter to see its log lines."
    else:
        text = "Stop the impact first if you can. Press e to look for evidence in the log, or tab for other panes."
    is_stuck = view.page_age_s > HINT_OFFER_AFTER_BATCHES * view.batch_interval_s
    return Span((f"{text} If you are stuck, press h for a hint." if is_stuck and view.has_hints else text), "text")
