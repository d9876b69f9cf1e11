"""Measures the spread of rumors among real node processes, for `bench gossip`.

It drives a lab with the `tune`, `loss` and `rumor` commands. The `results` module has the result types.
"""

import asyncio
import random
from collections.abc import Sequence
from typing import Final

from cluster.commands.quantities import format_percent
from cluster.core.types import SECOND, Micros, NodeId
from cluster.lab.supervisor.profiles import policy_of
from cluster.telemetry.events import Event, NodeState, RumourLearned
from cluster.telemetry.specs import LabSpec
from cluster.telemetry.view import ClusterView
from tui.tools.bench.gossip.results import Case, CaseResult, Spread, summarize_case
from tui.tools.bench.lab import BenchLab
from tui.tools.bench.report import Progress

_TIMEOUT_S: Final = 30.0  # the timeout for startup, for a change of settings, and for the traffic counters
# The time for new settings to reach every node, in gossip rounds.
_SETTLE_ROUNDS: Final = 4


async def measure_live(report_progress: Progress, cases: Sequence[Case], trials: int, seed: int) -> list[CaseResult]:
    """Run `trials` trials of each case in one lab. All cases must have the same size."""
    spec = LabSpec(nodes=cases[0].nodes, seed=seed, workload_rate=0)
    interval_us = policy_of(spec).gossip.interval_us
    rng = random.Random(seed)
    results = []
    async with asyncio.TaskGroup() as tasks:
        lab = await BenchLab.open(spec, tasks)
        try:
            await lab.require(_have_all_nodes_reported, "all nodes to start", _TIMEOUT_S)
            for case in cases:
                report_progress(f"live: {case.nodes} nodes, fan-out {case.fanout}, {case.loss:.0%} loss")
                await _apply_case(lab, case)
                await asyncio.sleep(_SETTLE_ROUNDS * interval_us / SECOND)
                results.append(summarize_case("live", case, await _run_trials(lab, case, trials, interval_us, rng)))
        finally:
            await lab.close()
    return results


def _have_all_nodes_reported(view: ClusterView) -> bool:
    return bool(view.nodes) and all(node.state is not None for node in view.nodes.values())


async def _apply_case(lab: BenchLab, case: Case) -> None:
    """Set the fan-out and the message loss, and wait until the lab reports both."""

    def is_applied(view: ClusterView) -> bool:
        return view.tuning is not None and view.tuning.fanout == case.fanout and bool(view.faults) == bool(case.loss)

    await lab.submit("heal")
    await lab.submit(f"tune fanout {case.fanout}")
    if case.loss:
        await lab.submit(f"loss all {format_percent(case.loss)}")
    await lab.require(is_applied, "the fan-out and message loss settings to take effect", _TIMEOUT_S)


async def _run_trials(lab: BenchLab, case: Case, trials: int, interval_us: Micros, rng: random.Random) -> list[Spread]:
    meter = SpreadMeter()
    lab.listen(meter.on_event)
    limit_s = case.limit_rounds() * interval_us / SECOND

    async def spread(text: str) -> None:
        await asyncio.sleep(rng.random() * interval_us / SECOND)
        await lab.submit(f"rumor {text}")
        await lab.wait_for(lambda view: len(meter.arrivals_us(text)) == case.nodes, "a rumor to spread", limit_s)

    texts = [f"fanout {case.fanout} loss {case.loss} trial {trial}" for trial in range(trials)]
    for text in texts:
        await spread(text)
    await lab.require(lambda view: meter.nodes_with_rate() == case.nodes, "the nodes' traffic counters", _TIMEOUT_S)
    spreads = []
    for text in texts:
        arrivals_us = meter.arrivals_us(text)
        timed_out = len(arrivals_us) < case.nodes
        elapsed_s = limit_s if timed_out else (max(arrivals_us) - min(arrivals_us)) / SECOND
        spreads.append(
            Spread(elapsed_s * SECOND / interval_us, round(elapsed_s * meter.bytes_per_s()), elapsed_s, timed_out)
        )
    return spreads


class SpreadMeter:
    """Collects the arrival times of rumors, and the cluster's gossip traffic, from telemetry.

    Nodes report their traffic less often than a rumor takes to spread, so only the average rate is available.
    """

    def __init__(self) -> None:
        self._arrivals_us: dict[str, dict[NodeId, Micros]] = {}
        self._first_states: dict[NodeId, NodeState] = {}
        self._last_states: dict[NodeId, NodeState] = {}

    def on_event(self, event: Event) -> None:
        if isinstance(event, RumourLearned):
            self._arrivals_us.setdefault(event.text, {}).setdefault(event.node, event.at_us)
        elif isinstance(event, NodeState) and self._first_states.setdefault(event.node, event).at_us < event.at_us:
            self._last_states[event.node] = event

    def arrivals_us(self, text: str) -> list[Micros]:
        """Return the time at which each informed node first received the rumor with this text."""
        return list(self._arrivals_us.get(text, {}).values())

    def nodes_with_rate(self) -> int:
        """Return the number of nodes that have reported their traffic at least twice."""
        return len(self._last_states)

    def bytes_per_s(self) -> float:
        """Return the average gossip traffic of the whole cluster."""
        pairs = ((self._first_states[node], last) for node, last in self._last_states.items())
        return sum(
            (last.gossip_bytes_sent - first.gossip_bytes_sent) * SECOND / (last.at_us - first.at_us)
            for first, last in pairs
        )
