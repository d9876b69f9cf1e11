"""The incident for real: names and hashes are fixed, so that every run publishes the same numbers."""

from __future__ import annotations

import pytest

from tests.scenarios.aggregation.cases import outcomes_by_overrides
from tests.scenarios.real_runs import RealRuns

pytestmark = [pytest.mark.processes, pytest.mark.timeout(300)]

SLUG = "hll-bad-merge"


@pytest.mark.slow
def test_pair_publishes_two_fifths_too_little_and_then_the_right_total(real_runs: RealRuns) -> None:
    pair = real_runs.pair(SLUG)
    broken, canonical = pair["broken"]["metrics"], pair["canonical"]["metrics"]
    assert broken["percent_off"] == -41.3
    assert abs(broken["sum_of_parts"] - 60_000) < 600
    assert abs(canonical["percent_off"]) < 2.5


@pytest.mark.slow
def test_seeds_alone_make_the_total_too_high_and_never_too_low(real_runs: RealRuns) -> None:
    off = {
        key: outcome["metrics"].get("percent_off") for key, outcome in outcomes_by_overrides(real_runs, SLUG).items()
    }
    assert abs(off["precision=14"]) < 2.5
    assert off["overlap=3 precision=14"] > 180
    assert off["merge=pfmerge overlap=3 precision=14"] > 180
    assert off["merge=checked"] is None
    assert off["merge=pfmerge"] is None
