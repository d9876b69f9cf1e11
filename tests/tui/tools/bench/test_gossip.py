"""`bench gossip`: the epidemic model, and the measurements on simulated and real nodes."""

import json

import pytest

from cluster.core.policy import GossipPolicy
from tests.released.json_keys import assert_keeps_keys
from tui.cli import run
from tui.tools.bench.gossip import simulated
from tui.tools.bench.gossip.results import Case
from tui.tools.bench.suites.gossip import build_report

pytestmark = pytest.mark.exhaustive


def measure(*cases, trials=10):
    return list(simulated.measure_simulated(lambda line: None, cases, trials, seed=1))


def test_expected_rounds_of_small_clusters():
    assert Case(2, 3, 0.0).expected_rounds() == 0.5  # one push and one pull per round
    assert Case(3, 1, 0.5).expected_rounds() == pytest.approx(2 / (0.25 + 0.125))


def test_simulated_convergence_is_close_to_theory():
    results = measure(Case(16, 3, 0.0), Case(16, 3, 0.25), Case(16, 3, 0.5))
    assert all(1 / 1.5 <= result.ratio <= 1.5 and result.timed_out == 0 for result in results)
    assert results[0].rounds_mean < results[1].rounds_mean < results[2].rounds_mean
    assert 0 < results[0].bytes_mean < results[2].bytes_mean


def test_push_only_gossip_misses_the_target(monkeypatch):
    monkeypatch.setattr(simulated, "_POLICY", GossipPolicy(pull=False))
    assert not build_report(measure(Case(16, 3, 0.0)), memory_mb=1).targets[0].is_met


def test_trial_that_times_out_counts_as_its_limit(monkeypatch):
    monkeypatch.setattr(Case, "limit_rounds", lambda case: 0.5)
    [result] = measure(Case(16, 1, 0.5), trials=3)
    assert (result.timed_out, result.rounds_mean) == (3, 0.5)


def test_simulation_exceeds_the_node_limit_of_a_lab():
    [result] = measure(Case(120, 3, 0.0), trials=1)
    assert result.timed_out == 0


@pytest.mark.processes
def test_real_and_simulated_nodes_send_similar_traffic_per_round(capsys):
    options = ["--live-nodes", "4", "--simulated-nodes", "4", "--fanout", "1", "--loss", "25%", "--trials", "10"]
    assert run(["bench", "gossip", *options, "--json"]) == 0
    report = json.loads(capsys.readouterr().out)
    assert_keeps_keys("bench-gossip", report)
    live, model = report["cases"]
    assert (live["where"], live["trials"], live["timed_out"]) == ("live", 10, 0)
    assert 0.5 < (live["bytes_mean"] / live["rounds_mean"]) / (model["bytes_mean"] / model["rounds_mean"]) < 2


@pytest.mark.parametrize(
    "options",
    [["--simulated-nodes", "1001"], ["--live-nodes", "1"], ["--fanout", "0"], ["--loss", "100%"]],
    ids=" ".join,
)
def test_invalid_option_is_rejected_in_one_line(options, capsys):
    assert run(["bench", "gossip", *options]) == 2
    assert len(capsys.readouterr().err.splitlines()) == 1
