"""The keys of the stage: one of them plays the whole talk.

Law 1: both runs of an incident are set up while its question stands on the screen, and each begins at its own step.
Law 2: going back shows an earlier step and does nothing to a run; what ends a run takes a capital letter.
Law 3: a run that does not come to what it should, or would take too long for a room, gives way to the newest pair that did, where one
       is kept; the stage says so.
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
LATE_S = 10  # a run that has not begun by then, though its step has come, is not waited for
LONG_S = 60  # nor does a room look on for longer: a busy machine stretches all times of a run


class Runs(IncidentViewOwner, Protocol):
    """What it needs of whoever runs incidents (`tui.modes.incidents.runs`)."""

    def turn_to(self, slug: str) -> None: ...
    async def run(self, slug: str, sides: tuple[str, ...], *, waits: bool = False) -> None: ...
    async def end(self) -> None: ...
    async def recorded(self, slug: str) -> tuple[Path, Path]: ...
    def go(self, side: str) -> None: ...
    def stand(self, *, still: bool) -> None: ...


class DemoController(Controller):
    """`enter()` once, then `do(action)`."""

    def __init__(self, context: Context, runs: Runs) -> None:
        super().__init__(context)
        self._runs = runs
        self._stage = asyncio.Lock()  # held by the pair that is on it
        self._playback = PairPlayback(runs)
        self._pairs_requested = 0  # pairs, so far
        self._pair_given_up = 0  # the last of them that gave way
        self._late_s = 0
        self._handlers: dict[str, Callable[[], None]] = {
            "next-step": self._next,
            "enter-stop": self._next,
            "stops": partial(self._choose, 0),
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
        """The talk begins: with the first question, and with the clock."""
        self._go_to_incident(0)
        self._dashboard.begin(self._clock(), "clock")

    def do(self, action: Action, key: str = "") -> None:
        """One action of the stage. A question whether to leave is answered by any other key: no. So is an open list."""
        if self._demo.chosen >= 0:
            self._from_list(action.name)
            return
        if action.name != "leave-stage" and self._demo.leaving:
            self._change_stage(replace(self._demo, leaving=False))
        if self._demo.stands:
            self._pause_runs(still=False)
            if action.name == "stand":
                return
        self._handlers[action.name]()

    def _change_stage(self, demo: DemoState) -> None:
        self._store.act(r.StateChanged(demo))

    async def _clock(self) -> None:
        while True:
            await asyncio.sleep(TICK_S)
            self._change_stage(replace(self._demo, left_s=self._demo.left_s - 1, gone_s=self._demo.gone_s + 1))
            self.replace_failing_run()

    def replace_failing_run(self) -> None:
        """Law 3, once a second."""
        why = self._why_run_fails()
        if why and self._pair_given_up != self._pairs_requested:
            self._pair_given_up = self._pairs_requested
            self._dashboard.begin(self._replace_by_recording(why), "recorded")

    def _why_run_fails(self) -> str:
        """What is wrong with a run whose step has come; "" for nothing."""
        view = self._store.get(IncidentView)
        if view.card is None or view.card.slug != self._demo.slug:
            return ""
        if (about_s := view.expected_s.get("broken", 0.0)) > LONG_S and self._demo.step == DemoState.STEPS[0]:
            return f"the run would take {about_s:.0f} s on this busy machine"
        late = False
        for side in self._sides_so_far():
            run = view.runs.get(side)
            if run is not None and run.over and not view.earlier(side):
                verdict = run.outcome.verdict if run.outcome is not None else "no verdict"
                if verdict != EXPECTED[side]:
                    return f"the {variant_name(side)} run ended with {verdict}"
            late = late or (side in view.going and (run is None or not run.went_ns))
        self._late_s = self._late_s + 1 if late else 0
        return "the run did not start" if self._late_s > LATE_S else ""

    def _sides_so_far(self) -> list[str]:
        return [side for side in DemoState.STEPS[: DemoState.STEPS.index(self._demo.step) + 1] if side in SIDES]

    async def _replace_by_recording(self, why: str) -> None:
        try:
            pair = await self._runs.recorded(self._demo.slug)
        except UsageError:
            return  # the sentence on the stage says what came of it, and which key runs it again
        self._dashboard.say(f"{why}: showing a recording instead")
        self._pairs_requested += 1
        self._pair_given_up = self._pairs_requested
        await self._play_if_still_wanted(pair, self._pairs_requested)

    # ---- steps ------------------------------------------------------------------------------------------------------

    def _next(self) -> None:
        if self._demo.step == DemoState.STEPS[-1]:
            self._go_to_incident(1)
        else:
            self._step(1)

    def _step(self, by: int) -> None:
        place = DemoState.STEPS.index(self._demo.step) + by
        if place >= 0:
            self._change_stage(replace(self._demo, step=DemoState.STEPS[place]))
            if by > 0 and self._demo.step in SIDES:
                self._start_side(self._demo.step)

    def _start_side(self, side: str) -> None:
        self._runs.go(side)
        self._playback.go(side)

    def _pause_runs(self, *, still: bool) -> None:
        if still and not any(run.phase == "running" for run in self._store.get(IncidentView).runs.values()):
            return  # nothing goes on that could
        self._change_stage(replace(self._demo, stands=still))
        self._playback.stand(still=still)
        self._runs.stand(still=still)

    # ---- the list ---------------------------------------------------------------------------------------------------

    def _choose(self, by: int) -> None:
        """The list is open, with the cursor so many places on."""
        demo = self._demo
        chosen = demo.at if demo.chosen < 0 else demo.chosen + by
        self._change_stage(replace(demo, chosen=max(0, min(chosen, len(demo.stops) - 1))))

    def _from_list(self, name: str) -> None:
        if name in ("stop-up", "stop-down"):
            self._choose(-1 if name == "stop-up" else 1)
            return
        chosen = self._demo.chosen
        self._change_stage(replace(self._demo, chosen=-1))
        if name == "enter-stop" and chosen != self._demo.at:
            self._go_to_incident(chosen - self._demo.at)

    # ---- incidents --------------------------------------------------------------------------------------------------

    def _go_to_incident(self, by: int) -> None:
        """Another incident, or the same once more: a clean stage."""
        demo = self._demo
        if not 0 <= demo.at + by < len(demo.stops):
            self._dashboard.say(
                "this is the last incident: press q to quit" if by > 0 else "this is the first incident"
            )
            return
        self._change_stage(replace(demo, at=demo.at + by, step=DemoState.STEPS[0], left_s=demo.each_s, leaving=False))
        self._pairs_requested += 1
        self._dashboard.begin(self._set_up(self._pairs_requested), "pair")

    async def _set_up(self, asked: int) -> None:
        """Both sides of the present incident, once the pair before it has left. Of several asked for in a row only the last comes."""
        await self._end_runs()
        async with self._stage:
            if asked != self._pairs_requested:
                return
            slug = self._demo.slug
            self._runs.turn_to(slug)
            if self._demo.recorded:
                self._forget_ended_runs()
                await self._play(await self._runs.recorded(slug))
                return
            for side in self._sides_so_far():
                self._runs.go(side)  # its step came before it was there
            self._change_stage(replace(self._demo, clears=False))
            await self._runs.run(slug, SIDES, waits=True)  # which forgets those before it

    async def _end_runs(self) -> None:
        self._change_stage(replace(self._demo, clears=True))
        self._playback.end()
        await self._runs.end()

    def _forget_ended_runs(self) -> None:
        self._runs.know(replace(self._runs.view, runs={}))
        self._change_stage(replace(self._demo, clears=False))

    def _show_recorded_pair(self) -> None:
        """Instead of the runs of now, where they do not come to what they should."""
        self._pairs_requested += 1
        self._pair_given_up = self._pairs_requested  # there is nothing better to give way to
        self._dashboard.begin(self._show_recorded(self._pairs_requested), "recorded")

    async def _show_recorded(self, asked: int) -> None:
        await self._play_if_still_wanted(
            await self._runs.recorded(self._demo.slug), asked
        )  # where there is none, what runs goes on

    async def _play_if_still_wanted(self, pair: tuple[Path, Path], asked: int) -> None:
        await self._end_runs()
        async with self._stage:
            if asked == self._pairs_requested:
                self._forget_ended_runs()
                await self._play(pair)

    async def _play(self, pair: tuple[Path, Path]) -> None:
        """From the present step on: what the room has seen is there at once."""
        card = self._store.get(IncidentView).card
        scale = card.demo.scale if card is not None and card.demo is not None else 1.0
        for side in self._sides_so_far():
            self._playback.go(side)
        await self._playback.play(
            self._demo.slug, pair, [side for side in self._sides_so_far() if side != self._demo.step], scale
        )

    def _leave(self) -> None:
        """A run that would end is asked about as everywhere; else a key that was hit by mistake must not empty the screen."""
        if self._demo.leaving or self._store.get(IncidentView).going or self._store.get(IncidentView).waiting:
            self._dashboard.leave()
        else:
            self._change_stage(replace(self._demo, leaving=True))
