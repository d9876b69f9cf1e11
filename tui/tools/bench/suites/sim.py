"""Simulator throughput and memory use.

Simulates five nodes with all fault types and all checks enabled, under two workloads: default (sampled per seed as in
`faultline sim`: 1 to 6 clients, 2 to 400 ms think time) and busy (32 clients, 10 ms think time). Heartbeats (empty
appends and their responses) and gossip are counted separately; messages lost to a partition or a crashed node are not
counted. Times are median CPU times over the rounds. Each workload must produce the same trace in every round.
"""

# allow-file(prose): looks up the rows of its own table, and fails if a label changes

import statistics
import time

import click
import msgspec
import psutil

from cluster.core.errors import EnvironmentFailed
from cluster.core.types import MS, SECOND
from cluster.sim.run import Outcome, run
from cluster.sim.setup import Setup
from cluster.sim.world import World
from tui.tools.bench.report import Progress, Report, Target, table

PARAMETERS: list[click.Parameter] = [
    click.Option(
        ["--seeds"],
        type=click.IntRange(1, 10_000),
        default=40,
        show_default=True,
        help="Number of seeds per workload. Each seed runs for 20,000 steps.",
    ),
    click.Option(["--rounds"], type=click.IntRange(1, 100), default=5, show_default=True, help="Number of rounds."),
    click.Option(
        ["--millions"],
        type=click.IntRange(0, 1_000),
        default=0,
        show_default=True,
        help="Length of the memory test, in millions of steps.",
    ),
]

MILLION = 1_000_000
WORKLOADS = {"as drawn": Setup(seed=0), "busy": Setup(seed=0, clients=32, think_us=10 * MS)}
_WORKLOAD_LABELS = {"as drawn": "default"}  # the JSON report keeps the keys of `WORKLOADS`


class WorkloadRound(msgspec.Struct, frozen=True):
    """One round of one workload: the CPU time, and the outcome of each seed.

    The methods take the name of a counter in `Outcome`, and return its rate per CPU second or its sum over all seeds.
    """

    cpu_s: float
    outcomes: tuple[Outcome, ...]

    def per_s(self, field: str) -> float:
        return self.total(field) / self.cpu_s

    def total(self, field: str) -> int:
        return sum(getattr(outcome, field) for outcome in self.outcomes)


def measure(report_progress: Progress, *, seeds: int, rounds: int, millions: int) -> Report:
    """Run the workloads alternately for `rounds` rounds, then the memory test if `millions` is set."""
    runs: dict[str, list[WorkloadRound]] = {label: [] for label in WORKLOADS}
    for number in range(1, rounds + 1):
        report_progress(f"round {number} of {rounds}")
        for label, setup in WORKLOADS.items():
            runs[label].append(_run_workload(setup, seeds))
    rows = {label: _summarize_rounds(label, found) for label, found in runs.items()}
    heading = ["workload", "messages/s", "client share", "heartbeats/s", "gossip/s", "µs/step", "simulated s/s"]
    lines = table(heading, [_format_row(*row) for row in rows.items()])
    targets = [
        Target("messages per second, busy workload", 60_000, rows["busy"]["messages_per_s"], "", at_least=True),
        Target("messages per second, default workload", 60_000, rows["as drawn"]["messages_per_s"], "", at_least=True),
        Target(
            "simulated time / real time, default workload",
            200,
            rows["as drawn"]["virtual_s_per_s"],
            "",
            at_least=True,
        ),
    ]
    memory_mb = _measure_memory_mb(report_progress, millions)
    if memory_mb:
        lines += ["", "memory (MB) after each million steps: " + " ".join(f"{mb:.1f}" for mb in memory_mb)]
    return Report(
        {"seeds": seeds, "rounds": rounds, "loads": rows, "memory_mb": memory_mb}, (*lines, ""), tuple(targets)
    )


def _run_workload(setup: Setup, seed_count: int) -> WorkloadRound:
    began = time.process_time()
    outcomes = [run(msgspec.structs.replace(setup, seed=seed)) for seed in range(seed_count)]
    cpu_s = time.process_time() - began
    for outcome in outcomes:
        _require_passed(outcome)
    return WorkloadRound(cpu_s, tuple(outcomes))


def _require_passed(outcome: Outcome) -> None:
    """Reject a run that stopped early or was not fully checked, because it would inflate the results."""
    if outcome.violation is not None or outcome.unchecked_reason:
        raise EnvironmentFailed(
            f"seed {outcome.setup.seed} did not pass its checks: {outcome.violation or outcome.unchecked_reason}"
        )


def _summarize_rounds(label: str, rounds: list[WorkloadRound]) -> dict[str, float]:
    if any(other.outcomes != rounds[0].outcomes for other in rounds):
        raise EnvironmentFailed(f"workload {label!r} gave different results in different rounds")
    one = WorkloadRound(statistics.median(each.cpu_s for each in rounds), rounds[0].outcomes)
    return {
        "messages_per_s": round(one.per_s("messages")),
        "messages_per_s_min": round(min(each.per_s("messages") for each in rounds)),
        "messages_per_s_max": round(max(each.per_s("messages") for each in rounds)),
        "of_clients": round(one.total("client_messages") / one.total("messages"), 3),
        "heartbeats_per_s": round(one.per_s("heartbeats")),
        "gossip_per_s": round(one.per_s("gossip")),
        "us_per_step": round(1e6 / one.per_s("steps"), 2),
        "virtual_s_per_s": round(one.per_s("virtual_us") / SECOND, 1),
        "steps": one.total("steps"),
    }


def _format_row(label: str, summary: dict[str, float]) -> list[str]:
    columns = ("heartbeats_per_s", "gossip_per_s", "us_per_step", "virtual_s_per_s")
    return [
        _WORKLOAD_LABELS.get(label, label),
        f"{summary['messages_per_s']:,}",
        f"{summary['of_clients']:.0%}",
        *(f"{summary[column]:,}" for column in columns),
    ]


def _measure_memory_mb(report_progress: Progress, million_steps: int) -> list[float]:
    """Run the default workload once, and return this process's RSS in MB after each million steps."""
    if not million_steps:
        return []
    world = World(Setup(seed=0, steps=million_steps * MILLION))
    world.begin()
    found: list[float] = []
    for _ in range(million_steps):
        world.run(MILLION)
        found.append(round(psutil.Process().memory_info().rss / 1e6, 1))
        report_progress(f"{world.steps:,} steps, {found[-1]} MB")
    return found
