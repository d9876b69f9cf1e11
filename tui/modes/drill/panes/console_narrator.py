"""The narration line of the on-call console: suggests the trainee's next step, using only what the console shows.

A page is an alert sent to the trainee. A batch is one run of the service's workload.
"""

from __future__ import annotations

from tui.modes.drill.panes.dialog import LETTERS
from tui.modes.drill.state import DrillState
from tui.modes.drill.view import BatchState, DrillView
from tui.state import Row, UiState
from tui.widgets.drawing.spans import fit, wrap_to_rows

# Offer a hint if there is still no diagnosis this many batch intervals after the first page.
STUCK_BATCHES = 3
UNSCORED_NOTICE = "The last batch (marked ?) is not scored because this host was overloaded. It will be run again."
_DIALOG_ADVICE = {
    "mitigate": "Changes apply to the running service. Check the next batch for their effect.",
    "hint": "Hints cost points in this drill, but in a real incident you should ask for help early.",
    "resolve": "Confirm that the service has recovered before you resolve the incident.",
}


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    text, style = suggest_next_step(view, ui.of(DrillState))
    return fit(
        wrap_to_rows(text, width - 2, style, " ", lines_max=max(1, min(2, height))), width, height, ascii=ui.ascii
    )


def suggest_next_step(view: DrillView, state: DrillState) -> tuple[str, str]:
    """Return the suggestion and its style."""
    if view.is_comparing:
        return (
            "One more batch is running without your mitigations, for comparison. The debrief opens when it ends.",
            "text",
        )
    if state.dialog == "diagnose" and view.root_causes:
        return _diagnosis_advice(view, state), "text"
    if state.dialog:
        return _DIALOG_ADVICE[state.dialog], "text"
    if not view.pages:
        return _suggest_before_page(view)
    if view.acknowledged_s is None:
        return "You have been paged. Press a to acknowledge.", "bad"
    return _suggest_after_page(view)


def _diagnosis_advice(view: DrillView, state: DrillState) -> str:
    """Explain that a letter only selects a root cause and that enter submits it."""
    index = min(state.dialog_index, len(view.root_causes) - 1)
    letter = LETTERS[index]
    if index == view.diagnosis_index:
        return f"{letter} is your current diagnosis. Press another letter to change it. Only the last one is scored."
    return (
        f"{letter} is selected. Press enter to submit it. "
        "Only your last diagnosis is scored; the debrief shows the result."
    )


def _suggest_before_page(view: DrillView) -> tuple[str, str]:
    if not view.completed_batches:
        return "You are on call. The first batch is starting: study the baseline before you are paged.", "text"
    if view.completed_batches[-1].state == BatchState.UNSCORED:
        return UNSCORED_NOTICE, "text"
    return (
        "No alerts. Study the baseline: press tab to move between panes, or ← → to view another batch.",
        "text",
    )


def _suggest_after_page(view: DrillView) -> tuple[str, str]:
    """Choose a suggestion from the trainee's actions and the results of the batches since the page."""
    if view.recovered and view.resolve_requested:
        more = (
            " One more batch will then run without your mitigations, for comparison." if view.needs_comparison else ""
        )
        return f"The incident will be resolved if this batch is also clean.{more}", "good"
    if view.recovered:
        keys = "D to resolve" if view.diagnosis else "d to diagnose, then D to resolve"
        return f"The last two batches had no violations. Press {keys}.", "good"
    if view.completed_batches and view.completed_batches[-1].state == BatchState.UNSCORED:
        return UNSCORED_NOTICE, "text"
    trainee_changes = [change for change in view.changes if change.author == "trainee"]
    last = next((batch for batch in reversed(view.completed_batches) if batch.number >= view.pages[0].batch), None)
    if last is not None and last.state == BatchState.CLEAN and view.resolve_requested:
        return "One batch is clean. The incident will be resolved if the next batch is also clean.", "good"
    if last is not None and last.state == BatchState.CLEAN and trainee_changes:
        return "The last batch had no violations. Wait for a second clean batch to confirm recovery.", "good"
    if last is not None and last.state == BatchState.IMPACTED and not last.violations:
        return (
            f"No violations, but only {last.served:.0%} of requests were served. The service must also stay available.",
            "warn",
        )
    if trainee_changes and (last is None or trainee_changes[-1].effective_s > last.began_s):
        return "Mitigation submitted. Wait for the next batch to see its effect.", "text"
    if trainee_changes:
        return (
            "The incident continues: your change was not enough. "
            "Press m to try another mitigation; earlier changes stay in effect.",
            "warn",
        )
    if (
        not view.diagnosis
        and not view.hints
        and view.now_s - view.pages[0].at_s > STUCK_BATCHES * view.batch_interval_s
    ):
        return (
            f"The incident is ongoing. If you are stuck, press h for a hint (costs {view.hint_cost} points).",
            "text",
        )
    if not view.diagnosis and not view.pinned:
        return (
            "Compare this batch with the baseline. "
            "In METRICS, anomalies are marked ↑ or ↓; press enter on a metric to see its log lines.",
            "text",
        )
    if not view.diagnosis:
        return "Press d to diagnose the root cause (you can change it later), or m to mitigate.", "text"
    return "Press m to mitigate. Live settings apply immediately; other settings apply from the next batch.", "text"
