"""`RunSwitcher`: supplies the broken and fixed runs that the demo shows, either live or from a recording.

A *recording* is the newest stored pair of runs in which the broken run failed and the fixed run passed. Without
such a pair, it is the one that ships with faultline, if any.

A *switch* replaces the displayed pair of runs. Switches run in the background, and a newer one supersedes an older one.
"""

import asyncio
from collections.abc import Callable
from pathlib import Path
from typing import Protocol

from msgspec.structs import replace

from cluster.core.errors import UsageError
from tui.modes.demo.playback import IncidentViewOwner, PairPlayback
from tui.modes.demo.recordings import find_shipped_pair
from tui.modes.demo.state import DemoState
from tui.modes.incidents.runs import IncidentRuns
from tui.modes.incidents.state import VARIANTS
from tui.modes.incidents.view import IncidentView
from tui.shell import reducer as r
from tui.shell.dashboard import Dashboard
from tui.shell.store import Store


class DemoRuns(IncidentViewOwner, Protocol):
    """The part of `IncidentRuns` that the demo uses."""

    def select(self, slug: str) -> None: ...
    async def run(self, slug: str, variants: tuple[str, ...], *, for_demo: bool = False) -> None: ...
    async def stop(self) -> None: ...
    async def find_stored_pair(self, slug: str) -> tuple[Path, Path]: ...
    def start_workload(self, variant: str) -> None: ...
    def set_frozen(self, *, frozen: bool) -> None: ...
    def create_sibling(self, on_change: Callable[[IncidentView], None]) -> IncidentRuns: ...


class RunSwitcher:
    """Starts, freezes and replaces the runs of the demo's current incident."""

    def __init__(self, store: Store, dashboard: Dashboard, runs: DemoRuns) -> None:
        self._store = store
        self._dashboard = dashboard
        self._runs = runs
        self._playback = PairPlayback(runs)
        self._pair_lock = asyncio.Lock()  # held by the pair of runs on screen
        self._latest_switch_id = 0
        self._switch_id_without_fallback = 0  # a switch that shows a recording, or has already looked for one

    @property
    def _state(self) -> DemoState:
        return self._store.ui.mode_state(DemoState)

    def start_variant(self, variant: str) -> None:
        """Start the broken or the fixed run, as named by `variant`, either live or from the recording."""
        self._runs.start_workload(variant)
        self._playback.start_variant(variant)

    def finish_recording(self) -> None:
        """Skip to the end of both recorded runs. Live runs continue at their own pace."""
        self._playback.finish()

    def set_frozen(self, *, frozen: bool) -> None:
        self._playback.set_frozen(frozen=frozen)
        self._runs.set_frozen(frozen=frozen)

    def switch_to_current_incident(self) -> None:
        """Stop the previous runs and set up new ones. They are live unless the demo shows only recordings."""
        self._latest_switch_id += 1
        self._dashboard.run_in_background(self._set_up_runs(self._latest_switch_id), "pair")

    def switch_to_recording(self) -> None:
        """Replace the live runs with the recording. Without a recording, show an error and keep the live runs."""
        switch_id = self._begin_switch_to_recording()

        async def switch() -> None:
            await self._replay_unless_superseded(await self._find_recording(self._state.slug), switch_id)

        self._dashboard.run_in_background(switch(), "recorded")

    def fall_back_to_recording(self, reason: str) -> None:
        """Replace failing live runs with the recording, if there is one, and show `reason`. Try once per switch."""
        if self._switch_id_without_fallback == self._latest_switch_id:
            return
        self._switch_id_without_fallback = self._latest_switch_id

        async def switch() -> None:
            try:
                run_dirs = await self._find_recording(self._state.slug)
            except UsageError:
                return  # no recording; the narrator already reports the result and how to retry
            self._dashboard.show_toast(f"{reason}; showing a recording instead")
            await self._replay_unless_superseded(run_dirs, self._begin_switch_to_recording())

        self._dashboard.run_in_background(switch(), "recorded")

    async def _find_recording(self, slug: str) -> tuple[Path, Path]:
        try:
            return await self._runs.find_stored_pair(slug)
        except UsageError:
            if (shipped := find_shipped_pair(slug)) is None:
                raise
            return shipped

    def _begin_switch_to_recording(self) -> int:
        """Supersede earlier switches, and return the ID of the new one."""
        self._latest_switch_id += 1
        self._switch_id_without_fallback = self._latest_switch_id
        return self._latest_switch_id

    async def _set_up_runs(self, switch_id: int) -> None:
        await self._stop_runs()
        async with self._pair_lock:
            if switch_id != self._latest_switch_id:
                return
            slug = self._state.slug
            self._runs.select(slug)
            if self._state.recorded_only:
                self._clear_stopped_runs()
                await self._play_from_current_step(await self._find_recording(slug))
                return
            for variant in self._state.reached_variants:
                self._runs.start_workload(variant)  # its step was reached before the run existed
            self._set_results_hidden(hidden=False)
            await self._runs.run(slug, VARIANTS, for_demo=True)  # discards the previous runs

    async def _replay_unless_superseded(self, run_dirs: tuple[Path, Path], switch_id: int) -> None:
        await self._stop_runs()
        async with self._pair_lock:
            if switch_id == self._latest_switch_id:
                self._clear_stopped_runs()
                await self._play_from_current_step(run_dirs)

    async def _play_from_current_step(self, run_dirs: tuple[Path, Path]) -> None:
        """Play a recording. If the presenter is already past the step that shows a run, show that run as finished."""
        incident = self._store.mode_view(IncidentView).incident
        scale = incident.demo.scale if incident is not None and incident.demo is not None else 1.0
        demo = self._state
        for variant in demo.reached_variants:
            self._playback.start_variant(variant)
        completed = [variant for variant in demo.reached_variants if variant != demo.step]
        await self._playback.play(demo.slug, run_dirs, completed, scale)

    async def _stop_runs(self) -> None:
        """Stop the live runs and the playback, and hide their results."""
        self._set_results_hidden(hidden=True)
        self._playback.stop()
        await self._runs.stop()

    def _clear_stopped_runs(self) -> None:
        self._runs.publish(replace(self._runs.view, runs={}))
        self._set_results_hidden(hidden=False)

    def _set_results_hidden(self, *, hidden: bool) -> None:
        self._store.dispatch(r.StateChanged(replace(self._state, are_results_hidden=hidden, moment=None)))
