"""Benchmarks the installed etcd with its default settings, as a baseline for comparison with faultline's own store."""

import asyncio
import shutil
from collections.abc import Sequence
from typing import Final

from cluster.core.errors import EnvironmentFailed
from scenarios.backends.etcd.local import build_member_arguments, fetch_status
from tui.tools.bench.baselines.grpc_load import GrpcLoad
from tui.tools.bench.baselines.interface import WARM_UP_S, LoadCounter, LoadResult, slots_per_connection
from tui.tools.bench.baselines.measure import measure_load
from tui.tools.bench.baselines.sandbox import ServerProcesses

LEADER_TIMEOUT_S: Final = 20.0
POLL_INTERVAL_S: Final = 0.1
STATUS_TIMEOUT_S: Final = 2.0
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
        peers = {f"n{number}": f"http://127.0.0.1:{port}" for number, port in enumerate(servers.ports[node_count:], 1)}
        for name, port in zip(peers, clients, strict=True):
            arguments = build_member_arguments(name, servers.path, port, peers[name], peers)
            servers.spawn(name, [program, *arguments, "--log-level", "error"], isolated=True)
        self._leader_port = await self._wait_for_leader(clients)

    async def _wait_for_leader(self, ports: tuple[int, ...]) -> int:
        try:
            async with asyncio.timeout(LEADER_TIMEOUT_S):
                while True:
                    for port in ports:
                        if (status := await fetch_status(port, STATUS_TIMEOUT_S)) and status.is_leader:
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
