"""Steps through a demo presentation, and starts and stops the incident runs that it shows.

A demo presents the incidents on its agenda in turn. Each has five steps: question, broken run, fixes, fixed run and
lesson. In the code, `slug` is the incident's name, and `side` names one of its two runs: "broken", or "canonical" for
the fixed run.

The live runs can be replaced by a *recording*: a stored pair in which the broken run failed and the fixed run passed.

Invariants:
- Both runs are set up while the question is shown. A run's workload starts when the presenter reaches its step.
- Going back shows an earlier step without affecting a run. Keys that discard a run are capital letters.
- If a live run is too slow or has an unexpected verdict, the demo announces a switch to the latest recording, if any.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Protocol

from msgspec.structs import replace

from cluster.core.errors import UsageError
from scenarios.records.outcome import variant_name
from tui.modes.demo.playback import IncidentViewOwner, PairPlayback
from tui.modes.demo.state import DemoState
from tui.modes.incidents.reducer import reconcile_selection
from tui.modes.incidents.view import EXPECTED_VERDICTS, SIDES, IncidentView
from tui.shell import reducer as r
from tui.shell.action import Action
from tui.shell.controller import Context, Controller
from tui.state import UiState

CLOCK_INTERVAL_S = 1.0
START_TIMEOUT_S = 10  # how long to wait for a run to start after its step is reached
LIVE_RUN_MAX_S = 60  # the longest run to show live; a busy machine scales up all of a run's timings


class DemoRuns(IncidentViewOwner, Protocol):
    """The part of `IncidentRuns` that the demo uses."""

    def select(self, slug: str) -> None: ...
    async def run(self, slug: str, sides: tuple[str, ...], *, hold_workload: bool = False) -> None: ...
    async def stop(self) -> None: ...
    async def find_recorded_pair(self, slug: str) -> tuple[Path, Path]: ...
    def start_workload(self, side: str) -> None: ...
    def set_frozen(self, *, frozen: bool) -> None: ...


class DemoController(Controller):
    """Handles the demo's actions. Call `enter()` once before `do()`."""

    def __init__(self, context: Context, runs: DemoRuns) -> None:
        super().__init__(context)
        self._runs = runs
        self._pair_lock = asyncio.Lock()  # held by the pair of runs on screen
        self._playback = PairPlayback(runs)
        # Each change to another incident or to a recording gets a new ID, so that outdated background work can stop.
        self._latest_switch_id = 0
        self._recorded_request = 0  # the latest request that shows a recording
        self._start_delay_s = 0  # how long the current step has waited for its run to start
        self._handlers: dict[str, Callable[[], None]] = {
            "next-step": self._advance,
            "agenda-select": self._advance,
            "agenda": partial(self._move_agenda_cursor, 0),
            "agenda-up": lambda: None,
            "agenda-down": lambda: None,
            "previous-step": partial(self._move_steps, -1),
            "freeze-runs": partial(self._set_frozen, frozen=True),
            "next-incident": partial(self._go_to_incident, 1),
            "previous-incident": partial(self._go_to_incident, -1),
            "restart-incident": partial(self._go_to_incident, 0),
            "recorded": self._show_recorded_pair,
            "quit-demo": self._quit,
        }

    @property
    def _state(self) -> DemoState:
        return self._store.ui.of(DemoState)

    def reconcile(self, before: UiState, ui: UiState) -> UiState:
        """Keep the incident selection valid, because the demo's main pane reuses the incident panes."""
        return reconcile_selection(ui, self._store.get(IncidentView)) if ui.screen == "demo" else ui

    def enter(self) -> None:
        """Show the first question and start the clock."""
        self._go_to_incident(0)
        self._dashboard.run_in_background(self._run_clock(), "clock")

    def do(self, action: Action, key: str = "") -> None:
        """Handle an action. Any unrelated key cancels a pending quit confirmation or closes the agenda."""
        if self._state.agenda_cursor >= 0:
            self._handle_agenda_action(action.name)
            return
        if action.name != "quit-demo" and self._state.quit_pending:
            self._set_state(replace(self._state, quit_pending=False))
        if self._state.is_frozen:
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
        reason = self._find_fallback_reason()
        if reason and self._recorded_request != self._latest_switch_id:
            self._recorded_request = self._latest_switch_id
            self._dashboard.run_in_background(self._replace_by_recording(reason), "recorded")

    def _find_fallback_reason(self) -> str:
        """Return why the live runs should be replaced by a recording, or "" if they should not."""
        view = self._store.get(IncidentView)
        if view.incident is None or view.incident.slug != self._state.slug:
            return ""
        if (
            expected_s := view.expected_duration_s.get("broken", 0.0)
        ) > LIVE_RUN_MAX_S and self._state.step == DemoState.STEPS[0]:
            return f"this machine is busy, so a live run would take {expected_s:.0f} s"
        is_delayed = False
        for side in self._reached_sides():
            run = view.runs.get(side)
            if run is not None and run.is_over and not view.is_from_earlier_session(side):
                verdict = run.outcome.verdict if run.outcome is not None else "no verdict"
                if verdict != EXPECTED_VERDICTS[side]:
                    return f"the {variant_name(side)} run ended with {verdict} instead of {EXPECTED_VERDICTS[side]}"
            is_delayed = is_delayed or (side in view.running_sides and (run is None or not run.workload_start_ns))
        self._start_delay_s = self._start_delay_s + 1 if is_delayed else 0
        return "the run did not start" if self._start_delay_s > START_TIMEOUT_S else ""

    def _reached_sides(self) -> list[str]:
        """Return the sides whose run step the presenter has reached, such as ["broken"] during the fixes step."""
        return [side for side in DemoState.STEPS[: DemoState.STEPS.index(self._state.step) + 1] if side in SIDES]

    async def _replace_by_recording(self, reason: str) -> None:
        """Replace the live runs with the latest recording, if there is one, and show `reason`."""
        try:
            pair = await self._runs.find_recorded_pair(self._state.slug)
        except UsageError:
            return  # no recording; the narrator already reports the result and how to retry
        self._dashboard.show_toast(f"{reason}; showing a recording instead")
        self._latest_switch_id += 1
        self._recorded_request = self._latest_switch_id
        await self._replay_if_latest(pair, self._latest_switch_id)

    # ---- steps ------------------------------------------------------------------------------------------------------

    def _advance(self) -> None:
        if self._state.step == DemoState.STEPS[-1]:
            self._go_to_incident(1)
        else:
            self._move_steps(1)

    def _move_steps(self, offset: int) -> None:
        index = DemoState.STEPS.index(self._state.step) + offset
        if index >= 0:
            self._set_state(replace(self._state, step=DemoState.STEPS[index]))
            if offset > 0 and self._state.step in SIDES:
                self._start_side(self._state.step)

    def _start_side(self, side: str) -> None:
        self._runs.start_workload(side)
        self._playback.start_side(side)

    def _set_frozen(self, *, frozen: bool) -> None:
        if frozen and not any(run.phase == "running" for run in self._store.get(IncidentView).runs.values()):
            return  # nothing to freeze
        self._set_state(replace(self._state, is_frozen=frozen))
        self._playback.set_frozen(frozen=frozen)
        self._runs.set_frozen(frozen=frozen)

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
        self._latest_switch_id += 1
        self._dashboard.run_in_background(self._set_up_runs(self._latest_switch_id), "pair")

    async def _set_up_runs(self, switch_id: int) -> None:
        """Stop the previous runs, and set up those of the current incident.

        `switch_id` identifies this request. If a newer request has been made in the meantime, nothing is set up.
        """
        await self._stop_runs()
        async with self._pair_lock:
            if switch_id != self._latest_switch_id:
                return
            slug = self._state.slug
            self._runs.select(slug)
            if self._state.recorded_only:
                self._clear_stopped_runs()
                await self._replay(await self._runs.find_recorded_pair(slug))
                return
            for side in self._reached_sides():
                self._runs.start_workload(side)  # its step was reached before the run existed
            self._set_state(replace(self._state, is_discarding_runs=False))
            await self._runs.run(slug, SIDES, hold_workload=True)  # discards the previous runs

    async def _stop_runs(self) -> None:
        """Stop the live runs and the playback, and hide their results."""
        self._set_state(replace(self._state, is_discarding_runs=True))
        self._playback.stop()
        await self._runs.stop()

    def _clear_stopped_runs(self) -> None:
        self._runs.publish(replace(self._runs.view, runs={}))
        self._set_state(replace(self._state, is_discarding_runs=False))

    def _show_recorded_pair(self) -> None:
        """Replace the live runs with the latest recording."""
        self._latest_switch_id += 1
        self._recorded_request = self._latest_switch_id  # a recording has no fallback
        self._dashboard.run_in_background(self._show_recorded(self._latest_switch_id), "recorded")

    async def _show_recorded(self, switch_id: int) -> None:
        # Without a recording this raises, and the live runs continue.
        pair = await self._runs.find_recorded_pair(self._state.slug)
        await self._replay_if_latest(pair, switch_id)

    async def _replay_if_latest(self, run_dirs: tuple[Path, Path], switch_id: int) -> None:
        """Stop the current runs, and replay `run_dirs` unless the request `switch_id` has been superseded."""
        await self._stop_runs()
        async with self._pair_lock:
            if switch_id == self._latest_switch_id:
                self._clear_stopped_runs()
                await self._replay(run_dirs)

    async def _replay(self, run_dirs: tuple[Path, Path]) -> None:
        """Replay a recording from the current step on. The runs of earlier steps appear as already finished."""
        incident = self._store.get(IncidentView).incident
        scale = incident.demo.scale if incident is not None and incident.demo is not None else 1.0
        for side in self._reached_sides():
            self._playback.start_side(side)
        await self._playback.play(
            self._state.slug, run_dirs, [side for side in self._reached_sides() if side != self._state.step], scale
        )

    def _quit(self) -> None:
        """Quit after confirmation: the shell's quit dialog if a run is active, or else a second key press."""
        if (
            self._state.quit_pending
            or self._store.get(IncidentView).running_sides
            or self._store.get(IncidentView).queued_sides
        ):
            self._dashboard.request_quit()
        else:
            self._set_state(replace(self._state, quit_pending=True))
