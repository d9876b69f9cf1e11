"""The full text of the selected row, for the clipboard. A pane may truncate the row; the copy never does."""

from __future__ import annotations

import shlex

from scenarios.records.outcome import variant_name
from tui.modes.incidents.panes import details, differences
from tui.modes.incidents.state import IncidentState
from tui.modes.incidents.view import IncidentView
from tui.shell.copying import COPY_LINES_MAX, COPY_WIDTH
from tui.state import UiState
from tui.widgets.drawing.spans import text_of


def text_of_incident_row(pane: str, view: IncidentView, ui: UiState) -> str:
    """Return the comparison, the selected setting, the command that repeats the run, or the incident details."""
    state = ui.of(IncidentState)
    if pane == "differences" and view.differences is not None:
        return text_of(differences.rows(view, ui, COPY_WIDTH, COPY_LINES_MAX))
    run = view.runs.get(state.side)
    if ui.screen != "run":
        return text_of(details.rows(view, ui, COPY_WIDTH, COPY_LINES_MAX))
    if pane == "toggles" or run is None or run.opened is None:
        return f"{state.toggle}={view.shown_settings(state.side).get(state.toggle, '')}" if state.toggle else ""
    opened = run.opened
    variant = {toggle.name: getattr(toggle, opened.variant) for toggle in view.toggles}
    changed = [f"--set={name}={value}" for name, value in opened.toggles.items() if value != variant.get(name, value)]
    argv = ["faultline", "run", opened.slug, "--variant", variant_name(opened.variant), *changed]
    return shlex.join([*argv, "--seed", str(opened.seed), "--scale", f"{opened.scale:g}"])
