"""Combines the ring store, gossip and the failure detector into one state machine.

The three components never call each other: only this module passes data between them. For example, gossip delivers a
peer's heartbeats to the failure detector, and the detector's suspicions go to the store. Gossip also carries ring
entries.

A node can start with a shadow round. It neither serves requests nor gossips until that round has finished.

Invariant: after a process pause, the failure detector is notified before any input that was queued during the pause.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any

import msgspec

from cluster.core.detect.detector import FailureDetector
from cluster.core.detect.events import VerdictChanged
from cluster.core.effects import FromGossip, SendGossip
from cluster.core.errors import UNDECODABLE
from cluster.core.gossip.machine import Gossip
from cluster.core.gossip.ready import GossipReady, GossipReceived, SetKey
from cluster.core.gossip.ready import Tick as GossipTick
from cluster.core.policy import Policy
from cluster.core.raft.ready import ProcessResumed
from cluster.core.ringstore import effects as store
from cluster.core.ringstore.cells import Row
from cluster.core.ringstore.machine import RingStore
from cluster.core.ringstore.messages import Reply
from cluster.core.ringstore.ring import MemberStatus, Ring, RingEntry
from cluster.core.ringstore.shadow import ShadowRound
from cluster.core.ringstore.topology import REMOVAL_KEY, RING_KEY, STREAMED_KEY
from cluster.core.types import Micros, NodeId, Rng

RingStoreNodeInput = (
    store.Tick
    | store.MessageReceived
    | store.RequestReceived
    | store.Persisted
    | store.SeedsDiscovered
    | FromGossip
    | ProcessResumed
)
RingStoreNodeEffect = (
    store.Send | store.Persist | store.SendReply | store.Trace | store.SeedsUnreachable | SendGossip | VerdictChanged
)
_entry_decoder = msgspec.json.Decoder(RingEntry)


class RingStoreNode:
    """The state machine of one ring store node.

    Args:
        ring: The initial members, including this node, as configured or as saved on disk.
        generation: A number that increases each time the node starts.
        seeds: The nodes to contact in the shadow round. If empty, the node waits for a `SeedsDiscovered` input. If
            None, the node skips the shadow round and trusts `ring`.
    """

    def __init__(
        self,
        node: NodeId,
        ring: Ring,
        policy: Policy,
        rng: Rng,
        generation: int,
        rows: Iterable[tuple[str, Row]] = (),
        hints: Mapping[int, store.Hint] | None = None,
        seeds: Iterable[NodeId] | None = None,
    ) -> None:
        self.node = node
        self.store = RingStore(node, ring, policy.ringstore, rng, generation, rows, hints)
        self.gossip = Gossip(node, ring, generation, policy.gossip, rng)
        self.detector = FailureDetector(policy.detect, [member for member in ring if member != node])
        self._others = tuple(member for member in ring if member != node)
        # The gossiped ring entries that were already passed to the store, by (publisher, key).
        self._ring_entries_seen: dict[tuple[NodeId, str], str] = {}
        self._own_member_text = msgspec.json.encode(ring[node]).decode()
        self._shadow = None if seeds is None else ShadowRound(node, ring, seeds, policy.ringstore)

    def deadline(self) -> Micros:
        """Return the time at which the next `Tick` is due, or 0 if `handle` has never been called."""
        if self._shadow is not None:
            return self._shadow.deadline()
        return min(self.store.deadline(), self.gossip.deadline(), self.detector.deadline())

    def handle(self, input: RingStoreNodeInput, now: Micros, wall_us: Micros) -> list[RingStoreNodeEffect]:
        """Process one input and return its effects, which the caller must perform in order."""
        effects: list[RingStoreNodeEffect] = []
        if self._shadow is None:
            _INPUT_HANDLERS[type(input)](self, input, now, wall_us, effects)
        else:
            self._handle_in_shadow_round(self._shadow, input, now, wall_us, effects)
        return effects

    def alive(self, node: NodeId) -> bool:
        return node == self.node or self.detector.alive(node)

    def _handle_in_shadow_round(
        self,
        shadow: ShadowRound,
        input: RingStoreNodeInput,
        now: Micros,
        wall_us: Micros,
        effects: list[RingStoreNodeEffect],
    ) -> None:
        """Process an input during the shadow round, and start serving once the round succeeds."""
        match input:
            case store.Tick():
                effects += shadow.tick(now)
            case store.MessageReceived(sender=sender, message=message):
                effects += shadow.on_message(sender, message, now)
            case store.SeedsDiscovered(seeds=seeds):
                effects += shadow.on_seeds(seeds, now)
            case store.RequestReceived(client_request_id=token):
                effects.append(store.SendReply(token, Reply("fail", "this node has not joined the ring yet")))
            case _:
                pass
        if shadow.may_serve:
            self._shadow = None
            self._step_store(store.RingUpdate(tuple(shadow.peer_ring.items())), now, wall_us, effects)
            self._tick(store.Tick(), now, wall_us, effects)

    # ---- inputs -------------------------------------------------------------------------------------------------

    def _step_store(
        self, input: store.StoreInput, now: Micros, wall_us: Micros, effects: list[RingStoreNodeEffect]
    ) -> None:
        for effect in self.store.step(input, now, wall_us):
            if isinstance(effect, store.Publish):
                text = msgspec.json.encode(effect.member).decode()
                self._process_gossip_ready(self.gossip.step(SetKey(effect.key, text), now), now, wall_us, effects)
            else:
                effects.append(effect)

    def _tick(self, input: store.Tick, now: Micros, wall_us: Micros, effects: list[RingStoreNodeEffect]) -> None:
        if now >= self.gossip.deadline():
            if (self.node, RING_KEY) not in self._ring_entries_seen:
                self._ring_entries_seen[self.node, RING_KEY] = self._own_member_text
                self._process_gossip_ready(
                    self.gossip.step(SetKey(RING_KEY, self._own_member_text), now), now, wall_us, effects
                )
            self._process_gossip_ready(self.gossip.step(GossipTick(), now), now, wall_us, effects)
        self._check_detector(now, wall_us, effects)
        if now >= self.store.deadline():
            self._step_store(input, now, wall_us, effects)

    def _on_gossip(self, input: FromGossip, now: Micros, wall_us: Micros, effects: list[RingStoreNodeEffect]) -> None:
        self._process_gossip_ready(
            self.gossip.step(GossipReceived(input.sender, input.message), now), now, wall_us, effects
        )

    def _on_process_resumed(
        self, input: ProcessResumed, now: Micros, wall_us: Micros, effects: list[RingStoreNodeEffect]
    ) -> None:
        self.detector.record_local_pause(input.gap_us, now)

    def _on_seeds_discovered(
        self, input: store.SeedsDiscovered, now: Micros, wall_us: Micros, effects: list[RingStoreNodeEffect]
    ) -> None:
        """Ignore new seeds, which matter only during the shadow round."""

    # ---- gossip and detection -----------------------------------------------------------------------------------

    def _process_gossip_ready(
        self, ready: GossipReady, now: Micros, wall_us: Micros, effects: list[RingStoreNodeEffect]
    ) -> None:
        effects += [SendGossip(to, message) for to, message in ready.sends]
        for subject in ready.evidence:
            self.detector.record_heartbeat(subject, now)
        self._sync_ring_from_gossip(now, wall_us, effects)
        self._check_detector(now, wall_us, effects)

    def _check_detector(self, now: Micros, wall_us: Micros, effects: list[RingStoreNodeEffect]) -> None:
        """Run the failure detector if it is due, and pass changed suspicions to gossip and the store."""
        if now < self.detector.deadline():
            return
        verdicts = [verdict for verdict in self.detector.check(now) if isinstance(verdict, VerdictChanged)]
        if verdicts:
            effects += verdicts
            suspected = frozenset(node for node in self._others if not self.detector.alive(node))
            self.gossip.set_unreachable(suspected)
            self._step_store(store.SuspicionsChanged(suspected), now, wall_us, effects)

    def _sync_ring_from_gossip(self, now: Micros, wall_us: Micros, effects: list[RingStoreNodeEffect]) -> None:
        """Pass new ring entries from other nodes' gossip state to the store."""
        for publisher in self._others:
            for key, text in self.gossip.keys_of(publisher).items():
                if self._ring_entries_seen.get((publisher, key)) != text and self._accepts_ring_entry(publisher, key):
                    self._ring_entries_seen[publisher, key] = text
                    for input in self._decode_ring_entry(publisher, key, text):
                        self._step_store(input, now, wall_us, effects)

    def _accepts_ring_entry(self, publisher: NodeId, key: str) -> bool:
        """Return whether to accept the ring entry that the node `publisher` gossips under `key`.

        Only a publisher whose status is `NORMAL` or `LEAVING` is trusted to announce the removal of a node.
        """
        # A rejected entry is accepted later if its publisher rejoins, so all nodes converge on the same ring.
        is_member = self.store.placement.ring[publisher].standing in (MemberStatus.NORMAL, MemberStatus.LEAVING)
        return (
            is_member
            or not key.startswith(REMOVAL_KEY)
            # While this node is not serving, its ring may be too stale to show the publisher's true status. It then
            # accepts its own removal from any publisher.
            or (key == f"{REMOVAL_KEY}/{self.node}" and not self.store.is_serving)
        )

    def _decode_ring_entry(self, publisher: NodeId, key: str, text: str) -> Iterator[store.StoreInput]:
        kind, _, node = key.partition("/")
        if kind not in (RING_KEY, REMOVAL_KEY, STREAMED_KEY):
            return
        try:
            member = _entry_decoder.decode(text)
        except UNDECODABLE:
            return  # a correct node never gossips a malformed entry
        if kind == RING_KEY:
            yield store.RingUpdate(((publisher, member),))
        elif kind == STREAMED_KEY:
            yield store.RangesStreamed(publisher, node, member.epoch)
        else:
            yield store.RingUpdate(((node, member),))


_INPUT_HANDLERS: dict[
    type[RingStoreNodeInput], Callable[[RingStoreNode, Any, Micros, Micros, list[RingStoreNodeEffect]], None]
] = {
    store.Tick: RingStoreNode._tick,
    store.MessageReceived: RingStoreNode._step_store,
    store.RequestReceived: RingStoreNode._step_store,
    store.Persisted: RingStoreNode._step_store,
    store.SeedsDiscovered: RingStoreNode._on_seeds_discovered,
    FromGossip: RingStoreNode._on_gossip,
    ProcessResumed: RingStoreNode._on_process_resumed,
}
