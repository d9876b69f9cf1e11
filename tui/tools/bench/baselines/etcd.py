"""Benchmarks the installed etcd with its default settings, as a baseline for comparison with faultline's own store."""

from __future__ import annotations

import asyncio
import shutil
import urllib.request
from collections.abc import Sequence
from typing import Final

from cluster.core.errors import EnvironmentFailed
from tui.tools.bench.baselines.grpc_load import GrpcLoad
from tui.tools.bench.baselines.interface import WARM_UP_S, LoadCounter, LoadResult, slots_per_connection
from tui.tools.bench.baselines.measure import measure_load
from tui.tools.bench.baselines.sandbox import ServerProcesses

LEADER_TIMEOUT_S: Final = 20.0
POLL_INTERVAL_S: Final = 0.1
PUT_METHOD_PATH: Final = b"/etcdserverpb.KV/Put"


class Etcd:
    """A cluster of the `etcd` on PATH (Debian package `etcd-server`)."""

    name = "etcd"

    def __init__(self) -> None:
        self._servers: ServerProcesses | None = None
        self._leader_port = 0

    async def start(self, node_count: int) -> None:
        program = shutil.which("etcd")
        if program is None:
            raise EnvironmentFailed("etcd not found on PATH (Debian, Ubuntu: apt-get install etcd-server)")
        self._servers = servers = ServerProcesses(self.name, 2 * node_count)
        clients = servers.ports[:node_count]
        peers = servers.ports[node_count:]
        names = [f"n{number}" for number in range(1, node_count + 1)]
        urls = [f"http://127.0.0.1:{port}" for port in peers]
        cluster = ",".join(f"{name}={url}" for name, url in zip(names, urls, strict=True))
        for name, port, url in zip(names, clients, urls, strict=True):
            client = f"http://127.0.0.1:{port}"
            servers.spawn(
                name,
                [
                    program,
                    "--name",
                    name,
                    "--data-dir",
                    str(servers.path / name),
                    "--initial-cluster",
                    cluster,
                    "--log-level",
                    "error",
                    "--listen-client-urls",
                    client,
                    "--advertise-client-urls",
                    client,
                    "--listen-peer-urls",
                    url,
                    "--initial-advertise-peer-urls",
                    url,
                ],
                isolated=True,
            )
        self._leader_port = await self._wait_for_leader(clients)

    async def _wait_for_leader(self, ports: tuple[int, ...]) -> int:
        try:
            async with asyncio.timeout(LEADER_TIMEOUT_S):
                while True:
                    for port in ports:
                        if await asyncio.to_thread(_is_leader, port):
                            return port
                    await asyncio.sleep(POLL_INTERVAL_S)
        except TimeoutError:
            assert self._servers is not None, "start() must be called first"
            raise EnvironmentFailed(
                f"etcd elected no leader within {LEADER_TIMEOUT_S:g} s: {self._servers.last_error_line('n1')}"
            ) from None

    async def run_load(self, in_flight: int, duration_s: float) -> LoadResult:
        assert self._servers is not None, "start() must be called first"
        return await run_put_load(self._leader_port, in_flight, duration_s, self._servers.pids)

    async def stop(self) -> None:
        if self._servers is not None:
            self._servers.close()


async def run_put_load(
    port: int, in_flight: int, duration_s: float, pids: Sequence[int] = (), warm_up_s: float = WARM_UP_S
) -> LoadResult:
    """Keep `in_flight` puts in flight to the member at `port`, and measure them and the CPU time of `pids`."""
    counter = LoadCounter()
    loop = asyncio.get_running_loop()
    loads = [GrpcLoad(PUT_METHOD_PATH, share, counter) for share in slots_per_connection(in_flight)]
    for load in loads:
        await loop.create_connection(lambda load=load: load, "127.0.0.1", port)  # type: ignore[misc]
        load.begin()
    result = await measure_load(counter, pids, duration_s, warm_up_s)
    for load in loads:
        load.close()
    return result


def _is_leader(port: int) -> bool:
    """Return whether the member's metrics report it as the leader."""
    # urlopen would send this request to http_proxy.
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with direct.open(f"http://127.0.0.1:{port}/metrics", timeout=2) as answer:
            return b"\netcd_server_is_leader 1\n" in answer.read()
    except OSError:
        return False
