"""Replays two recorded runs of an incident in `faultline demo`, as if they were live.

The presenter advances through the demo step by step. A run starts to play when the presenter reaches the step about
that run. Playback publishes its progress as `IncidentView`s, like a live run.
"""

import asyncio
import sys
import time
from collections.abc import Collection
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Protocol

from msgspec.structs import replace

from scenarios.watch.run_view import RunView
from tui.modes.demo.recordings import open_run_dir
from tui.modes.incidents.state import VARIANTS
from tui.modes.incidents.view import IncidentView, with_differences
lazy from scenarios.catalog import load_incident
lazy from scenarios.watch.description import load_updates
lazy from scenarios.watch.playback import Playback
lazy from scenarios.watch.reducer import apply_updates

if TYPE_CHECKING:
    from scenarios.spec.model import IncidentSpec

FRAME_INTERVAL_S = 0.05


class IncidentViewOwner(Protocol):
    """Holds the current `IncidentView` and publishes new ones. `IncidentRuns` implements it."""

    view: IncidentView

    def publish(self, view: IncidentView) -> None: ...


class PairPlayback:
    """Replays one pair of runs at a time."""

    def __init__(self, view_owner: IncidentViewOwner) -> None:
        self._view_owner = view_owner
        self._started = {variant: asyncio.Event() for variant in VARIANTS}
        self._cancel_scope: asyncio.Timeout | None = None  # expires to cancel the current playback
        self._is_frozen = False
        self._skips_to_end = False

    def start_variant(self, variant: str) -> None:
        """Start replaying one run, now or as soon as `play` has loaded it."""
        self._started[variant].set()

    def finish(self) -> None:
        """Skip the rest of each run that has been started."""
        self._skips_to_end = True

    def set_frozen(self, *, frozen: bool) -> None:
        self._is_frozen = frozen

    def stop(self) -> None:
        """Cancel the playback, and reset both variants to not started."""
        self._is_frozen = False
        self._skips_to_end = False
        self._started = {variant: asyncio.Event() for variant in VARIANTS}
        if self._cancel_scope is not None:
            self._cancel_scope.reschedule(asyncio.get_running_loop().time())

    async def play(
        self, slug: str, run_dirs: tuple[Path, Path], completed_variants: Collection[str] = (), time_scale: float = 1.0
    ) -> None:
        """Load the broken and the fixed run from `run_dirs`, and replay each once `start_variant` is called for it.

        Return when both have finished or `stop` is called.

        Args:
            slug: The name of the incident.
            completed_variants: The variants that the presenter has already passed. They appear complete immediately.
            time_scale: How much to slow the playback: 1 is the incident's normal speed, and 2 takes twice as long. This
                is independent of how fast the runs were when they were recorded. 0 shows both runs complete at once.
        """
        try:
            with suppress(TimeoutError):
                async with asyncio.timeout(None) as self._cancel_scope:
                    await self._play(slug, run_dirs, completed_variants, time_scale)
        finally:
            self._cancel_scope = None

    async def _play(
        self, slug: str, run_dirs: tuple[Path, Path], completed_variants: Collection[str], time_scale: float
    ) -> None:
        spec = load_incident(slug).spec
        playbacks = {
            variant: await asyncio.to_thread(_load_run, spec, run_dir)
            for variant, run_dir in zip(VARIANTS, run_dirs, strict=True)
        }
        runs = {
            variant: apply_updates(RunView(), playback.advance_to(playback.workload_start_ns - 1))
            for variant, playback in playbacks.items()
        }
        # The screens label a run as recorded unless its directory is in `session_run_dirs`.
        session_dirs = self._view_owner.view.session_run_dirs - {str(run_dir) for run_dir in run_dirs}
        waiting = {variant: replace(run, phase="waiting") for variant, run in runs.items()}
        self._view_owner.publish(
            with_differences(
                replace(
                    self._view_owner.view, runs=waiting, session_run_dirs=session_dirs, overrides={}, manual_variants=()
                )
            )
        )
        async with asyncio.TaskGroup() as tasks:
            for variant in VARIANTS:
                tasks.create_task(
                    self._play_variant(
                        variant, playbacks[variant], runs[variant], 0.0 if variant in completed_variants else time_scale
                    )
                )

    async def _play_variant(self, variant: str, playback: Playback, run: RunView, time_scale: float) -> None:
        """Replay one run once its variant is started, or all at once if `time_scale` is 0."""
        if time_scale:
            await self._started[variant].wait()
        elapsed_s = 0.0
        last_s = time.monotonic()
        while not playback.is_over:
            now_s = time.monotonic()
            elapsed_s += 0.0 if self._is_frozen else (now_s - last_s) * playback.scale / (time_scale or 1.0)
            last_s = now_s
            skip_ahead = self._skips_to_end or not time_scale or run.ended_ns  # fast-forward through the shutdown
            run = apply_updates(
                run,
                playback.advance_to(sys.maxsize if skip_ahead else playback.workload_start_ns + round(elapsed_s * 1e9)),
            )
            view = self._view_owner.view
            # Any nonzero freeze duration makes the screen show the run as frozen.
            self._view_owner.publish(
                with_differences(
                    replace(view, runs={**view.runs, variant: replace(run, frozen_ns=int(self._is_frozen))})
                )
            )
            await asyncio.sleep(FRAME_INTERVAL_S)


def _load_run(spec: IncidentSpec, path: Path) -> Playback:
    with open_run_dir(path) as run_dir:
        return Playback(load_updates(spec, run_dir))
