"""Formats the selected row or the visible events of a lab pane for the clipboard, without truncation."""

from cluster.commands import display_command
from cluster.telemetry.reducers.log_lines import display_tag
from cluster.telemetry.view import ClusterView
from tui.modes.lab.panes import inspector
from tui.modes.lab.panes.fault_selection import find_selected_fault
from tui.modes.lab.panes.log_groups import LineGroup
from tui.modes.lab.panes.log_lines import filtered_groups, selected_index
from tui.shell.input.copying import COPY_LINES_MAX, COPY_WIDTH
from tui.state import UiState
from tui.widgets.drawing.spans import format_clock, text_of, window_around


def format_selected_row(pane: str, view: ClusterView, ui: UiState) -> str:
    """Return the selected event, fault command or node details, or "" if nothing is selected."""
    match pane:
        case "story" | "events" | "journal":
            lines = filtered_groups(view, ui)
            return _format_event(lines[selected_index(lines, ui)], view) if lines else ""
        case "faultlist":
            fault = find_selected_fault(view, ui)
            return display_command(fault.start.text) if fault is not None else ""
    return text_of(inspector.rows(view, ui, COPY_WIDTH, COPY_LINES_MAX))


def format_events(view: ClusterView, ui: UiState, height: int) -> str:
    """Return up to `height` events around the selected one, one per line."""
    lines = filtered_groups(view, ui)
    return (
        "\n".join(
            _format_event(lines[index], view) for index in window_around(len(lines), selected_index(lines, ui), height)
        )
        if lines
        else ""
    )


def _format_event(group: LineGroup, view: ClusterView) -> str:
    zero_us = view.lab.at_us if view.lab is not None else 0
    hundredths = max(0, group.first_us - zero_us) // 10_000 % 10
    timestamp = f"{format_clock(group.first_us, zero_us)}{hundredths}"
    return f"{timestamp} {','.join(group.nodes) or '-'} {display_tag(group.kind)} {group.text}{group.repeat_suffix}"
