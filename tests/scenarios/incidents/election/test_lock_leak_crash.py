"""End-to-end runs of the lock-leak-crash incident."""

import pytest

from tests.scenarios.real_runs import RealRuns

pytestmark = [pytest.mark.processes, pytest.mark.timeout(300)]

SLUG = "lock-leak-crash"


@pytest.mark.exhaustive
def test_broken_strands_five_units_and_fixed_none(real_runs: RealRuns) -> None:
    pair = real_runs.pair(SLUG)
    broken, fixed = pair["broken"], pair["canonical"]
    assert (broken["verdict"], fixed["verdict"], fixed["violations"]["count"]) == ("FAIL", "PASS", 0)
    assert broken["violations"]["by_rule"].keys() == {"stranded_unit", "refused_for_a_stranded_unit"}
    assert broken["violations"]["by_rule"]["stranded_unit"] == 5
    assert broken["violations"]["by_rule"]["refused_for_a_stranded_unit"] >= 10
    assert fixed["metrics"]["sold"] == broken["metrics"]["sold"] + 5


@pytest.mark.slow
def test_metamorphic_cases_have_expected_outcomes(real_runs: RealRuns) -> None:
    cases = real_runs.cases(SLUG)
    rules = {name: case["outcome"]["violations"]["by_rule"] for name, case in cases.items()}
    assert rules["TTL without a heartbeat"] == {"sold_twice": 1, "held_twice": 1}
    assert rules["TTL and owner check, without a heartbeat"] == {"held_twice": 1}
    assert rules["separate SETNX and EXPIRE"] == {"stranded_unit": 5}
