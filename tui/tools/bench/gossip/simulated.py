"""Measures the spread of rumors in a simulated cluster, for `bench gossip`.

The `results` module has the result types.
"""

import time
from collections.abc import Iterator, Sequence
from typing import Final

import msgspec

from cluster.core.gossip.machine import RUMOUR
from cluster.core.gossip.ready import GossipReady, SetKey
from cluster.core.policy import GossipPolicy
from cluster.core.types import NodeId
from cluster.faults.plan import LinkFault
from cluster.net.wire import TAG_BYTES, GossipDatagram
from cluster.sim.rng import SeededRng
from tui.tools.bench.gossip.results import Case, CaseResult, Spread, summarize_case
from tui.tools.bench.gossip_cluster import GossipCluster
from tui.tools.bench.report import Progress

_POLICY: Final = GossipPolicy()


def measure_simulated(report_progress: Progress, cases: Sequence[Case], trials: int, seed: int) -> Iterator[CaseResult]:
    """Run `trials` trials of each case in one cluster. All cases must have the same cluster size."""
    cluster = GossipCluster(cases[0].nodes, _POLICY, seed)
    rng = SeededRng(seed, "origins")
    # A node's first round is followed by a random delay. After that, its rounds are evenly spaced.
    cluster.run_for(_POLICY.interval_us)
    for case in cases:
        report_progress(f"simulated: {case.nodes} nodes, fan-out {case.fanout}, {case.loss:.0%} loss")
        cluster.set_policy(msgspec.structs.replace(_POLICY, fanout=case.fanout))
        cluster.link_fault = LinkFault("", "", loss=case.loss)
        yield summarize_case("simulated", case, [_spread_rumor(cluster, case, rng) for _ in range(trials)])


def _spread_rumor(cluster: GossipCluster, case: Case, rng: SeededRng) -> Spread:
    """Start a rumor at a random node and time, and run until every node has it."""
    began_s = time.perf_counter()
    cluster.run_for(rng.randrange(_POLICY.interval_us))
    began_us = cluster.now_us
    text = str(began_us)  # distinguishes it from an earlier rumor that timed out and is still spreading
    informed: set[NodeId] = set()
    bytes_sent = 0

    def count(node: NodeId, ready: GossipReady) -> None:
        nonlocal bytes_sent
        if any(rumor.text == text for rumor in ready.learned):
            informed.add(node)
        for receiver, message in ready.sends:
            bytes_sent += TAG_BYTES + len(msgspec.msgpack.encode(GossipDatagram(node, receiver, 1, message)))

    cluster.on_step = count
    cluster.step(rng.choice(cluster.nodes), SetKey(RUMOUR, text))
    cluster.run_for(round(case.limit_rounds() * _POLICY.interval_us), until=lambda: len(informed) == case.nodes)
    return Spread(
        rounds=(cluster.now_us - began_us) / _POLICY.interval_us,
        bytes_sent=bytes_sent,
        wall_s=time.perf_counter() - began_s,
        timed_out=len(informed) < case.nodes,
    )
