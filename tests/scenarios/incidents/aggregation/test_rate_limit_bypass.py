"""End-to-end runs of the rate-limit-bypass incident."""

import pytest

from tests.scenarios.incidents.aggregation.cases import outcomes_by_overrides
from tests.scenarios.real_runs import RealRuns

pytestmark = [pytest.mark.processes, pytest.mark.timeout(300)]

SLUG = "rate-limit-bypass"


@pytest.mark.exhaustive
def test_broken_admits_4995_and_fixed_admits_1000(real_runs: RealRuns) -> None:
    pair = real_runs.pair(SLUG)
    broken, fixed = pair["broken"]["metrics"], pair["canonical"]["metrics"]
    assert broken == {"mallory_arrived": 4_995, "mallory_refused": 0, "carol_arrived": 400, "carol_refused": 0}
    assert fixed == {"mallory_arrived": 1_000, "mallory_refused": 3_995, "carol_arrived": 400, "carol_refused": 0}


@pytest.mark.slow
def test_each_limiter_has_its_own_failure_mode(real_runs: RealRuns) -> None:
    outcomes = outcomes_by_overrides(real_runs, SLUG)
    rules = {name: set(outcome["violations"]["by_rule"]) for name, outcome in outcomes.items()}
    assert outcomes["limiter=leased"]["metrics"]["mallory_arrived"] == 1_000
    assert rules["limiter=async_sync"] == {"over_limit"}
    assert rules["carol=pinned limiter=local_fifth"] == {"refused_within_limit"}
    assert rules["atomic_expire=incr_then_expire carol=pinned crash=after_incr"] == {"count_without_end"}
    assert rules["fail_mode=open redis_link=cut"] == {"over_limit"}
    assert rules["redis_link=cut"] == {"refused_within_limit"}
