"""End-to-end runs of the split-brain-scheduler incident."""

import pytest

from tests.scenarios.real_runs import RealRuns

pytestmark = [pytest.mark.processes, pytest.mark.exhaustive, pytest.mark.timeout(400)]

SLUG = "split-brain-scheduler"


def test_broken_sends_the_newsletter_twice_and_fixed_once(real_runs: RealRuns) -> None:
    pair = real_runs.pair(SLUG)
    broken, fixed = pair["broken"], pair["canonical"]
    assert (broken["verdict"], fixed["verdict"], fixed["violations"]["count"]) == ("FAIL", "PASS", 0)
    assert broken["violations"]["by_rule"]["mailed_twice"] >= 2_000
    assert fixed["metrics"]["mails"] == 2_019
    assert fixed["metrics"]["rejections"] >= 1


@pytest.mark.slow
def test_metamorphic_cases_have_expected_outcomes(real_runs: RealRuns) -> None:
    cases = real_runs.cases(SLUG)
    rules = {name: case["outcome"]["violations"]["by_rule"] for name, case in cases.items()}
    assert rules["Raft lock without fencing"] == {"mailed_twice": 1}
    assert rules["Redis lock with WAIT 1"] == {"mailed_twice": 1}
    assert rules["Raft lock and fencing, without checking what was sent"] == {"mailed_twice": 1}
