"""Leader failover time distribution.

Follows figure 16 of the Raft paper. On real processes, the leader is killed (SIGKILL) or paused (SIGSTOP) at a random
point in its heartbeat interval. Failover time is measured from fault injection until a new leader is reported.
Each trial starts with all nodes up and all followers caught up. The simulator repeats the trials with several
election timeout ranges.
"""

import asyncio
import random
from collections.abc import Iterator, Sequence
from typing import Any, Final

import click
import msgspec

from cluster.core.types import MS, SECOND, Micros
from cluster.lab.node.process import loop_factory
from cluster.lab.supervisor.profiles import PROFILES
from cluster.telemetry.events import Event, FaultBegan, RoleReported
from cluster.telemetry.queries.roster import find_running_leader
from cluster.telemetry.specs import LabSpec
from cluster.telemetry.view import ClusterView
from tui.tools.bench.lab import BenchLab
from tui.tools.bench.report import Progress, Report, Summary, Target, summarise, table
from tui.tools.bench.simulated_failover import TIMEOUT_RANGES_MS, simulate_failover_us

PARAMETERS: list[click.Parameter] = [
    click.Option(["-n", "--nodes"], type=click.IntRange(2, 9), default=5, show_default=True, help="Number of voters."),
    click.Option(
        ["--trials"],
        type=click.IntRange(1, 1_000),
        default=100,
        show_default=True,
        help="Number of trials for each fault type (crash and pause).",
    ),
    click.Option(
        ["--profile"], type=click.Choice(sorted(PROFILES)), default="demo", show_default=True, help="Timing profile."
    ),
    click.Option(
        ["--where"],
        type=click.Choice(["both", "live", "simulated"]),
        default="both",
        show_default=True,
        help="Run on real processes, in the simulator, or both.",
    ),
    click.Option(["--seed"], type=int, default=1, show_default=True, help="Random seed for fault timing."),
]

FAULT_COMMANDS: Final = {"crash": "crash leader", "pause": "pause leader 60s"}
TIMEOUT_S: Final = 30.0
# A follower counts as caught up if it lacks at most this many entries, which allows for those in flight.
LAG_ENTRIES_MAX: Final = 4
# The target for the median failover time after a crash, as a multiple of the minimum election timeout.
FAILOVER_RATIO_MAX: Final = 1.25
QUANTILES: Final = (0.0, 0.1, 0.25, 0.5, 0.75, 0.9, 0.99, 1.0)
CHART_WIDTH: Final = 40


def measure(report_progress: Progress, *, nodes: int, trials: int, profile: str, seed: int, where: str) -> Report:
    """Run the crash trials and then the pause trials in one lab, then simulate each election timeout range."""
    parts: list[Report] = []
    if where != "simulated":
        with asyncio.Runner(loop_factory=loop_factory()) as runner:
            parts.append(
                _build_live_report(
                    nodes, profile, runner.run(_run_live_trials(report_progress, nodes, trials, profile, seed))
                )
            )
    if where != "live":
        parts.append(_build_simulated_report(_run_simulated_trials(report_progress, nodes, trials, seed)))
    document = {name: value for part in parts for name, value in part.document.items()}
    return Report(
        document,
        tuple(line for part in parts for line in part.lines),
        tuple(aim for part in parts for aim in part.targets),
    )


def _run_simulated_trials(
    report_progress: Progress, node_count: int, trials: int, seed: int
) -> dict[str, list[Micros]]:
    """Return the simulated failover times, by labels such as `150-300 crash`."""
    times_us: dict[str, list[Micros]] = {}
    for timeout_range in TIMEOUT_RANGES_MS:
        report_progress(f"simulated: election timeouts of {timeout_range[0]} to {timeout_range[1]} ms")
        for fault_index, fault_type in enumerate(FAULT_COMMANDS):
            first = 10_000 * (2 * seed + fault_index)
            times_us[f"{timeout_range[0]}-{timeout_range[1]} {fault_type}"] = [
                simulate_failover_us(fault_type, timeout_range, first + trial, node_count) for trial in range(trials)
            ]
    return times_us


async def _run_live_trials(
    report_progress: Progress, node_count: int, trials: int, profile: str, seed: int
) -> dict[str, list[Micros]]:
    rng = random.Random(seed)
    heartbeat_us = PROFILES[profile].raft.heartbeat_us
    spec = LabSpec(nodes=node_count, voters=node_count, profile=profile, seed=seed, workload_rate=20.0)
    times_us: dict[str, list[Micros]] = {fault_type: [] for fault_type in FAULT_COMMANDS}
    async with asyncio.TaskGroup() as tasks:
        lab = await BenchLab.open(spec, tasks)
        try:
            for fault_type, command in FAULT_COMMANDS.items():
                for number in range(1, trials + 1):
                    if number % 10 == 1:
                        report_progress(f"{fault_type} {number} of {trials}")
                    await lab.require(_is_settled, "a stable cluster", TIMEOUT_S)
                    await asyncio.sleep(heartbeat_us * (1 + rng.random()) / SECOND)
                    times_us[fault_type].append(await _time_failover(lab, command))
                    await lab.submit("heal")
        finally:
            await lab.close()
    return times_us


