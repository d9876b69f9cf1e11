"""The parts of the title bar that all modes share: the tabs and the WAITING badge.

Invariant: a tab is never shown without its name. The rest of the title bar gets the space that the tabs leave.
"""

from collections.abc import Sequence

from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import clip, width_of

_GAP_WIDTH = 2  # between the title and the tabs, so that `2 faults` is not mistaken for a tab
# The layouts of the tabs, roomiest first: the text between a key and its name, the text between two tabs, and the
# number of cells that the layout must leave for the title.
_LAYOUTS = ((" ", "  ", 88), (" ", " ", 44), ("", " ", 24))


def _lay_out_tabs(ui: UiState, width: int) -> list[tuple[str, list[Span]]]:
    """Return the key and the spans of each tab. If the tabs do not all fit, return only the current one."""
    help_key: tuple[str, list[Span]] = ("question_mark", [Span(" "), Span("?", "key"), Span(" ")])
    tabs: list[tuple[str, list[Span]]] = []
    for inside, between, title_width_min in _LAYOUTS:
        tabs = []
        for key, label, screens in ui.tabs:
            gap: Span = Span(between if tabs else "")
            if ui.screen in screens:
                tabs.append((key, [gap, Span("[", "heading"), Span(key, "key"), Span(f"{inside}{label}]", "heading")]))
            else:
                tabs.append((key, [gap, Span(key, "key"), Span(f"{inside}{label}", "dim")]))
        if inside:
            tabs.append(help_key)
        if width - sum(width_of(spans) for _, spans in tabs) >= title_width_min:
            return tabs
    return [tab for tab, (_, _, screens) in zip(tabs, ui.tabs, strict=True) if ui.screen in screens]


def _tab_spans(ui: UiState, width: int) -> list[Span]:
    return [span for _, spans in _lay_out_tabs(ui, width) for span in spans]


def title_width(ui: UiState, width: int) -> int:
    """Return the number of cells that the tabs leave for the title, in a title bar of `width` cells."""
    return max(0, width - width_of(_tab_spans(ui, width)) - _GAP_WIDTH)


def with_tabs(title: Sequence[Span], ui: UiState, width: int) -> Row:
    """Return a title bar with `title` on the left and the tabs on the right."""
    left = clip(title, title_width(ui, width))
    tabs = _tab_spans(ui, width)
    return (*left, Span(" " * (width - width_of(left) - width_of(tabs))), *tabs)


def tab_key_at(ui: UiState, width: int, column: int) -> str:
    """Return the key of the tab at `column` of the title bar, or "" if there is none."""
    start = width
    for key, spans in reversed(_lay_out_tabs(ui, width)):
        start -= width_of(spans)
        if column >= start:
            return key
    return ""


def waiting_badge(ui: UiState) -> list[Span]:
    """Return the badge for a background task that is waiting for the user: the task's label, then "WAITING"."""
    return [Span(f"{ui.waiting} WAITING", "badge.warn")]
