"""The parts of the title bar that all modes share: the tabs and the WAITING badge."""

from __future__ import annotations

from tui.state import Span, UiState

LABELLED_WIDTH_MIN = 120  # in a title bar at least this wide, every tab has a label
_SPACED_WIDTH_MIN = 160  # in a title bar at least this wide, the tabs are two spaces apart instead of one


def tab_spans(ui: UiState, width: int = 0) -> list[Span]:
    """Return the tabs for a title bar of `width` cells. In a narrow one, only the current tab has a label."""
    labelled = width >= LABELLED_WIDTH_MIN
    spans: list[Span] = []
    for digit, label, names in ui.tabs:
        if ui.screen in names:
            spans += [("[", "heading"), (digit, "key"), (f" {label}]", "heading")]
        else:
            spans += [(digit, "key"), *([(f" {label}", "dim")] if labelled else [])]
        spans.append(("  " if width >= _SPACED_WIDTH_MIN else " ", ""))
    return [*spans, ("?", "key"), (" ", "")]


def waiting_badge(ui: UiState) -> list[Span]:
    """Return the badge for a background task that is waiting for the user: the task's label, then "WAITING"."""
    return [(f"{ui.waiting} WAITING", "badge.warn")]
