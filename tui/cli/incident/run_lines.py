"""`faultline run SLUG --lines`: report an incident run as plain text, for screen readers and braille displays."""

import asyncio
from pathlib import Path

from scenarios.records.outcome import Outcome
from scenarios.watch.request import RunOptions
from scenarios.watch.run_view import RunView
from scenarios.watch.window import is_window_open
from tui.cli.incident.run_in_series import Repeats
from tui.cli.incident.watch_summary import summarize_session
from tui.cli.lab.lines import print_line
from tui.modes.incidents.panes.wording.progress_text import describe_progress
from tui.modes.incidents.runs import IncidentRuns, RunDefaults
from tui.modes.incidents.view import IncidentView
from tui.modes.lab.panes.plain_text import spell_out_symbols


class RunAnnouncer:
    """Prints a sentence when a run changes phase, a fault starts or ends, or the vulnerable window opens or closes.

    `variant` selects which run in `IncidentView.runs` to announce.
    """

    def __init__(self, variant: str) -> None:
        self._side = variant
        self._announced_state: tuple[object, ...] = ()

    def on_view_change(self, view: IncidentView) -> None:
        """Print a sentence if the run's state has changed since the last sentence."""
        run = view.runs.get(self._side)
        if run is None or self._side not in view.running_variants or run.description is None:
            return
        state = _identify_run_state(run)
        if state != self._announced_state:
            self._announced_state = state
            text, _ = describe_progress(view, self._side, run, at_onset=True)
            print_line(spell_out_symbols(text))


def _identify_run_state(run: RunView) -> tuple[object, ...]:
    """Return a value that changes whenever the run needs a new announcement."""
    return (
        run.phase,
        bool(run.workload_start_ns),
        tuple(bool(fault.ended_ns) for fault in run.faults),
        is_window_open(run),
    )


def run_with_announcements(slug: str, options: RunOptions, runs_dir: Path, *, may_repeat: bool = False) -> int:
    """Run an incident with live announcements, and return the exit code of its verdict."""
    repeats = Repeats(options)
    while True:
        code, outcome = asyncio.run(_run_and_announce(slug, repeats.options, runs_dir))
        if not (may_repeat and outcome and outcome.is_explained_by_stall and repeats.prepare_next(outcome)):
            return code


async def _run_and_announce(slug: str, options: RunOptions, runs_dir: Path) -> tuple[int, Outcome | None]:
    announcer = RunAnnouncer(options.variant)
    incident_runs = IncidentRuns(
        runs_dir,
        announcer.on_view_change,
        lambda text, is_error: print_line(spell_out_symbols(text)),
        RunDefaults(options.seed, options.scale, options.backends),
    )
    try:
        await incident_runs.select_and_load(slug)
        for assignment in options.settings:
            name, _, value = assignment.partition("=")
            incident_runs.override_setting(slug, options.variant, name, value)
        await incident_runs.run(slug, (options.variant,))
    finally:
        await incident_runs.close()
    lines, code = summarize_session(slug, incident_runs.latest_runs)
    for line in "\n".join(lines).splitlines():
        print_line(spell_out_symbols(line.strip()))
    return code, incident_runs.latest_runs.get((slug, options.variant), RunView()).outcome
