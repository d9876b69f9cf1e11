"""The proxy parts of `bench own`: its arithmetic, its labs, and its behavior without etcd."""

from __future__ import annotations

from pathlib import Path

import pytest

from cluster.core.errors import EnvironmentFailed
from cluster.external.server_spec import NO_WORKLOAD, build_server_spec
from tests.programs import needs
from tui.tools.bench.baselines.interface import LoadResult
from tui.tools.bench.proxy_overhead import SERVER_FILE, Overhead, Round, compare, without_proxies
from tui.tools.bench.suites.own import measure_client_proxy, measure_proxy


def load(done: int = 1, latency_us: int = 1_000, failed: int = 0) -> LoadResult:
    return LoadResult(done, failed, 0.5, [latency_us] * done, 0.0, 0.0)


def test_labs_are_compared_within_each_round() -> None:
    latencies = [(1_000, 1_250), (9_000, 9_250), (2_000, 50_000)]
    counts = [(100, 75), (20, 15), (80, 1)]
    overhead = compare(
        [Round(load(latency_us=direct), load(latency_us=proxied)) for direct, proxied in latencies],
        [Round(load(direct), load(proxied)) for direct, proxied in counts],
    )
    assert overhead == Overhead(2.0, 9.25, 0.25, 160.0, 30.0, 0.75)


@pytest.mark.parametrize("bad", [load(done=0), load(failed=1)])
def test_stalled_or_failed_round_gives_no_figure(bad: LoadResult) -> None:
    with pytest.raises(EnvironmentFailed):
        compare([Round(load(), load())], [Round(load(), bad)])


@pytest.mark.exhaustive
@pytest.mark.processes
def test_client_is_measured_on_both_paths() -> None:
    figures = measure_client_proxy(print, 1).document["client_proxy"]
    for name in ("round_trip_ms", "connect_ms", "bulk_mb_per_s"):
        assert min(figures[f"direct_{name}"], figures[f"proxied_{name}"]) > 0
    added_ms = figures["proxied_round_trip_ms"] - figures["direct_round_trip_ms"]
    assert figures["added_latency_ms"] == pytest.approx(added_ms, abs=0.002)


def test_missing_etcd_is_skipped(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    report = measure_proxy(print, 1)
    assert (report.document, report.targets) == ({"etcd": None}, ())
    assert len([line for line in report.lines if line]) == 1


@needs("etcd")
def test_only_one_lab_has_proxies() -> None:
    proxied = build_server_spec(str(SERVER_FILE), workload=NO_WORKLOAD)
    for spec, has_proxies in ((proxied, True), (without_proxies(proxied), False)):
        for server in spec.user_nodes.servers.servers:
            assert bool(server.proxied) is has_proxies
            assert ("{peer.proxy}" in server.each["member"].text) is has_proxies


@needs("etcd")
@pytest.mark.slow
@pytest.mark.processes
def test_both_labs_are_measured() -> None:
    report = measure_proxy(print, 1)
    assert report.document["etcd"]["direct_puts_per_s"] > 0
    assert report.document["etcd"]["proxied_puts_per_s"] > 0
    assert len(report.targets) == 2


@pytest.mark.exhaustive
@pytest.mark.processes
def test_etcd_that_exits_is_an_environment_error(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    program = tmp_path / "etcd"
    program.write_text("#!/bin/sh\nexit 1\n")
    program.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(EnvironmentFailed):
        measure_proxy(print, 1)
