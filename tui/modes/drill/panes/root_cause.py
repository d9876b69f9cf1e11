"""The debrief's ROOT CAUSE pane: the cause, the observation that identifies it, the lesson and the action items."""

from __future__ import annotations

from tui.modes.drill.panes.rendering import scrolled
from tui.modes.drill.view import DrillView
from tui.state import Row, UiState
from tui.widgets.drawing.spans import fit, wrap_to_rows


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    debrief = view.debrief
    if debrief is None:
        return fit([((" No debrief available.", "dim"),)], width, height, ascii=ui.ascii)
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
        [("Ruled out     ", debrief.ruled_out_by, "text")]
        if debrief.ruled_out_by and not debrief.is_diagnosis_correct
        else []
    )
    parts += [
        ("Key signal    ", debrief.key_signal, "text"),
        ("Evidence      ", debrief.evidence, "text"),
        ("Lesson        ", debrief.lesson, "title"),
    ]
    parts += [("Remediation   ", debrief.remediation, "warn")] if debrief.remediation else []
    parts += [
        ("Action items  " if not i else "              ", action, "text")
        for i, action in enumerate(debrief.action_items)
    ]
    lines = [
        row for lead, text, style in parts for row in wrap_to_rows(text, width - 2, style, f" {lead}", lines_max=12)
    ]
    return fit(scrolled(ui, "root_cause", lines, height), width, height, ascii=ui.ascii)
