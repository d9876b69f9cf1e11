"""The scores of each strategy over every built-in incident and ten lab drills, or over every cause, at level 2."""

from collections.abc import Iterable

from scenarios.catalog import load_incident
from scenarios.drill.launch.selection import SEEDED_SLUGS
from scenarios.drill.model.plan import LAB
from scenarios.drill.scoring.scorer import score_drill
from scenarios.spec.causes import cause_names
from tests.scenarios.drill.evaluation.simulation import simulate
from tests.scenarios.drill.evaluation.strategies import Strategy

LAB_SEEDS = range(1, 11)
CAUSES_MIN = 3


def simulated_total(strategy: Strategy, slug: str, seed: int, level: int = 2, cause: str = "") -> int:
    """Return the score of one simulated drill."""
    trainee = simulate(strategy, slug, seed, level, cause)
    return score_drill(trainee.log()).total


def score_strategy(strategy: Strategy, seeds: Iterable[int]) -> dict[str, list[int]]:
    """Return the scores per drill: one for each of the `seeds` in an incident, and one in each lab drill."""
    seeds = tuple(seeds)
    incidents = {slug: [simulated_total(strategy, slug, seed) for seed in seeds] for slug in SEEDED_SLUGS}
    return incidents | {f"{LAB} {seed}": [simulated_total(strategy, LAB, seed)] for seed in LAB_SEEDS}


def score_causes(strategy: Strategy, seeds: Iterable[int]) -> dict[str, list[int]]:
    """Return the scores per service with at least `CAUSES_MIN` causes: one for each cause and seed."""
    seeds = tuple(seeds)
    causes = {slug: cause_names(load_incident(slug).spec) for slug in SEEDED_SLUGS}
    return {
        slug: [simulated_total(strategy, slug, seed, cause=cause) for cause in names for seed in seeds]
        for slug, names in causes.items()
        if len(names) >= CAUSES_MIN
    }
