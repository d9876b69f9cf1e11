"""One node of a replicated store behind `handle(input, now, wall) -> effects`: the store, gossip, failure detection.

Law 1: the machines below never see each other; only this file carries facts from one to another.
Law 2: after a freeze the detector hears of it before anything that queued up meanwhile.
Law 3: with seeds it first looks for the others (`shadow`); until it has found them it serves and gossips nothing.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any

import msgspec

from cluster.core.detect.ready import VerdictChanged
from cluster.core.detect.verdicts import Detector
from cluster.core.effects import FromGossip, SendGossip
from cluster.core.errors import UNDECODABLE
from cluster.core.gossip.machine import Gossip
from cluster.core.gossip.ready import GossipReady, Heard, SetKey
from cluster.core.gossip.ready import Tick as GossipTick
from cluster.core.policy import Policy
from cluster.core.raft.ready import Froze
from cluster.core.ringstore import ready as store
from cluster.core.ringstore.cells import Row
from cluster.core.ringstore.machine import RingStore
from cluster.core.ringstore.messages import Reply
from cluster.core.ringstore.ring import Member, Ring, Standing
from cluster.core.ringstore.shadow import ShadowRound
from cluster.core.ringstore.topology import GONE, GOT, RING
from cluster.core.types import Dice, Micros, NodeId

StoreNodeInput = store.Tick | store.Heard | store.Asked | store.Persisted | store.Named | FromGossip | Froze
StoreNodeEffect = store.Send | store.Persist | store.Answer | store.Trace | store.GaveUp | SendGossip | VerdictChanged
_member = msgspec.json.Decoder(Member)


class StoreNode:
    """`ring`: the nodes that it knows from its card or its disk, itself among them; `life` rises with every start.

    `seeds`: whom it must find before it serves; () until a registry names some (`Named`). None: it goes by its ring.
    """

    def __init__(
        self,
        node: NodeId,
        ring: Ring,
        policy: Policy,
        dice: Dice,
        life: int,
        rows: Iterable[tuple[str, Row]] = (),
        hints: Mapping[int, store.Hint] | None = None,
        seeds: Iterable[NodeId] | None = None,
    ) -> None:
        self.node = node
        self.store = RingStore(node, ring, policy.ringstore, dice, life, rows, hints)
        self.gossip = Gossip(node, ring, life, policy.gossip, dice)
        self.detector = Detector(policy.detect, [member for member in ring if member != node])
        self._others = tuple(member for member in ring if member != node)
        self._ring_entries_seen: dict[
            tuple[NodeId, str], str
        ] = {}  # what others gossip of the ring, as far as the store has been told
        self._own_member_text = msgspec.json.encode(ring[node]).decode()
        self._shadow = None if seeds is None else ShadowRound(node, ring, seeds, policy.ringstore)

    def deadline(self) -> Micros:
        """When the next `Tick` is due; 0 before the first."""
        if self._shadow is not None:
            return self._shadow.deadline()
        return min(self.store.deadline(), self.gossip.deadline(), self.detector.deadline())

    def handle(self, input: StoreNodeInput, now: Micros, wall: Micros) -> list[StoreNodeEffect]:
        """Take one input; the effects are to be performed in order."""
        effects: list[StoreNodeEffect] = []
        if self._shadow is None:
            _INPUTS[type(input)](self, input, now, wall, effects)
        else:
            self._in_shadow(self._shadow, input, now, wall, effects)
        return effects

    def alive(self, node: NodeId) -> bool:
        return node == self.node or self.detector.alive(node)

    def _in_shadow(
        self, shadow: ShadowRound, input: StoreNodeInput, now: Micros, wall: Micros, effects: list[StoreNodeEffect]
    ) -> None:
        """Law 3."""
        match input:
            case store.Tick():
                effects += shadow.tick(now)
            case store.Heard(sender=sender, message=message):
                effects += shadow.heard(sender, message, now)
            case store.Named(seeds=seeds):
                effects += shadow.named(seeds, now)
            case store.Asked(token=token):
                effects.append(store.Answer(token, Reply("fail", "this node has not found the others yet")))
            case _:
                pass
        if shadow.up:
            self._shadow = None
            self._to_store(store.RingHeard(tuple(shadow.found.items())), now, wall, effects)
            self._tick(store.Tick(), now, wall, effects)

    # ---- inputs -------------------------------------------------------------------------------------------------

    def _to_store(self, input: store.StoreInput, now: Micros, wall: Micros, effects: list[StoreNodeEffect]) -> None:
        for effect in self.store.step(input, now, wall):
            if isinstance(effect, store.Publish):
                text = msgspec.json.encode(effect.member).decode()
                self._carry_out_gossip(self.gossip.step(SetKey(effect.key, text), now), now, wall, effects)
            else:
                effects.append(effect)

    def _tick(self, input: store.Tick, now: Micros, wall: Micros, effects: list[StoreNodeEffect]) -> None:
        if now >= self.gossip.deadline():
            if (self.node, RING) not in self._ring_entries_seen:
                self._ring_entries_seen[self.node, RING] = self._own_member_text
                self._carry_out_gossip(self.gossip.step(SetKey(RING, self._own_member_text), now), now, wall, effects)
            self._carry_out_gossip(self.gossip.step(GossipTick(), now), now, wall, effects)
        self._check_detector(now, wall, effects)
        if now >= self.store.deadline():
            self._to_store(input, now, wall, effects)

    def _on_gossip(self, input: FromGossip, now: Micros, wall: Micros, effects: list[StoreNodeEffect]) -> None:
        self._carry_out_gossip(self.gossip.step(Heard(input.sender, input.message), now), now, wall, effects)

    def _on_froze(self, input: Froze, now: Micros, wall: Micros, effects: list[StoreNodeEffect]) -> None:
        self.detector.froze(input.gap_us, now)

    def _on_seeds_named(self, input: store.Named, now: Micros, wall: Micros, effects: list[StoreNodeEffect]) -> None:
        """Whoever serves has found the others."""

    # ---- gossip and detection -----------------------------------------------------------------------------------

    def _carry_out_gossip(self, ready: GossipReady, now: Micros, wall: Micros, effects: list[StoreNodeEffect]) -> None:
        effects += [SendGossip(to, message) for to, message in ready.sends]
        for subject in ready.evidence:
            self.detector.heard(subject, now)
        self._look_at_ring(now, wall, effects)
        self._check_detector(now, wall, effects)

    def _check_detector(self, now: Micros, wall: Micros, effects: list[StoreNodeEffect]) -> None:
        """Whom the detector convicts is asked no more, by the store and mostly by gossip."""
        if now < self.detector.deadline():
            return
        verdicts = [verdict for verdict in self.detector.check(now) if isinstance(verdict, VerdictChanged)]
        if verdicts:
            effects += verdicts
            dead = frozenset(node for node in self._others if not self.detector.alive(node))
            self.gossip.set_unreachable(dead)
            self._to_store(store.SuspicionsChanged(dead), now, wall, effects)

    def _look_at_ring(self, now: Micros, wall: Micros, effects: list[StoreNodeEffect]) -> None:
        """What is news of the ring, in what others gossip."""
        for author in self._others:
            for key, text in self.gossip.keys_of(author).items():
                if self._ring_entries_seen.get((author, key)) != text and self._may_speak_for_ring(author, key):
                    self._ring_entries_seen[author, key] = text
                    for input in self._ring_news(author, key, text):
                        self._to_store(input, now, wall, effects)

    def _may_speak_for_ring(self, author: NodeId, key: str) -> bool:
        """Of others only a member may speak. What it said while it was out counts once it is back, or its ring would stay another one.

        A node that is out believes anybody about itself: whom it takes for a member may be out of date.
        """
        member = self.store.placement.ring[author].standing in (Standing.NORMAL, Standing.LEAVING)
        return member or not key.startswith(GONE) or (key == f"{GONE}/{self.node}" and not self.store.serves)

    def _ring_news(self, author: NodeId, key: str, text: str) -> Iterator[store.StoreInput]:
        what, _, node = key.partition("/")
        if what not in (RING, GONE, GOT):
            return
        try:
            member = _member.decode(text)
        except UNDECODABLE:
            return  # nobody of ours says that
        if what == RING:
            yield store.RingHeard(((author, member),))
        elif what == GOT:
            yield store.GainFetched(author, node, member.epoch)
        else:
            yield store.RingHeard(((node, member),))


_INPUTS: dict[type[StoreNodeInput], Callable[[StoreNode, Any, Micros, Micros, list[StoreNodeEffect]], None]] = {
    store.Tick: StoreNode._tick,
    store.Heard: StoreNode._to_store,
    store.Asked: StoreNode._to_store,
    store.Persisted: StoreNode._to_store,
    store.Named: StoreNode._on_seeds_named,
    FromGossip: StoreNode._on_gossip,
    Froze: StoreNode._on_froze,
}
