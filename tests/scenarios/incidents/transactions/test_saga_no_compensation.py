"""End-to-end runs of the saga-no-compensation incident."""

from pathlib import Path

import pytest

from tests.programs import needs
from tests.scenarios.backends import servers
from tests.scenarios.backends.etcd.real import etcd_running
from tests.scenarios.faultline_runs import faultline
from tests.scenarios.real_runs import RealRuns

pytestmark = pytest.mark.processes

SLUG = "saga-no-compensation"


@pytest.mark.exhaustive
def test_broken_leaves_twelve_sagas_open_and_fixed_none(real_runs: RealRuns) -> None:
    pair = real_runs.pair(SLUG)
    broken, fixed = pair["broken"], pair["canonical"]
    assert (broken["verdict"], broken["violations"]["by_rule"]) == ("FAIL", {"charged_without_room": 12})
    assert (fixed["verdict"], fixed["violations"]["count"], fixed["metrics"]["refunds"]) == ("PASS", 0, 12)
    assert fixed["metrics"]["tries"] > 12  # some compensations were retried


@pytest.mark.slow
def test_incident_reproduces_on_mosquitto(tmp_path: Path) -> None:
    with servers.mosquitto(tmp_path) as url:
        code, pair = faultline("pair", SLUG, "--backend", f"mqtt={url}", "--runs", tmp_path / "runs")
        assert (code, pair["broken"]["violations"]["by_rule"]) == (0, {"charged_without_room": 12}), pair


@pytest.mark.slow
@needs("etcd")
def test_saga_log_works_on_etcd(tmp_path: Path) -> None:
    with etcd_running(tmp_path) as url:
        code, outcome = faultline(
            "run", SLUG, "--variant", "canonical", "--backend", f"kv={url}", "--runs", tmp_path / "runs"
        )
        assert (code, outcome["verdict"], outcome["metrics"]["refunds"]) == (0, "PASS", 12), outcome


@pytest.mark.slow
def test_incident_reproduces_on_redis(tmp_path: Path) -> None:
    with servers.redis_server(tmp_path) as url:
        command = ("run", SLUG, "--set", "bus=redis", "--backend", f"redis={url}", "--runs", tmp_path / "runs")
        code, outcome = faultline(*command)
        assert (code, outcome["violations"]["by_rule"]) == (1, {"charged_without_room": 12}), outcome
        code, outcome = faultline(*command, "--variant", "canonical")
        assert (code, outcome["verdict"]) == (0, "PASS"), outcome


@pytest.mark.slow
@pytest.mark.timeout(500)
def test_metamorphic_cases_have_expected_outcomes(real_runs: RealRuns) -> None:
    rules_by_case = {name: case["outcome"]["violations"]["by_rule"] for name, case in real_runs.cases(SLUG).items()}
    assert rules_by_case["compensation with QoS 0"] == {"charged_without_room": 12}
    # The message being handled, plus those buffered in the client library.
    assert rules_by_case["acknowledge before handling"]["refunded_with_ticket"] == 1
    assert rules_by_case["acknowledge after handling, without idempotent steps"] == {"refunded_twice": 1}
    assert rules_by_case["orchestrator without retries"] == {"charged_without_room": 12}
