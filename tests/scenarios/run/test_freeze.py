"""A manual run freezes at each planned fault until the operator answers, and then applies the answer."""

import asyncio
import time
from pathlib import Path

import pytest

from scenarios.verdict.verdicts import verify
from scenarios.watch.client import RunSession
from scenarios.watch.messages import AS_PLANNED, FREEZE, NO_FAULT, RESUME, START_WORKLOAD
from scenarios.watch.reducer import apply_updates
from scenarios.watch.request import RunOptions, RunRequest
from scenarios.watch.run_view import RunView
from tests.scenarios.manual_runs import outcome_of, run_with_answer
from tests.scenarios.real_runs import RealRuns

pytestmark = pytest.mark.processes
SLUG, TTL_S = "stale-lock-holder", 1.0


class ClockCheck:
    """Checks that a run's clock stops during a freeze of `freeze_s`, and never makes up for that time."""

    def __init__(self, freeze_s: float) -> None:
        self._freeze_ns = freeze_s * 1e9
        self._lags_ns: list[int] = []

    def record(self, run: RunView) -> None:
        if self._lags_ns or run.frozen_ns >= self._freeze_ns:
            self._lags_ns.append(time.monotonic_ns() - run.now_ns)

    def assert_freeze_is_excluded(self) -> None:
        # A late update overstates the lag behind the machine's clock, so the smallest lag is the most accurate.
        assert min(self._lags_ns) >= self._freeze_ns


@pytest.mark.exhaustive
async def test_original_fault_has_the_same_effect_after_a_long_freeze(real_runs: RealRuns) -> None:
    run = await run_with_answer(real_runs, RunOptions(seed=7, is_manual=True), AS_PLANNED, stands_s=3 * TTL_S)
    outcome = outcome_of(run)
    assert (outcome.verdict, outcome.violations.count, outcome.manual_action_log) == ("FAIL", 10, ("pause w1",))
    assert outcome.run_dir.endswith("-changed")  # so it does not count as the variant's last run
    assert [(fault.fault_type, fault.target, fault.duration_ms) for fault in run.faults] == [("pause", "w1", 2_500.0)]


@pytest.mark.exhaustive
async def test_freeze_alone_causes_no_violation(real_runs: RealRuns) -> None:
    """Locks expire after 1 s. If their clock ran during the freeze, the other worker would acquire all ten."""
    clock = ClockCheck(3 * TTL_S)
    options = RunOptions(seed=7, is_manual=True)
    run = await run_with_answer(real_runs, options, NO_FAULT, stands_s=3 * TTL_S, on_update=clock.record)
    outcome = outcome_of(run)
    assert (outcome.violations.count, outcome.manual_action_log, run.faults) == (0, (), ())
    assert all(span.state != "paused" for process in run.processes.values() for span in process.spans)
    clock.assert_freeze_is_excluded()


@pytest.mark.exhaustive
async def test_chosen_fault_can_be_replayed_without_prompting(real_runs: RealRuns) -> None:
    chosen = await run_with_answer(real_runs, RunOptions(seed=7, is_manual=True), "pause w1 3s")
    assert chosen.answers == ("pause w1 3s",)
    for variant, verdict in (("broken", "FAIL"), ("canonical", "PASS")):
        again = await run_with_answer(real_runs, RunOptions(variant, seed=7, is_manual=True, answers=chosen.answers))
        outcome = outcome_of(again)
        assert (outcome.verdict, outcome.manual_action_log) == (verdict, ("pause w1",))
        assert verify(Path(outcome.run_dir)).verdict == verdict


async def test_freezing_a_demo_run_does_not_change_its_outcome(real_runs: RealRuns) -> None:
    """The freeze begins during the planned pause and lasts longer than the pause."""
    run, begun, stood_ns = RunView(), False, 0
    clock = ClockCheck(4 * TTL_S)
    session = await RunSession.open(RunRequest(SLUG, RunOptions(seed=7, waits_for_go=True), str(real_runs.runs)))
    try:
        async for batch in session.updates():
            run = apply_updates(run, batch)
            clock.record(run)
            if run.phase == "waiting" and not begun:
                begun = bool(session.submit(START_WORKLOAD))
            elif run.faults and not stood_ns:
                session.submit(FREEZE)
                stood_ns = 1
            elif run.frozen_ns > 4 * TTL_S * 1e9 and stood_ns == 1:
                stood_ns = run.frozen_ns
                session.submit(RESUME)
    finally:
        await session.close()
    outcome = outcome_of(run)
    assert stood_ns > 1
    assert (outcome.verdict, outcome.violations.count, outcome.manual_action_log) == ("FAIL", 10, ())
    assert outcome.run_dir.endswith("-broken")
    clock.assert_freeze_is_excluded()
    assert verify(Path(outcome.run_dir)).verdict == "FAIL"


async def test_workload_starts_after_a_predefined_answer_skips_the_initial_fault(real_runs: RealRuns) -> None:
    options = RunOptions(seed=7, is_manual=True, answers=(NO_FAULT,))
    run = await asyncio.wait_for(run_with_answer(real_runs, options, slug="retry-double-charge"), 120)
    assert (run.answers[0], run.faults, outcome_of(run).error) == (NO_FAULT, (), "")
