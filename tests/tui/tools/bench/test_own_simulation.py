"""The simulation part of `bench own`."""

import pytest

from cluster.core.types import SECOND
from cluster.user_systems.sim.runtimes.native.build import explain_unavailable
from tests.programs import needs
from tui.tools.bench.simulated_servers import measure_servers
from tui.tools.bench.suites.own import measure_simulation

pytestmark = pytest.mark.exhaustive


@pytest.mark.processes
def test_speed_is_reported_with_its_target():
    report = measure_simulation(lambda _: None, 0)
    keys = ["simulation"] if explain_unavailable() else ["simulation", "native_simulation"]
    assert report.document == {
        key: {"seeds": 4, "simulated_s_per_cpu_s": round(target.measured, 3)}
        for key, target in zip(keys, report.targets, strict=True)
    }
    assert all(target.measured > 0 for target in report.targets)


@needs("native", "perf_event", "etcd", "redis-server")
def test_servers_have_a_speed_and_a_peak_memory():
    report = measure_servers(lambda _: None, seeds=1, duration_us=SECOND)
    assert list(report.document) == ["etcd_simulation", "redis_simulation"]
    for figures, target in zip(report.document.values(), report.targets, strict=True):
        assert figures["simulated_s_per_cpu_s"] == round(target.measured, 3) > 0
        assert 10 < figures["peak_memory_mib"] < 8_192


def test_missing_servers_are_skipped(monkeypatch, tmp_path):
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr("cluster.user_systems.server_spec.find_embedded_valkey", lambda: None)
    report = measure_servers(lambda _: None)
    assert report.document == {"etcd_simulation": None, "redis_simulation": None}
    assert sum("skipped: " in line for line in report.lines) == 2
