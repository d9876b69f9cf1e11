"""Runs a cluster of PySyncObj, a Raft library for Python, as a baseline for `bench raft`.

PySyncObj has two advantages in this comparison. It has no network client, so the load is generated inside the leader's
process. Its log is in memory, with no fsync.

Two configurations are measured: the defaults, and one with 1 ms timer intervals, which is faster at low concurrency.
"""

import asyncio
import importlib.util
import json
import subprocess
import sys
from pathlib import Path
from typing import Any, Final

from cluster.core.errors import EnvironmentFailed
from cluster.runtime import extras
from tui.tools.bench.baselines.interface import LoadResult, total_cpu_s
from tui.tools.bench.baselines.sandbox import ServerProcesses

CONFIGURATIONS: Final[dict[str, dict[str, Any]]] = {
    "pysyncobj": {},
    "pysyncobj-fast": {"appendEntriesPeriod": 0.001, "autoTickPeriod": 0.001},
}
LEADER_TIMEOUT_S: Final = 20.0
POLL_INTERVAL_S: Final = 0.05
NODE_SCRIPT: Final = Path(__file__).with_name("pysyncobj_node.py")


class PySyncObj:
    """A PySyncObj cluster with one of the `CONFIGURATIONS`."""

    def __init__(self, name: str) -> None:
        self.name = name
        self._servers: ServerProcesses | None = None
        self._leader: subprocess.Popen[str] | None = None

    async def start(self, node_count: int) -> None:
        if importlib.util.find_spec("pysyncobj") is None:
            raise EnvironmentFailed(
                f"this benchmark needs pysyncobj from the 'bench' extra: {extras.install_command('bench', 'pysyncobj')}"
            )
        self._servers = servers = ServerProcesses(self.name, node_count)
        addresses = [f"127.0.0.1:{port}" for port in servers.ports]
        for index, address in enumerate(addresses):
            others = [other for other in addresses if other != address]
            spec = {"address": address, "others": others, "settings": CONFIGURATIONS[self.name]}
            servers.spawn(f"n{index + 1}", [sys.executable, "-P", str(NODE_SCRIPT), json.dumps(spec)], use_pipes=True)
        self._leader = await self._wait_for_leader(servers)

    async def _wait_for_leader(self, servers: ServerProcesses) -> subprocess.Popen[str]:
        try:
            async with asyncio.timeout(LEADER_TIMEOUT_S):
                while True:
                    for process in servers.processes:
                        if (await _send_request(process, {"do": "status"}))["leads"]:
                            return process
                    await asyncio.sleep(POLL_INTERVAL_S)
        except TimeoutError:
            raise EnvironmentFailed(
                f"pysyncobj elected no leader within {LEADER_TIMEOUT_S:g} s: {servers.last_error_line('n1')}"
            ) from None

    async def run_load(self, in_flight: int, duration_s: float) -> LoadResult:
        assert self._servers is not None, "start() must be called first"
        assert self._leader is not None, "start() must be called first"
        request = {"do": "load", "inflight": in_flight, "for_s": duration_s}
        await _send_request(self._leader, request)  # returns after the warm-up
        before = total_cpu_s(self._servers.pids)
        await _read_response(self._leader)  # returns when the measurement ends
        used_s = total_cpu_s(self._servers.pids) - before
        result = await _read_response(self._leader)
        return LoadResult(result["done"], result["failed"], result["took_s"], result["latencies_us"], used_s, -1.0)

    async def stop(self) -> None:
        if self._servers is not None:
            self._servers.close()


async def _send_request(process: subprocess.Popen[str], request: dict[str, Any]) -> dict[str, Any]:
    assert process.stdin is not None, "the node was started with pipes"
    try:
        process.stdin.write(json.dumps(request) + "\n")
        process.stdin.flush()
    except OSError as error:
        raise EnvironmentFailed(f"a pysyncobj node exited: {error.strerror}") from error
    return await _read_response(process)


async def _read_response(process: subprocess.Popen[str]) -> dict[str, Any]:
    assert process.stdout is not None, "the node was started with pipes"
    line = await asyncio.to_thread(process.stdout.readline)
    if not line:
        raise EnvironmentFailed("a pysyncobj node exited")
    answer: dict[str, Any] = json.loads(line)
    return answer
