"""The simulator benchmark: message counts, the report, and rejection of failed runs."""

import json

import msgspec
import pytest

from cluster.core.errors import FaultlineError
from cluster.sim.run import run
from cluster.sim.setup import Setup
from tests.released.json_keys import assert_keeps_keys
from tui.tools.bench.suites import sim

pytestmark = pytest.mark.exhaustive

SMALL = {label: msgspec.structs.replace(setup, steps=2_000) for label, setup in sim.WORKLOADS.items()}


def test_report_has_every_workload_and_target(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sim, "WORKLOADS", SMALL)
    monkeypatch.setattr(sim, "MILLION", 1_000)
    report = sim.measure(lambda line: None, seeds=2, rounds=2, millions=3)
    assert_keeps_keys("bench-sim", report.document)
    assert json.loads(json.dumps(report.document)) == report.document
    assert set(report.document["loads"]) == set(sim.WORKLOADS)
    assert len(report.document["memory_mb"]) == 3
    assert len(report.targets) == 3


def test_message_count_excludes_heartbeats_and_lost_messages() -> None:
    alone = run(Setup(seed=1, steps=3_000, fault_kinds=(), uniform_environment=True, clients=1, think_us=3_000_000))
    assert alone.messages < alone.heartbeats // 4
    assert 0 < alone.client_messages < alone.messages
    cut = run(Setup(seed=1, steps=3_000, schedule=("at 0.001 cut n1 | n2 | n3 | n4 | n5 for 1000s",), clients=1))
    assert cut.heartbeats < 100


def test_run_with_violation_fails_benchmark(monkeypatch: pytest.MonkeyPatch) -> None:
    broken = Setup(seed=0, steps=3_000, injected_bugs=("apply_before_commit",))
    monkeypatch.setattr(sim, "WORKLOADS", {"as drawn": broken, "busy": broken})
    with pytest.raises(FaultlineError, match="did not pass its checks"):
        sim.measure(lambda line: None, seeds=1, rounds=1, millions=0)
