"""A recorded pair on the stage: each side is told once more from the moment on when its step comes, at the pace at which it happened.

Law 1: what is shown is marked as recorded, by its run directory, for as long as it is shown.
"""

from __future__ import annotations

import asyncio
import sys
import time
from collections.abc import Collection
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Protocol

from msgspec.structs import replace

from scenarios.watch.run_view import RunView
from tui.modes.incidents.view import SIDES, IncidentView, with_differences

if TYPE_CHECKING:
    from scenarios.watch.playback import Playback

PERIOD_S = 0.05


class IncidentViewOwner(Protocol):
    """What is known of incidents, and how it becomes known (`tui.modes.incidents.runs`)."""

    view: IncidentView

    def know(self, view: IncidentView) -> None: ...


class PairPlayback:
    """`await play(slug, pair)` returns when both sides were told, or after `end()`. `go(side)`: its step has come; until `end()`."""

    def __init__(self, known: IncidentViewOwner) -> None:
        self._view_owner = known
        self._started = {side: asyncio.Event() for side in SIDES}
        self._present: asyncio.Timeout | None = None  # what is played now, for as long as it may
        self._is_paused = False

    def go(self, side: str) -> None:
        self._started[side].set()

    def stand(self, *, still: bool) -> None:
        """Nothing goes on until it may again."""
        self._is_paused = still

    def end(self) -> None:
        self._is_paused = False
        self._started = {side: asyncio.Event() for side in SIDES}
        if self._present is not None:
            self._present.reschedule(asyncio.get_running_loop().time())

    async def play(self, slug: str, pair: tuple[Path, Path], told: Collection[str] = (), pace: float = 1.0) -> None:
        """`told`: sides that the room has seen already. `pace`: how many times as long as in the report everything takes."""
        try:
            with suppress(TimeoutError):
                async with asyncio.timeout(None) as self._present:
                    await self._play(slug, pair, told, pace)
        finally:
            self._present = None

    async def _play(self, slug: str, pair: tuple[Path, Path], told: Collection[str], pace: float) -> None:
        # Here, not above: the dashboard's first picture would wait for what few talks need.
        from scenarios.catalog import load
        from scenarios.watch.fold import fold_all
        from scenarios.watch.opening import told_of
        from scenarios.watch.playback import Playback

        card = load(slug).card
        sides = {
            side: Playback(await asyncio.to_thread(told_of, card, run_dir))
            for side, run_dir in zip(SIDES, pair, strict=True)
        }
        runs = {side: fold_all(RunView(), playback.until(playback.went_ns - 1)) for side, playback in sides.items()}
        ours = self._view_owner.view.ours - {str(run_dir) for run_dir in pair}
        waiting = {side: replace(run, phase="waiting") for side, run in runs.items()}
        self._view_owner.know(
            with_differences(replace(self._view_owner.view, runs=waiting, ours=ours, chosen={}, by_hand=()))
        )
        async with asyncio.TaskGroup() as tasks:
            for side in SIDES:
                tasks.create_task(self._play_side(side, sides[side], runs[side], 0.0 if side in told else pace))

    async def _play_side(self, side: str, playback: Playback, run: RunView, pace: float) -> None:
        if pace:
            await self._started[side].wait()
        from scenarios.watch.fold import fold_all

        passed_s = 0.0
        last_s = time.monotonic()
        while not playback.over:
            now_s = time.monotonic()
            passed_s += 0.0 if self._is_paused else (now_s - last_s) * playback.scale / (pace or 1.0)
            last_s = now_s
            at_once = not pace or run.ended_ns  # how its processes left is nothing to look at
            run = fold_all(run, playback.until(sys.maxsize if at_once else playback.went_ns + round(passed_s * 1e9)))
            view = self._view_owner.view
            self._view_owner.know(
                with_differences(replace(view, runs={**view.runs, side: replace(run, stood_ns=int(self._is_paused))}))
            )
            await asyncio.sleep(PERIOD_S)
