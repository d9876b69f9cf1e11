"""The debrief's ROOT CAUSE pane: the cause, its key signal, the lesson and the action items."""

from __future__ import annotations

from tui.modes.drill.panes.marks import scrolled
from tui.modes.drill.view import DrillView
from tui.state import Row, UiState
from tui.widgets.drawing.spans import fit, wrapped


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    debrief = view.debrief
    if debrief is None:
        return fit([((" No debrief available.", "dim"),)], width, height, ascii=ui.ascii)
    parts = [("Your summary  ", debrief.words, "accent")] if debrief.words else []
    parts += [
        ("Root cause    ", debrief.right, "good"),
        (
            "Diagnosis     ",
            "correct" if debrief.is_diagnosis_right else debrief.diagnosis or "none submitted",
            "good" if debrief.is_diagnosis_right else "warn",
        ),
    ]
    parts += [("Ruled out     ", debrief.why_not, "text")] if debrief.why_not and not debrief.is_diagnosis_right else []
    parts += [
        ("Key signal    ", debrief.told_by, "text"),
        ("Evidence      ", debrief.evidence, "text"),
        ("Lesson        ", debrief.lesson, "title"),
    ]
    parts += [("Remediation   ", debrief.to_repair, "warn")] if debrief.to_repair else []
    parts += [
        ("Action items  " if not i else "              ", action, "text") for i, action in enumerate(debrief.actions)
    ]
    lines = [row for lead, text, style in parts for row in wrapped(text, width - 2, style, f" {lead}", lines_max=12)]
    return fit(scrolled(ui, "lesson", lines, height), width, height, ascii=ui.ascii)
