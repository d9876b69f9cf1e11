"""The ROOT CAUSE pane of the debrief.

It shows the cause, the trainee's answer to the detail question, their pins, the diagnostic commands, the lesson and
the action items.
"""

from scenarios.drill.trainee.overview import format_severities
from tui.modes.drill.debrief_view import DetailReview
from tui.modes.drill.panes.rendering import visible_rows, wrap_whole
from tui.modes.drill.view import DrillView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    debrief = view.debrief
    if debrief is None:
        return fit([(Span(" No debrief available.", "dim"),)], width, height, ascii=ui.ascii)
    parts = [("Your summary  ", debrief.summary, "accent")] if debrief.summary else []
    parts += [
        ("Root cause    ", debrief.root_cause, "good"),
        (
            "Diagnosis     ",
            "correct" if debrief.is_diagnosis_correct else debrief.diagnosis or "none submitted",
            "good" if debrief.is_diagnosis_correct else "warn",
        ),
    ]
    parts += (
        [("Ruled out     ", debrief.counter_evidence, "text")]
        if debrief.counter_evidence and not debrief.is_diagnosis_correct
        else []
    )
    parts += _detail_parts(debrief.detail_review) if debrief.detail_review is not None else []
    if debrief.expected_severities:
        declared = f"declared SEV{debrief.severity}" if debrief.severity else "none declared"
        style = "good" if debrief.severity in debrief.expected_severities else "warn"
        parts.append(
            ("Severity      ", f"{declared}, expected {format_severities(debrief.expected_severities)}", style)
        )
    parts += [
        (
            f"{'' if index else 'Your pins':<12}{'✓' if pin.relevant else '✗'} ",
            f"{pin.target} {pin.text}".strip() + ("" if pin.relevant else " (not relevant)"),
            "good" if pin.relevant else "warn",
        )
        for index, pin in enumerate(debrief.pins)
    ]
    parts.append(("Key signal    ", debrief.key_signal, "text"))
    for index, diagnostic in enumerate(() if debrief.servers is None else debrief.servers.diagnostics):
        parts.append((f"{'' if index else 'To find it':<12}$ ", diagnostic.command, "accent"))
        parts.append(("              ", diagnostic.notice, "text"))
    parts += [
        ("Evidence      ", debrief.evidence, "text"),
        ("Lesson        ", debrief.lesson, "title"),
    ]
    parts += [
        ("Action items  " if not i else "              ", action, "text")
        for i, action in enumerate(debrief.action_items)
    ]
    lines = [row for lead, text, style in parts if text for row in wrap_whole(text, width - 2, style, f" {lead}")]
    return fit(visible_rows(ui, "root_cause", lines, height), width, height, ascii=ui.ascii)


def _detail_parts(detail: DetailReview) -> list[tuple[str, str, str]]:
    """List the detail question with its accepted answers, and the trainee's answer."""
    answer = f"{detail.answer} ({'correct' if detail.is_correct else 'incorrect'})" if detail.answer else "none given"
    return [
        ("Detail        ", detail.question, "text"),
        ("Right answer  ", detail.accepted_text, "good"),
        ("Your answer   ", answer, "good" if detail.is_correct else "warn"),
    ]
