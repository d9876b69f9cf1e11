"""Playback of a recorded pair of runs in the demo. Each run starts when its step is reached.

A replayed run's directory is removed from `IncidentView.ours`, so the screen always labels it as recorded.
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
    """Holds the current `IncidentView` and publishes new ones. `IncidentRuns` implements it."""

    view: IncidentView

    def know(self, view: IncidentView) -> None: ...  # replace and publish the view


class PairPlayback:
    """Replays a broken and a fixed run. `go(side)` starts one of them; `end()` stops playback and resets both."""

    def __init__(self, view_owner: IncidentViewOwner) -> None:
        self._view_owner = view_owner
        self._started = {side: asyncio.Event() for side in SIDES}
        self._cancel_scope: asyncio.Timeout | None = None  # expires to cancel the current playback
        self._is_paused = False

    def go(self, side: str) -> None:
        self._started[side].set()

    def stand(self, *, still: bool) -> None:
        """Pause or resume playback."""
        self._is_paused = still

    def end(self) -> None:
        self._is_paused = False
        self._started = {side: asyncio.Event() for side in SIDES}
        if self._cancel_scope is not None:
            self._cancel_scope.reschedule(asyncio.get_running_loop().time())

    async def play(self, slug: str, pair: tuple[Path, Path], told: Collection[str] = (), pace: float = 1.0) -> None:
        """Replay both runs, and return when they finish or `end()` is called.

        Sides in `told` have already been presented and appear complete immediately. `pace` is the time scale to replay
        at, regardless of the scale of the recording.
        """
        try:
            with suppress(TimeoutError):
                async with asyncio.timeout(None) as self._cancel_scope:
                    await self._play(slug, pair, told, pace)
        finally:
            self._cancel_scope = None

    async def _play(self, slug: str, pair: tuple[Path, Path], presented: Collection[str], pace: float) -> None:
        # Imported lazily: few demos need playback, and it would delay the first frame.
        from scenarios.catalog import load
        from scenarios.watch.description import load_updates
        from scenarios.watch.fold import fold_all
        from scenarios.watch.playback import Playback

        card = load(slug).card
        sides = {
            side: Playback(await asyncio.to_thread(load_updates, card, run_dir))
            for side, run_dir in zip(SIDES, pair, strict=True)
        }
        runs = {
            side: fold_all(RunView(), playback.advance_to(playback.went_ns - 1)) for side, playback in sides.items()
        }
        session_dirs = self._view_owner.view.ours - {str(run_dir) for run_dir in pair}
        waiting = {side: replace(run, phase="waiting") for side, run in runs.items()}
        self._view_owner.know(
            with_differences(replace(self._view_owner.view, runs=waiting, ours=session_dirs, chosen={}, by_hand=()))
        )
        async with asyncio.TaskGroup() as tasks:
            for side in SIDES:
                tasks.create_task(self._play_side(side, sides[side], runs[side], 0.0 if side in presented else pace))

    async def _play_side(self, side: str, playback: Playback, run: RunView, pace: float) -> None:
        """Replay one run at time scale `pace` once it is started, or all at once if `pace` is 0."""
        if pace:
            await self._started[side].wait()
        from scenarios.watch.fold import fold_all

        elapsed_s = 0.0
        last_s = time.monotonic()
        while not playback.over:
            now_s = time.monotonic()
            elapsed_s += 0.0 if self._is_paused else (now_s - last_s) * playback.scale / (pace or 1.0)
            last_s = now_s
            skip_ahead = not pace or run.ended_ns  # fast-forward through the shutdown
            run = fold_all(
                run, playback.advance_to(sys.maxsize if skip_ahead else playback.went_ns + round(elapsed_s * 1e9))
            )
            view = self._view_owner.view
            self._view_owner.know(
                with_differences(replace(view, runs={**view.runs, side: replace(run, stood_ns=int(self._is_paused))}))
            )
            await asyncio.sleep(PERIOD_S)
