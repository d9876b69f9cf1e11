"""A simulated cluster that runs only the gossip protocol, for `bench gossip` and `bench detect`.

Each node is the `Gossip` state machine that real nodes run. Message loss and delay also use the real cluster's code.
Unlike `cluster.sim`, this simulation runs no Raft, clients or checkers, so it scales to 1,000 nodes.
"""

import heapq
from collections.abc import Callable
from itertools import count
from typing import Final

from cluster.core.gossip.machine import Gossip
from cluster.core.gossip.messages import Ack2, GossipMessage
from cluster.core.gossip.ready import GossipInput, GossipReady, GossipReceived, Tick
from cluster.core.gossip.state import EndpointState
from cluster.core.policy import GossipPolicy
from cluster.core.types import Micros, NodeId
from cluster.faults.plan import LinkFault, decide
from cluster.sim.rng import SeededRng

# The one-way latency of a healthy link, which is typical of a data center.
LATENCY_US: Final[Micros] = 200
_GENERATION: Final = 1  # the gossip generation (start count) of every node, which never changes here

StepListener = Callable[[NodeId, GossipReady], None]


class GossipCluster:
    """Nodes `n1` to `nN`, which all know each other at the start and gossip on independent timers, in virtual time.

    Attributes:
        link_fault: The loss and delay that apply to every link, or None.
        on_step: Called after each *step*, in which one node handles one input. It receives the node and its output.
    """

    def __init__(self, node_count: int, policy: GossipPolicy, seed: int) -> None:
        self.now_us: Micros = 0
        self.link_fault: LinkFault | None = None
        self.on_step: StepListener = lambda node, ready: None
        self.nodes = tuple(f"n{number}" for number in range(1, node_count + 1))
        self._policy = policy
        self._rng = SeededRng(seed, "network")
        self._queue: list[tuple[Micros, int, NodeId, GossipInput]] = []
        self._sequence = count()
        self._crashed: set[NodeId] = set()
        self._paused_until_us: dict[NodeId, Micros] = {}
        self._gossip: dict[NodeId, Gossip] = {}
        everyone = Ack2(tuple(EndpointState(node, _GENERATION).full_delta() for node in self.nodes))
        for node in self.nodes:
            gossip = Gossip(node, self.nodes, _GENERATION, policy, SeededRng(seed, node), nodes_max=node_count)
            gossip.step(GossipReceived(node, everyone), 0)
            self._gossip[node] = gossip
            self._schedule(self._rng.randrange(policy.interval_us), node, Tick())

    def set_policy(self, policy: GossipPolicy) -> None:
        self._policy = policy
        for gossip in self._gossip.values():
            gossip.retune(policy)

    def pause(self, node: NodeId, duration_us: Micros) -> None:
        """Pause a node. It handles the messages that arrived in the meantime when it resumes."""
        self._paused_until_us[node] = self.now_us + duration_us

    def crash(self, node: NodeId) -> None:
        """Stop a node. Messages to it are lost until `revive`."""
        self._crashed.add(node)

    def revive(self, node: NodeId) -> None:
        """Let a crashed node continue with the state that it had."""
        self._crashed.remove(node)

    def run_for(self, duration_us: Micros, until: Callable[[], bool] = lambda: False) -> None:
        """Advance virtual time by `duration_us`, or stop after the first step that makes `until()` true."""
        end_us = self.now_us + duration_us
        while self._queue[0][0] <= end_us:
            self.now_us, _, node, input = heapq.heappop(self._queue)
            if self.now_us < self._paused_until_us.get(node, 0):
                self._schedule(self._paused_until_us[node], node, input)
            elif node not in self._crashed:
                self.step(node, input)
            elif isinstance(input, Tick):
                self._schedule(self.now_us + self._policy.interval_us, node, input)
            if until():
                return
        self.now_us = end_us

    def step(self, node: NodeId, input: GossipInput) -> None:
        """Pass an input to a node now, and send the resulting messages."""
        gossip = self._gossip[node]
        ready = gossip.step(input, self.now_us)
        if isinstance(input, Tick):
            self._schedule(gossip.deadline(), node, input)
        for receiver, message in ready.sends:
            self._send(node, receiver, message)
        self.on_step(node, ready)

    def _send(self, sender: NodeId, receiver: NodeId, message: GossipMessage) -> None:
        for delay_us in decide(self.link_fault, 0, self._rng).delays_us:
            self._schedule(self.now_us + LATENCY_US + delay_us, receiver, GossipReceived(sender, message))

    def _schedule(self, at_us: Micros, node: NodeId, input: GossipInput) -> None:
        heapq.heappush(self._queue, (at_us, next(self._sequence), node, input))
