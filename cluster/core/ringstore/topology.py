"""Changes the membership of the ring store: removes a node, and lets a removed node rejoin.

For example, when n3 is removed, other nodes take over its ranges of keys. Each of them first *streams* the ranges that
it gains: it copies their rows from the current replicas. Nodes follow the change through gossiped ring entries.

A removal:
1. The node's status becomes REMOVING. The nodes that gain its ranges start to receive writes for them.
2. Each of those nodes streams its new ranges, and announces in gossip that it has finished.
3. The status becomes LEFT. Only now do those nodes serve reads for their new ranges.

A rejoin:
1. The removed node stops serving when it learns of its removal, for example because a peer rejects its request.
2. Once its status is LEFT, the node wipes its data.
3. The node becomes JOINING in a new epoch, and streams its ranges.
4. The node becomes STREAMED. It serves reads, but the previous replicas of its ranges still receive writes.
5. After `PROPAGATION_DELAY_US`, the node becomes NORMAL, and the previous replicas stop receiving those writes.

Invariants:
- The failure detector's suspicion alone removes no node, unless the injected bug `removal_on_suspicion` is enabled.
- Ring changes run one at a time. Two concurrent changes could remove both replicas that acknowledged a quorum write.

Limitation: if two nodes remove each other before either removal has spread, they keep different rings and neither
removal completes. Preventing this would require a consensus log instead of gossip.
"""

from collections.abc import Callable

import msgspec

from cluster.core.ringstore.effects import Publish
from cluster.core.ringstore.messages import Rejected
from cluster.core.ringstore.node_state import NodeState
from cluster.core.ringstore.ring import MemberStatus, RingEntry
from cluster.core.ringstore.streaming import RangeStreamer
from cluster.core.types import MS, Micros, NodeId

# With `removal_on_suspicion`, the delay between a suspicion and the decision to remove the node. A partitioned node
# comes to suspect its peers one by one, so it would still see a live majority if it decided at the first suspicion.
REMOVAL_DELAY_US: Micros = 150 * MS

# Time allowed for a ring change to reach every live coordinator.
PROPAGATION_DELAY_US: Micros = 300 * MS
# The keys under which a node publishes ring changes in gossip.
RING_KEY = "ring"  # the publisher's own ring entry
REMOVAL_KEY = "gone"  # "gone/<node>": that node is being removed or has left
STREAMED_KEY = "got"  # "got/<node>": the publisher has streamed the ranges that it gains from that node's removal
_CHANGING_STATUSES = (MemberStatus.JOINING, MemberStatus.STREAMED, MemberStatus.REMOVING)


