"""The summary line on the debrief: the outcome, and the keys to press next."""

from cluster.text.phrases import format_count
from tui.modes.drill.debrief_view import Debrief
from tui.modes.drill.view import DrillView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit, wrap_to_rows

NEXT_KEYS_HINT = "Press W to write the post-mortem, or A to repeat the drill with a new seed."
PAST_DRILL_HINT = "Press W to write the post-mortem, or q to quit."
NEXT_DRILL_HINT = "Press A to start again or q to quit."


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    text, style = (
        describe_outcome(view.debrief)
        if view.debrief is not None
        else (f"The drill ended early: {view.failure}.", "warn")
    )
    keys_hint = NEXT_KEYS_HINT if view.can_repeat else PAST_DRILL_HINT
    return fit(
        wrap_to_rows(
            f"{text} {keys_hint if view.debrief is not None else NEXT_DRILL_HINT}",
            width - 2,
            style,
            " ",
            lines_max=max(1, min(2, height)),
        ),
        width,
        height,
        ascii=ui.ascii,
    )


def describe_outcome(debrief: Debrief) -> Span:
    """Return a sentence about the outcome of the drill, and its style."""
    if debrief.unscored_reason:
        return Span("This drill was not scored.", "warn")
    if debrief.servers is not None and (lost := debrief.servers.lost_by_trainee):
        return Span(f"Lost or not restored: {format_count(lost, 'acknowledged write')}.", "bad")
    if debrief.servers is not None and debrief.servers.harms:
        kinds = {"lost data": debrief.servers.has_lost_data, "opened access": debrief.servers.has_opened_access}
        harm = " and ".join(text for text, applies in kinds.items() if applies)
        return Span(f"Your response {harm}: see MITIGATIONS (z zooms).", "bad")
    if debrief.servers is not None and debrief.recovered and debrief.servers.is_damaged:
        return Span("Service recovered, but the cluster is damaged: see MITIGATIONS (z zooms).", "warn")
    if debrief.servers is not None and debrief.recovered and debrief.servers.is_cause_gone is False:
        return Span("Service recovered, but the cause is still present.", "warn")
    if debrief.recovered and debrief.is_diagnosis_correct:
        if debrief.servers is not None and debrief.servers.harm_doubts:
            return Span("Service recovered, but some data was not verified.", "warn")
        changes = debrief.review.lasting_changes
        if changes is not None and changes.needs_review:
            return Span(f"Service recovered; {changes.reservation}: see MITIGATIONS (z zooms).", "warn")
        return Span("Service recovered, root cause identified.", "good")
    if debrief.recovered and not debrief.diagnosis:
        return Span("Service recovered, but you submitted no diagnosis.", "warn")
    if debrief.recovered:
        return Span("Service recovered, but your diagnosis was incorrect.", "warn")
    return Span(
        (
            "Correct diagnosis, but no recovery was confirmed."
            if debrief.is_diagnosis_correct
            else "No recovery was confirmed."
        ),
        "warn",
    )
