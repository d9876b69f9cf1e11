"""Renders the dialogs of the on-call console.

In the dialogs, the trainee diagnoses the incident, mitigates it by changing a setting, requests a hint, sets the
severity and resolves the incident. Two more dialogs show an overview of the service and the trainee's evidence.

A diagnosis consists of a root cause, chosen from a list, and a *detail* that only the logs show, such as the affected
order. The trainee may add a free-text *summary*, and pin log lines as evidence.

Invariant: a dialog never reveals whether a diagnosis is correct or whether a mitigation will work.
"""

from scenarios.drill.trainee.overview import SEVERITIES
from scenarios.drill.trainee.trends import BatchState
from tui.modes.drill.panes import pins, service
from tui.modes.drill.panes.summary import describe_impact
from tui.modes.drill.state import DrillState
from tui.modes.drill.view import PINS_MIN, DrillView, ServiceSetting
from tui.state import Row, Span, UiState
from tui.widgets.drawing.blocks import block_at, render_visible_blocks
from tui.widgets.drawing.spans import count, fit, width_of, wrap_to_rows

CHOICE_LETTERS = "ABCDEFGH"
HINT_CONFIRMATION = (
    "The next hint costs {} points. It appears in the ALERTS pane and suggests where to look. "
    "Press enter to show it, or any other key to cancel."
)
DIALOG_TITLES = {
    "diagnose": "ROOT CAUSE",
    "mitigate": "MITIGATIONS",
    "hint": "HINT",
    "resolve": "RESOLVE INCIDENT",
    "severity": "SEVERITY",
    "service": "SERVICE",
    "pins": "EVIDENCE",
}


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the open dialog, or nothing if no dialog is open."""
    state = ui.mode_state(DrillState)
    above, options, below = _lay_out(view, state, width)
    listed = render_visible_blocks(options, _focus_index(state, options), height - len(above) - len(below))
    return fit([*above, *listed, *below], width, height, ascii=ui.ascii)


def item_at(view: DrillView, ui: UiState, width: int, height: int, line: int) -> int | None:
    """Return the index of the option in row `line`, or None."""
    state = ui.mode_state(DrillState)
    above, options, below = _lay_out(view, state, width)
    return block_at(options, _focus_index(state, options), height - len(above) - len(below), line - len(above))


def _focus_index(state: DrillState, options: list[list[Row]]) -> int:
    return max(0, min(state.dialog_index, len(options) - 1))


def _lay_out(view: DrillView, state: DrillState, width: int) -> tuple[list[Row], list[list[Row]], list[Row]]:
    """Return the rows above the dialog's options, the rows of each option, and the rows below them."""
    match state.dialog:
        case "diagnose":
            root_causes = [
                _diagnosis_rows(view, i, width, is_selected=i == state.dialog_index)
                for i in range(len(view.root_causes))
            ]
            return [], root_causes, _summary_and_evidence_rows(view, width)
        case "mitigate":
            settings = [
                _setting_rows(setting, view, state, width, is_selected=i == state.dialog_index)
                for i, setting in enumerate(view.settings)
            ]
            return [], settings, []
        case "hint":
            return [(), *wrap_to_rows(HINT_CONFIRMATION.format(view.hint_cost), width - 2, "text", " ")], [], []
        case "resolve":
            return _resolve_rows(view, width), [], []
        case "severity":
            return [()], _severity_rows(view, state, width), []
        case "service":
            return [], service.rows_per_paragraph(view, width), []
        case "pins":
            return [], pins.rows_per_pin(view, width, min(state.dialog_index, max(0, len(view.pins) - 1))), []
    return [], [], []


def _diagnosis_rows(view: DrillView, index: int, width: int, *, is_selected: bool) -> list[Row]:
    """Render the root cause at `index` in the list of choices."""
    root_cause = view.root_causes[index]
    is_submitted = index == view.diagnosis_index
    lead = f"{'▸' if is_selected else ' '}{CHOICE_LETTERS[index]} {'●' if is_submitted else ' '} "
    return wrap_to_rows(
        root_cause,
        width - 2,
        "title+selected" if is_selected else "accent" if is_submitted else "text",
        lead,
        "key",
        lines_max=3,
    )


def _summary_and_evidence_rows(view: DrillView, width: int) -> list[Row]:
    """Render the trainee's detail, summary and evidence, which are not selectable."""
    summary = wrap_to_rows(
        view.summary or "none (press w to write one for the post-mortem)",
        width - 2,
        "text" if view.summary else "dim",
        " Summary   ",
        lines_max=2,
    )
    detail: list[Row] = []
    if view.detail_question:
        answer = view.detail_answer or "none (press t to answer)"
        detail += wrap_to_rows(view.detail_question, width - 2, "text", " Detail    ")
        detail += wrap_to_rows(
            answer, width - 2, "accent" if view.detail_answer else "warn", " Answer    ", lines_max=2
        )
    evidence = _describe_pins(view) if view.pins else "none (press e on a log line to pin it)"
    return [(), *detail, *summary, (Span(" Evidence  ", "dim"), Span(evidence, "text" if view.pins else "dim"))]


