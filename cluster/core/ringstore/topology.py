"""Ring changes in the ring store: removing a node, and rejoining after a removal.

A node's *ring entry* holds its status and its *epoch*, which increases with each rejoin (see `ring`). To *stream* a
token range is to copy its rows from the current replicas. A *live member* is a node that serves reads and that the
failure detector does not suspect. Only the *first live member*, in the order of the ring's entries, decides and
completes a removal.

A removal:
1. The node's status becomes REMOVING.
2. Each node that gains ranges from the removal streams them, and announces that in gossip.
3. The first live member sets the status to LEFT.

A rejoin:
1. Peers reject the removed node's requests and send it its ring entry. The node stops serving.
2. Once its status is LEFT, the node wipes its data, because rows older than the tombstone lifetime could resurrect
   deleted data.
3. The node enters a new epoch as JOINING and streams its ranges.
4. The node's status becomes FILLED. It now serves reads, but the previous replicas of its ranges still receive writes.
5. After `PROPAGATION_DELAY_US`, the status becomes NORMAL, and the previous replicas stop receiving those writes.

Invariants:
- Suspicion alone removes no node, unless the injected bug `removal_on_suspicion` is enabled.
- A removal is decided by a node that sees a live majority, and is persisted before it is announced.
- Ring changes run one at a time. Two concurrent changes could remove both replicas that acknowledged a quorum write.
- A node that gains ranges from a removal receives writes for them immediately. It serves reads for them only after
  every such node has finished streaming. The removal waits for a gaining node even if that node is down.

Limitation: gossip is not consensus. If two nodes remove each other before either removal has spread, two views of the
ring remain and neither removal completes. Ruling this out requires deciding ring changes through a consensus log.
"""

from __future__ import annotations

from collections.abc import Callable

import msgspec

from cluster.core.ringstore.messages import Rejected
from cluster.core.ringstore.node_state import NodeState
from cluster.core.ringstore.ready import Publish
from cluster.core.ringstore.ring import Member, MemberStatus
from cluster.core.ringstore.streaming import RangeStreamer
from cluster.core.types import MS, Micros, NodeId

# Delay before deciding a removal. A partitioned node comes to suspect its peers one by one, so it would still see a
# live majority if it decided at the first suspicion.
REMOVAL_DELAY_US: Micros = 150 * MS