def _is_settled(view: ClusterView) -> bool:
    """Return whether no fault is active, all nodes are up, and all followers have caught up with a leader."""
    leader = find_running_leader(view)
    states = [node.state for node in view.nodes.values()]
    if leader is None or view.faults or any(node.process != "up" for node in view.nodes.values()):
        return False
    leader_state = view.nodes[leader].state
    return leader_state is not None and all(
        state is not None
        and state.term == leader_state.term
        and leader_state.last_index - state.last_index <= LAG_ENTRIES_MAX
        for state in states
    )


async def _time_failover(lab: BenchLab, command: str) -> Micros:
    """Inject the fault, and return the time until the next leader announces itself."""
    stopwatch = _Stopwatch(max((reign.term for reign in lab.view.leader_terms), default=0))
    lab.listen(stopwatch.on_event)
    await lab.submit(command)
    await lab.require(lambda view: stopwatch.took_us is not None, "the next leader", TIMEOUT_S)
    assert stopwatch.took_us is not None, "the wait above ensures it"
    return stopwatch.took_us


class _Stopwatch:
    """Measures the time from a fault to the first leader of a higher term."""

    def __init__(self, term: int) -> None:
        self._term = term
        self._lost_us: Micros | None = None
        self.took_us: Micros | None = None

    def on_event(self, event: Event) -> None:
        if isinstance(event, FaultBegan):
            self._lost_us = event.at_us
        elif isinstance(event, RoleReported) and event.role == "leader" and event.term > self._term:
            if self._lost_us is not None and self.took_us is None:
                self.took_us = event.at_us - self._lost_us
            self._term = max(self._term, event.term)


# ---- report -------------------------------------------------------------------------------------------------------


def _build_live_report(node_count: int, profile: str, times_us: dict[str, list[Micros]]) -> Report:
    smallest_ms = PROFILES[profile].raft.election_min_us / MS
    trials = {fault_type: sorted(took_us / MS for took_us in took) for fault_type, took in times_us.items()}
    summaries = {fault_type: summarise(took) for fault_type, took in trials.items()}
    document: dict[str, Any] = {
        "nodes": node_count,
        "profile": profile,
        "smallest_election_timeout_ms": smallest_ms,
        "failover_ms": msgspec.to_builtins(summaries),
        "trials_ms": {fault_type: [round(each, 1) for each in took] for fault_type, took in trials.items()},
    }
    target = Target(
        "median crash failover / minimum election timeout",
        FAILOVER_RATIO_MAX,
        summaries["crash"].p50 / smallest_ms,
        "×",
    )
    return Report(document, tuple(_format_results(trials, summaries, smallest_ms)), (target,))


def _build_simulated_report(times_us: dict[str, list[Micros]]) -> Report:
    trials = {name: sorted(took_us / MS for took_us in took) for name, took in times_us.items()}
    lines = ["Simulated failover time by election timeout range, ms"]
    lines += table(
        ("timeout, fault", "n", *(f"{point:.0%}" for point in QUANTILES), "median / min timeout"),
        [
            (
                name,
                str(len(took)),
                *(f"{quantile(took, point):.0f}" for point in QUANTILES),
                f"{quantile(took, 0.5) / float(name.split('-')[0]):.2f}×",
            )
            for name, took in trials.items()
        ],
    )
    return Report(
        {"simulated_ms": {name: [round(each, 2) for each in took] for name, took in trials.items()}}, tuple(lines)
    )


def _format_results(
    times_ms: dict[str, list[float]], summaries: dict[str, Summary], election_timeout_min_ms: float
) -> Iterator[str]:
    yield f"Failover time, ms (minimum election timeout {election_timeout_min_ms:g} ms)"
    heading = ("fault", "n", *(f"{point:.0%}" for point in QUANTILES), "median / min timeout")
    yield from table(
        heading,
        [
            (
                fault_type,
                str(summaries[fault_type].count),
                *(f"{quantile(took, point):.0f}" for point in QUANTILES),
                f"{summaries[fault_type].p50 / election_timeout_min_ms:.2f}×",
            )
            for fault_type, took in times_ms.items()
        ],
    )
    for fault_type, took in times_ms.items():
        yield f"Cumulative distribution of failover time after a {fault_type}"
        yield from _draw_distribution(took)


def quantile(ordered: Sequence[float], fraction: float) -> float:
    """Return the nearest-rank quantile of sorted values. A `fraction` of 0 gives the minimum."""
    return ordered[max(0, -(-round(fraction * 1_000) * len(ordered) // 1_000) - 1)]


def _draw_distribution(ordered: Sequence[float]) -> Iterator[str]:
    """Draw the cumulative distribution as horizontal bars."""
    first = ordered[0]
    last = ordered[-1]
    for step in range(9):
        by_ms = first + (last - first) * step / 8
        share = sum(1 for took in ordered if took <= by_ms) / len(ordered)
        yield f"  {by_ms:7.0f} ms  {'█' * round(share * CHART_WIDTH):<{CHART_WIDTH}} {share:4.0%}"
