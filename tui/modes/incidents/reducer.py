"""Pure changes to the UI state of the incidents mode. A selection that no longer exists moves to one that does."""

from __future__ import annotations

from msgspec.structs import replace

from tui.modes.incidents.state import IncidentState
from tui.modes.incidents.view import COMPARISON_PANE, SIDES, IncidentView, Toggle
from tui.shell.reducer import ModeChange
from tui.state import UiState


class IncidentItemChosen(ModeChange, frozen=True):
    """Sets the "slug", "side", "process", "toggle" or "finding" field. If a side's pane is focused, focus follows."""

    what: str
    value: str | int

    def apply(self, ui: UiState) -> UiState:
        ui = ui.changed(IncidentState, **{self.what: self.value})
        if self.what == "side" and ui.screen == "run" and ui.pane <= len(SIDES):
            return replace(ui, pane=1 + SIDES.index(ui.of(IncidentState).side))
        return ui


def after_new_view(ui: UiState, old: IncidentView, new: IncidentView) -> UiState:
    """Focus the comparison when it becomes available, and show a badge while a manual run waits for input."""
    if old.differences is None and new.differences is not None and ui.screen == "run" and ui.pane <= len(SIDES):
        # Fixes are tried on the broken side, whichever side ran last.
        ui = replace(ui, pane=COMPARISON_PANE).changed(IncidentState, side="broken")
    running = new.running
    waiting = f"{running.card.n:02}" if running is not None and running.card is not None and running.asks else ""
    return ui if waiting == ui.waiting else replace(ui, waiting=waiting)


def with_existing_run_choices(ui: UiState, incidents: IncidentView) -> UiState:
    """Return the UI state with valid selections and with the facts that the keys and footer depend on."""
    state = ui.of(IncidentState)
    # The first panes of the run screen show the sides.
    side = SIDES[ui.pane - 1] if ui.screen == "run" and ui.pane <= len(SIDES) else state.side
    going = side in incidents.going
    offers = incidents.runs[side].asks if going and side in incidents.runs else ()
    processes = incidents.processes(side)
    # Keep the selection between runs, when there are no processes. Pick a default only once the workload has started.
    has_started = not going or side not in incidents.runs or incidents.runs[side].went_ns > 0
    process = state.process if state.process in processes or not processes else processes[0] if has_started else ""
    offer_target = offers[0].target if offers else ""
    if offer_target != state.asks and offer_target in processes:
        process = offer_target
    editors = incidents.editors(side) if going else ()
    toggle = _selected_setting(state, incidents, side, going=going)
    return ui.changed(
        IncidentState,
        side=side,
        process=process,
        toggle=toggle.name if toggle is not None else "",
        turn=_setting_key_labels(toggle, incidents, side, going=going),
        editor=process if process in editors else next(iter(editors), ""),
        cold=not any(toggle.hot or not going for toggle in incidents.toggles),
        asks=offer_target,
        going=bool(incidents.going or incidents.waiting),
        untried=incidents.untried,
        calm=incidents.card is not None and incidents.card.built and not incidents.card.deeds,
    )


def _selected_setting(state: IncidentState, incidents: IncidentView, side: str, *, going: bool) -> Toggle | None:
    """Keep the selected setting, or pick the most useful one if the selection is missing or no longer useful.

    When a run starts, a live setting replaces one that is not live. When a run ends, the selection moves to the missing
    part of the minimal fix, unless the user was trying an unrelated setting or the fix is complete.
    """
    run_starts = incidents.busy and not state.going
    run_ends = state.going and not incidents.busy
    fix = dict(setting.split("=", 1) for setting in incidents.card.cure) if incidents.card is not None else {}
    shown = incidents.shown_settings(side)
    missing = [name for name, value in fix.items() if shown.get(name) != value]
    chosen = next((toggle for toggle in incidents.toggles if toggle.name == state.toggle), None)
    if chosen is not None:
        not_live = run_starts and not chosen.hot and any(toggle.hot for toggle in incidents.toggles)
        modified = shown.get(chosen.name) != getattr(chosen, side)
        if not (not_live or (run_ends and (not modified or (missing and chosen.name in fix)))):
            return chosen
    going = going or run_starts
    return min(
        incidents.toggles,
        key=lambda toggle: (
            going and not toggle.hot,
            toggle.name not in missing,
            toggle.name not in fix,
            toggle.broken == toggle.canonical,
        ),
        default=None,
    )


def _setting_key_labels(toggle: Toggle | None, incidents: IncidentView, side: str, *, going: bool) -> tuple[str, ...]:
    """Return the labels for what `t` would do now, longest first; none if the setting cannot be changed."""
    if toggle is None or (going and not toggle.hot):
        return ()
    value = incidents.next_values(toggle, side)[0]
    return f"{toggle.name} → {value}", f"→ {value}", toggle.name
