"""Builders for UI states, stores and keyboards with the built-in modes."""

from typing import Any

from msgspec.structs import replace

from cluster.lab.session.idle import IdleSession
from cluster.telemetry.view import ClusterView
from tui.modes.incidents.mode import IncidentsMode
from tui.modes.incidents.state import IncidentState
from tui.modes.incidents.view import IncidentView
from tui.modes.lab.state import LabState
from tui.modes.registry import load_modes
from tui.shell.action import Action
from tui.shell.controller import Context
from tui.shell.mode import Mode
from tui.shell.store import Store
from tui.state import ModeState, UiState

MODES = load_modes()
# The screen that each digit opens.
SCREENS = {tab.key: tab.screens[0] for tab in MODES.tabs}
_OWNERS = {field: kind for kind in (LabState, IncidentState) for field in kind.__struct_fields__}


def with_fields(ui: UiState, *records: ModeState | None, **fields: Any) -> UiState:
    """Set whole records, and fields of the shell, `LabState` and `IncidentState` by name."""
    for record in filter(None, records):
        ui = ui.with_mode_state(record)
    for name, value in fields.items():
        ui = ui.with_mode_fields(_OWNERS[name], **{name: value}) if name in _OWNERS else replace(ui, **{name: value})
    return ui


def ui_state(*records: ModeState | None, **fields: Any) -> UiState:
    """Build a UI state with the built-in tabs. See `with_fields`."""
    return with_fields(UiState(tabs=MODES.tabs), *records, **fields)


def build_context(store: Store, dashboard: Any = None, *modes: Mode[Any], session: Any = None) -> Context:
    """Build a context without controllers. `modes` replace the built-in ones."""
    return Context(store, dashboard, session or IdleSession(), load_modes(*modes))


def running_context(
    view: ClusterView, ui: UiState, *modes: Mode[Any], seat: str = "", incidents: IncidentView | None = None
) -> Context:
    """Build a context with its initial controllers and no dashboard."""
    context = build_context(Store(view, ui, seat), None, *modes)
    if incidents is not None:
        context.store.set_mode_view(incidents)
        context.controller_for_class(IncidentsMode)
    context.create_initial_controllers()
    return context


def keys_in_scope(ui: UiState) -> list[Action]:
    """Return the actions that exist now, including those whose keys another action overrides."""
    scopes = MODES.current(ui).scopes(ui)
    return [action for action in MODES.actions if action.is_offered(ui, scopes)]
