"""`faultline demo --rehearse`: run and record the demo's incidents without the UI.

Each incident runs in the broken variant, and then in the fixed one. As in the demo, a run's processes start in advance.
The run is *ready* when they are up and waiting for the workload to start.

A rehearsal checks the verdicts, and measures the two delays that the audience would notice:

- from the start until the broken run is ready;
- from the broken run's verdict until the fixed run is ready.
"""

import asyncio
import time
from collections.abc import Callable
from pathlib import Path

import msgspec

from scenarios.catalog import load_incident
from scenarios.records.outcome import Outcome, variant_name
from scenarios.verdict.expectations import compare_pair
from scenarios.verdict.verdicts import last_good_pair
from tui.modes.demo.panes.steps import recording_label
from tui.modes.demo.recordings import find_shipped_pair
from tui.modes.incidents.runs import IncidentRuns, RunDefaults
from tui.modes.incidents.state import VARIANTS
from tui.modes.incidents.view import IncidentView

LONG_WAIT_S = 10.0  # the report suggests how to fill a wait that is longer than this


class RehearsalResult(msgspec.Struct, frozen=True):
    """The result of rehearsing one incident.

    Attributes:
        succeeded: Whether the broken run failed and the fixed run passed.
        verdicts: The verdict of each variant, with its violation count.
        startup_s: The time until the broken run was ready to start.
        between_runs_s: The time from the broken run's verdict until the fixed run was ready.
        duration_s: The duration of the whole rehearsal.
        problem: What went wrong, or "".
        crashed: Whether a run ended in ERROR or without a saved verdict.
    """

    slug: str
    succeeded: bool
    verdicts: dict[str, str]
    startup_s: float = 0.0
    between_runs_s: float = 0.0
    duration_s: float = 0.0
    problem: str = ""
    crashed: bool = False


class Rehearsal:
    """Rehearses incidents one at a time, with their records under `runs_dir`. Call `close` after the last one."""

    def __init__(self, runs_dir: Path) -> None:
        self._view_changed = asyncio.Event()
        self._runs = IncidentRuns(runs_dir, self._on_view_change, lambda _text, _bad: None, RunDefaults())

    def _on_view_change(self, _view: IncidentView) -> None:
        self._view_changed.set()

    async def close(self) -> None:
        await self._runs.close()

    async def rehearse(self, slug: str) -> RehearsalResult:
        """Run the broken and then the fixed variant of one incident, and measure the waits."""
        await self._runs.stop()  # discard any run whose workload is still held
        began_s = time.monotonic()
        self._runs.select(slug)
        async with asyncio.TaskGroup() as tasks:
            running = tasks.create_task(self._runs.run(slug, VARIANTS, for_demo=True))
            running.add_done_callback(lambda _: self._view_changed.set())
            await self._wait_until(lambda: self._is_ready("broken"), running)
            startup_s = time.monotonic() - began_s
            self._runs.start_workload("broken")
            await self._wait_until(lambda: self._is_finished("broken"), running)
            verdict_s = time.monotonic()
            await self._wait_until(lambda: self._is_ready("canonical"), running)
            gap_s = time.monotonic() - verdict_s
            self._runs.start_workload("canonical")
        return self._build_result(slug, startup_s, gap_s, time.monotonic() - began_s)

    async def _wait_until(self, condition: Callable[[], bool], running: asyncio.Task[None]) -> None:
        while not (condition() or running.done()):
            self._view_changed.clear()
            await self._view_changed.wait()

    def _is_ready(self, variant: str) -> bool:
        run = self._runs.view.runs.get(variant)
        return (
            run is not None
            and (run.phase == "waiting" or run.is_over)
            and not self._runs.view.is_from_earlier_session(variant)
        )

    def _is_finished(self, variant: str) -> bool:
        run = self._runs.view.runs.get(variant)
        return run is not None and run.is_over

    def _build_result(self, slug: str, startup_s: float, gap_s: float, elapsed_s: float) -> RehearsalResult:
        runs = self._runs.view.runs
        outcomes = [runs[side].outcome for side in VARIANTS if side in runs]
        verdicts = {side: _format_verdict(runs[side].outcome if side in runs else None) for side in VARIANTS}
        failure = next(
            (
                f"{variant_name(side)}: {runs[side].lost_reason}"
                for side in VARIANTS
                if side in runs and runs[side].lost_reason
            ),
            "",
        )
        broken, fixed = outcomes if len(outcomes) == len(VARIANTS) else (None, None)
        pair = (
            compare_pair(load_incident(slug).spec, broken, fixed) if broken is not None and fixed is not None else None
        )
        succeeded, problem = (pair.as_expected, pair.reason) if pair is not None else (False, "")
        errors = (outcome.error or outcome.write_error for outcome in outcomes if outcome is not None)
        failure = failure or next(filter(None, errors), "")
        return RehearsalResult(
            slug, succeeded and not failure, verdicts, startup_s, gap_s, elapsed_s, failure or problem, bool(failure)
        )


def _format_verdict(outcome: Outcome | None) -> str:
    if outcome is None:
        return "no verdict"
    return f"{outcome.verdict} {outcome.violations.count}" if outcome.violations.count else outcome.verdict


def format_rehearsal(result: RehearsalResult, runs_dir: Path) -> str:
    """Format a result for the presenter: the verdicts, any long waits, and whether the incident can be shown live."""
    verdicts = ", ".join(f"{variant_name(side)} {verdict}" for side, verdict in result.verdicts.items())
    headline = (
        f"{result.slug:<26} {verdicts}  {result.duration_s:.0f} s  {'ready' if result.succeeded else 'NOT READY'}"
    )
    more = [result.problem] if result.problem else []
    if result.startup_s > LONG_WAIT_S:
        more.append(f"startup takes {result.startup_s:.0f} s: use the time to ask the audience the opening question")
    if result.between_runs_s > LONG_WAIT_S:
        more.append(
            f"there is a {result.between_runs_s:.0f} s wait between the broken and fixed runs: "
            "use the time to discuss the fixes"
        )
    if not result.succeeded:
        more.append(describe_fallback(runs_dir, result.slug))
    return "\n".join([headline, *(f"{'':<26} {text}" for text in more)])


def describe_fallback(runs_dir: Path, slug: str) -> str:
    """Say which recorded runs the demo will replay if the live runs go wrong, or that there are none."""
    recorded_pair = last_good_pair(runs_dir, slug) or find_shipped_pair(slug)
    if recorded_pair is None:
        return "there is no recording to fall back on: rehearse again, or skip this incident"
    return f"if the incident fails again, the demo replays the runs {recording_label(str(recorded_pair[0]))}"
