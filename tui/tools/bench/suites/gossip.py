"""Gossip convergence: rounds and bytes for a rumor to reach every node.

Runs on real processes and in simulation, for each cluster size, fan-out and loss rate, and compares the rounds with the
simple epidemic model. A round is one gossip interval. Bytes include all gossip traffic while the rumor spreads.
"""

import asyncio
import resource
from collections.abc import Sequence
from typing import Final

import click
import msgspec

from cluster.commands.quantities import format_percent
from cluster.core.types import NODES_MAX
from cluster.lab.node.process import loop_factory
from cluster.runtime.platform.processes import max_rss_bytes
from tui.tools.bench.gossip.live import measure_live
from tui.tools.bench.gossip.results import Case, CaseResult
from tui.tools.bench.gossip.simulated import measure_simulated
from tui.tools.bench.parameters import ListOf, LossRate
from tui.tools.bench.report import Progress, Report, Target, table

SIMULATED_NODES_MAX: Final = 1_000
FANOUT_MAX: Final = 10
# Performance targets, all upper limits.
TARGET_ROUNDS_RATIO: Final = 1.5  # measured rounds divided by the rounds that the model predicts
TARGET_TRIAL_S: Final = 60  # wall-clock time to simulate one rumor
TARGET_MEMORY_MB: Final = 2_000  # peak memory of the simulation
# The default number of trials (rumors) is this budget divided by the cluster size. Large clusters vary less.
_TRIAL_BUDGETS: Final = {"live": 200, "simulated": 1_000}

PARAMETERS: list[click.Parameter] = [
    click.Option(
        ["--live-nodes"],
        type=ListOf(click.IntRange(2, NODES_MAX)),
        default="10,50",
        show_default=True,
        help="Cluster sizes to run on real processes.",
    ),
    click.Option(
        ["--simulated-nodes"],
        type=ListOf(click.IntRange(2, SIMULATED_NODES_MAX)),
        default="10,50,200,1000",
        show_default=True,
        help="Cluster sizes to simulate.",
    ),
    click.Option(
        ["--fanout"],
        type=ListOf(click.IntRange(1, FANOUT_MAX)),
        default="1,3",
        show_default=True,
        help="Peers contacted per round.",
    ),
    click.Option(["--loss"], type=ListOf(LossRate()), default="0%,25%,50%", show_default=True, help="Message loss."),
    click.Option(
        ["--trials"],
        type=click.IntRange(1, 1_000),
        help="Number of rumors per configuration.  [default: depends on the cluster size]",
    ),
    click.Option(
        ["--where"],
        type=click.Choice(["both", "live", "simulated"]),
        default="both",
        show_default=True,
        help="Run on real processes, in simulation, or both.",
    ),
    click.Option(["--seed"], type=click.IntRange(0, 2**32), default=1, show_default=True, help="Random seed."),
]


def measure(
    report_progress: Progress,
    *,
    live_nodes: Sequence[int],
    simulated_nodes: Sequence[int],
    fanout: Sequence[int],
    loss: Sequence[float],
    trials: int | None,
    where: str,
    seed: int,
) -> Report:
    """Measure every combination of size, fan-out and loss, on real nodes first."""

    def cases_of(nodes: int) -> list[Case]:
        return [Case(nodes, peers, rate) for peers in fanout for rate in loss]

    results: list[CaseResult] = []
    for nodes in live_nodes if where != "simulated" else ():
        with asyncio.Runner(loop_factory=loop_factory()) as runner:
            results += runner.run(
                measure_live(report_progress, cases_of(nodes), trials or _TRIAL_BUDGETS["live"] // nodes, seed)
            )
    for nodes in simulated_nodes if where != "live" else ():
        results += measure_simulated(
            report_progress, cases_of(nodes), trials or _TRIAL_BUDGETS["simulated"] // nodes, seed
        )
    return build_report(results, round(max_rss_bytes(resource.getrusage(resource.RUSAGE_SELF).ru_maxrss) / 1e6))


def build_report(results: Sequence[CaseResult], memory_mb: int) -> Report:
    """Build a table for real nodes and one for simulated nodes. `memory_mb` is the peak memory of this process."""
    lines: list[str] = []
    targets: list[Target] = []
    for where, title in (("live", "Real processes"), ("simulated", "Simulation")):
        selected = [result for result in results if result.where == where]
        if not selected:
            continue
        lines.append(f"{title}: rounds and traffic until a rumor reaches every node")
        heading = ("nodes", "fan-out", "loss", "trials", "mean", "max", "theory", "mean / theory", "kB sent")
        lines += table(heading, [_format_row(result) for result in selected])
        if timed_out := sum(result.timed_out for result in selected):
            lines.append(f"  Timed-out trials (counted at the time limit): {timed_out}")
        lines.append("")
        worst_ratio = max(result.ratio for result in selected)
        targets.append(
            Target(f"{where}: worst ratio of measured to predicted rounds", TARGET_ROUNDS_RATIO, worst_ratio, "×")
        )
        if where == "simulated":
            slowest_s = max(result.wall_s_max for result in selected)
            targets.append(Target("simulated: maximum wall-clock time per rumor", TARGET_TRIAL_S, slowest_s, "s"))
            targets.append(Target("simulated: peak memory", TARGET_MEMORY_MB, memory_mb, "MB"))
    return Report({"cases": msgspec.to_builtins(results), "memory_mb": memory_mb}, tuple(lines), tuple(targets))


def _format_row(result: CaseResult) -> tuple[str, ...]:
    return (
        str(result.nodes),
        str(result.fanout),
        format_percent(result.loss),
        str(result.trials),
        f"{result.rounds_mean:.1f}",
        f"{result.rounds_max:.1f}",
        f"{result.rounds_expected:.1f}",
        f"{result.ratio:.2f}×",
        f"{result.bytes_mean / 1e3:,.0f}",
    )
