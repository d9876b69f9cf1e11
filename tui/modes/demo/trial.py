"""`TrialRunner`: runs the wrong fix that the audience has chosen.

A *trial* is a live run of the broken variant with the settings of a wrong fix. It has its own `IncidentView`, in
`DemoState.trial`, so that the broken and fixed runs that the lesson compares are left as they are.
"""

from msgspec.structs import replace

from scenarios.spec.demo import HeadlineNumber
from scenarios.spec.questions import Answer
from scenarios.spec.view import rule_display_name
from tui.modes.demo.runs import DemoRuns
from tui.modes.demo.state import DemoState
from tui.modes.incidents.runs import IncidentRuns
from tui.modes.incidents.state import BROKEN
from tui.modes.incidents.view import IncidentView
from tui.shell import reducer as r
from tui.shell.dashboard import Dashboard
from tui.shell.store import Store


class TrialRunner:
    """Runs one trial at a time."""

    def __init__(self, store: Store, dashboard: Dashboard, demo_runs: DemoRuns) -> None:
        self._store = store
        self._dashboard = dashboard
        self._demo_runs = demo_runs
        self._runs: IncidentRuns | None = None

    @property
    def _state(self) -> DemoState:
        return self._store.ui.mode_state(DemoState)

    def start(self, fix: Answer) -> None:
        """Replace any earlier trial with one of `fix`."""
        self.stop()

        def show(view: IncidentView) -> None:
            if runs is self._runs:  # a stopped trial still reports its shutdown
                self._store.dispatch(r.StateChanged(replace(self._state, trial=with_claimed_rule(view, fix.rule))))

        runs = self._demo_runs.create_sibling(show)
        self._runs = runs
        runs.select(self._state.slug)
        # The settings are applied together, because one of them alone may conflict with the broken variant.
        overrides = dict(setting.split("=", 1) for setting in fix.settings)
        runs.publish(replace(runs.view, overrides={BROKEN: overrides}))
        runs.start_workload(BROKEN)
        self._dashboard.run_in_background(runs.run(self._state.slug, (BROKEN,), for_demo=True), "trial")

    def set_frozen(self, *, frozen: bool) -> None:
        if self._runs is not None:
            self._runs.set_frozen(frozen=frozen)

    def stop(self) -> None:
        """Take the trial off the screen, if there is one, and end its processes."""
        if self._runs is None:
            return
        self._dashboard.run_in_background(self._runs.close(), "stop trial")
        self._runs = None
        self._store.dispatch(r.StateChanged(replace(self._state, trial=None, moment=None)))

    async def close(self) -> None:
        """Wait until the current trial's processes have ended."""
        runs = self._runs
        self._runs = None
        if runs is not None:
            await runs.close()


def with_claimed_rule(view: IncidentView, rule: str) -> IncidentView:
    """Make a finished trial's top row count the violations of `rule`, if its fix has introduced that failure.

    Marking events before sending them loses five, for example. The usual number would count one remaining duplicate.
    """
    incident = view.incident
    if incident is None or incident.demo is None or rule == incident.violation_rule:
        return view
    run = view.runs.get(BROKEN)
    if run is None or run.outcome is None or rule not in run.outcome.violations.by_rule:
        return view
    number = HeadlineNumber(title=f"× {rule_display_name(run.view_spec, rule)}", rule=rule)
    demo = replace(incident.demo, headline_number=number)
    return replace(view, incident=replace(incident, demo=demo))
