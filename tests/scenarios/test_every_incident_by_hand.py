"""Every incident in manual mode: the run pauses before each fault; approving reproduces it and declining does not.

These tests are slow and run only with `--all`. The default tests cover manual mode with one incident.
"""

from __future__ import annotations

import pytest

from scenarios.card.model import Card, holds
from scenarios.catalog import cards
from scenarios.watch.messages import HAPPENED, NOTHING
from scenarios.watch.request import RunOptions
from tests.scenarios.decided import decided, outcome_of
from tests.scenarios.real_runs import SEED, RealRuns

pytestmark = [pytest.mark.processes, pytest.mark.slow, pytest.mark.timeout(900)]
STANDS_S = 4.0
STRUCK = [card for card in cards() if any(holds(fault.when, card.toggles("broken")) for fault in card.fault)]
each_card = pytest.mark.parametrize("struck", [pytest.param(card, id=card.slug) for card in STRUCK])


@each_card
async def test_original_faults_fail_the_run_after_a_long_freeze(struck: Card, real_runs: RealRuns) -> None:
    run = await decided(real_runs, RunOptions(seed=SEED, by_hand=True), HAPPENED, STANDS_S, struck.slug)
    outcome = outcome_of(run)
    assert outcome.verdict == "FAIL", outcome
    assert outcome.violations.count >= struck.verdict.at_least
    assert all(outcome.coverage.values()), outcome
    assert outcome.by_hand


@each_card
async def test_freeze_alone_causes_no_violation(struck: Card, real_runs: RealRuns) -> None:
    run = await decided(real_runs, RunOptions(seed=SEED, by_hand=True), NOTHING, STANDS_S, struck.slug)
    assert {*run.answers} == {NOTHING}
    outcome, calm = outcome_of(run), real_runs.outcome(struck.slug, "broken", without=("faults",))
    assert (outcome.verdict, outcome.by_hand) == (calm.verdict, ())
    # Some incidents have a varying number of violations without faults. For the others, pausing must not cause any,
    # unless the manual run includes a rollout or burst that the baseline run lacks.
    same_work = not any(proc.calm for proc in struck.proc)
    assert calm.violations.count or not outcome.violations.count or not same_work
