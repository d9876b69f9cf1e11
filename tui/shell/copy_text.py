"""What the row under the cursor stands for, in full: the text that `y` takes along.

Law 1: a row is often cut or folded to fit; what is copied never is.
"""

from __future__ import annotations

import shlex

from cluster.commands import display_command
from cluster.telemetry.view import ClusterView
from scenarios.records.outcome import variant_name
from tui.modes.debugger.panes import message, reasons
from tui.modes.debugger.view import DebugView
from tui.modes.drill.panes import log, root_cause
from tui.modes.drill.view import DrillView
from tui.modes.incidents.panes import details, differences
from tui.modes.incidents.view import IncidentView
from tui.modes.lab.panes import inspector
from tui.modes.lab.panes.faults import fault_list
from tui.modes.lab.panes.folding import Folded
from tui.modes.lab.panes.log_lines import chosen, shown
from tui.state import UiState
from tui.widgets.drawing.spans import clock, text_of, window_around

WIDTH = 100
LINES_MAX = 400


def text_of_lab_row(pane: str, view: ClusterView, ui: UiState) -> str:
    """An event's line, a fault as the command that repeats it, or all that is known of a node. "": there is nothing."""
    match pane:
        case "events" | "journal":
            lines = shown(view, ui)
            return _line(lines[chosen(lines, ui)], view) if lines else ""
        case "faultlist":
            fault = view.faults.get(fault_list.chosen(view, ui))
            return display_command(fault.fault.text) if fault is not None else ""
    return text_of(inspector.rows(view, ui, WIDTH, LINES_MAX))


def text_of_events(view: ClusterView, ui: UiState, height: int) -> str:
    """As many lines as stand in a pane of that height."""
    lines = shown(view, ui)
    return (
        "\n".join(_line(lines[place], view) for place in window_around(len(lines), chosen(lines, ui), height))
        if lines
        else ""
    )


def text_of_incident_row(pane: str, view: IncidentView, ui: UiState) -> str:
    """What differs between two runs, a toggle as it is set, the command that repeats a run, or the card of an incident."""
    if pane == "differences" and view.differences is not None:
        return text_of(differences.rows(view, ui, WIDTH, LINES_MAX))
    run = view.runs.get(ui.side)
    if ui.screen != "run":
        return text_of(details.rows(view, ui, WIDTH, LINES_MAX))
    if pane == "toggles" or run is None or run.opened is None:
        return f"{ui.toggle}={view.shown_settings(ui.side).get(ui.toggle, '')}" if ui.toggle else ""
    opened = run.opened
    variant = {toggle.name: getattr(toggle, opened.variant) for toggle in view.toggles}
    changed = [f"--set={name}={value}" for name, value in opened.toggles.items() if value != variant.get(name, value)]
    words = ["faultline", "run", opened.slug, "--variant", variant_name(opened.variant), *changed]
    return shlex.join([*words, "--seed", str(opened.seed), "--scale", f"{opened.scale:g}"])


def text_of_drill_row(view: DrillView, ui: UiState) -> str:
    """The chosen line of the log; afterwards what the drill was about."""
    if view.debrief is not None:
        return text_of(root_cause.rows(view, ui, WIDTH, LINES_MAX))
    line = log.line(view, ui)
    return f"{line.file} {line.text}" if line is not None else ""


def text_of_message(view: DebugView, ui: UiState) -> str:
    """The chosen message in full, and why it was taken."""
    return "\n".join(text_of(pane.rows(view, ui, WIDTH, LINES_MAX)) for pane in (message, reasons))


def _line(line: Folded, view: ClusterView) -> str:
    zero_us = view.lab.at_us if view.lab is not None else 0
    hundredths = max(0, line.first_us - zero_us) // 10_000 % 10
    return (
        f"{clock(line.first_us, zero_us)}{hundredths} {','.join(line.nodes) or '-'} {line.kind} {line.text}{line.tail}"
    )
