"""Throughput, latency and startup time of the message router in `faultline own`, and server proxy overhead.

Small Python nodes run three workloads: they pass messages around a ring, answer a client's echo requests, or flood a
slow reader. During the flood, client latency is measured at an uninvolved node.

The benchmark then measures the speed of `faultline sim`, with nodes and with etcd and Redis.

The benchmark also compares a client's connection with and without faultline's proxy. If etcd is installed, it compares
a direct cluster with one that has proxies between its members, private networks, or disk faults enabled but idle.
"""

import asyncio
import os
import shutil
import sys
import time
from pathlib import Path
from tempfile import mkdtemp
from typing import Any, Literal

import click
import msgspec

from cluster.core.errors import EnvironmentFailed
from cluster.core.types import MS, SECOND, Micros
from cluster.lab.session.live import LiveSession
from cluster.processes.cleaner import remove_on_exit
from cluster.runtime.platform import namespaces, sync_calls
from cluster.telemetry.event_types.traffic import PHASE_FINISHED, PHASE_RUNNING, TrafficCounted
from cluster.telemetry.fold import fold_all
from cluster.telemetry.specs import LabSpec, UserNodeOptions
from cluster.telemetry.view import ClusterView
from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.plan import build_plan, choose_setup
from cluster.user_systems.sim.runtimes.native.build import explain_unavailable, run_compiler
from cluster.user_systems.sim.search.sweep import open_program
from tui.option_types import Duration
from tui.tools.bench.client_proxy import measure_client_overhead
from tui.tools.bench.proxy_overhead import IN_FLIGHT, Mechanism, measure_overhead
from tui.tools.bench.report import Progress, Report, Target, table
from tui.tools.bench.simulated_servers import measure_servers

_NODE = Path(__file__).parents[1] / "own_node.py"
_BROADCAST_NODE = Path(__file__).parents[4] / "cluster" / "examples" / "gossip.py"
_NATIVE_NODE = _NODE.with_name("native_node.c")
_SEEDS_MIN = 4
_CLIENT_RATE = 200.0  # requests per second
_RUN_MIN_US: Micros = 2 * SECOND  # the router reports its counters twice per second
# The JSON key of each mechanism, and its target as a percentage of direct etcd's throughput.
_MECHANISMS: dict[Mechanism, tuple[str, int]] = {
    "proxies": ("etcd", 70),
    "private networks": ("etcd_private_networks", 80),
    "disk faults": ("etcd_disk_faults", 80),
}

PARAMETERS: list[click.Parameter] = [
    click.Option(["--for", "for_us"], type=Duration(), default="5s", show_default=True, help="Length of each run."),
]


class _LabRun(msgspec.Struct):
    view: ClusterView
    samples: list[TrafficCounted]

    @property
    def median_latency_ms(self) -> float:
        result = self.view.traffic.result
        if result is None or "latency_p50_ms" not in result.metrics:
            raise EnvironmentFailed("no client operation succeeded during the benchmark")
        return result.metrics["latency_p50_ms"]


async def _run_lab(workload: Literal["ring", "idle", "flood"], nodes: int, rate: float, for_us: Micros) -> _LabRun:
    """Run a lab to its end. In the "idle" workload, the nodes only answer the client's `rate` requests per second."""
    names = tuple(f"n{number}" for number in range(nodes))
    command = tuple(map(os.fsencode, (sys.executable, "-I", str(_NODE), workload)))
    session = await LiveSession.open(
        LabSpec(
            nodes=nodes,
            node_names=names,
            initial_voters=names,
            workload_rate=rate,
            clients=1,
            preloads=("cluster.user_systems.router.process",),
            user_nodes=UserNodeOptions(command=command, workload="echo", duration_us=for_us),
        )
    )
    run = _LabRun(session.initial, [])
    try:
        async for batch in session.events():
            run.view = fold_all(run.view, batch)
            if run.view.traffic.phase == PHASE_RUNNING:
                run.samples += [event for event in batch if isinstance(event, TrafficCounted)]
            elif run.view.traffic.phase == PHASE_FINISHED:
                return run
    finally:
        await session.close()
    raise EnvironmentFailed(f"the benchmark's lab failed: {run.view.traffic.failure or run.view.closed}")


def _measure_load(run: _LabRun) -> tuple[float, float]:
    """Return the throughput in messages per second, and the router's CPU time per message in microseconds."""
    if len(run.samples) < 2 or run.samples[-1].messages == run.samples[0].messages:
        raise EnvironmentFailed("the run was too short to measure on this machine; increase --for")
    first = run.samples[0]
    last = run.samples[-1]
    messages = last.messages - first.messages
    return messages * SECOND / (last.at_us - first.at_us), (last.cpu_us - first.cpu_us) / messages


