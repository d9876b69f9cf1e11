"""The shadow round: how a node that starts again finds the others before it serves or gossips.

| it hears | it does |
|---|---|
| a living node | takes over what that one knows of the ring, and goes up |
| it is a seed, and there is no other | goes up at once |
| it is a seed, and all other seeds wait like itself, or `ring_delay` has passed | goes up |
| with `saved_peers`: itself and those that wait like it are a majority of the ring on its disk | goes up |
| `ring_delay` has passed otherwise | gives up, or goes on waiting (`on_no_seed`) |

Law 1: whoever is no seed goes up by somebody else's word alone: what its disk says of the ring may be old.
Law 2: with `saved_peers` a majority must have answered: one of them knows of any removal that a majority had heard of.
Law 3: seeds are in a node's own list, or a registry names them (`named`), now this one and then that: the last word holds.
"""

from __future__ import annotations

from collections.abc import Iterable

from cluster.core.policy import RingstorePolicy
from cluster.core.ringstore.messages import Message, Shadow, ShadowAsk
from cluster.core.ringstore.ready import GaveUp, Send, Trace
from cluster.core.ringstore.ring import Ring, Standing
from cluster.core.types import MS, Micros, NodeId

ASK_EVERY_US: Micros = 200 * MS
NEVER_US: Micros = 1 << 62
EXIT = "exit"


class ShadowRound:
    """`ring` is what the node's disk holds. `up` once it may serve; `found` is then what a living node has said of the ring."""

    def __init__(self, node: NodeId, ring: Ring, seeds: Iterable[NodeId], policy: RingstorePolicy) -> None:
        self.up = False
        self.found: Ring = {}
        self._node = node
        self._policy = policy
        self._members = tuple(
            other for other, member in ring.items() if member.standing is not Standing.LEFT and other != node
        )
        self._majority = (len(self._members) + 1) // 2 + 1
        self._set_seeds(seeds)
        self._nodes_traced: tuple[NodeId, ...] = ()  # whom it asks, as the trace has it
        self._waiting: set[NodeId] = set()  # who has not found anybody, either
        self._ask_us: Micros = 0
        self._ends_us: Micros | None = None
        self._is_finished = False

    def deadline(self) -> Micros:
        """When the next `tick` is due; 0 before the first."""
        return (
            NEVER_US if self._is_finished else min(self._ask_us, NEVER_US if self._ends_us is None else self._ends_us)
        )

    def tick(self, now: Micros) -> list[Send | Trace | GaveUp]:
        """Ask, if it is time; look whether waiting has an end."""
        effects: list[Send | Trace | GaveUp] = []
        if self._is_finished:
            return effects
        if self._ask_us == 0:
            self._ends_us = now + self._policy.ring_delay_us
        if now >= self._ask_us:
            if self._asked != self._nodes_traced:
                self._nodes_traced = self._asked
                effects.append(Trace("shadow", {"asks": list(self._asked)}))
            self._ask_us = now + ASK_EVERY_US
            effects += [Send(other, ShadowAsk()) for other in self._asked]
        return effects + self._look_whether_to_serve(now)

    def named(self, seeds: Iterable[NodeId], now: Micros) -> list[Send | Trace | GaveUp]:
        """Law 3: whom a registry names is asked at once."""
        if self._is_finished:
            return []
        self._set_seeds(seeds)
        self._ask_us = min(self._ask_us, now)
        return self.tick(now)

    def heard(self, sender: NodeId, message: Message, now: Micros) -> list[Send | Trace | GaveUp]:
        """Only those who wait themselves ask; whatever else is said is not for a node that does not serve."""
        effects: list[Send | Trace | GaveUp] = []
        if self._is_finished:
            return effects
        if isinstance(message, Shadow) and message.live:
            self.found = message.ring
            return self._start_serving(f"{sender} serves")
        if isinstance(message, ShadowAsk):
            effects.append(Send(sender, Shadow(False)))
        elif not isinstance(message, Shadow):
            return effects
        self._waiting.add(sender)
        return effects + self._look_whether_to_serve(now)

    def _set_seeds(self, seeds: Iterable[NodeId]) -> None:
        self._seeds = tuple(seeds)
        self._is_seed = self._node in self._seeds
        self._others = tuple(seed for seed in self._seeds if seed != self._node)
        self._asked = tuple(dict.fromkeys((*self._others, *(self._members if self._policy.saved_peers else ()))))

    def _look_whether_to_serve(self, now: Micros) -> list[Send | Trace | GaveUp]:
        """The table, from its second line on."""
        late = self._ends_us is not None and now >= self._ends_us
        if self._is_seed and self._waiting.issuperset(self._others):
            return self._start_serving("all other seeds wait" if self._others else "the only seed")
        if self._is_seed and late:
            return self._start_serving("a seed that nobody has answered for long enough")
        if self._policy.saved_peers and len(self._waiting) + 1 >= self._majority:
            return self._start_serving("a majority of the saved ring waits")
        if not late:
            return []
        self._ends_us = None
        if self._policy.on_no_seed != EXIT:
            return [Trace("no_seeds", {"seeds": list(self._seeds)})]
        self._is_finished = True
        return [Trace("gave_up", {"seeds": list(self._seeds)}), GaveUp(self._seeds)]

    def _start_serving(self, why: str) -> list[Send | Trace | GaveUp]:
        self.up = self._is_finished = True
        return [Trace("up", {"why": why})]
