"""Handles the presenter's keys in a demo.

`RunSwitcher` supplies an incident's broken and fixed runs, live or recorded.

Invariants:
- Both runs are set up while the question is shown. A run's workload starts when the presenter reaches its step.
- Going back shows an earlier step without affecting a run.
- Keys that discard the broken or the fixed run are capital letters, such as `A` (restart).
- The trial of a wrong fix ends when it leaves the screen.
- If a live run is too slow or has an unexpected verdict, the demo announces a switch to a recording, if there is one.
"""

import asyncio
from collections.abc import Callable
from functools import partial

from msgspec.structs import replace

from tui.modes.demo.runs import DemoRuns, RunSwitcher
from tui.modes.demo.state import DemoState
from tui.modes.demo.stepping import RunStepper
from tui.modes.demo.trial import TrialRunner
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
        self._trials = TrialRunner(self._store, self._dashboard, runs)
        self._watchdog = LiveRunWatchdog()
        stepper = RunStepper(self._store, self._dashboard)
        self._handlers: dict[str, Callable[[], None]] = {
            "next-step": self._advance,
            "agenda-select": self._advance,
            "agenda": partial(self._move_agenda_cursor, 0),
            "agenda-up": lambda: None,
            "agenda-down": lambda: None,
            "previous-step": self._go_back,
            "run-fix": self._run_chosen_fix,
            "run-forward": partial(stepper.step, 1),
            "run-back": partial(stepper.step, -1),
            "freeze-runs": partial(self._set_frozen, frozen=True),
            "next-incident": partial(self._go_to_incident, 1),
            "previous-incident": partial(self._go_to_incident, -1),
            "restart-incident": partial(self._go_to_incident, 0),
            "recorded": self._switch_to_recording,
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
        if action.name in ("choose-fix", "run-fix") and self._state.step != "remedies":
            self._dashboard.show_toast("this key works on the list of possible fixes, after the broken run")
            return
        if self._state.is_frozen and action.name not in ("run-forward", "run-back"):
            self._set_frozen(frozen=False)
            if action.name == "freeze-runs":
                return
        if action.name == "choose-fix":
            self._choose_fix(action, key)
        else:
            self._handlers[action.name]()

    async def close(self) -> None:
        await self._trials.close()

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

    def _switch_to_recording(self) -> None:
        self._trials.stop()
        self._switcher.switch_to_recording()

    # ---- steps ------------------------------------------------------------------------------------------------------

    def _advance(self) -> None:
        if self._state.step == DemoState.STEPS[-1]:
            self._go_to_incident(1)
        else:
            self._move_steps(1)

    def _go_back(self) -> None:
        if self._state.trial is not None:
            self._trials.stop()
        else:
            self._move_steps(-1)

    def _move_steps(self, offset: int) -> None:
        self._trials.stop()
        index = DemoState.STEPS.index(self._state.step) + offset
        if index >= 0:
            self._set_state(replace(self._state, step=DemoState.STEPS[index], moment=None))
            if offset > 0 and self._state.step in VARIANTS:
                self._switcher.start_variant(self._state.step)
            if self._state.step == "lesson":
                self._switcher.finish_recording()

    def _set_frozen(self, *, frozen: bool) -> None:
        view, _ = self._state.locate_run(self._store.mode_view(IncidentView))
        if frozen and not any(run.phase == "running" for run in view.runs.values()):
            return  # nothing to freeze
        self._set_state(replace(self._state, is_frozen=frozen))
        self._switcher.set_frozen(frozen=frozen)
        self._trials.set_frozen(frozen=frozen)

    # ---- the audience's fix -----------------------------------------------------------------------------------------

    def _choose_fix(self, action: Action, key: str) -> None:
        incident = self._store.mode_view(IncidentView).incident
        if incident is None or incident.slug != self._state.slug:
            return  # still loading
        letters = action.keys[: len(incident.questions.fixes)]
        if key not in letters:
            self._dashboard.show_toast(f"press the letter of a fix: {', '.join(letters)}")
            return
        self._trials.stop()
        position = letters.index(key)
        earlier = [each for each in self._state.chosen_fixes if each != position]
        self._set_state(replace(self._state, chosen_fixes=(*earlier, position)))

    def _run_chosen_fix(self) -> None:
        fix = self._state.find_chosen_fix(self._store.mode_view(IncidentView))
        if fix is None:
            self._dashboard.show_toast("first choose a fix by its letter")
        elif fix.right:
            self._advance()
        elif not fix.settings:
            self._dashboard.show_toast("this answer has no run to show")
        elif self._state.recorded_only:
            self._dashboard.show_toast("a wrong fix runs live: start the demo without --recorded")
        else:
            self._trials.start(fix)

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
            if offset < 0:
                self._dashboard.show_toast("this is the first incident")
            elif demo.step != DemoState.STEPS[-1]:  # at the last step, the status row already says so
                self._dashboard.show_toast("this is the last incident: press q to quit")
            return
        self._trials.stop()
        self._set_state(
            replace(
                self._state,
                chosen_fixes=(),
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
