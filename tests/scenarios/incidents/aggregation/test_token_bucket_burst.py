"""End-to-end runs of the token-bucket-burst incident."""

import pytest

from tests.scenarios.incidents.aggregation.cases import outcomes_by_overrides
from tests.scenarios.real_runs import RealRuns

pytestmark = [pytest.mark.processes, pytest.mark.timeout(300)]

SLUG = "token-bucket-burst"


@pytest.mark.exhaustive
def test_broken_admits_a_burst_of_6000_and_fixed_200(real_runs: RealRuns) -> None:
    pair = real_runs.pair(SLUG)
    broken, fixed = pair["broken"], pair["canonical"]
    assert broken["violations"]["by_rule"].keys() == {"over_burst", "dropped_unchecked"}
    # All but a handful: the very first requests of a user find an empty bucket.
    assert broken["metrics"]["mallory_arrived"] >= 6_550
    assert broken["metrics"]["dropped"] >= 2_000
    # 600 before the pause, a burst of 200, and 100 per second while mallory keeps sending.
    assert 750 <= fixed["metrics"]["mallory_arrived"] <= 4_000
    assert fixed["metrics"]["dropped"] == 0


@pytest.mark.slow
def test_metamorphic_cases_have_expected_outcomes(real_runs: RealRuns) -> None:
    rules = {
        key: set(outcome["violations"]["by_rule"]) for key, outcome in outcomes_by_overrides(real_runs, SLUG).items()
    }
    assert "over_burst" in rules["rate=50"]
    assert rules["capacity=1"] == {"refused_below_the_rate"}
