"""Who leaves the ring and who comes back.

Law 1: suspicion removes nobody; a removal is somebody's decision, on disk before it is told, and whoever decides sees a majority alive.
One change of the ring goes after the other: two at once can take both replicas that a quorum had acknowledged.
Law 2: the survivors of a removal are written to at once, and count for reads only when each of them has fetched what it gains: one that
is dead meanwhile is waited for.
Law 3: what a removed node sends is refused, and the refusal says so. It serves no more, and comes back under a new epoch: empty, and filled
by streaming before it counts. Rows that it kept for longer than tombstones are kept would bring back what was deleted.

Gossip is no consensus. Two members that remove each other before others have heard of either leave a ring of which there are two views, and
neither removal ends. Stores that must rule this out decide changes of their ring by a consensus log.
"""

from __future__ import annotations

from collections.abc import Callable

import msgspec

from cluster.core.ringstore.messages import Refused
from cluster.core.ringstore.node_state import NodeState
from cluster.core.ringstore.ready import Publish
from cluster.core.ringstore.ring import Member, Standing
from cluster.core.ringstore.streaming import Streams
from cluster.core.types import MS, Micros, NodeId

# Those who are cut off from many convict them one after the other: who decides at the first sees a majority that is gone already.
DECIDE_US: Micros = 150 * MS

# Until every coordinator that lives writes to the survivors as well.
SETTLE_US: Micros = 300 * MS
RING = "ring"
GONE = "gone"
GOT = "got"
_CHANGING_STANDINGS = (Standing.JOINING, Standing.FILLED, Standing.REMOVING)


