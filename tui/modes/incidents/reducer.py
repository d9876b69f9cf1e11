"""Updates the user's selection on the incident screens, with pure functions.

`IncidentView` holds an incident and its runs, and `IncidentState` holds what the user has selected in it. When the view
changes, the selection is adjusted. For example, if the selected process no longer exists, another one is selected.

The screen that shows the runs has one pane for each variant. Focusing a pane selects its variant.
"""

from msgspec.structs import replace

from tui.modes.incidents.details import SettingInfo
from tui.modes.incidents.setting_values import displayed_values, value_cycle
from tui.modes.incidents.state import BROKEN, DIFFERENCES_PANE, PANE_BY_VARIANT, VARIANT_BY_PANE, IncidentState
from tui.modes.incidents.view import IncidentView
from tui.shell.reducer import ModeChange
from tui.state import UiState


class SelectionChanged(ModeChange, frozen=True):
    """Sets the `IncidentState` field named `field` to `value`."""

    field: str
    value: str | int

    def apply(self, ui: UiState) -> UiState:
        return ui.with_mode_fields(IncidentState, **{self.field: self.value})


class VariantChosen(ModeChange, frozen=True):
    """Selects the broken or the fixed variant."""

    variant: str

    def apply(self, ui: UiState) -> UiState:
        ui = ui.with_mode_fields(IncidentState, variant=self.variant)
        if ui.screen == "run" and ui.pane in VARIANT_BY_PANE:
            # A variant's pane has the focus, so move the focus to the pane of the newly selected variant.
            return replace(ui, pane=PANE_BY_VARIANT[self.variant])
        return ui


def apply_view_change(ui: UiState, old: IncidentView, new: IncidentView) -> UiState:
    """Update the focus and the title bar after the view has changed from `old` to `new`."""
    # When the comparison of the two runs becomes available, the focus moves to it from either variant's pane.
    if old.differences is None and new.differences is not None and ui.screen == "run" and ui.pane in VARIANT_BY_PANE:
        # Fixes are tried on the broken variant, whichever variant ran last.
        ui = replace(ui, pane=DIFFERENCES_PANE).with_mode_fields(IncidentState, variant=BROKEN)
    # While a run waits for the user to choose a fault, the title bar shows the incident's number as a badge.
    running = new.running_view
    waiting = (
        running.incident.short_name
        if running is not None and running.incident is not None and running.awaits_input
        else ""
    )
    return ui if waiting == ui.waiting else replace(ui, waiting=waiting)


def reconcile_selection(ui: UiState, view: IncidentView) -> UiState:
    """Replace selections that no longer exist in `view`.

    Also update the `IncidentState` fields that are derived from `view`, such as whether a run is in progress.
    """
    state = ui.mode_state(IncidentState)
    variant = VARIANT_BY_PANE.get(ui.pane, state.variant) if ui.screen == "run" else state.variant
    is_running = variant in view.running_variants
    offers = view.runs[variant].pending_faults if is_running and variant in view.runs else ()
    processes = view.process_names(variant)
    # Keep the selection between runs, when there are no processes. Pick a default only once the workload has started.
    has_started = not is_running or variant not in view.runs or view.runs[variant].workload_start_ns > 0
    process = state.process if state.process in processes or not processes else processes[0] if has_started else ""
    offer_target = offers[0].target if offers else ""
    if offer_target != state.prompt_target and offer_target in processes:
        process = offer_target
    editors = view.editor_names(variant) if is_running else ()
    setting = _selected_setting(state, view, variant, is_running=is_running)
    return ui.with_mode_fields(
        IncidentState,
        variant=variant,
        process=process,
        setting=setting.name if setting is not None else "",
        setting_key_labels=_setting_key_labels(setting, view, variant, is_running=is_running),
        editor=process if process in editors else next(iter(editors), ""),
        settings_locked=not any(setting.is_live or not is_running for setting in view.settings),
        prompt_target=offer_target,
        is_busy=bool(view.running_variants or view.queued_variants),
        has_no_runs=view.has_no_runs,
        has_no_faults=view.incident is not None and view.incident.implemented and not view.incident.fault_kinds,
    )


def _selected_setting(
    state: IncidentState, view: IncidentView, variant: str, *, is_running: bool
) -> SettingInfo | None:
    """Return the setting to select, or None if the incident has no settings.

    The user's selection is normally kept. When a run starts, it can move to a setting that is changeable during the
    run. When a run ends, it can move to a setting that the incident's minimal fix needs.
    """
    run_starts = view.is_busy and not state.is_busy
    run_ends = state.is_busy and not view.is_busy
    fix = (
        dict(assignment.split("=", 1) for assignment in view.incident.minimal_fix) if view.incident is not None else {}
    )
    values = displayed_values(view, variant)
    missing = [name for name, value in fix.items() if values.get(name) != value]
    selected = next((setting for setting in view.settings if setting.name == state.setting), None)
    if selected is not None:
        not_live = run_starts and not selected.is_live and any(setting.is_live for setting in view.settings)
        modified = values.get(selected.name) != selected.default_value(variant)
        # Give up the selection if a run starts and only other settings can change during it. Also give it up if a run
        # ends and either used the setting's default value, or lacked part of the minimal fix to which the setting
        # belongs.
        if not (not_live or (run_ends and (not modified or (missing and selected.name in fix)))):
            return selected
    is_running = is_running or run_starts
    # Prefer, in this order, a setting that can change during the active run, that the displayed run lacked for the
    # minimal fix, that belongs to the minimal fix, and that differs between the variants.
    return min(
        view.settings,
        key=lambda setting: (
            is_running and not setting.is_live,
            setting.name not in missing,
            setting.name not in fix,
            setting.broken_value == setting.fixed_value,
        ),
        default=None,
    )


def _setting_key_labels(
    setting: SettingInfo | None, view: IncidentView, variant: str, *, is_running: bool
) -> tuple[str, ...]:
    """Return the footer labels of the `t` key, which changes the selected setting, from longest to shortest.

    The result is empty if the setting cannot be changed now.
    """
    if setting is None or (is_running and not setting.is_live):
        return ()
    value = value_cycle(view, setting, variant)[0]
    return f"{setting.name} → {value}", f"→ {value}", setting.name
