"""End-to-end runs of the outbox-double-publish incident, on built-in and real brokers."""

from pathlib import Path

import pytest

from tests.scenarios.backends import servers
from tests.scenarios.faultline_runs import faultline
from tests.scenarios.real_runs import RealRuns

pytestmark = pytest.mark.processes

SLUG = "outbox-double-publish"


@pytest.mark.exhaustive
def test_broken_applies_six_duplicates_and_fixed_none(real_runs: RealRuns) -> None:
    pair = real_runs.pair(SLUG)
    broken, fixed = pair["broken"], pair["canonical"]
    assert (broken["verdict"], broken["violations"]["by_rule"]) == ("FAIL", {"counted_twice": 6})
    assert (fixed["verdict"], fixed["violations"]["count"], fixed["metrics"]["dropped"]) == ("PASS", 0, 6)


@pytest.mark.exhaustive
def test_lost_events_are_counted_even_if_the_crash_also_loses_the_end_of_the_stream(real_runs: RealRuns) -> None:
    """Marking first skips a batch, so the relay has sent everything by the time the consumer crashes."""
    outcome = real_runs.outcome(SLUG, "canonical", ("mark=before", "qos=2"))
    assert (outcome.verdict, outcome.violations.by_rule) == (
        "FAIL",
        {"never_counted": 50 - outcome.metrics["decrements"]},
    )


@pytest.mark.slow
def test_incident_reproduces_on_mosquitto(tmp_path: Path) -> None:
    with servers.mosquitto(tmp_path) as url:
        code, pair = faultline("pair", SLUG, "--backend", f"mqtt={url}", "--runs", tmp_path / "runs")
        assert (code, pair["broken"]["violations"]["by_rule"]) == (0, {"counted_twice": 6}), pair
        code, outcome = faultline(
            "run", SLUG, "--set", "qos=2", "--backend", f"mqtt={url}", "--runs", tmp_path / "runs"
        )
        rules = outcome["violations"]["by_rule"]
        assert (code, rules["counted_twice"]) == (1, 5)
        assert rules["never_counted"] >= 1  # messages buffered in the crashed client library


@pytest.mark.slow
def test_incident_reproduces_on_redis(tmp_path: Path) -> None:
    with servers.redis_server(tmp_path) as url:
        command = ("run", SLUG, "--set", "bus=redis", "--backend", f"redis={url}", "--runs", tmp_path / "runs")
        code, outcome = faultline(*command)
        assert (code, outcome["violations"]["by_rule"]) == (1, {"counted_twice": 6}), outcome
        code, outcome = faultline(*command, "--variant", "canonical")
        assert (code, outcome["verdict"]) == (0, "PASS"), outcome


@pytest.mark.slow
@pytest.mark.timeout(400)
def test_metamorphic_cases_have_expected_outcomes(real_runs: RealRuns) -> None:
    rules_by_case = {name: case["outcome"]["violations"]["by_rule"] for name, case in real_runs.cases(SLUG).items()}
    assert rules_by_case["QoS 2"]["counted_twice"] == 5
    assert rules_by_case["in-memory deduplication"] == {"counted_twice": 1}
    assert rules_by_case["deduplication by payload"] == {"never_counted": 2}
    assert rules_by_case["events marked as published before they are sent"] == {"never_counted": 5}
    assert rules_by_case["Redis Streams"] == {"counted_twice": 6}
