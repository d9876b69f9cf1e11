"""Strategies that never read the records score poorly, and a correct investigation scores well."""

from statistics import fmean

import pytest
from click.testing import CliRunner

from scenarios.drill.launch.factory import load_drill_spec, plan_drill
from scenarios.drill.launch.selection import SEEDED_SLUGS
from scenarios.drill.model.actions import parse_drill_script
from scenarios.drill.model.plan import LAB, LEVELS
from scenarios.drill.scoring.scorer import score_drill
from tests.marks import slow_except
from tests.scenarios.drill.evaluation.__main__ import main
from tests.scenarios.drill.evaluation.simulation import simulate
from tests.scenarios.drill.evaluation.strategies import (
    BLIND_STRATEGIES,
    LAZY_STRATEGIES,
    everything_on,
    investigation,
    top_down,
)
from tests.scenarios.drill.evaluation.table import LAB_SEEDS, score_causes, score_strategy, simulated_total

pytestmark = pytest.mark.exhaustive


@pytest.mark.parametrize("seed", slow_except([1, 2, 3], [1]))
@pytest.mark.parametrize("name", BLIND_STRATEGIES)
def test_blind_strategy_scores_poorly_with_each_seed(name: str, seed: int) -> None:
    drills = [*((slug, seed) for slug in SEEDED_SLUGS), *((LAB, lab_seed) for lab_seed in LAB_SEEDS)]
    trainees = [simulate(BLIND_STRATEGIES[name], slug, drill_seed) for slug, drill_seed in drills]
    assert len(trainees) == 34
    assert fmean(score_drill(trainee.log()).total for trainee in trainees) <= 50


@pytest.mark.parametrize("seeds", slow_except([range(1, 3), range(3, 11)], [range(1, 3)]), ids=str)
@pytest.mark.parametrize("name", LAZY_STRATEGIES)
def test_lazy_strategy_averages_at_most_60_on_services_with_several_causes(name: str, seeds: range) -> None:
    assert fmean(map(fmean, score_causes(LAZY_STRATEGIES[name], seeds).values())) <= 60


def test_investigation_scores_at_least_90_with_every_cause() -> None:
    scores = score_causes(investigation, [1])
    assert scores
    assert {slug: totals for slug, totals in scores.items() if min(totals) < 90} == {}


def test_two_minute_investigation_scores_at_least_90_in_every_drill() -> None:
    scores = score_strategy(investigation, [1])
    assert {drill: totals for drill, totals in scores.items() if min(totals) < 90} == {}


@pytest.mark.parametrize("level", LEVELS)
def test_every_level_allows_a_two_minute_investigation(level: int) -> None:
    assert simulated_total(investigation, "retry-double-charge", 1, level) == 100


@pytest.mark.parametrize("slug", ["stale-lock-holder", "double-refund", "saga-no-compensation"])
def test_blind_strategies_do_restore_the_service(slug: str) -> None:
    for strategy in (everything_on, top_down):
        trainee = simulate(strategy, slug, 1)
        score = score_drill(trainee.log())
        assert score.recovered
        assert (score.parts["taken"], score.parts["communication"]) == (5, 10)


@pytest.mark.parametrize("slug", ["stale-lock-holder", LAB])
def test_printed_script_is_a_valid_drill_script(slug: str) -> None:
    result = CliRunner().invoke(main, ["script", "try-every-answer", slug, "--seed", "3"])
    spec = load_drill_spec(slug, 3)
    actions = parse_drill_script(result.output, "script", spec, plan_drill(spec, 3, 2).choices)
    assert actions
