"""Raft commit throughput, compared with other systems.

Sends 100-byte puts to the leader in a closed loop, with fsync enabled where supported. Each round restarts every store
and measures each concurrency level. Results are medians over the rounds; ratios are computed within a round. Server
CPU and load generator CPU are reported separately, except for PySyncObj, whose load generator runs inside the leader.
"""

import asyncio
import statistics
from collections.abc import Iterator
from typing import Any

import click

from cluster.core.errors import UsageError
from cluster.core.types import SECOND, Micros
from cluster.lab.node.process import loop_factory
from tui.option_types import Duration
from tui.tools.bench.baselines.etcd import Etcd
from tui.tools.bench.baselines.faultline import Faultline
from tui.tools.bench.baselines.interface import BenchedSystem, LoadResult
from tui.tools.bench.baselines.pysyncobj import CONFIGURATIONS, PySyncObj
from tui.tools.bench.parameters import PositiveIntegers
from tui.tools.bench.report import Progress, Report, Target, table

# A *baseline* is a system that `--against` accepts. This maps each baseline to the names of its configurations.
BASELINES = {"etcd": ("etcd",), "pysyncobj": tuple(CONFIGURATIONS)}
FAULTLINE = Faultline.name

PARAMETERS: list[click.Parameter] = [
    click.Option(
        ["-n", "--nodes"],
        type=click.IntRange(1, 9),
        default=3,
        show_default=True,
        help="Number of nodes in each cluster.",
    ),
    click.Option(["--against"], default="", help="Comma-separated list of systems to compare with (etcd, pysyncobj)."),
    click.Option(
        ["--inflight"],
        type=PositiveIntegers(),
        default="1,16,64,256",
        show_default=True,
        help="Concurrency levels (puts in flight).",
    ),
    click.Option(
        ["--for", "for_us"], type=Duration(), default="4s", show_default=True, help="Duration of each measurement."
    ),
    click.Option(["--rounds"], type=click.IntRange(1, 100), default=3, show_default=True, help="Number of rounds."),
]

# Performance targets: (baseline, puts in flight, minimum throughput ratio, maximum ratio of CPU time per put).
# Each ratio is faultline's value divided by the baseline's. A maximum of 0 means that there is no CPU target.
TARGETS = (
    ("etcd", 1, 1.5, 1 / 3),
    ("etcd", 64, 3.0, 1 / 3),
    ("etcd", 256, 3.0, 1 / 3),
    ("pysyncobj", 64, 2.0, 0.0),
    ("pysyncobj", 256, 2.0, 0.0),
)

# (system name, puts in flight) -> one `LoadResult` per round
Results = dict[tuple[str, int], list[LoadResult]]


def measure(
    report_progress: Progress, *, nodes: int, against: str, inflight: tuple[int, ...], for_us: Micros, rounds: int
) -> Report:
    """Measure faultline and the systems in `against` at each concurrency level."""
    baselines = tuple(filter(None, against.split(",")))
    unknown = [baseline for baseline in baselines if baseline not in BASELINES]
    if unknown:
        raise UsageError(f"--against: unknown system {unknown[0]!r} (choose from {', '.join(BASELINES)})")
    with asyncio.Runner(loop_factory=loop_factory()) as runner:
        results = runner.run(_run_rounds(report_progress, nodes, baselines, inflight, for_us / SECOND, rounds))
    return _build_report(nodes, baselines, inflight, results)


async def _run_rounds(
    report_progress: Progress,
    node_count: int,
    baselines: tuple[str, ...],
    concurrency_levels: tuple[int, ...],
    duration_s: float,
    rounds: int,
) -> Results:
    results: Results = {}
    for number in range(1, rounds + 1):
        for system in _create_systems(baselines):
            report_progress(f"round {number} of {rounds}: {system.name}, {node_count} nodes")
            try:
                await system.start(node_count)
                for concurrency in concurrency_levels:
                    results.setdefault((system.name, concurrency), []).append(
                        await system.run_load(concurrency, duration_s)
                    )
            finally:
                await system.stop()
    return results


def _create_systems(baselines: tuple[str, ...]) -> list[BenchedSystem]:
    systems: list[BenchedSystem] = [Faultline()]
    if "etcd" in baselines:
        systems.append(Etcd())
    if "pysyncobj" in baselines:
        systems += [PySyncObj(name) for name in CONFIGURATIONS]
    return systems


# ---- report -------------------------------------------------------------------------------------------------------


def _median_metrics(round_results: list[LoadResult]) -> dict[str, float]:
    """Return the medians over the rounds, for one system at one concurrency level."""
    rows = [_compute_metrics(each) for each in round_results]
    return {name: round(statistics.median(row[name] for row in rows), 3) for name in rows[0]}


