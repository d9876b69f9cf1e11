"""`RunStepper`: shows the earlier moments of the run on stage, without affecting that run."""

import asyncio

from msgspec.structs import replace

from scenarios.watch.run_view import RunView
from tui.modes.demo.recordings import find_run_dir, open_run_dir
from tui.modes.demo.state import DemoState
from tui.modes.incidents.view import IncidentView
from tui.shell import reducer as r
from tui.shell.dashboard import Dashboard
from tui.shell.store import Store
lazy from scenarios.catalog import load_incident
lazy from scenarios.watch.description import load_updates
lazy from scenarios.watch.picture.moments import list_moments
lazy from tui.modes.incidents.panes.drawings.picture import prepare_scene


class RunStepper:
    def __init__(self, store: Store, dashboard: Dashboard) -> None:
        self._store = store
        self._dashboard = dashboard
        self._lock = asyncio.Lock()  # keeps quick key presses in order
        self._loaded: tuple[str, int, list[RunView]] = ("", 0, [])  # a run's directory and time, and its moments

    def step(self, offset: int) -> None:
        """Go one step forwards or back. After the end of a finished run comes its first step."""
        self._dashboard.run_in_background(self._step(offset), "step")

    async def _step(self, offset: int) -> None:
        async with self._lock:
            before = self._store.ui.mode_state(DemoState)
            view, variant = before.locate_run(self._store.mode_view(IncidentView))
            run = view.runs.get(variant)
            if run is None or not run.workload_start_ns:
                self._dashboard.show_toast("there is no run on screen to step through")
                return
            moments = await self._list_moments(view, variant, is_stepping=before.moment is not None)
            state = self._store.ui.mode_state(DemoState)
            view, variant = state.locate_run(self._store.mode_view(IncidentView))
            current = view.runs.get(variant)
            if current is None or current.description != run.description or state.step != before.step:
                return  # the speaker has moved on, or restarted the run
            shown_ns = (state.moment or moments[-1]).now_ns
            index = next(i for i, each in enumerate(moments) if each.now_ns >= shown_ns or each is moments[-1]) + offset
            index = 0 if index < 0 or (index == len(moments) and run.is_over) else index
            moment = moments[index] if index < len(moments) - 1 else None
            label = f"{index + 1} of {len(moments)}"
            self._store.dispatch(r.StateChanged(replace(state, moment=moment, moment_label=label)))

    async def _list_moments(self, view: IncidentView, variant: str, *, is_stepping: bool) -> list[RunView]:
        run = view.runs[variant]
        assert run.description is not None
        run_dir, loaded_ns, moments = self._loaded
        if run_dir != run.description.run_dir or (loaded_ns != run.now_ns and not is_stepping):
            moments = await asyncio.to_thread(_load_moments, view, variant)
            self._loaded = run.description.run_dir, run.now_ns, moments
        # A recording's directory has the whole run, although its playback may not have come so far.
        return [*(each for each in moments[:-1] if each.now_ns < run.now_ns), run]


def _load_moments(view: IncidentView, variant: str) -> list[RunView]:
    scene = prepare_scene(view, variant)
    assert scene is not None
    assert scene.whole.description is not None
    with open_run_dir(find_run_dir(scene.whole.description.run_dir)) as run_dir:
        return list_moments(load_updates(load_incident(view.slug).spec, run_dir), scene.picture.subject)
