"""Every incident in manual mode: the run pauses before each fault; approving reproduces it and declining does not.

These tests are slow and run only with `--all`. CI covers manual mode with one incident.
"""

import pytest

from scenarios.catalog import load_specs
from scenarios.spec.model import IncidentSpec
from scenarios.spec.settings import condition_holds
from scenarios.watch.messages import AS_PLANNED, NO_FAULT
from scenarios.watch.request import RunOptions
from tests.scenarios.manual_runs import outcome_of, run_with_answer
from tests.scenarios.real_runs import SEED, RealRuns

pytestmark = [pytest.mark.processes, pytest.mark.slow, pytest.mark.timeout(900)]
STANDS_S = 4.0
STRUCK = [
    card
    for card in load_specs()
    if any(condition_holds(fault.when, card.variant_settings("broken")) for fault in card.faults)
]
each_card = pytest.mark.parametrize("struck", [pytest.param(card, id=card.slug) for card in STRUCK])


@each_card
async def test_original_faults_fail_the_run_after_a_long_freeze(struck: IncidentSpec, real_runs: RealRuns) -> None:
    run = await run_with_answer(real_runs, RunOptions(seed=SEED, is_manual=True), AS_PLANNED, STANDS_S, struck.slug)
    outcome = outcome_of(run)
    assert outcome.verdict == "FAIL", outcome
    assert outcome.violations.count >= struck.verdict.min_violations
    assert all(outcome.coverage.values()), outcome
    assert outcome.manual_action_log


@each_card
async def test_freeze_alone_causes_no_violation(struck: IncidentSpec, real_runs: RealRuns) -> None:
    run = await run_with_answer(real_runs, RunOptions(seed=SEED, is_manual=True), NO_FAULT, STANDS_S, struck.slug)
    assert {*run.answers} == {NO_FAULT}
    outcome, calm = outcome_of(run), real_runs.outcome(struck.slug, "broken", without=("faults",))
    assert (outcome.verdict, outcome.manual_action_log) == (calm.verdict, ())
    # Some incidents have a varying number of violations without faults. For the others, pausing must not cause any,
    # unless the manual run includes a rollout or burst that the baseline run lacks.
    same_work = not any(proc.baseline_args for proc in struck.processes)
    assert calm.violations.count or not outcome.violations.count or not same_work
