"""The STDERR pane: the newest stderr lines of the selected node that match the filter."""

from cluster.core.types import Micros
from cluster.telemetry.event_types.traffic import StderrLine
from cluster.telemetry.view import ClusterView
from tui.modes.lab.state import LabState
from tui.modes.own.state import ScrollState
from tui.modes.own.view import find_server
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit, format_clock

_TIME_WIDTH = 9


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    lines = visible_lines(view, ui)
    if not lines:
        empty = "has not logged anything" if view.servers else "has not written to stderr"
        server = find_server(view, ui.mode_state(LabState).selected_node)
        if server and server.is_attached:
            empty = "was already running, so its log is not available"
        text = (
            f"no lines match {ui.shown_filter!r}"
            if ui.filter
            else f"{view.name_of(ui.mode_state(LabState).selected_node)} {empty}"
        )
        return fit([(Span(f" {text}", "dim"),)], width, height)
    zero_us = view.lab.at_us if view.lab else 0
    shown = [row for line in lines[-height:] for row in line_rows(line, zero_us, width)]
    return fit(shown[-height:], width, height)


def matching_lines(view: ClusterView, ui: UiState) -> list[StderrLine]:
    """Return the selected node's lines that contain every filter word.

    While the pane is scrolled up, lines that arrived after the user began to scroll are left out.
    """
    words = ui.filter.lower().split()
    until_us = ui.mode_state(ScrollState).stderr_until_us
    return [
        line
        for line in view.traffic.stderr.get(ui.mode_state(LabState).selected_node, ())
        if (not until_us or line.at_us <= until_us) and all(word in line.text.lower() for word in words)
    ]


def visible_lines(view: ClusterView, ui: UiState) -> list[StderrLine]:
    """Return the matching lines up to the scroll position."""
    lines = matching_lines(view, ui)
    return lines[: max(1, len(lines) - ui.mode_state(ScrollState).stderr_scroll)]


def line_rows(line: StderrLine, lab_start_us: Micros, width: int) -> list[Row]:
    """Render a stderr line as its timestamp, relative to `lab_start_us`, followed by its text wrapped to `width`.

    Spaces are kept, because stack traces depend on their indentation.
    """
    text = line.text.expandtabs(4)
    cells = max(1, width - _TIME_WIDTH)
    time = f" {format_clock(line.at_us, lab_start_us)} "
    return [
        (Span(" " * _TIME_WIDTH if start else time, "axis"), Span(text[start : start + cells], "text"))
        for start in range(0, max(1, len(text)), cells)
    ]
