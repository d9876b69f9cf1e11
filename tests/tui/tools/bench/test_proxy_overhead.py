"""The proxy parts of `bench own`: its arithmetic, its labs, and its behavior without etcd."""

from pathlib import Path

import pytest

from cluster.core.errors import EnvironmentFailed
from tests.namespaces import needs_namespaces
from tests.programs import needs
from tui.tools.bench.baselines.interface import LoadResult
from tui.tools.bench.proxy_overhead import Overhead, Round, build_spec, compare
from tui.tools.bench.suites import own
from tui.tools.bench.suites.own import measure_client_proxy, measure_proxy

ETCD_KEYS = ("etcd", "etcd_private_networks", "etcd_disk_faults")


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
    assert (report.document, report.targets) == (dict.fromkeys(ETCD_KEYS), ())
    assert len([line for line in report.lines if line]) == 1


@needs("etcd")
@pytest.mark.parametrize(
    ("mechanism", "proxied"),
    [(None, ()), ("proxies", ("peer",)), ("private networks", ("peer", "client")), ("disk faults", ())],
)
def test_lab_has_only_its_own_mechanism(mechanism, proxied) -> None:
    file = build_spec(mechanism).user_nodes.servers
    assert file.has_private_networks is (mechanism == "private networks")
    for server in file.servers:
        assert (server.proxied, server.has_disk_faults) == (proxied, mechanism == "disk faults")
        assert ("{peer.proxy}" in server.each["member"].text) is (mechanism == "proxies")


@needs("etcd")
def test_unavailable_mechanism_is_skipped_with_its_reason(monkeypatch: pytest.MonkeyPatch) -> None:
    async def measure_overhead(_mechanism, _for_us):
        return Overhead(1.0, 1.5, 0.5, 100.0, 90.0, 0.9)

    monkeypatch.setattr(own, "measure_overhead", measure_overhead)
    monkeypatch.setattr(own.namespaces, "explain_unavailable", lambda: "namespaces exist only on Linux")
    monkeypatch.setattr(own.sync_calls, "explain_unavailable", lambda: "")
    report = measure_proxy(print, 1)
    assert [key for key, figures in report.document.items() if figures is None] == ["etcd_private_networks"]
    assert [line for line in report.lines if "private networks" in line and "only on Linux" in line]
    assert [target.limit for target in report.targets] == [0.5, 70, 80]


@needs("etcd")
@needs_namespaces
@pytest.mark.slow
@pytest.mark.processes
def test_every_mechanism_is_measured() -> None:
    report = measure_proxy(print, 1)
    for key in ETCD_KEYS:
        assert min(report.document[key]["direct_puts_per_s"], report.document[key]["proxied_puts_per_s"]) > 0
    assert len(report.targets) == 4


@pytest.mark.exhaustive
@pytest.mark.processes
def test_etcd_that_exits_is_an_environment_error(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    program = tmp_path / "etcd"
    program.write_text("#!/bin/sh\nexit 1\n")
    program.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(EnvironmentFailed):
        measure_proxy(print, 1)
