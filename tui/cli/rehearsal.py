"""Rehearses a demo without the UI. As in the demo, each run is prepared in advance and started on a cue.

A rehearsal measures the audience's waits: until the broken run is ready, and from its verdict until the fixed run is
ready.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from pathlib import Path

import msgspec

from scenarios.catalog import load
from scenarios.records.outcome import Outcome, variant_name
from scenarios.verdict.report import compare_pair
from scenarios.verdict.verdicts import last_good_pair
from tui.modes.demo.panes.impact import recording_label
from tui.modes.incidents.runs import IncidentRuns, Settings
from tui.modes.incidents.view import SIDES, IncidentView

SLOW_S = 10.0  # a longer wait is worth filling with a question to the audience


class RehearsalResult(msgspec.Struct, frozen=True):
    """The result of rehearsing one incident.

    Attributes:
        good: Whether the broken run failed and the fixed run passed.
        up_s: The time until the broken run was ready to start.
        between_s: The time from its verdict until the fixed run was ready.
        took_s: The duration of the whole rehearsal.
        why: What went wrong, or "".
    """

    slug: str
    good: bool
    verdicts: dict[str, str]
    up_s: float = 0.0
    between_s: float = 0.0
    took_s: float = 0.0
    why: str = ""


class Rehearsal:
    """Rehearses incidents one at a time. Call `close` after the last one."""

    def __init__(self, runs: Path) -> None:
        self._view_changed = asyncio.Event()
        self._runs = IncidentRuns(runs, self._changed, lambda _text, _bad: None, Settings())

    def _changed(self, _view: IncidentView) -> None:
        self._view_changed.set()

    async def close(self) -> None:
        await self._runs.close()

    async def rehearse(self, slug: str) -> RehearsalResult:
        await self._runs.end()  # discard any run that is still waiting for its cue
        began_s = time.monotonic()
        self._runs.turn_to(slug)
        async with asyncio.TaskGroup() as tasks:
            running = tasks.create_task(self._runs.run(slug, SIDES, waits=True))
            running.add_done_callback(lambda _: self._view_changed.set())
            await self._wait_until(lambda: self._is_ready("broken"), running)
            up_s = time.monotonic() - began_s
            self._runs.go("broken")
            await self._wait_until(lambda: self._is_finished("broken"), running)
            verdict_s = time.monotonic()
            await self._wait_until(lambda: self._is_ready("canonical"), running)
            between_s = time.monotonic() - verdict_s
            self._runs.go("canonical")
        return self._result(slug, up_s, between_s, time.monotonic() - began_s)

    async def _wait_until(self, condition: Callable[[], bool], running: asyncio.Task[None]) -> None:
        while not (condition() or running.done()):
            self._view_changed.clear()
            await self._view_changed.wait()

    def _is_ready(self, side: str) -> bool:
        run = self._runs.view.runs.get(side)
        return (
            run is not None
            and (run.phase == "waiting" or run.over)
            and not self._runs.view.is_from_earlier_session(side)
        )

    def _is_finished(self, side: str) -> bool:
        run = self._runs.view.runs.get(side)
        return run is not None and run.over

    def _result(self, slug: str, up_s: float, between_s: float, elapsed_s: float) -> RehearsalResult:
        runs = self._runs.view.runs
        outcomes = [runs[side].outcome for side in SIDES if side in runs]
        verdicts = {side: _verdict(runs[side].outcome if side in runs else None) for side in SIDES}
        lost = next(
            (f"{variant_name(side)}: {runs[side].lost}" for side in SIDES if side in runs and runs[side].lost), ""
        )
        broken, canonical = outcomes if len(outcomes) == len(SIDES) else (None, None)
        pair = (
            compare_pair(load(slug).card, broken, canonical) if broken is not None and canonical is not None else None
        )
        good, why = (pair.good, pair.why) if pair is not None else (False, "")
        return RehearsalResult(slug, good, verdicts, up_s, between_s, elapsed_s, lost or why)


def _verdict(outcome: Outcome | None) -> str:
    if outcome is None:
        return "no verdict"
    return f"{outcome.verdict} {outcome.violations.count}" if outcome.violations.count else outcome.verdict


def format_rehearsal(result: RehearsalResult, runs: Path) -> str:
    """Format a result for the presenter: whether the incident is ready, and the fallback if it is not."""
    verdicts = ", ".join(f"{variant_name(side)} {verdict}" for side, verdict in result.verdicts.items())
    headline = f"{result.slug:<26} {verdicts}  {result.took_s:.0f} s  {'ready' if result.good else 'NOT READY'}"
    more = [result.why] if result.why else []
    if result.up_s > SLOW_S:
        more.append(f"startup takes {result.up_s:.0f} s: use the time to ask the audience the question")
    if result.between_s > SLOW_S:
        more.append(
            f"the fixed run is ready {result.between_s:.0f} s after the broken run ends: "
            "use the time to discuss the fixes"
        )
    if not result.good:
        more.append(describe_fallback(runs, result.slug))
    return "\n".join([headline, *(f"{'':<26} {text}" for text in more)])


def describe_fallback(runs: Path, slug: str) -> str:
    """Describe what the demo will show if the incident fails again."""
    recorded_pair = last_good_pair(runs, slug)
    if recorded_pair is None:
        return "no recorded pair to fall back on: rehearse again, or skip this incident"
    return f"if the incident fails again, the demo replays the pair {recording_label(str(recorded_pair[0]))}"