def _describe_pins(view: DrillView) -> str:
    text = count(len(view.pins), "pin")
    return text if len(view.pins) >= PINS_MIN else f"{text}, but full points need {PINS_MIN}"


def _severity_rows(view: DrillView, state: DrillState, width: int) -> list[list[Row]]:
    lines = []
    for index, (severity, meaning) in enumerate(SEVERITIES.items()):
        is_selected = index == state.dialog_index
        lead = f"{'▸' if is_selected else ' '}SEV{severity} {'●' if severity == view.severity else ' '} "
        lines.append(
            wrap_to_rows(meaning, width - 2, "title+selected" if is_selected else "text", lead, "key", lines_max=6)
        )
    return lines


def _setting_rows(
    setting: ServiceSetting, view: DrillView, state: DrillState, width: int, *, is_selected: bool
) -> list[Row]:
    """Render a setting's values, with the current one marked, followed by its description."""
    highlight = "+selected" if is_selected else ""
    lines: list[list[Span]] = [
        [
            Span("▸" if is_selected else " ", "selected" if is_selected else ""),
            Span(setting.name, f"title{highlight}"),
            Span("  "),
        ]
    ]
    selected_value = (state.dialog_value or setting.current) if is_selected else ""
    parts: list[Row] = []
    for value in setting.values:
        is_current = value == setting.current
        text = f"[{value}]" if value == selected_value else f" {value} "
        style = "key" if value == selected_value else "text" if is_current else "dim"
        parts.append((Span(text, style), Span("● " if is_current else " ", "accent")))
    if not setting.current:
        parts.append((Span("  (current value unknown)", "dim"),))
    parts.append((_describe_delay(setting, view),))
    for part in parts:
        if width_of([*lines[-1], *part]) > width:
            lines.append([Span(" ")])
        lines[-1] += part
    return [*map(tuple, lines), *wrap_to_rows(" ".join(setting.help.split()), width - 2, "dim", "   ", lines_max=3)]


def _describe_delay(setting: ServiceSetting, view: DrillView) -> Span:
    if setting.duration_s:
        return Span(f"  takes {setting.duration_s:.0f} s", "dim")
    if setting.is_live and view.is_batch_running:
        return Span("  applies immediately", "warn")
    if view.next_batch_in_s < 1:
        return Span("  applies to the next requests", "dim")
    return Span(f"  applies in about {view.next_batch_in_s:.0f} s", "dim")


def _describe_ending(view: DrillView) -> str:
    """Say what follows if the trainee resolves the incident now."""
    if view.recovered:
        return "The recovery is confirmed, so the drill ends, after checking any recent change."
    if view.completed_batches and view.completed_batches[-1].state == BatchState.CLEAN and not view.is_measuring_impact:
        countdown = "" if view.wait is None else f", in {view.wait.duration}"
        return f"The drill ends once the recovery is confirmed{countdown}."
    return "The console does not show ✓ no impact yet, so the incident would stay open, and you would lose points."


def _resolve_rows(view: DrillView, width: int) -> list[Row]:
    """Render the resolve dialog: the state of the service, and the trainee's checklist."""
    steps = "resolve" if view.summary else "add an optional summary, then press enter again to resolve"
    explanation = f"Press enter to {steps}. {_describe_ending(view)}"
    if view.has_shell:
        explanation += " The score also depends on the cluster that you leave behind."
    checklist = [("Diagnosis", view.diagnosis, "d to diagnose")]
    if view.detail_question:
        checklist.append(("Detail", view.detail_answer, "d and t to answer"))
    checklist += [
        ("Evidence", _describe_pins(view) if view.pins else "", "e to pin a log line"),
        ("Severity", f"SEV{view.severity}" if view.severity else "", "s to set it"),
        ("Last update", view.last_update, "u to post one"),
    ]
    lines: list[Row] = [(), (Span(f" {'Service':<16}", "dim"), describe_impact(view) or Span(""))]
    for label, value, keys in checklist:
        text = value or f"none (press esc, then {keys})"
        lines += wrap_to_rows(text, width - 2, "text" if value else "warn", f" {label:<16}", lines_max=2)
    return [*lines, (), *wrap_to_rows(explanation, width - 2, "text", " ", lines_max=5)]
