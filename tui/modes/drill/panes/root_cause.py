"""ROOT CAUSE, afterwards: the cause, what told it, the lesson, and what is left to do."""

from __future__ import annotations

from tui.modes.drill.panes.marks import scrolled
from tui.modes.drill.view import DrillView
from tui.state import Row, UiState
from tui.widgets.drawing.spans import fit, wrapped


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    """From where it was scrolled to."""
    told = view.debrief
    if told is None:
        return fit([((" No debrief available.", "dim"),)], width, height, ascii=ui.ascii)
    parts = [("Your summary  ", told.words, "accent")] if told.words else []
    parts += [
        ("Root cause    ", told.right, "good"),
        (
            "Diagnosis     ",
            "correct" if told.is_diagnosis_right else told.diagnosis or "none submitted",
            "good" if told.is_diagnosis_right else "warn",
        ),
    ]
    parts += [("Ruled out     ", told.why_not, "text")] if told.why_not and not told.is_diagnosis_right else []
    parts += [
        ("Key signal    ", told.told_by, "text"),
        ("Evidence      ", told.evidence, "text"),
        ("Lesson        ", told.lesson, "title"),
    ]
    parts += [("Remediation   ", told.to_repair, "warn")] if told.to_repair else []
    parts += [
        ("Action items  " if not i else "              ", action, "text") for i, action in enumerate(told.actions)
    ]
    lines = [row for lead, text, style in parts for row in wrapped(text, width - 2, style, f" {lead}", lines_max=12)]
    return fit(scrolled(ui, "lesson", lines, height), width, height, ascii=ui.ascii)
