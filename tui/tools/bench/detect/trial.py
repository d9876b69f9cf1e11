"""Simulates a gossip cluster for `bench detect`, and records the silences that nodes see.

The benchmark later uses the silences to compute each failure detector's false positives and detection times. A *trial*
is one simulation under one *condition*, such as 10% message loss. It has three phases:

1. A warm-up on a healthy network.
2. A period under the condition in which no node crashes. Any suspicion in this period is a false positive.
3. A series of crashes, which yields the detection times.

Durations are given in *rounds*. A round is one gossip interval.
"""

from math import ceil
from typing import Final, NamedTuple

from cluster.core.detect.window import MAX_INTERVAL_FACTOR
from cluster.core.gossip.ready import GossipReady
from cluster.core.policy import Policy
from cluster.core.types import Micros, NodeId
from cluster.faults.plan import LinkFault
from cluster.sim.rng import SeededRng
from tui.tools.bench.detect.silences import Silence, SilenceRecorder
from tui.tools.bench.gossip_cluster import GossipCluster

WARM_UP_ROUNDS: Final = 40
# Nodes crash one at a time until there are this many detection times. Each crash yields one per surviving node.
DETECTION_SAMPLES: Final = 200
# How long a crashed node stays down. It is long enough for the node's last heartbeat to reach every node. It is also
# long enough for the detectors to exclude the gap from their statistics, so one crash does not affect the next.
_DOWN_ROUNDS: Final = 2 * MAX_INTERVAL_FACTOR
_RECOVERY_ROUNDS: Final = 10  # the wait after a crashed node is revived
# One node is paused at a time, with this many rounds between the pauses.
ROUNDS_BETWEEN_PAUSES: Final = 20


class Condition(NamedTuple):
    """The faults that make a healthy node look dead.

    Attributes:
        loss: The probability that a message is dropped.
        jitter_us: Each message is delayed by a uniform random time up to this.
        pause_us: Nodes are paused for uniform random times up to this.
    """

    name: str
    loss: float = 0.0
    jitter_us: Micros = 0
    pause_us: Micros = 0


class TrialResult(NamedTuple):
    """The silences of one trial.

    Attributes:
        healthy: Every silence of the period without crashes.
        at_crashes: One silence per crash and surviving node, from the crashed node's last heartbeat until the crash.
    """

    healthy: list[Silence]
    at_crashes: list[Silence]


class Trial:
    """One simulated cluster, with a silence recorder for each node."""

    def __init__(self, node_count: int, policy: Policy, condition: Condition, seed: int) -> None:
        self._policy = policy
        self._condition = condition
        self._round_us = policy.gossip.interval_us
        self._rng = SeededRng(seed, "faults")
        self._cluster = GossipCluster(node_count, policy.gossip, seed)
        self._cluster.on_step = self._record_heartbeats
        self._recorders = {node: SilenceRecorder(policy.detect) for node in self._cluster.nodes}
        self._silences: list[Silence] = []

    def run(self, duration_us: Micros) -> TrialResult:
        """Run all phases. `duration_us` is the length of the period without crashes."""
        self._cluster.run_for(WARM_UP_ROUNDS * self._round_us)
        delay_us = self._condition.jitter_us // 2
        self._cluster.link_fault = LinkFault("", "", loss=self._condition.loss, delay_us=delay_us, jitter_us=delay_us)
        self._silences.clear()
        self._run_without_crashes(duration_us)
        healthy = list(self._silences)
        # Loss and jitter continue during the crashes; pauses do not.
        crashes = ceil(DETECTION_SAMPLES / (len(self._recorders) - 1))
        return TrialResult(healthy, [silence for _ in range(crashes) for silence in self._crash_one_node()])

    def _run_without_crashes(self, duration_us: Micros) -> None:
        cluster = self._cluster
        end_us = cluster.now_us + duration_us
        while self._condition.pause_us and cluster.now_us + self._condition.pause_us < end_us:
            node = self._rng.choice(cluster.nodes)
            pause_us = self._rng.between(1, self._condition.pause_us)
            cluster.pause(node, pause_us)
            if pause_us > self._policy.freeze_gap_us:  # a node does not notice shorter pauses
                self._recorders[node].record_local_pause(pause_us, cluster.now_us + pause_us)
            cluster.run_for(min(pause_us + ROUNDS_BETWEEN_PAUSES * self._round_us, end_us - cluster.now_us))
        cluster.run_for(end_us - cluster.now_us)

    def _crash_one_node(self) -> list[Silence]:
        """Crash a random node at a random time, and revive it. Return the silences for `TrialResult.at_crashes`."""
        cluster = self._cluster
        cluster.run_for(self._rng.randrange(self._round_us))
        crashed = self._rng.choice(cluster.nodes)
        crashed_us = cluster.now_us
        down_us = _DOWN_ROUNDS * self._round_us + self._condition.jitter_us
        cluster.crash(crashed)
        cluster.run_for(down_us)
        silences = [
            recorder.silence_at(crashed, crashed_us) for node, recorder in self._recorders.items() if node != crashed
        ]
        cluster.revive(crashed)
        self._recorders[crashed].record_local_pause(down_us, cluster.now_us)
        cluster.run_for(_RECOVERY_ROUNDS * self._round_us)
        return silences

    def _record_heartbeats(self, observer: NodeId, ready: GossipReady) -> None:
        for peer in ready.evidence:
            silence = self._recorders[observer].record_heartbeat(peer, self._cluster.now_us)
            if silence is not None:
                self._silences.append(silence)
