"""The demo controller: steps through the presentation and manages its runs.

Each incident has a pair of runs, one per side: "broken" and "canonical" (the fixed variant).

Invariants:
- Both runs of an incident are set up while its question is shown. Each workload starts at its own step.
- Going back shows an earlier step without affecting a run. Shortcuts that discard a run are capital letters.
- A run that is too slow or has an unexpected verdict is replaced by the latest good recording, if there is one, and the
  screen reports the replacement.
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
from tui.modes.incidents.reducer import with_existing_run_choices
from tui.modes.incidents.view import EXPECTED, SIDES, IncidentView
from tui.shell import reducer as r
from tui.shell.action import Action
from tui.shell.controller import Context, Controller
from tui.state import UiState

TICK_S = 1.0
LATE_S = 10  # how long to wait for a run to start after its step is reached
LONG_S = 60  # longest run to show live; a busy machine scales up all of a run's timings


class Runs(IncidentViewOwner, Protocol):
    """The part of `IncidentRuns` that the demo uses."""

    def turn_to(self, slug: str) -> None: ...  # select an incident
    async def run(self, slug: str, sides: tuple[str, ...], *, waits: bool = False) -> None: ...
    async def end(self) -> None: ...
    async def recorded(self, slug: str) -> tuple[Path, Path]: ...
    def go(self, side: str) -> None: ...  # start a side's workload
    def stand(self, *, still: bool) -> None: ...  # freeze or resume the runs


class DemoController(Controller):
    """Handles the demo's actions. Call `enter()` once before `do()`."""

    def __init__(self, context: Context, runs: Runs) -> None:
        super().__init__(context)
        self._runs = runs
        self._pair_lock = asyncio.Lock()  # held by the pair of runs on screen
        self._playback = PairPlayback(runs)
        self._pairs_requested = 0  # also the number of the latest request
        self._pair_replaced = 0  # the latest request that fell back to a recording
        self._late_s = 0
        self._handlers: dict[str, Callable[[], None]] = {
            "next-step": self._next,
            "enter-stop": self._next,
            "stops": partial(self._move_agenda_cursor, 0),
            "stop-up": lambda: None,
            "stop-down": lambda: None,
            "last-step": partial(self._step, -1),
            "stand": partial(self._pause_runs, still=True),
            "next-incident": partial(self._go_to_incident, 1),
            "last-incident": partial(self._go_to_incident, -1),
            "again": partial(self._go_to_incident, 0),
            "recorded": self._show_recorded_pair,
            "leave-stage": self._leave,
        }

    @property
    def _demo(self) -> DemoState:
        return self._store.ui.of(DemoState)

    def reconcile(self, before: UiState, ui: UiState) -> UiState:
        """Keep the incident selection valid, because the stage reuses the incident panes."""
        return with_existing_run_choices(ui, self._store.get(IncidentView)) if ui.screen == "demo" else ui

    def enter(self) -> None:
        """Show the first question and start the clock."""
        self._go_to_incident(0)
        self._dashboard.begin(self._run_clock(), "clock")

    def do(self, action: Action, key: str = "") -> None:
        """Handle an action. Any unrelated key cancels a pending quit confirmation or closes the agenda."""
        if self._demo.chosen >= 0:
            self._handle_agenda_action(action.name)
            return
        if action.name != "leave-stage" and self._demo.leaving:
            self._set_state(replace(self._demo, leaving=False))
        if self._demo.stands:
            self._pause_runs(still=False)
            if action.name == "stand":
                return
        self._handlers[action.name]()

    def _set_state(self, demo: DemoState) -> None:
        self._store.act(r.StateChanged(demo))

    async def _run_clock(self) -> None:
        while True:
            await asyncio.sleep(TICK_S)
            self._set_state(replace(self._demo, left_s=self._demo.left_s - 1, gone_s=self._demo.gone_s + 1))
            self.replace_failing_run()

    def replace_failing_run(self) -> None:
        """Fall back to a recording if the current run is slow, late or has an unexpected verdict."""
        reason = self._why_run_fails()
        if reason and self._pair_replaced != self._pairs_requested:
            self._pair_replaced = self._pairs_requested
            self._dashboard.begin(self._replace_by_recording(reason), "recorded")

    def _why_run_fails(self) -> str:
        """Return the problem with a run whose step has been reached, or "" if there is none."""
        view = self._store.get(IncidentView)
        if view.card is None or view.card.slug != self._demo.slug:
            return ""
        if (expected_s := view.expected_s.get("broken", 0.0)) > LONG_S and self._demo.step == DemoState.STEPS[0]:
            return f"the run would take {expected_s:.0f} s on this busy machine"
        late = False
        for side in self._sides_so_far():
            run = view.runs.get(side)
            if run is not None and run.over and not view.is_from_earlier_session(side):
                verdict = run.outcome.verdict if run.outcome is not None else "no verdict"
                if verdict != EXPECTED[side]:
                    return f"the {variant_name(side)} run ended with {verdict}"
            late = late or (side in view.going and (run is None or not run.went_ns))
        self._late_s = self._late_s + 1 if late else 0
        return "the run did not start" if self._late_s > LATE_S else ""

    def _sides_so_far(self) -> list[str]:
        return [side for side in DemoState.STEPS[: DemoState.STEPS.index(self._demo.step) + 1] if side in SIDES]

    async def _replace_by_recording(self, reason: str) -> None:
        try:
            pair = await self._runs.recorded(self._demo.slug)
        except UsageError:
            return  # no recording; the narrator already reports the result and how to retry
        self._dashboard.say(f"{reason}: showing a recording instead")
        self._pairs_requested += 1
        self._pair_replaced = self._pairs_requested
        await self._play_if_latest(pair, self._pairs_requested)

    # ---- steps ------------------------------------------------------------------------------------------------------

    def _next(self) -> None:
        if self._demo.step == DemoState.STEPS[-1]:
            self._go_to_incident(1)
        else:
            self._step(1)

    def _step(self, by: int) -> None:
        index = DemoState.STEPS.index(self._demo.step) + by
        if index >= 0:
            self._set_state(replace(self._demo, step=DemoState.STEPS[index]))
            if by > 0 and self._demo.step in SIDES:
                self._start_side(self._demo.step)

    def _start_side(self, side: str) -> None:
        self._runs.go(side)
        self._playback.go(side)

    def _pause_runs(self, *, still: bool) -> None:
        if still and not any(run.phase == "running" for run in self._store.get(IncidentView).runs.values()):
            return  # nothing to freeze
        self._set_state(replace(self._demo, stands=still))
        self._playback.stand(still=still)
        self._runs.stand(still=still)

    # ---- agenda -----------------------------------------------------------------------------------------------------

    def _move_agenda_cursor(self, by: int) -> None:
        """Open the agenda if it is closed, or else move its cursor by `by` entries."""
        demo = self._demo
        chosen = demo.at if demo.chosen < 0 else demo.chosen + by
        self._set_state(replace(demo, chosen=max(0, min(chosen, len(demo.stops) - 1))))

    def _handle_agenda_action(self, name: str) -> None:
        if name in ("stop-up", "stop-down"):
            self._move_agenda_cursor(-1 if name == "stop-up" else 1)
            return
        chosen = self._demo.chosen
        self._set_state(replace(self._demo, chosen=-1))
        if name == "enter-stop" and chosen != self._demo.at:
            self._go_to_incident(chosen - self._demo.at)

    # ---- incidents --------------------------------------------------------------------------------------------------

    def _go_to_incident(self, by: int) -> None:
        """Start the incident `by` positions from the current one. 0 restarts the current incident."""
        demo = self._demo
        if not 0 <= demo.at + by < len(demo.stops):
            self._dashboard.say(
                "this is the last incident: press q to quit" if by > 0 else "this is the first incident"
            )
            return
        self._set_state(replace(demo, at=demo.at + by, step=DemoState.STEPS[0], left_s=demo.each_s, leaving=False))
        self._pairs_requested += 1
        self._dashboard.begin(self._set_up(self._pairs_requested), "pair")

    async def _set_up(self, request: int) -> None:
        """Set up both runs once the previous pair has stopped. Do nothing if a newer request has arrived."""
        await self._end_runs()
        async with self._pair_lock:
            if request != self._pairs_requested:
                return
            slug = self._demo.slug
            self._runs.turn_to(slug)
            if self._demo.recorded:
                self._forget_ended_runs()
                await self._play(await self._runs.recorded(slug))
                return
            for side in self._sides_so_far():
                self._runs.go(side)  # its step was reached before the run existed
            self._set_state(replace(self._demo, clears=False))
            await self._runs.run(slug, SIDES, waits=True)  # discards the previous runs

    async def _end_runs(self) -> None:
        self._set_state(replace(self._demo, clears=True))
        self._playback.end()
        await self._runs.end()

    def _forget_ended_runs(self) -> None:
        self._runs.know(replace(self._runs.view, runs={}))
        self._set_state(replace(self._demo, clears=False))

    def _show_recorded_pair(self) -> None:
        """Replace the live runs with the latest good recording."""
        self._pairs_requested += 1
        self._pair_replaced = self._pairs_requested  # a recording has no fallback
        self._dashboard.begin(self._show_recorded(self._pairs_requested), "recorded")

    async def _show_recorded(self, request: int) -> None:
        # Without a recording this raises, and the live runs continue.
        pair = await self._runs.recorded(self._demo.slug)
        await self._play_if_latest(pair, request)

    async def _play_if_latest(self, pair: tuple[Path, Path], request: int) -> None:
        await self._end_runs()
        async with self._pair_lock:
            if request == self._pairs_requested:
                self._forget_ended_runs()
                await self._play(pair)

    async def _play(self, pair: tuple[Path, Path]) -> None:
        """Replay a pair from the current step. Runs of earlier steps appear complete immediately."""
        card = self._store.get(IncidentView).card
        scale = card.demo.scale if card is not None and card.demo is not None else 1.0
        for side in self._sides_so_far():
            self._playback.go(side)
        await self._playback.play(
            self._demo.slug, pair, [side for side in self._sides_so_far() if side != self._demo.step], scale
        )

    def _leave(self) -> None:
        """Quit after confirmation: the shell's quit dialog if a run is active, or else a second key press."""
        if self._demo.leaving or self._store.get(IncidentView).going or self._store.get(IncidentView).waiting:
            self._dashboard.leave()
        else:
            self._set_state(replace(self._demo, leaving=True))
