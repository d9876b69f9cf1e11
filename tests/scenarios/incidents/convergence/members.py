"""The gossip-storm nodes on an in-memory network, with virtual time and instant delivery."""

import random
from collections import deque
from collections.abc import Callable

from cluster.core.types import MS
from scenarios.incidents.convergence.gossip_storm.member import (
    GossipConfig,
    Member,
    OutgoingMessages,
    SavedState,
    build_gossip_config,
)
from scenarios.incidents.convergence.gossip_storm.node import node_names
from scenarios.incidents.convergence.gossip_storm.slotmap import Claim

BROKEN = {"payload": "2", "fanout": "2", "boost": "off", "interval_ms": "100", "pull": "off"}
FIXED = {**BROKEN, "payload": "delta", "boost": "on", "pull": "on"}
MemberFactory = Callable[[str, tuple[str, ...], SavedState, GossipConfig, random.Random], Member]


class MemoryCluster:
    """A cluster of `count` nodes whose maps initially agree. `factory` can build nodes with an injected bug."""

    def __init__(self, count: int, toggles: dict[str, str], seed: int = 1, factory: MemberFactory = Member) -> None:
        self.names, self.config, self.now = node_names(count), build_gossip_config(toggles, 1.0), 0
        self._rng, self._factory = random.Random(seed), factory
        self.sent = 0
        saved = SavedState(0, tuple(Claim(0, name) for name in self.names))
        self.nodes = {name: self._member(name, saved) for name in self.names}
        self.actual_owners = list(self.names)
        self._epoch = 0

    def _member(self, name: str, saved: SavedState) -> Member:
        return self._factory(name, self.names, saved, self.config, random.Random(self._rng.randrange(1 << 30)))

    def restart(self, name: str) -> None:
        """Restart a node from its saved state."""
        self.nodes[name] = self._member(name, self.nodes[name].state_to_save())

    def move(self, range_: int, to: str) -> None:
        """Move a range as the rollout does: update the new owner first, then the old one."""
        self._epoch += 1
        claim = Claim(self._epoch, to)
        for name in (to, self.actual_owners[range_]):
            self.nodes[name].assign_range(range_, claim, self.now)
        self.actual_owners[range_] = to

    def run_ms(self, ms: int) -> None:
        end = self.now + ms * MS
        while (due := min(member.next_tick_us() for member in self.nodes.values())) <= end:
            self.now = max(self.now, due)
            for name, member in self.nodes.items():
                if member.next_tick_us() <= self.now:
                    self._deliver(name, member.tick(self.now))
        self.now = end

    def _deliver(self, sender: str, sends: OutgoingMessages) -> None:
        waiting = deque((sender, to, message) for to, message in sends)
        while waiting:
            sender, to, message = waiting.popleft()
            self.sent += 1
            replies, _ = self.nodes[to].receive(sender, message, self.now)
            waiting.extend((to, other, reply) for other, reply in replies)

    @property
    def correct_maps(self) -> int:
        """Count the nodes whose maps are correct."""
        return sum(list(member.slot_map.owners) == self.actual_owners for member in self.nodes.values())

    def rounds_to_converge(self, limit: int) -> int:
        for rounds in range(limit):
            if self.correct_maps == len(self.names):
                return rounds
            self.run_ms(100)
        return limit

    def rolling_restart(self, every_ms: int = 160) -> None:
        """Restart each node in turn, after moving its ranges to the previously restarted node."""
        last_restarted = self.names[-1]
        for name in self.names:
            for range_, owner in enumerate(self.actual_owners):
                if owner == name:
                    self.move(range_, last_restarted)
            self.restart(name)
            last_restarted = name
            self.run_ms(every_ms)