class Topology:
    """Drives this node's part in ring changes. It calls `on_wipe` when the node wipes its data to rejoin."""

    def __init__(self, state: NodeState, streams: RangeStreamer, on_wipe: Callable[[], None]) -> None:
        self._state = state
        self._streams = streams
        self._on_wipe = on_wipe
        # (removed node, epoch) -> the nodes that have streamed the ranges that they gain from the removal
        self._streamed_by: dict[tuple[NodeId, int], set[NodeId]] = {}
        self._removals_seen: set[tuple[NodeId, int]] = set()

    @property
    def is_serving(self) -> bool:
        """Whether this node coordinates requests. False after its removal and while it is joining."""
        return self._own_entry.standing in (MemberStatus.STREAMED, MemberStatus.NORMAL, MemberStatus.LEAVING)

    @property
    def _own_entry(self) -> RingEntry:
        return self._state.placement.ring[self._state.node]

    def start(self) -> None:
        """Resume the ring changes that were in progress before a restart. Call once, at startup."""
        state = self._state
        for node, entry in state.placement.ring.items():
            if node != state.node and entry.standing in (MemberStatus.REMOVING, MemberStatus.LEFT):
                state.effects.append(Publish(f"{REMOVAL_KEY}/{node}", _without_tokens(entry)))
        if self._own_entry.standing is MemberStatus.JOINING:
            self._announce_joining(self._own_entry)
        elif self._own_entry.standing is MemberStatus.STREAMED:
            self._announce_streamed(self._own_entry)
        self.on_ring_changed()

    # ---- removal ------------------------------------------------------------------------------------------------

    def on_suspected(self, suspected: set[NodeId]) -> None:
        """Finish any removal that is waiting only for nodes that are now suspected and have no ranges to stream.

        With the injected bug `removal_on_suspicion`, also schedule the removal of the suspected nodes.
        """
        for node, epoch in tuple(self._streamed_by):
            self._end_removal_if_complete(node, epoch)
        if self._state.policy.removal_on_suspicion:
            self._schedule_removal_decision(suspected)

    def _schedule_removal_decision(self, suspected: set[NodeId]) -> None:
        self._state.call_later(REMOVAL_DELAY_US, self._decide_removal, suspected, self._state.now + REMOVAL_DELAY_US)

    def _decide_removal(self, suspected: set[NodeId], due_us: Micros) -> None:
        """Remove one suspected node if a majority is live. Only the first live node in the ring makes this decision."""
        state = self._state
        ring = state.placement.ring
        suspects = [
            node for node in sorted(suspected) if node in state.suspected and ring[node].standing is MemberStatus.NORMAL
        ]
        if not suspects:
            return
        # Postpone the decision if the timer fired late because this node was paused, or during another ring change.
        if state.now > due_us + REMOVAL_DELAY_US or any(
            entry.standing in _CHANGING_STATUSES for entry in ring.values()
        ):
            self._schedule_removal_decision(suspected)
            return
        members = [node for node, entry in ring.items() if entry.standing is not MemberStatus.LEFT]
        live = [node for node in members if state.alive(node) and ring[node].standing is MemberStatus.NORMAL]
        majority = 2 * len(live) > len(members) or state.policy.removal_without_majority
        if majority and live[:1] == [state.node]:
            self.remove(suspects[0])
            self._schedule_removal_decision(suspected)

    def remove(self, node: NodeId) -> None:
        """Persist the decision to remove `node`, then announce it."""
        state = self._state
        entry = state.placement.ring[node].with_status(MemberStatus.REMOVING)
        state.trace("removing", of=node, epoch=entry.epoch)
        state.persist(lambda: self._publish_removal(node, entry), removed=((node, entry.epoch),), ring=((node, entry),))

    def _publish_removal(self, node: NodeId, entry: RingEntry) -> None:
        self._state.effects.append(Publish(f"{REMOVAL_KEY}/{node}", _without_tokens(entry)))
        self._state.update_ring(((node, entry),))
        self.on_ring_changed()

    def on_ring_changed(self) -> None:
        """React to a ring change: stream the ranges gained from a removal, or rejoin if this node's status is LEFT."""
        for node, entry in self._state.placement.ring.items():
            if node == self._state.node and entry.standing is MemberStatus.LEFT:
                self._rejoin(entry)
            elif (
                entry.standing is MemberStatus.REMOVING
                and node != self._state.node
                and (node, entry.epoch) not in self._removals_seen
            ):
                self._removals_seen.add((node, entry.epoch))
                self._state.call_later(PROPAGATION_DELAY_US, self._fetch_gained_ranges, node, entry.epoch)

    def _fetch_gained_ranges(self, node: NodeId, epoch: int) -> None:
        """Stream the ranges that this node gains from the removal of `node`, then announce completion."""
        state = self._state
        gained = [number for number in state.placement.ranges if state.node in state.placement.replicas(number).pending]
        waiting = {*gained}

        def fetched(number: int) -> None:
            waiting.discard(number)
            if not waiting:
                state.effects.append(Publish(f"{STREAMED_KEY}/{node}", RingEntry(epoch, MemberStatus.REMOVING)))
                self.record_ranges_streamed(state.node, node, epoch)

        for number in gained:
            self._streams.fetch(number, lambda number=number: fetched(number))  # type: ignore[misc]
        if not gained:
            fetched(-1)

    def record_ranges_streamed(self, new_owner: NodeId, node: NodeId, epoch: int) -> None:
        """Record that `new_owner` has streamed its ranges from the removed `node`, and end the removal if complete."""
        self._streamed_by.setdefault((node, epoch), set()).add(new_owner)
        self._end_removal_if_complete(node, epoch)

    def _end_removal_if_complete(self, node: NodeId, epoch: int) -> None:
        """Mark `node` as LEFT if all streaming has finished. Only the first live node in the ring does this."""
        state = self._state
        ring = state.placement.ring
        streamed = self._streamed_by[node, epoch]
        active = [
            peer for peer, entry in ring.items() if entry.standing in (MemberStatus.STREAMED, MemberStatus.NORMAL)
        ]
        live = [peer for peer in active if state.alive(peer)]
        # Wait for every live node, and for every node that gains ranges even if it is suspected or down.
        pending = [peer for number in state.placement.ranges for peer in state.placement.replicas(number).pending]
        gaining = [peer for peer in pending if peer in active]
        in_progress = ring[node].standing is MemberStatus.REMOVING and ring[node].epoch == epoch
        if in_progress and live[:1] == [state.node] and streamed.issuperset((*live, *gaining)):
            left = ring[node].with_status(MemberStatus.LEFT)
            state.trace("left", of=node, epoch=epoch)
            self._publish_removal(node, left)

    # ---- rejoining ----------------------------------------------------------------------------------------------

    def rejection_for(self, sender: NodeId, request_id: int) -> Rejected | None:
        """Return the rejection for request `request_id` if `sender` was removed, otherwise None."""
        entry = self._state.placement.ring.get(sender)
        if entry is None or entry.standing not in (MemberStatus.REMOVING, MemberStatus.LEFT):
            return None
        return Rejected(request_id, entry)

    def on_rejected(self, entry: RingEntry) -> None:
        """Learn of this node's own removal from the ring entry that a peer sent with a rejection."""
        if entry.epoch == self._own_entry.epoch and entry.standing > self._own_entry.standing:
            self._state.update_ring(((self._state.node, entry),))
            self._state.trace("removed", epoch=entry.epoch)
            self.on_ring_changed()

    def _rejoin(self, entry: RingEntry) -> None:
        """Wipe the data and rejoin in the next epoch. The wipe is persisted first, so a crash cannot keep old rows."""
        state = self._state
        joining = msgspec.structs.replace(entry, epoch=entry.epoch + 1).with_status(MemberStatus.JOINING)
        state.trace("wiped", rows=len(state.rows))
        # Rows that are older than the tombstone lifetime could resurrect deleted data.
        self._on_wipe()
        state.persist(wipe=True)
        state.update_ring(((state.node, joining),))
        state.persist(lambda: self._announce_joining(joining))

    def _announce_joining(self, entry: RingEntry) -> None:
        state = self._state
        state.effects.append(Publish(RING_KEY, entry))
        state.call_later(PROPAGATION_DELAY_US, self._stream_pending_ranges, entry)

    def _stream_pending_ranges(self, entry: RingEntry) -> None:
        """Stream the ranges that this node gains by joining, then become STREAMED."""
        state = self._state
        ring = state.placement.ring
        if self._own_entry != entry:
            return
        waiting = {
            number for number in state.placement.ranges if state.node in state.placement.replicas(number).pending
        }

        def fetched(number: int) -> None:
            waiting.discard(number)
            # If the ring has changed meanwhile, this node may have gained more ranges, so stream again.
            if not waiting and state.placement.ring != ring:
                state.call_later(PROPAGATION_DELAY_US, self._stream_pending_ranges, entry)
            elif not waiting:
                streamed = entry.with_status(MemberStatus.STREAMED)
                state.update_ring(((state.node, streamed),))
                state.persist(lambda: self._announce_streamed(streamed))

        for number in sorted(waiting):
            self._streams.fetch(number, lambda number=number: fetched(number))  # type: ignore[misc]

    def _announce_streamed(self, entry: RingEntry) -> None:
        """Announce that this node has streamed its ranges and serves reads."""
        state = self._state
        state.effects.append(Publish(RING_KEY, entry))
        state.trace("joined", epoch=entry.epoch, rows=len(state.rows))
        state.call_later(PROPAGATION_DELAY_US, self._become_normal, entry)

    def _become_normal(self, entry: RingEntry) -> None:
        """Complete the join. All coordinators read from this node, so the previous replicas need no more writes."""
        state = self._state
        if self._own_entry == entry:
            normal = entry.with_status(MemberStatus.NORMAL)
            state.update_ring(((state.node, normal),))
            state.persist(lambda: state.effects.append(Publish(RING_KEY, normal)))


def _without_tokens(entry: RingEntry) -> RingEntry:
    """Drop the tokens, data centre and rack. A node may publish these only for itself."""
    return RingEntry(entry.epoch, entry.standing)
