"""End-to-end runs of the cms-collateral incident."""

import pytest

from tests.scenarios.incidents.aggregation.cases import outcomes_by_overrides
from tests.scenarios.real_runs import RealRuns

pytestmark = [pytest.mark.processes, pytest.mark.timeout(300)]

SLUG = "cms-collateral"


@pytest.mark.exhaustive
def test_broken_rejects_one_visitor_in_eight_and_fixed_only_abusers(real_runs: RealRuns) -> None:
    pair = real_runs.pair(SLUG)
    broken, fixed = pair["broken"]["metrics"], pair["canonical"]["metrics"]
    # The count varies slightly, because visitor and abuser requests interleave.
    assert 180 <= broken["visitors_refused"] <= 205
    assert (broken["abusers_refused"], fixed["abusers_refused"]) == (10, 10)
    assert (fixed["visitors_refused"], fixed["partners_refused"]) == (0, 0)


@pytest.mark.slow
def test_each_mitigation_alone_reduces_rejections(real_runs: RealRuns) -> None:
    broken = real_runs.outcome(SLUG, "broken").metrics["visitors_refused"]
    refused = {
        key: outcome["metrics"]["visitors_refused"] for key, outcome in outcomes_by_overrides(real_runs, SLUG).items()
    }
    assert broken > refused["allowlist=exact"] > refused["sketch=256x4"] > refused["sketch=256x4 update=conservative"]
