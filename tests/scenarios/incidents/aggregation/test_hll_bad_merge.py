"""End-to-end runs of hll-bad-merge. User names and hashes are fixed, so every run publishes the same totals."""

import pytest

from tests.scenarios.incidents.aggregation.cases import outcomes_by_overrides
from tests.scenarios.real_runs import RealRuns

pytestmark = [pytest.mark.processes, pytest.mark.timeout(300)]

SLUG = "hll-bad-merge"


@pytest.mark.exhaustive
def test_broken_total_is_40_percent_low_and_fixed_is_correct(real_runs: RealRuns) -> None:
    pair = real_runs.pair(SLUG)
    broken, fixed = pair["broken"]["metrics"], pair["canonical"]["metrics"]
    assert broken["percent_off"] == -41.3
    assert abs(broken["sum_of_parts"] - 60_000) < 600
    assert abs(fixed["percent_off"]) < 2.5


@pytest.mark.slow
def test_different_seeds_only_inflate_the_total(real_runs: RealRuns) -> None:
    error_percent = {
        key: outcome["metrics"].get("percent_off") for key, outcome in outcomes_by_overrides(real_runs, SLUG).items()
    }
    assert abs(error_percent["precision=14"]) < 2.5
    assert error_percent["overlap=3 precision=14"] > 180
    assert error_percent["merge=pfmerge overlap=3 precision=14"] > 180
    assert error_percent["merge=checked"] is None
    assert error_percent["merge=pfmerge"] is None