def _compute_metrics(result: LoadResult) -> dict[str, float]:
    ordered = sorted(result.latencies_us) or [0]
    return {
        "per_s": result.succeeded / result.elapsed_s,
        "p50_ms": ordered[len(ordered) // 2] / 1_000,
        "p99_ms": ordered[min(len(ordered) - 1, len(ordered) * 99 // 100)] / 1_000,
        "cpu_s_per_1000": 1_000 * result.server_cpu_s / max(1, result.succeeded),
        "load_cores": result.load_cpu_s / result.elapsed_s if result.load_cpu_s >= 0 else -1.0,
        "failed": float(result.failed),
    }


def _ratios_to_baseline(results: Results, baseline: str, concurrency: int) -> tuple[float, float]:
    """Return faultline's throughput and CPU time per put, each as a ratio to the baseline system's.

    Each round is compared with the baseline's fastest configuration in that round. The results are the median ratios.
    """
    per_s = []
    cpu = []
    for number, ours in enumerate(results[FAULTLINE, concurrency]):
        best = max(
            (results[name, concurrency][number] for name in BASELINES[baseline]),
            key=lambda each: each.succeeded / each.elapsed_s,
        )
        mine = _compute_metrics(ours)
        theirs = _compute_metrics(best)
        per_s.append(mine["per_s"] / max(1e-9, theirs["per_s"]))
        cpu.append(mine["cpu_s_per_1000"] / max(1e-9, theirs["cpu_s_per_1000"]))
    return statistics.median(per_s), statistics.median(cpu)


def _build_report(
    node_count: int, baselines: tuple[str, ...], concurrency_levels: tuple[int, ...], results: Results
) -> Report:
    rows = {
        f"{name} {concurrency}": {"store": name, "inflight": concurrency, **_median_metrics(measured)}
        for (name, concurrency), measured in results.items()
    }
    ratios = {
        (baseline, concurrency): _ratios_to_baseline(results, baseline, concurrency)
        for baseline in baselines
        for concurrency in concurrency_levels
    }
    document: dict[str, Any] = {
        "nodes": node_count,
        "figures": list(rows.values()),
        "ratios": [
            {"peer": baseline, "inflight": concurrency, "per_s": round(per_s, 2), "cpu_per_op": round(cpu, 3)}
            for (baseline, concurrency), (per_s, cpu) in ratios.items()
        ],
    }
    return Report(document, tuple(_format_tables(rows, ratios)), tuple(_build_targets(ratios)))


def _format_tables(
    rows: dict[str, dict[str, Any]], ratios: dict[tuple[str, int], tuple[float, float]]
) -> Iterator[str]:
    yield "Throughput and latency of 100-byte puts (median of all rounds)"
    heading = ("store", "in flight", "puts/s", "p50 ms", "p99 ms", "CPU s per 1000", "client cores", "failed")
    cells = [
        (
            row["store"],
            str(row["inflight"]),
            f"{row['per_s']:.0f}",
            f"{row['p50_ms']:.2f}",
            f"{row['p99_ms']:.2f}",
            f"{row['cpu_s_per_1000']:.4f}",
            f"{row['load_cores']:.2f}" if row["load_cores"] >= 0 else "in leader",
            f"{row['failed']:.0f}",
        )
        for row in sorted(rows.values(), key=lambda row: (row["inflight"], row["store"] != FAULTLINE, row["store"]))
    ]
    yield from table(heading, cells)
    if ratios:
        yield "Median ratio of faultline to each baseline's best configuration"
        yield from table(
            ("baseline", "in flight", "commits", "CPU per op"),
            [
                (baseline, str(concurrency), f"{per_s:.2f}×", f"{cpu:.2f}×")
                for (baseline, concurrency), (per_s, cpu) in ratios.items()
            ],
        )


def _build_targets(ratios: dict[tuple[str, int], tuple[float, float]]) -> Iterator[Target]:
    for baseline, concurrency, throughput_ratio_min, cpu_ratio_max in TARGETS:
        if (baseline, concurrency) in ratios:
            per_s, cpu = ratios[baseline, concurrency]
            yield Target(
                f"commits vs. {baseline}, {concurrency} in flight",
                throughput_ratio_min,
                round(per_s, 2),
                "×",
                at_least=True,
            )
            if cpu_ratio_max:
                yield Target(
                    f"CPU per operation vs. {baseline}, {concurrency} in flight",
                    round(cpu_ratio_max, 2),
                    round(cpu, 2),
                    "×",
                )