# Time allowed for a ring change to reach every live coordinator.
PROPAGATION_DELAY_US: Micros = 300 * MS
# Gossip keys. The *author* of a key is the node that publishes it.
RING_KEY = "ring"  # the author's own ring entry
REMOVAL_KEY = "gone"  # "gone/<node>": that node is being removed or has left
STREAMED_KEY = "got"  # "got/<node>": the author has streamed the ranges that it gains from that removal
_CHANGING_STATUSES = (MemberStatus.JOINING, MemberStatus.FILLED, MemberStatus.REMOVING)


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
        return self._own_member.standing in (MemberStatus.FILLED, MemberStatus.NORMAL, MemberStatus.LEAVING)

    @property
    def _own_member(self) -> Member:
        return self._state.placement.ring[self._state.node]

    def start(self) -> None:
        """Resume the ring changes that were in progress before a restart. Call once, at startup."""
        state = self._state
        for node, member in state.placement.ring.items():
            if node != state.node and member.standing in (MemberStatus.REMOVING, MemberStatus.LEFT):
                state.effects.append(Publish(f"{REMOVAL_KEY}/{node}", _without_tokens(member)))
        if self._own_member.standing is MemberStatus.JOINING:
            self._announce_joining(self._own_member)
        elif self._own_member.standing is MemberStatus.FILLED:
            self._announce_filled(self._own_member)
        self.on_ring_changed()

    # ---- removal ------------------------------------------------------------------------------------------------

    def on_suspected(self, suspected: set[NodeId]) -> None:
        """React to nodes that the failure detector suspects.

        A removal in progress may now complete, because it does not wait for a suspected node that gains no ranges. With
        the injected bug `removal_on_suspicion`, also schedule the removal of the suspected nodes.
        """
        for node, epoch in tuple(self._streamed_by):
            self._end_removal_if_complete(node, epoch)
        if self._state.policy.removal_on_suspicion:
            self._schedule_removal_decision(suspected)

    def _schedule_removal_decision(self, suspected: set[NodeId]) -> None:
        self._state.call_later(REMOVAL_DELAY_US, self._decide_removal, suspected, self._state.now + REMOVAL_DELAY_US)

    def _decide_removal(self, suspected: set[NodeId], due_us: Micros) -> None:
        """Remove one suspected node if this is the first live member and it sees a live majority.

        Postpone the decision during another ring change, or if the timer fired late because this node was paused.
        """
        state = self._state
        ring = state.placement.ring
        suspects = [
            node for node in sorted(suspected) if node in state.suspected and ring[node].standing is MemberStatus.NORMAL
        ]
        if not suspects:
            return
        if state.now > due_us + REMOVAL_DELAY_US or any(
            member.standing in _CHANGING_STATUSES for member in ring.values()
        ):
            self._schedule_removal_decision(suspected)
            return
        members = [node for node, member in ring.items() if member.standing is not MemberStatus.LEFT]
        live = [node for node in members if state.alive(node) and ring[node].standing is MemberStatus.NORMAL]
        majority = 2 * len(live) > len(members) or state.policy.removal_without_majority
        if majority and live[:1] == [state.node]:
            self.remove(suspects[0])
            self._schedule_removal_decision(suspected)

    def remove(self, node: NodeId) -> None:
        """Persist the decision to remove `node`, then announce it."""
        state = self._state
        entry = msgspec.structs.replace(state.placement.ring[node], standing=MemberStatus.REMOVING)
        state.trace("removing", of=node, epoch=entry.epoch)
        state.persist(lambda: self._publish_removal(node, entry), removed=((node, entry.epoch),), ring=((node, entry),))

    def _publish_removal(self, node: NodeId, entry: Member) -> None:
        self._state.effects.append(Publish(f"{REMOVAL_KEY}/{node}", _without_tokens(entry)))
        self._state.update_ring(((node, entry),))
        self.on_ring_changed()

    def on_ring_changed(self) -> None:
        """React to a ring change: stream the ranges gained from a removal, or rejoin if this node's status is LEFT."""
        for node, member in self._state.placement.ring.items():
            if node == self._state.node and member.standing is MemberStatus.LEFT:
                self._rejoin(member)
            elif (
                member.standing is MemberStatus.REMOVING
                and node != self._state.node
                and (node, member.epoch) not in self._removals_seen
            ):
                self._removals_seen.add((node, member.epoch))
                self._state.call_later(PROPAGATION_DELAY_US, self._fetch_gained_ranges, node, member.epoch)

    def _fetch_gained_ranges(self, node: NodeId, epoch: int) -> None:
        """Stream the ranges that this node gains from the removal of `node`, then announce completion."""
        state = self._state
        gained = [number for number in state.placement.ranges if state.node in state.placement.replicas(number).pending]
        waiting = {*gained}

        def fetched(number: int) -> None:
            waiting.discard(number)
            if not waiting:
                state.effects.append(Publish(f"{STREAMED_KEY}/{node}", Member(epoch, MemberStatus.REMOVING)))
                self.record_ranges_streamed(state.node, node, epoch)

        for number in gained:
            self._streams.fetch(number, lambda number=number: fetched(number))  # type: ignore[misc]
        if not gained:
            fetched(-1)

    def record_ranges_streamed(self, author: NodeId, node: NodeId, epoch: int) -> None:
        """Record that `author` has finished streaming for the removal of `node`, and end the removal if complete."""
        self._streamed_by.setdefault((node, epoch), set()).add(author)
        self._end_removal_if_complete(node, epoch)

    def _end_removal_if_complete(self, node: NodeId, epoch: int) -> None:
        """Mark `node` as LEFT if its removal is complete and this node is the first live member.

        The removal is complete once every live member has announced that it has finished streaming. It also needs that
        announcement from every member that gains ranges, even from one that is suspected.
        """
        state = self._state
        ring = state.placement.ring
        streamed = self._streamed_by[node, epoch]
        active = [
            peer for peer, member in ring.items() if member.standing in (MemberStatus.FILLED, MemberStatus.NORMAL)
        ]
        live = [peer for peer in active if state.alive(peer)]
        pending = [peer for number in state.placement.ranges for peer in state.placement.replicas(number).pending]
        gaining = [peer for peer in pending if peer in active]
        in_progress = ring[node].standing is MemberStatus.REMOVING and ring[node].epoch == epoch
        if in_progress and live[:1] == [state.node] and streamed.issuperset((*live, *gaining)):
            left = msgspec.structs.replace(ring[node], standing=MemberStatus.LEFT)
            state.trace("left", of=node, epoch=epoch)
            self._publish_removal(node, left)

    # ---- rejoining ----------------------------------------------------------------------------------------------

    def rejection_for(self, sender: NodeId, request_id: int) -> Rejected | None:
        """Return the rejection for request `request_id` if `sender` was removed, otherwise None."""
        member = self._state.placement.ring.get(sender)
        if member is None or member.standing not in (MemberStatus.REMOVING, MemberStatus.LEFT):
            return None
        return Rejected(request_id, member)

    def on_rejected(self, member: Member) -> None:
        """Adopt this node's ring entry from a peer's rejection, if the entry has the same epoch and a later status."""
        if member.epoch == self._own_member.epoch and member.standing > self._own_member.standing:
            self._state.update_ring(((self._state.node, member),))
            self._state.trace("removed", epoch=member.epoch)
            self.on_ring_changed()

    def _rejoin(self, left: Member) -> None:
        """Wipe the data and rejoin in the next epoch. The wipe is persisted first, so a crash cannot keep old rows."""
        state = self._state
        joining = msgspec.structs.replace(left, epoch=left.epoch + 1, standing=MemberStatus.JOINING)
        state.trace("wiped", rows=len(state.rows))
        self._on_wipe()
        state.persist(wipe=True)
        state.update_ring(((state.node, joining),))
        state.persist(lambda: self._announce_joining(joining))

    def _announce_joining(self, joining: Member) -> None:
        state = self._state
        state.effects.append(Publish(RING_KEY, joining))
        state.call_later(PROPAGATION_DELAY_US, self._stream_pending_ranges, joining)

    def _stream_pending_ranges(self, joining: Member) -> None:
        """Stream the ranges that this node gains by joining.

        Repeat if the ring has changed meanwhile, because the node may have gained more ranges.
        """
        state = self._state
        ring = state.placement.ring
        if self._own_member != joining:
            return
        waiting = {
            number for number in state.placement.ranges if state.node in state.placement.replicas(number).pending
        }

        def fetched(number: int) -> None:
            waiting.discard(number)
            if not waiting and state.placement.ring != ring:
                state.call_later(PROPAGATION_DELAY_US, self._stream_pending_ranges, joining)
            elif not waiting:
                filled = msgspec.structs.replace(joining, standing=MemberStatus.FILLED)
                state.update_ring(((state.node, filled),))
                state.persist(lambda: self._announce_filled(filled))

        for number in sorted(waiting):
            self._streams.fetch(number, lambda number=number: fetched(number))  # type: ignore[misc]

    def _announce_filled(self, filled: Member) -> None:
        """Announce that this node has streamed its ranges and serves reads."""
        state = self._state
        state.effects.append(Publish(RING_KEY, filled))
        state.trace("joined", epoch=filled.epoch, rows=len(state.rows))
        state.call_later(PROPAGATION_DELAY_US, self._become_normal, filled)

    def _become_normal(self, filled: Member) -> None:
        """Complete the join. All coordinators read from this node, so the previous replicas need no more writes."""
        state = self._state
        if self._own_member == filled:
            normal = msgspec.structs.replace(filled, standing=MemberStatus.NORMAL)
            state.update_ring(((state.node, normal),))
            state.persist(lambda: state.effects.append(Publish(RING_KEY, normal)))


def _without_tokens(member: Member) -> Member:
    """Return an entry with only the epoch and status. Only a node itself announces its location and tokens."""
    return Member(member.epoch, member.standing)
