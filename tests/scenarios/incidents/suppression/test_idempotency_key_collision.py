"""End-to-end runs of the idempotency-key-collision incident."""

import pytest

from tests.scenarios.real_runs import RealRuns

pytestmark = [pytest.mark.processes, pytest.mark.timeout(300)]

SLUG = "idempotency-key-collision"


@pytest.mark.exhaustive
def test_broken_loses_25_payments_and_fixed_none(real_runs: RealRuns) -> None:
    pair = real_runs.pair(SLUG)
    broken, fixed = pair["broken"], pair["canonical"]
    assert broken["violations"]["by_rule"] == {"silently_lost": 25}
    assert (broken["metrics"]["told_ok"], broken["metrics"]["missing_cents"], broken["metrics"]["replays"]) == (
        45,
        5_700_00,
        31,
    )
    assert (fixed["verdict"], fixed["metrics"]["charges"], fixed["metrics"]["replays"]) == ("PASS", 45, 6)


@pytest.mark.slow
def test_metamorphic_cases_have_expected_outcomes(real_runs: RealRuns) -> None:
    cases = real_runs.cases(SLUG)
    rules = {name: case["outcome"]["violations"]["by_rule"] for name, case in cases.items()}
    assert rules["key from user, amount and recipient"] == {"silently_lost": 5}
    assert rules["request fingerprints with one key per user"] == {"silently_lost": 5, "loudly_refused": 20}
    assert rules["no server-side deduplication"] == rules["key TTL too short"] == {"double_charge": 6}
