"""Measures what each fault-injection mechanism costs an etcd cluster while no fault is active.

Two labs run the example etcd cluster at the same time: a *direct* one, and a *proxied* one, whose traffic or syncs pass
through the mechanism. A *round* applies the same load to one lab and then to the other. The labs are compared within
each round, so that other load on the machine affects both alike. Each reported figure is the median over the rounds.
"""

# allow-file(prose): compares enumerated values, although they look like words

import asyncio
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from pathlib import Path
from statistics import median
from typing import Final, Literal, NamedTuple

import msgspec
from msgspec.structs import replace

import cluster
from cluster.core.errors import EnvironmentFailed, innermost_error
from cluster.core.types import MS, SECOND, Micros
from cluster.lab.session.live import LiveSession
from cluster.server_file.addresses import LOOPBACK
from cluster.server_file.model import Server
from cluster.telemetry.event_types.traffic import PHASE_RUNNING
from cluster.telemetry.fold import fold_all
from cluster.telemetry.queries.roster import find_running_leader
from cluster.telemetry.specs import LabSpec
from cluster.user_systems.server_spec import NO_WORKLOAD, build_server_spec
from tui.tools.bench.baselines.etcd import run_put_load
from tui.tools.bench.baselines.interface import LoadResult

Mechanism = Literal["proxies", "private networks", "disk faults"]

IN_FLIGHT: Final = 64  # concurrent puts when throughput is measured; latency is measured with one put at a time

SERVER_FILE: Final = Path(cluster.__file__).parent / "examples" / "etcd.toml"
_ROUND_US: Final[Micros] = 500 * MS
_WARM_UP_S: Final = 0.1


class Round(NamedTuple):
    """The results of the same load on both labs."""

    direct: LoadResult
    proxied: LoadResult


class Overhead(msgspec.Struct, frozen=True):
    """Median put latency and throughput of both labs. `throughput_ratio` is proxied divided by direct throughput."""

    direct_latency_ms: float
    proxied_latency_ms: float
    added_latency_ms: float
    direct_puts_per_s: float
    proxied_puts_per_s: float
    throughput_ratio: float


async def measure_overhead(mechanism: Mechanism, for_us: Micros) -> Overhead:
    """Measure each lab's latency for a total of `for_us`, and then each lab's throughput for the same time.

    Raise `EnvironmentFailed` if etcd fails.
    """
    count = max(1, for_us // _ROUND_US)
    try:
        async with running_lab(build_spec(None)) as direct, running_lab(build_spec(mechanism)) as proxied:
            latency_rounds = await _run_rounds(direct, proxied, 1, count)
            throughput_rounds = await _run_rounds(direct, proxied, IN_FLIGHT, count)
    except* (EnvironmentFailed, ConnectionError) as errors:
        error = innermost_error(errors)
    else:
        return compare(latency_rounds, throughput_rounds)
    raise EnvironmentFailed(f"the etcd benchmark failed: {error}")


def compare(latency_rounds: Sequence[Round], throughput_rounds: Sequence[Round]) -> Overhead:
    """Summarize the rounds. Raise `EnvironmentFailed` if a put failed, or if none completed in some round."""
    if any(result.failed or not result.succeeded for pair in (*latency_rounds, *throughput_rounds) for result in pair):
        raise EnvironmentFailed("etcd stalled or failed puts during the benchmark; retry on a less busy machine")
    latencies = [[median(result.latencies_us) / MS for result in pair] for pair in latency_rounds]
    rates = [[result.succeeded / result.elapsed_s for result in pair] for pair in throughput_rounds]
    return Overhead(
        direct_latency_ms=median(direct for direct, _ in latencies),
        proxied_latency_ms=median(proxied for _, proxied in latencies),
        added_latency_ms=median(proxied - direct for direct, proxied in latencies),
        direct_puts_per_s=median(direct for direct, _ in rates),
        proxied_puts_per_s=median(proxied for _, proxied in rates),
        throughput_ratio=median(proxied / direct for direct, proxied in rates),
    )


def build_spec(mechanism: Mechanism | None) -> LabSpec:
    """Return the example etcd lab with only one mechanism, or with none."""
    spec = build_server_spec(str(SERVER_FILE), workload=NO_WORKLOAD)
    assert spec.user_nodes is not None, "a server file's lab has own options"
    file = spec.user_nodes.servers
    assert file is not None, "a server file's lab has servers"
    servers = tuple(_configure(server, mechanism) for server in file.servers)
    file = replace(file, servers=servers, has_private_networks=mechanism == "private networks")
    return replace(spec, user_nodes=replace(spec.user_nodes, servers=file))


def _configure(server: Server, mechanism: Mechanism | None) -> Server:
    if mechanism != "proxies":
        server = _connect_directly(server)
    if mechanism == "private networks":
        server = replace(server, proxied=server.ports)
    return replace(server, has_disk_faults=mechanism == "disk faults")


def _connect_directly(server: Server) -> Server:
    return replace(
        server,
        proxied=(),
        actions={},  # they name the proxies
        command=tuple(argument.replace(".proxy}", "}") for argument in server.command),
        each={name: replace(each, text=each.text.replace(".proxy}", "}")) for name, each in server.each.items()},
    )


class _Lab:
    """Follows a lab's events, to know its current leader."""

    def __init__(self, session: LiveSession) -> None:
        self._session = session
        self.view = session.initial
        self.has_started = asyncio.Event()  # also set if the lab has failed

    async def follow(self) -> None:
        try:
            async for batch in self._session.events():
                self.view = fold_all(self.view, batch)
                if self.view.traffic.phase == PHASE_RUNNING:
                    self.has_started.set()
        finally:
            self.has_started.set()

    async def load(self, in_flight: int) -> LoadResult:
        view = self.view
        leader = next((server for server in view.servers if server.node == find_running_leader(view)), None)
        if leader is None or view.closed:
            raise EnvironmentFailed(view.traffic.failure or view.closed or "the cluster has no leader")
        port = int(leader.client_address.removeprefix(f"{LOOPBACK}:"))
        return await run_put_load(port, in_flight, _ROUND_US / SECOND, warm_up_s=_WARM_UP_S)


@asynccontextmanager
async def running_lab(spec: LabSpec) -> AsyncIterator[_Lab]:
    session = await LiveSession.open(spec)
    lab = _Lab(session)
    try:
        async with asyncio.TaskGroup() as tasks:
            following = tasks.create_task(lab.follow())
            await lab.has_started.wait()
            yield lab
            following.cancel()
    finally:
        await session.close()


async def _run_rounds(direct: _Lab, proxied: _Lab, in_flight: int, count: int) -> list[Round]:
    rounds = []
    for number in range(count):
        order = (direct, proxied) if number % 2 else (proxied, direct)
        results = {lab: await lab.load(in_flight) for lab in order}
        rounds.append(Round(results[direct], results[proxied]))
    return rounds
