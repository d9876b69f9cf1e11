"""End-to-end runs of the double-refund incident."""

import pytest

from tests.scenarios.real_runs import RealRuns

pytestmark = [pytest.mark.processes, pytest.mark.timeout(300)]

SLUG = "double-refund"


@pytest.mark.exhaustive
def test_broken_duplicates_three_refunds_and_fixed_none(real_runs: RealRuns) -> None:
    pair = real_runs.pair(SLUG)
    broken, fixed = pair["broken"], pair["canonical"]
    assert broken["violations"]["by_rule"] == {"double_refund": 3}
    assert (broken["metrics"]["refunds"], fixed["metrics"]["refunds"]) == (43, 40)
    assert (fixed["verdict"], fixed["metrics"]["replayed"]) == ("PASS", 3)


@pytest.mark.slow
def test_metamorphic_cases_have_expected_outcomes(real_runs: RealRuns) -> None:
    cases = real_runs.cases(SLUG)
    rules = {name: case["outcome"]["violations"]["by_rule"] for name, case in cases.items()}
    assert rules["order ID as the key"] == {"missing_refund": 20}
    assert rules["no retries"] == {"outcome_unknown": 3}
    assert (
        rules["results stored in memory"] == rules["results stored in a separate transaction"] == {"double_refund": 3}
    )