def measure(report_progress: Progress, for_us: Micros) -> Report:
    """Run the router, simulation and proxy benchmarks, with `for_us` as the length of each run."""
    for_us = max(for_us, _RUN_MIN_US)
    router = _measure_router(report_progress, for_us)
    simulation = measure_simulation(report_progress, for_us)
    servers = measure_servers(report_progress)
    client = measure_client_proxy(report_progress, for_us)
    proxy = measure_proxy(report_progress, for_us)
    return Report(
        router.document | simulation.document | servers.document | client.document | proxy.document,
        router.lines + simulation.lines + servers.lines + client.lines + proxy.lines,
        router.targets + simulation.targets + servers.targets + client.targets + proxy.targets,
    )


def measure_simulation(report_progress: Progress, for_us: Micros) -> Report:
    """Simulate seeds of a Python and a native broadcast node, each for `for_us`."""
    report_progress("simulation")
    seeds, speed = _simulate([sys.executable, str(_BROADCAST_NODE)], for_us)
    document = {"simulation": {"seeds": seeds, "simulated_s_per_cpu_s": round(speed, 3)}}
    rows = [("Python", f"{seeds:,}", f"{speed:.1f}")]
    targets = [Target("simulated seconds per CPU second", 20, speed, "", at_least=True)]
    if not (obstacle := explain_unavailable()):
        report_progress("native simulation")
        seeds, native_speed = _simulate_native_node(for_us)
        document["native_simulation"] = {"seeds": seeds, "simulated_s_per_cpu_s": round(native_speed, 3)}
        rows.append(("C, threaded", f"{seeds:,}", f"{native_speed:.1f} ({native_speed / speed:.1f}× Python)"))
        targets.append(Target("simulated seconds per CPU second, native", 30, native_speed, "", at_least=True))
    lines = table(("Simulation, 5 nodes, 10 operations/s", "Seeds", "Simulated s per CPU second"), rows)
    skipped = [f"No native node: {obstacle}"] if obstacle else []
    return Report(document, (*lines, *skipped, ""), tuple(targets))


def _simulate_native_node(for_us: Micros) -> tuple[int, float]:
    folder = Path(mkdtemp(prefix="faultline-bench-"))
    with remove_on_exit(folder):
        run_compiler(folder, ["-O2", "-pthread", str(_NATIVE_NODE), "-o", "node"])
        return _simulate([str(folder / "node")], for_us)


def _simulate(argv: list[str], for_us: Micros) -> tuple[int, float]:
    """Return the number of seeds, and the simulated seconds per CPU second of the simulator and the nodes."""
    nodes = tuple(f"n{number}" for number in range(5))
    plan = build_plan(UserNodeOptions(command=(), workload="broadcast"), nodes, len(nodes), rate=10)
    began_cpu_s = sum(os.times()[:4])
    deadline_s = time.monotonic() + for_us / SECOND
    simulated_us: list[Micros] = []
    # The nodes' CPU time is counted only once they are reaped, at the end of this block.
    with open_program(argv) as program:
        while len(simulated_us) < _SEEDS_MIN or time.monotonic() < deadline_s:
            outcome = run_program(program.launcher, choose_setup(plan, len(simulated_us)))
            if outcome.findings:  # a node that has crashed would look fast
                raise EnvironmentFailed(f"the benchmark's node failed: {outcome.findings[0].evidence}")
            simulated_us.append(outcome.virtual_us)
    return len(simulated_us), sum(simulated_us) / SECOND / (sum(os.times()[:4]) - began_cpu_s)


def measure_client_proxy(report_progress: Progress, for_us: Micros) -> Report:
    report_progress("a client with and without the proxy")
    overhead = asyncio.run(measure_client_overhead(for_us))
    rows = [
        ("Median round trip (ms)", *(f"{value:.3f}" for value in overhead.round_trip_ms)),
        ("Connect and first response (ms)", *(f"{value:.2f}" for value in overhead.connect_ms)),
        ("Bulk download (MB/s)", *(f"{value:,.0f}" for value in overhead.bulk_mb_per_s)),
    ]
    added_ms = overhead.round_trip_ms.proxied - overhead.round_trip_ms.direct
    figures = {
        f"{path}_{name}": round(value, 3)
        for name, comparison in overhead._asdict().items()
        for path, value in comparison._asdict().items()
    }
    return Report(
        {"client_proxy": figures | {"added_latency_ms": round(added_ms, 3)}},
        (*table(("One client", "Direct", "Proxied"), rows), ""),
        (Target("median client latency added by the proxy", 0.3, added_ms, "ms"),),
    )


