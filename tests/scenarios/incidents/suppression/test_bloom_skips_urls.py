"""End-to-end runs of the bloom-skips-urls incident."""

import pytest

from tests.scenarios.real_runs import RealRuns

pytestmark = pytest.mark.processes

SLUG = "bloom-skips-urls"


@pytest.mark.exhaustive
def test_broken_skips_one_page_in_ten_and_fixed_no_high_value_page(real_runs: RealRuns) -> None:
    pair = real_runs.pair(SLUG)
    broken, fixed = pair["broken"], pair["canonical"]
    assert (broken["verdict"], fixed["verdict"], fixed["violations"]["count"]) == ("FAIL", "PASS", 0)
    # A single crawler would skip 202. With two, the count varies slightly with their interleaving.
    assert 190 <= broken["metrics"]["skipped"] <= 215
    assert broken["metrics"]["bits"] == 38_341
    assert broken["metrics"]["error_at_start_percent"] == 5.14
    assert fixed["metrics"]["bits"] == 115_021
    assert fixed["metrics"]["skipped"] <= 3
    assert fixed["metrics"]["high_value_missed"] == 0


@pytest.mark.slow
def test_metamorphic_cases_have_expected_outcomes(real_runs: RealRuns) -> None:
    cases = real_runs.cases(SLUG)
    # The alarm fires at the 4,649th of 5,800 preloaded pages, 16 of which had set no new bit.
    assert cases["monitoring only"]["outcome"]["metrics"]["alarm_at_entries"] == 4_633
    assert cases["exact lookup for every filter match"]["outcome"]["metrics"]["skipped"] == 0
