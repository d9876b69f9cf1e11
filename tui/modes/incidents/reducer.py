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
    """With its side, process, toggle and editor among those of the runs, and with what the keys there can do."""
    state = ui.of(IncidentState)
    # The first panes of the run screen show the sides.
    side = SIDES[ui.pane - 1] if ui.screen == "run" and ui.pane <= len(SIDES) else state.side
    going = side in incidents.going
    asks = incidents.runs[side].asks if going and side in incidents.runs else ()
    processes = incidents.processes(side)
    # Between two runs there are no processes, and the choice stands. Until a first one works nobody knows whom it is about.
    begun = not going or side not in incidents.runs or incidents.runs[side].went_ns > 0
    process = state.process if state.process in processes or not processes else processes[0] if begun else ""
    asked = asks[0].target if asks else ""
    if asked != state.asks and asked in processes:
        process = asked
    editors = incidents.editors(side) if going else ()
    toggle = _chosen_toggle(state, incidents, side, going=going)
    return ui.changed(
        IncidentState,
        side=side,
        process=process,
        toggle=toggle.name if toggle is not None else "",
        turn=_next_toggle_value(toggle, incidents, side, going=going),
        editor=process if process in editors else next(iter(editors), ""),
        cold=not any(toggle.hot or not going for toggle in incidents.toggles),
        asks=asked,
        going=bool(incidents.going or incidents.waiting),
        untried=incidents.untried,
        calm=incidents.card is not None and incidents.card.built and not incidents.card.deeds,
    )


def _chosen_toggle(state: IncidentState, incidents: IncidentView, side: str, *, going: bool) -> Toggle | None:
    """The chosen one, unless it is gone, or the first of those that do something.

    So it is when a run begins in which others can be turned, and when one is over: unless it was tried in vain, what cures comes next.
    """
    begins = incidents.busy and not state.going
    ends = state.going and not incidents.busy
    cure = dict(setting.split("=", 1) for setting in incidents.card.cure) if incidents.card is not None else {}
    had = incidents.shown_settings(side)
    lacking = [name for name, value in cure.items() if had.get(name) != value]
    chosen = next((toggle for toggle in incidents.toggles if toggle.name == state.toggle), None)
    if chosen is not None:
        in_vain = begins and not chosen.hot and any(toggle.hot for toggle in incidents.toggles)
        turned = had.get(chosen.name) != getattr(chosen, side)
        if not (in_vain or (ends and (not turned or (lacking and chosen.name in cure)))):
            return chosen
    going = going or begins
    return min(
        incidents.toggles,
        key=lambda toggle: (
            going and not toggle.hot,
            toggle.name not in lacking,
            toggle.name not in cure,
            toggle.broken == toggle.canonical,
        ),
        default=None,
    )


def _next_toggle_value(toggle: Toggle | None, incidents: IncidentView, side: str, *, going: bool) -> tuple[str, ...]:
    """Return the labels for what `t` would do now, longest first; none if the setting cannot be changed."""
    if toggle is None or (going and not toggle.hot):
        return ()
    value = incidents.next_values(toggle, side)[0]
    return f"{toggle.name} → {value}", f"→ {value}", toggle.name
