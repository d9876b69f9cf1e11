"""One node of the cluster without its sockets: a slot map that spreads by the product's own gossip. Pure.

Law 1: who owns a range publishes its epoch as a key of its own; all others hear of it by gossip, and of nothing else.
Law 2: what a node has heard outlives its process: its map, and what it can tell others of others.
Law 3: a boost is for a while after news: gossip costs most when it has something to say.
"""

from __future__ import annotations

from collections.abc import Mapping

import msgspec

from cluster.core.gossip.machine import RUMOUR, Gossip
from cluster.core.gossip.messages import Ack2, Delta, GossipMessage
from cluster.core.gossip.ready import GossipInput, GossipReady, Heard, SetKey, Tick
from cluster.core.policy import GossipPolicy
from cluster.core.types import MS, Dice, Micros, NodeId
from scenarios.convergence.gossip_storm.slotmap import Claim, SlotMap

BOOSTED_FANOUT = 6
BOOST_MS = 3_000
DELTA = "delta"

Sends = list[tuple[NodeId, GossipMessage]]


class Spread(msgspec.Struct, frozen=True):
    """How news travels. `boost_us`: for so long after news a node talks to more others; 0: it does not."""

    policy: GossipPolicy
    boost_us: Micros = 0


class Saved(msgspec.Struct, frozen=True, array_like=True):
    """What a node's disk holds. `heard`: what it can tell of others."""

    life: int
    claims: tuple[Claim, ...]
    heard: tuple[Delta, ...] = ()


def spread_of(toggles: Mapping[str, str], scale: float) -> Spread:
    """What the card's toggles come to."""
    payload = toggles["payload"]
    policy = GossipPolicy(
        interval_us=round(float(toggles["interval_ms"]) * MS * scale),
        fanout=int(toggles["fanout"]),
        heartbeats=False,  # nobody is suspected here
        pull=toggles["pull"] == "on",
        random_entries=0 if payload == DELTA else int(payload),
    )
    return Spread(policy, round(BOOST_MS * MS * scale) if toggles["boost"] == "on" else 0)


class Member:
    """`saved.life` is that of the process before: this one's is the next."""

    def __init__(self, node: NodeId, nodes: tuple[NodeId, ...], saved: Saved, spread: Spread, dice: Dice) -> None:
        self.slots = SlotMap(saved.claims)
        self._node = node
        self._life = saved.life + 1
        self._spread = spread
        self._gossip = Gossip(node, nodes, self._life, spread.policy, dice)
        self._boosted_until: Micros = 0
        self._gossip.step(Heard(node, Ack2(saved.heard)), 0)  # law 2
        for range_, claim in enumerate(saved.claims):
            if claim.owner == node and claim.epoch:
                self._gossip.step(SetKey(_key(range_), str(claim.epoch)), 0)

    def saved(self) -> Saved:
        return Saved(self._life, self.slots.claims, self._gossip.others())

    def deadline(self) -> Micros:
        return self._gossip.deadline()

    def retune(self, spread: Spread) -> None:
        self._spread = spread
        self._boosted_until = 0
        self._gossip.retune(spread.policy)

    def tick(self, now: Micros) -> Sends:
        if self._boosted_until and now >= self._boosted_until:
            self._boosted_until = 0
            self._gossip.retune(self._spread.policy)
        return self._step(Tick(), now)[0]

    def heard(self, sender: NodeId, message: GossipMessage, now: Micros) -> tuple[Sends, bool]:
        """What to send, and whether the map has changed."""
        return self._step(Heard(sender, message), now)

    def assign(self, range_: int, claim: Claim, now: Micros) -> bool:
        """By whoever moves slots. Whether it was news."""
        news = self.slots.take(range_, claim)
        if news:
            self._boost(now)
            if claim.owner == self._node:
                self._step(SetKey(_key(range_), str(claim.epoch)), now)
        return news

    def _step(self, input: GossipInput, now: Micros) -> tuple[Sends, bool]:
        ready: GossipReady = self._gossip.step(input, now)
        news = [self.slots.take(*_claim(one.key, one.text, one.origin)) for one in ready.learned]
        if any(news):
            self._boost(now)
        return ready.sends, any(news)

    def _boost(self, now: Micros) -> None:
        """Law 3."""
        if self._spread.boost_us:
            if not self._boosted_until:
                fanout = max(BOOSTED_FANOUT, self._spread.policy.fanout)
                self._gossip.retune(msgspec.structs.replace(self._spread.policy, fanout=fanout))
            self._boosted_until = now + self._spread.boost_us


def _key(range_: int) -> str:
    return f"{RUMOUR}/{range_}"


def _claim(key: str, epoch: str, owner: NodeId) -> tuple[int, Claim]:
    return int(key.partition("/")[2]), Claim(int(epoch), owner)
