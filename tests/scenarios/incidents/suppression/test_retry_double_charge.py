"""End-to-end runs of the retry-double-charge incident."""

import pytest

from tests.scenarios.real_runs import RealRuns

pytestmark = [pytest.mark.processes, pytest.mark.timeout(300)]

SLUG = "retry-double-charge"


@pytest.mark.exhaustive
def test_broken_charges_fifteen_twice_and_fixed_none(real_runs: RealRuns) -> None:
    pair = real_runs.pair(SLUG)
    broken, fixed = pair["broken"], pair["canonical"]
    assert broken["violations"]["by_rule"] == {"double_charge": 15}
    assert (broken["metrics"]["charges"], fixed["metrics"]["charges"]) == (55, 40)
    assert (fixed["verdict"], fixed["metrics"]["replayed"], fixed["metrics"]["told_busy"]) == (
        "PASS",
        15,
        5,
    )


@pytest.mark.slow
def test_metamorphic_cases_have_expected_outcomes(real_runs: RealRuns) -> None:
    cases = real_runs.cases(SLUG)
    rules = {name: case["outcome"]["violations"]["by_rule"] for name, case in cases.items()}
    assert rules["check then insert"] == rules["unique constraint in a separate transaction"] == {"double_charge": 5}
    assert rules["no retries"] == {"outcome_unknown": 15}
