"""Provides the text that the copy key puts on the clipboard on the incident screens. The text is never truncated."""

import shlex

from scenarios.records.outcome import variant_name
from tui.modes.incidents.panes import details, differences
from tui.modes.incidents.setting_values import displayed_values
from tui.modes.incidents.state import IncidentState
from tui.modes.incidents.view import IncidentView
from tui.shell.input.copying import COPY_LINES_MAX, COPY_WIDTH
from tui.state import UiState
from tui.widgets.drawing.spans import text_of


def format_focused_pane(pane: str, view: IncidentView, ui: UiState) -> str:
    """Return the text to copy while `pane` has the focus.

    - In the catalog: the details of the selected incident.
    - In the differences pane: the comparison of the broken and the fixed run.
    - In the settings pane, or before the selected run has started: the selected setting as NAME=VALUE.
    - Otherwise: the `faultline run` command with the selected run's settings, seed and time scale.
    """
    state = ui.mode_state(IncidentState)
    if pane == "differences" and view.differences is not None:
        return text_of(differences.rows(view, ui, COPY_WIDTH, COPY_LINES_MAX))
    run = view.runs.get(state.variant)
    if ui.screen != "run":
        return text_of(details.rows(view, ui, COPY_WIDTH, COPY_LINES_MAX))
    if pane == "incident_settings" or run is None or run.description is None:
        return (
            f"{state.setting}={displayed_values(view, state.variant).get(state.setting, '')}" if state.setting else ""
        )
    description = run.description
    defaults = {setting.name: setting.default_value(description.variant) for setting in view.settings}
    changed = [
        f"--set={name}={value}" for name, value in description.settings.items() if value != defaults.get(name, value)
    ]
    argv = ["faultline", "run", description.slug, "--variant", variant_name(description.variant), *changed]
    return shlex.join([*argv, "--seed", str(description.seed), "--scale", f"{description.scale:g}"])
