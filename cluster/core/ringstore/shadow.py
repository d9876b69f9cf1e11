"""The shadow round, as in Cassandra: a restarting node learns the ring from a peer before it serves or gossips.

The *ring* is the store's cluster membership, and the *saved ring* is the copy on the node's own disk. *Seeds* are the
nodes that the restarting node contacts. `ring_delay_us` (the round's timeout), `saved_peers` and `on_no_seed` are
settings in `RingstorePolicy`.

The node acts on the first of these conditions that holds:

- A serving peer responds. The node adopts that peer's ring and starts serving.
- The node is a seed, and every other seed is also in its shadow round. The node starts serving.
- The node is a seed, and the round has timed out. The node starts serving.
- `saved_peers` is enabled, and a majority of the saved ring's members (counting this node) are in their shadow rounds.
  The node starts serving. This setting makes the node contact those members as well as the seeds.
- The round has timed out. The node exits or keeps waiting, depending on `on_no_seed`.

Invariants:
- A node that is not a seed never starts serving just because the round timed out. Its saved ring may be stale.
- Any two majorities overlap. If a majority has seen a member's removal, at least one of the nodes that start together
  under `saved_peers` therefore knows of the removal.
- Seeds come from the node's configuration or from a service registry. The most recent list of seeds replaces earlier
  ones.
"""

from __future__ import annotations

from collections.abc import Iterable

from cluster.core.policy import RingstorePolicy
from cluster.core.ringstore.messages import Message, ShadowRequest, ShadowResponse
from cluster.core.ringstore.ready import SeedsUnreachable, Send, Trace
from cluster.core.ringstore.ring import MemberStatus, Ring
from cluster.core.types import MS, Micros, NodeId

REQUEST_INTERVAL_US: Micros = 200 * MS
NEVER_US: Micros = 1 << 62
EXIT = "exit"  # the value of `RingstorePolicy.on_no_seed` that makes a node exit if no seed responds


class ShadowRound:
    """One node's shadow round, starting from the `ring` saved on its disk.

    Attributes:
        may_serve: Whether the node may start serving.
        peer_ring: The ring that a serving peer reported, if any.
    """

    def __init__(self, node: NodeId, ring: Ring, seeds: Iterable[NodeId], policy: RingstorePolicy) -> None:
        self.may_serve = False
        self.peer_ring: Ring = {}
        self._node = node
        self._policy = policy
        self._members = tuple(
            other for other, member in ring.items() if member.standing is not MemberStatus.LEFT and other != node
        )
        self._majority = (len(self._members) + 1) // 2 + 1
        self._set_seeds(seeds)
        self._nodes_traced: tuple[NodeId, ...] = ()  # the targets listed in the last trace event
        self._waiting: set[NodeId] = set()  # peers that are also in their shadow round
        self._next_request_us: Micros = 0
        self._ends_us: Micros | None = None
        self._is_finished = False

    def deadline(self) -> Micros:
        """Return the time at which the next `tick` is due, or 0 if `tick` has never been called."""
        if self._is_finished:
            return NEVER_US
        if self._ends_us is None:
            return self._next_request_us
        return min(self._next_request_us, self._ends_us)

    def tick(self, now: Micros) -> list[Send | Trace | SeedsUnreachable]:
        """Send shadow requests if they are due, and check whether the round is over."""
        effects: list[Send | Trace | SeedsUnreachable] = []
        if self._is_finished:
            return effects
        if self._next_request_us == 0:
            self._ends_us = now + self._policy.ring_delay_us
        if now >= self._next_request_us:
            if self._targets != self._nodes_traced:
                self._nodes_traced = self._targets
                effects.append(Trace("shadow", {"asks": list(self._targets)}))
            self._next_request_us = now + REQUEST_INTERVAL_US
            effects += [Send(other, ShadowRequest()) for other in self._targets]
        return effects + self._check_exit_conditions(now)

    def on_seeds(self, seeds: Iterable[NodeId], now: Micros) -> list[Send | Trace | SeedsUnreachable]:
        """Replace the seeds with those from a registry, and contact them immediately."""
        if self._is_finished:
            return []
        self._set_seeds(seeds)
        self._next_request_us = min(self._next_request_us, now)
        return self.tick(now)

    def on_message(self, sender: NodeId, message: Message, now: Micros) -> list[Send | Trace | SeedsUnreachable]:
        """Handle a shadow request or response. Ignore all other messages, because this node is not serving."""
        effects: list[Send | Trace | SeedsUnreachable] = []
        if self._is_finished:
            return effects
        if isinstance(message, ShadowResponse) and message.live:
            self.peer_ring = message.ring
            return self._start_serving(f"{sender} serves")
        if isinstance(message, ShadowRequest):
            effects.append(Send(sender, ShadowResponse(False)))
        elif not isinstance(message, ShadowResponse):
            return effects
        self._waiting.add(sender)
        return effects + self._check_exit_conditions(now)

    def _set_seeds(self, seeds: Iterable[NodeId]) -> None:
        self._seeds = tuple(seeds)
        self._is_seed = self._node in self._seeds
        self._other_seeds = tuple(seed for seed in self._seeds if seed != self._node)
        self._targets = tuple(dict.fromkeys((*self._other_seeds, *(self._members if self._policy.saved_peers else ()))))

    def _check_exit_conditions(self, now: Micros) -> list[Send | Trace | SeedsUnreachable]:
        """Check the conditions that end the round without a response from a serving node."""
        timed_out = self._ends_us is not None and now >= self._ends_us
        if self._is_seed and self._waiting.issuperset(self._other_seeds):
            return self._start_serving("all seeds starting" if self._other_seeds else "the only seed")
        if self._is_seed and timed_out:
            return self._start_serving("seed timed out waiting for peers")
        if self._policy.saved_peers and len(self._waiting) + 1 >= self._majority:
            return self._start_serving("a quorum of the known peers is also starting")
        if not timed_out:
            return []
        self._ends_us = None
        if self._policy.on_no_seed != EXIT:
            return [Trace("no_seeds", {"seeds": list(self._seeds)})]
        self._is_finished = True
        return [Trace("gave_up", {"seeds": list(self._seeds)}), SeedsUnreachable(self._seeds)]

    def _start_serving(self, reason: str) -> list[Send | Trace | SeedsUnreachable]:
        self.may_serve = self._is_finished = True
        return [Trace("up", {"why": reason})]