def measure_proxy(report_progress: Progress, for_us: Micros) -> Report:
    """Compare direct etcd with etcd under each fault-injection mechanism, or report why that is not possible."""
    document: dict[str, Any] = dict.fromkeys(key for key, _ in _MECHANISMS.values())
    if shutil.which("etcd") is None:
        return Report(
            document, ("  etcd skipped: it is not on PATH (apt install etcd-server, or brew install etcd)", "")
        )
    reasons = {"private networks": namespaces.explain_unavailable(), "disk faults": sync_calls.explain_unavailable()}
    rows = []
    skipped = []
    targets = []
    for mechanism, (key, percent_min) in _MECHANISMS.items():
        if reason := reasons.get(mechanism):
            skipped.append(f"  With {mechanism}: skipped, because {reason}")
            continue
        report_progress(f"etcd with and without {mechanism}")
        overhead = asyncio.run(measure_overhead(mechanism, for_us))
        document[key] = {name: round(value, 3) for name, value in msgspec.structs.asdict(overhead).items()}
        percent = 100 * overhead.throughput_ratio
        latency = f"{overhead.direct_latency_ms:.2f} → {overhead.proxied_latency_ms:.2f}"
        throughput = f"{overhead.direct_puts_per_s:,.0f} → {overhead.proxied_puts_per_s:,.0f}"
        rows.append((f"Direct → {mechanism}", latency, throughput, f"{percent:.0f}%"))
        if mechanism == "proxies":
            targets.append(Target("median etcd latency added by the proxy", 0.5, overhead.added_latency_ms, "ms"))
        label = "the proxy" if mechanism == "proxies" else mechanism
        targets.append(Target(f"etcd throughput with {label}", percent_min, percent, "%", at_least=True))
    heading = ("etcd, no active fault", "Median put (ms)", f"Puts/s, {IN_FLIGHT} in flight", "Median ratio")
    return Report(document, (*table(heading, rows), *skipped, ""), tuple(targets))


def _measure_router(report_progress: Progress, for_us: Micros) -> Report:
    report_progress("throughput")
    messages_per_s, cpu_us = _measure_load(asyncio.run(_run_lab("ring", 3, 0, for_us)))
    report_progress("client round trip")
    idle = asyncio.run(_run_lab("idle", 3, _CLIENT_RATE, for_us))
    report_progress("flood")
    flood = asyncio.run(_run_lab("flood", 3, _CLIENT_RATE, for_us))
    report_progress("startup")
    started = asyncio.run(_run_lab("idle", 5, 0, 1)).view
    assert started.lab is not None, "a finished run has opened its lab"
    figures = {
        "messages_per_s": ("Messages per second", messages_per_s),
        "cpu_us_per_message": ("Router CPU time per message (µs)", cpu_us),
        "round_trip_ms": ("Median client round trip (ms)", idle.median_latency_ms),
        "flood_messages_per_s": ("Flood: messages per second", _measure_load(flood)[0]),
        "flood_round_trip_ms": ("Flood: median client round trip (ms)", flood.median_latency_ms),
        "flood_memory_mib": ("Flood: router memory (MiB)", max(each.memory_bytes for each in flood.samples) / 2**20),
        "startup_ms": ("Five nodes initialized (ms)", (started.traffic.started_us - started.lab.at_us) / MS),
    }
    document = {name: round(value, 3) for name, (_, value) in figures.items()}
    slowdown = flood.median_latency_ms / max(idle.median_latency_ms, 0.001)
    return Report(
        document,
        (*table(("Measurement", "Value"), [(label, f"{value:,.2f}") for label, value in figures.values()]), ""),
        (
            Target("thousands of messages per second", 30, messages_per_s / 1_000, "", at_least=True),
            Target("router CPU time per message", 15, cpu_us, "µs"),
            Target("median client round trip", 0.3, idle.median_latency_ms, "ms"),
            Target("router memory in a flood", 64, document["flood_memory_mib"], "MiB"),
            Target("slowdown of other responses in a flood", 3, slowdown, "×"),
            Target("time until five nodes are initialized", 1, document["startup_ms"] / 1_000, "s"),
        ),
    )
