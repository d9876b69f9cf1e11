"""The *shadow round*, as in Cassandra: a starting node learns the cluster membership before it serves or gossips.

The ring may have changed while the node was down. For example, the node itself may have been removed. So the node does
not trust the ring on its disk, and requests the current one from its seeds. As soon as a serving node responds, the
starting node adopts that node's ring and starts serving.

After a restart of the whole cluster, no node is serving. A node therefore starts with its own ring in two cases:
- It is a seed itself, and either all other seeds are also starting or the round has timed out.
- A majority of the nodes in its own ring are starting. This case needs the setting `RingstorePolicy.saved_peers`, which
  makes the node contact those nodes as well as the seeds.

Any other node exits or keeps waiting when the round times out, as `RingstorePolicy.on_no_seed` specifies.
"""

from collections.abc import Iterable

from cluster.core.policy import RingstorePolicy
from cluster.core.ringstore.effects import SeedsUnreachable, Send, Trace
from cluster.core.ringstore.messages import Message, ShadowRequest, ShadowResponse
from cluster.core.ringstore.ring import MemberStatus, Ring
from cluster.core.types import MS, Micros, NodeId

REQUEST_INTERVAL_US: Micros = 200 * MS
NEVER_US: Micros = 1 << 62
EXIT = "exit"  # the value of `RingstorePolicy.on_no_seed` that makes a node exit if no seed responds


class ShadowRound:
    """One node's shadow round. `ring` is the ring on its disk, and `policy.ring_delay_us` is the round's timeout.

    Attributes:
        may_serve: Whether the node may start serving.
        peer_ring: The ring that a serving node reported, if any.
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
        """Replace the seeds with a newer list from a service registry, and contact them immediately."""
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
        if isinstance(message, ShadowResponse) and message.is_serving:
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
        # With `saved_peers`, contact the members of the saved ring as well as the seeds.
        self._targets = tuple(dict.fromkeys((*self._other_seeds, *(self._members if self._policy.saved_peers else ()))))

    def _check_exit_conditions(self, now: Micros) -> list[Send | Trace | SeedsUnreachable]:
        """Check the conditions that end the round without a response from a serving node."""
        timed_out = self._ends_us is not None and now >= self._ends_us
        if self._is_seed and self._waiting.issuperset(self._other_seeds):
            return self._start_serving("all seeds starting" if self._other_seeds else "the only seed")
        if self._is_seed and timed_out:
            return self._start_serving("seed timed out waiting for peers")
        # Any two majorities overlap. If a majority has seen a member's removal, at least one of the nodes that start
        # together therefore knows of the removal.
        if self._policy.saved_peers and len(self._waiting) + 1 >= self._majority:
            return self._start_serving("a quorum of the known peers is also starting")
        if not timed_out:
            return []
        # A timeout alone never lets a node that is not a seed start serving, because its saved ring may be stale.
        self._ends_us = None
        if self._policy.on_no_seed != EXIT:
            return [Trace("no_seeds", {"seeds": list(self._seeds)})]
        self._is_finished = True
        return [Trace("gave_up", {"seeds": list(self._seeds)}), SeedsUnreachable(self._seeds)]

    def _start_serving(self, reason: str) -> list[Send | Trace | SeedsUnreachable]:
        self.may_serve = self._is_finished = True
        return [Trace("up", {"why": reason})]