class Topology:
    """`forget()` is called when everything that this node had is wiped."""

    def __init__(self, state: NodeState, streams: Streams, forget: Callable[[], None]) -> None:
        self._state = state
        self._streams = streams
        self._forget = forget
        self._nodes_with_gain: dict[
            tuple[NodeId, int], set[NodeId]
        ] = {}  # (removed node, epoch) -> who has fetched what it gains
        self._removals_seen: set[tuple[NodeId, int]] = set()

    @property
    def serves(self) -> bool:
        """A node that was removed, or is not filled yet, coordinates nothing."""
        return self._own_member.standing in (Standing.FILLED, Standing.NORMAL, Standing.LEAVING)

    @property
    def _own_member(self) -> Member:
        return self._state.placement.ring[self._state.node]

    def begin(self) -> None:
        """Once, at the node's start: what was going on when it ended goes on."""
        state = self._state
        for node, member in state.placement.ring.items():
            if node != state.node and member.standing in (Standing.REMOVING, Standing.LEFT):
                state.effects.append(Publish(f"{GONE}/{node}", _without_place(member)))
        if self._own_member.standing is Standing.JOINING:
            self._announce_joining(self._own_member)
        elif self._own_member.standing is Standing.FILLED:
            self._count(self._own_member)
        self.changed()

    # ---- removal ------------------------------------------------------------------------------------------------

    def suspected(self, dead: set[NodeId]) -> None:
        """A removal that goes on does not wait for them. The mistake: whom the detector convicts is removed."""
        for node, epoch in tuple(self._nodes_with_gain):
            self._end_removal_if_complete(node, epoch)
        if self._state.policy.removal_on_suspicion:
            self._decide_later(dead)

    def _decide_later(self, dead: set[NodeId]) -> None:
        self._state.call_later(DECIDE_US, self._decide_removal, dead, self._state.now + DECIDE_US)

    def _decide_removal(self, dead: set[NodeId], due_us: Micros) -> None:
        """The lowest member that lives does it, if a majority of the ring lives as far as it can see (Law 1). One that stood still itself
        looks again first.
        """
        state = self._state
        ring = state.placement.ring
        gone = [node for node in sorted(dead) if node in state.dead and ring[node].standing is Standing.NORMAL]
        if not gone:
            return
        if state.now > due_us + DECIDE_US or any(member.standing in _CHANGING_STANDINGS for member in ring.values()):
            self._decide_later(dead)
            return
        members = [node for node, member in ring.items() if member.standing is not Standing.LEFT]
        living = [node for node in members if state.alive(node) and ring[node].standing is Standing.NORMAL]
        majority = 2 * len(living) > len(members) or state.policy.removal_without_majority
        if majority and living[:1] == [state.node]:
            self.remove(gone[0])
            self._decide_later(dead)

    def remove(self, node: NodeId) -> None:
        """Law 1."""
        state = self._state
        gone = msgspec.structs.replace(state.placement.ring[node], standing=Standing.REMOVING)
        state.trace("removing", of=node, epoch=gone.epoch)
        state.persist(lambda: self._publish_removal(node, gone), removed=((node, gone.epoch),), ring=((node, gone),))

    def _publish_removal(self, node: NodeId, gone: Member) -> None:
        self._state.effects.append(Publish(f"{GONE}/{node}", _without_place(gone)))
        self._state.update_ring(((node, gone),))
        self.changed()

    def changed(self) -> None:
        """The ring is another one: something may have to be fetched, or this node may be out."""
        for node, member in self._state.placement.ring.items():
            if node == self._state.node and member.standing is Standing.LEFT:
                self._come_back(member)
            elif (
                member.standing is Standing.REMOVING
                and node != self._state.node
                and (node, member.epoch) not in self._removals_seen
            ):
                self._removals_seen.add((node, member.epoch))
                self._state.call_later(SETTLE_US, self._fetch_gained_ranges, node, member.epoch)

    def _fetch_gained_ranges(self, node: NodeId, epoch: int) -> None:
        """Law 2."""
        state = self._state
        gained = [number for number in state.placement.ranges if state.node in state.placement.replicas(number).pending]
        waiting = {*gained}

        def fetched(number: int) -> None:
            waiting.discard(number)
            if not waiting:
                state.effects.append(Publish(f"{GOT}/{node}", Member(epoch, Standing.REMOVING)))
                self.record_gain_fetched(state.node, node, epoch)

        for number in gained:
            self._streams.fetch(number, lambda number=number: fetched(number))  # type: ignore[misc]
        if not gained:
            fetched(-1)

    def record_gain_fetched(self, author: NodeId, node: NodeId, epoch: int) -> None:
        """Law 2."""
        self._nodes_with_gain.setdefault((node, epoch), set()).add(author)
        self._end_removal_if_complete(node, epoch)

    def _end_removal_if_complete(self, node: NodeId, epoch: int) -> None:
        """When all that live and all that gain have it, the first of the living ends the removal."""
        state = self._state
        ring = state.placement.ring
        have = self._nodes_with_gain[node, epoch]
        count = [one for one, member in ring.items() if member.standing in (Standing.FILLED, Standing.NORMAL)]
        living = [one for one in count if state.alive(one)]
        pending = [one for number in state.placement.ranges for one in state.placement.replicas(number).pending]
        gain = [one for one in pending if one in count]
        goes_on = ring[node].standing is Standing.REMOVING and ring[node].epoch == epoch
        if goes_on and living[:1] == [state.node] and have.issuperset((*living, *gain)):
            left = msgspec.structs.replace(ring[node], standing=Standing.LEFT)
            state.trace("left", of=node, epoch=epoch)
            self._publish_removal(node, left)

    # ---- one that was removed -----------------------------------------------------------------------------------

    def refuses(self, sender: NodeId, id: int) -> Refused | None:
        """Law 3."""
        member = self._state.placement.ring.get(sender)
        if member is None or member.standing not in (Standing.REMOVING, Standing.LEFT):
            return None
        return Refused(id, member)

    def refused(self, member: Member) -> None:
        """Somebody says that this node is out. News of a former life is none."""
        if member.epoch == self._own_member.epoch and member.standing > self._own_member.standing:
            self._state.update_ring(((self._state.node, member),))
            self._state.trace("removed", epoch=member.epoch)
            self.changed()

    def _come_back(self, left: Member) -> None:
        """Law 3: empty, under the next epoch. In this order on disk, or a crash in between would leave a member with its old rows."""
        state = self._state
        joining = msgspec.structs.replace(left, epoch=left.epoch + 1, standing=Standing.JOINING)
        state.trace("wiped", rows=len(state.rows))
        self._forget()
        state.persist(wipe=True)
        state.update_ring(((state.node, joining),))
        state.persist(lambda: self._announce_joining(joining))

    def _announce_joining(self, joining: Member) -> None:
        state = self._state
        state.effects.append(Publish(RING, joining))
        state.call_later(SETTLE_US, self._fill, joining)

    def _fill(self, joining: Member) -> None:
        """Once more, if the ring has changed meanwhile: this node may gain other ranges."""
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
                state.call_later(SETTLE_US, self._fill, joining)
            elif not waiting:
                filled = msgspec.structs.replace(joining, standing=Standing.FILLED)
                state.update_ring(((state.node, filled),))
                state.persist(lambda: self._count(filled))

        for number in sorted(waiting):
            self._streams.fetch(number, lambda number=number: fetched(number))  # type: ignore[misc]

    def _count(self, filled: Member) -> None:
        """From now on it is read."""
        state = self._state
        state.effects.append(Publish(RING, filled))
        state.trace("joined", epoch=filled.epoch, rows=len(state.rows))
        state.call_later(SETTLE_US, self._become_normal, filled)

    def _become_normal(self, filled: Member) -> None:
        """Everybody reads here: whose place it took need not be written to."""
        state = self._state
        if self._own_member == filled:
            normal = msgspec.structs.replace(filled, standing=Standing.NORMAL)
            state.update_ring(((state.node, normal),))
            state.persist(lambda: state.effects.append(Publish(RING, normal)))


def _without_place(member: Member) -> Member:
    """Where a node is, and its tokens, are its own to say."""
    return Member(member.epoch, member.standing)
