"""Handles the presenter's keys in a demo.

`RunSwitcher` supplies an incident's broken and fixed runs, live or recorded.

Invariants:
- Both runs are set up while the question is shown. A run's workload starts when the presenter reaches its step.
- Going back shows an earlier step without affecting a run.
- Keys that discard a run are capital letters, such as `A` (restart).
- If a live run is too slow or has an unexpected verdict, the demo announces a switch to a recording, if there is one.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from functools import partial

from msgspec.structs import replace

from tui.modes.demo.runs import DemoRuns, RunSwitcher
from tui.modes.demo.state import DemoState
from tui.modes.demo.stepping import RunStepper
from tui.modes.demo.watchdog import LiveRunWatchdog
from tui.modes.incidents.reducer import reconcile_selection
from tui.modes.incidents.state import VARIANTS
from tui.modes.incidents.view import IncidentView
from tui.shell import reducer as r
from tui.shell.action import Action
from tui.shell.controller import Context, Controller
from tui.state import UiState

CLOCK_INTERVAL_S = 1.0


class DemoController(Controller):
    """Handles the demo's actions. Call `enter()` once before `do()`."""

    def __init__(self, context: Context, runs: DemoRuns) -> None:
        super().__init__(context)
        self._switcher = RunSwitcher(self._store, self._dashboard, runs)
        self._watchdog = LiveRunWatchdog()
        stepper = RunStepper(self._store, self._dashboard)
        self._handlers: dict[str, Callable[[], None]] = {
            "next-step": self._advance,
            "agenda-select": self._advance,
            "agenda": partial(self._move_agenda_cursor, 0),
            "agenda-up": lambda: None,
            "agenda-down": lambda: None,
            "previous-step": partial(self._move_steps, -1),
            "run-forward": partial(stepper.step, 1),
            "run-back": partial(stepper.step, -1),
            "freeze-runs": partial(self._set_frozen, frozen=True),
            "next-incident": partial(self._go_to_incident, 1),
            "previous-incident": partial(self._go_to_incident, -1),
            "restart-incident": partial(self._go_to_incident, 0),
            "recorded": self._switcher.switch_to_recording,
            "quit-demo": self._quit,
        }

    @property
    def _state(self) -> DemoState:
        return self._store.ui.mode_state(DemoState)

    def reconcile(self, before: UiState, ui: UiState) -> UiState:
        """Keep the incident selection valid, because the demo's main pane reuses the incident panes."""
        return reconcile_selection(ui, self._store.mode_view(IncidentView)) if ui.screen == "demo" else ui

    def enter(self) -> None:
        """Show the first question and start the clock."""
        self._go_to_incident(0)
        self._dashboard.run_in_background(self._run_clock(), "clock")

    def run_action(self, action: Action, key: str = "") -> None:
        """Handle an action. Any unrelated key cancels a pending quit confirmation or closes the agenda."""
        if self._state.agenda_cursor >= 0:
            self._handle_agenda_action(action.name)
            return
        if action.name != "quit-demo" and self._state.quit_pending:
            self._set_state(replace(self._state, quit_pending=False))
        if self._state.is_frozen and action.name not in ("run-forward", "run-back"):
            self._set_frozen(frozen=False)
            if action.name == "freeze-runs":
                return
        self._handlers[action.name]()

    def _set_state(self, demo: DemoState) -> None:
        self._store.dispatch(r.StateChanged(demo))

    async def _run_clock(self) -> None:
        """Advance the demo's clocks and check the current run, once per second."""
        while True:
            await asyncio.sleep(CLOCK_INTERVAL_S)
            self._set_state(
                replace(self._state, remaining_s=self._state.remaining_s - 1, elapsed_s=self._state.elapsed_s + 1)
            )
            self.replace_failing_run()

    def replace_failing_run(self) -> None:
        """Switch to a recording if the current run would take too long, fails to start or has the wrong verdict."""
        if problem := self._watchdog.find_problem(self._store.mode_view(IncidentView), self._state):
            self._switcher.fall_back_to_recording(problem)

    # ---- steps ------------------------------------------------------------------------------------------------------

    def _advance(self) -> None:
        if self._state.step == DemoState.STEPS[-1]:
            self._go_to_incident(1)
        else:
            self._move_steps(1)

    def _move_steps(self, offset: int) -> None:
        index = DemoState.STEPS.index(self._state.step) + offset
        if index >= 0:
            self._set_state(replace(self._state, step=DemoState.STEPS[index], moment=None))
            if offset > 0 and self._state.step in VARIANTS:
                self._switcher.start_variant(self._state.step)

    def _set_frozen(self, *, frozen: bool) -> None:
        if frozen and not any(run.phase == "running" for run in self._store.mode_view(IncidentView).runs.values()):
            return  # nothing to freeze
        self._set_state(replace(self._state, is_frozen=frozen))
        self._switcher.set_frozen(frozen=frozen)

    # ---- agenda -----------------------------------------------------------------------------------------------------

    def _move_agenda_cursor(self, offset: int) -> None:
        """Open the agenda if it is closed, or else move its cursor by `offset` entries."""
        demo = self._state
        selected = demo.agenda_index if demo.agenda_cursor < 0 else demo.agenda_cursor + offset
        self._set_state(replace(demo, agenda_cursor=max(0, min(selected, len(demo.slugs) - 1))))

    def _handle_agenda_action(self, name: str) -> None:
        """Move the agenda's cursor, or close the agenda and go to the selected incident if the key was enter."""
        if name in ("agenda-up", "agenda-down"):
            self._move_agenda_cursor(-1 if name == "agenda-up" else 1)
            return
        selected = self._state.agenda_cursor
        self._set_state(replace(self._state, agenda_cursor=-1))
        if name == "agenda-select" and selected != self._state.agenda_index:
            self._go_to_incident(selected - self._state.agenda_index)

    # ---- incidents --------------------------------------------------------------------------------------------------

    def _go_to_incident(self, offset: int) -> None:
        """Start the incident `offset` positions from the current one. 0 restarts the current incident."""
        demo = self._state
        if not 0 <= demo.agenda_index + offset < len(demo.slugs):
            self._dashboard.show_toast(
                "this is the last incident: press q to quit" if offset > 0 else "this is the first incident"
            )
            return
        self._set_state(
            replace(
                demo,
                agenda_index=demo.agenda_index + offset,
                step=DemoState.STEPS[0],
                remaining_s=demo.incident_duration_s,
                quit_pending=False,
            )
        )
        self._switcher.switch_to_current_incident()

    def _quit(self) -> None:
        """Quit after confirmation: the shell's quit dialog if a run is active, or else a second key press."""
        if (
            self._state.quit_pending
            or self._store.mode_view(IncidentView).running_variants
            or self._store.mode_view(IncidentView).queued_variants
        ):
            self._dashboard.request_quit()
        else:
            self._set_state(replace(self._state, quit_pending=True))
