"""The status row above the footer of the incident screens: what the keys act on, and the user's last action."""

from scenarios.records.outcome import variant_name
from tui.modes.incidents.panes.run_status import describe_proxy_ends
from tui.modes.incidents.state import BROKEN, PICTURE_PANE, IncidentState
from tui.modes.incidents.view import IncidentView
from tui.shell.painting.footer import LAST_COMMAND_LABEL
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import clip, width_of


def incident_status_rows(view: IncidentView, ui: UiState, width: int) -> list[Row]:
    """Render the status row, such as `target w1, broken run   setting fencing   last pause w1`.

    In this example, the keys act on the process w1 in the run without the fix, and on the setting `fencing`. The user's
    last action was `pause w1`.
    """
    state = ui.mode_state(IncidentState)
    spans: list[Span] = [Span(" ")]
    if ui.screen == "run":
        run = view.runs.get(state.variant)
        between = (
            describe_proxy_ends(run.processes[state.process])
            if run is not None and state.process in run.processes
            else ""
        )
        if state.process:
            spans += [
                Span("target ", "dim"),
                Span(state.process, "text"),
                Span(f" (proxy between {between})" if between else "", "dim"),
                Span(", ", "dim"),
            ]
        spans.append(Span(f"{variant_name(state.variant)} run", "dim"))
        if ui.pane == PICTURE_PANE and not ui.status:  # a narrow footer has no room for the key to the other picture
            key, other = ("→", "fixed") if state.variant == BROKEN else ("←", "broken")
            spans += [Span(" (", "dim"), Span(key, "key"), Span(f" {other})", "dim")]
        short = ui.status.shortest
        setting_spans: list[Span] = [Span("   setting ", "dim"), Span(state.setting or "–", "text")]
        # Omit the setting if the last action needs the space. The footer's label for the t key also names it.
        if not short or width_of([*spans, *setting_spans]) + len(f"{LAST_COMMAND_LABEL}{short}") <= width:
            spans += setting_spans
    else:
        spans += [Span("incident ", "dim"), Span(state.slug or "–", "text")]
    if not ui.armed:
        spans += [Span("   "), Span("disarmed (! to arm)", "warn")]
    if ui.status:
        free_width = width - width_of(spans) - len(LAST_COMMAND_LABEL)
        spans += [Span(LAST_COMMAND_LABEL, "dim"), Span(ui.status.fitted(free_width), "text")]
    return [clip(tuple(spans), width)]
