import asyncio
import struct

import pytest

from cluster.core.errors import EnvironmentFailed, UsageError
from tests.cluster.lab.node.lab import poll_until
from tests.tui.tools.bench import http2_server
from tui.tools.bench.baselines import etcd
from tui.tools.bench.baselines.faultline import Faultline
from tui.tools.bench.baselines.grpc_load import GrpcLoad, encode_put_request
from tui.tools.bench.baselines.interface import (
    CONNECTIONS_MAX,
    LoadCounter,
    LoadResult,
    encode_requests,
    slots_per_connection,
)
from tui.tools.bench.baselines.measure import measure_load
from tui.tools.bench.suites import raft


def loaded(per_s: int, cpu_s: float) -> LoadResult:
    return LoadResult(
        succeeded=per_s, failed=0, elapsed_s=1.0, latencies_us=[1_000] * per_s, server_cpu_s=cpu_s, load_cpu_s=0.1
    )


@pytest.mark.parametrize(
    ("inflight", "expected"), [(1, [1]), (8, [1] * 8), (16, [2] * 8), (11, [2, 2, 2, 1, 1, 1, 1, 1])]
)
def test_slots_are_divided_among_connections(inflight: int, expected: list[int]) -> None:
    assert slots_per_connection(inflight) == expected
    assert sum(slots_per_connection(inflight)) == inflight
    assert len(slots_per_connection(inflight)) <= CONNECTIONS_MAX


def test_requests_are_reproducible() -> None:
    first, second = (
        encode_requests(2, lambda slot, key, value: f"{slot} {key} {len(value)}".encode()) for _ in range(2)
    )
    assert first == second
    assert first[1][0].startswith(b"1 key-")
    assert first[0][0].endswith(b" 100")


def test_ratios_use_best_setting_of_each_round() -> None:
    figures: raft.Results = {
        (raft.FAULTLINE, 64): [loaded(300, 0.3), loaded(1_000, 0.5)],
        ("pysyncobj", 64): [loaded(100, 0.2), loaded(100, 0.2)],
        ("pysyncobj-fast", 64): [loaded(150, 0.3), loaded(50, 0.1)],
    }
    per_s, cpu = raft._ratios_to_baseline(figures, "pysyncobj", 64)
    assert per_s == pytest.approx((2.0 + 10.0) / 2)
    assert cpu == pytest.approx((0.5 + 0.25) / 2)


def test_throughput_and_cpu_targets_are_independent() -> None:
    missed, kept = raft._build_targets({("etcd", 64): (2.9, 0.30)})
    assert (missed.is_met, kept.is_met) == (False, True)


def test_unknown_baseline_is_a_usage_error() -> None:
    with pytest.raises(UsageError, match="unknown system 'zookeeper'"):
        raft.measure(print, nodes=3, against="zookeeper", inflight=(1,), for_us=1, rounds=1)


async def test_missing_etcd_is_an_environment_error(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(etcd.shutil, "which", lambda name: None)
    with pytest.raises(EnvironmentFailed, match="etcd not found"):
        await etcd.Etcd().start(3)


def test_put_request_is_valid_protobuf() -> None:
    assert encode_put_request(b"k", b"v" * 200) == b"\x0a\x01k\x12\xc8\x01" + b"v" * 200


async def test_grpc_load_respects_http2_flow_control() -> None:
    loop = asyncio.get_running_loop()
    server = http2_server.Counter()
    listening = await loop.create_server(lambda: server, "127.0.0.1", 0)
    slots = LoadCounter()
    slots.counting = True
    load = GrpcLoad(etcd.PUT_METHOD_PATH, 600, slots)
    await loop.create_connection(lambda: load, "127.0.0.1", listening.sockets[0].getsockname()[1])
    load.begin()
    async with asyncio.timeout(10):
        await server.until(2_000)
    slots.running = False
    load.close()
    listening.close()
    assert server.violations == []
    assert server.paths == {etcd.PUT_METHOD_PATH}
    assert slots.succeeded > 0
    assert slots.failed > 0
    assert struct.unpack(">BI", server.first_message[:5]) == (0, len(server.first_message) - 5)


@pytest.mark.processes
async def test_faultline_cluster_serves_load_and_cleans_up(monkeypatch: pytest.MonkeyPatch) -> None:
    async def measure_with_first_response(counter, pids, duration_s):
        """Count from the start. On a busy machine, no put may complete within a given period."""
        counter.counting = True
        await poll_until(lambda: counter.succeeded or counter.failed)
        return await measure_load(counter, pids, duration_s, warm_up_s=0)

    monkeypatch.setattr(f"{Faultline.__module__}.measure_load", measure_with_first_response)
    system = Faultline()
    await system.start(3)
    servers = system._servers
    assert servers is not None
    try:
        found = await system.run_load(4, 0.2)
    finally:
        await system.stop()
    assert found.succeeded > 0
    assert found.failed == 0
    assert len(found.latencies_us) == found.succeeded
    assert not servers.path.exists()
    assert all(process.returncode is not None for process in servers.processes)
