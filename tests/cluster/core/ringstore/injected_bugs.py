"""Bugs that have no policy setting, injected by patching so that tests can show what each one breaks."""

import msgspec
import pytest

from cluster.core.ringstore import machine
from cluster.core.ringstore.messages import Applied, Fetch, Mutate
from cluster.core.ringstore.placement import Placement, Replicas
from cluster.core.ringstore.read_coordinator import ReadCoordinator, build_fetch_response
from cluster.core.ringstore.ring import MemberStatus, RingEntry
from cluster.core.ringstore.streaming import RangeStreamer
from cluster.core.ringstore.topology import Topology


def removes_at_once(patch: pytest.MonkeyPatch) -> None:
    """Remove a member before any node has streamed its ranges."""

    def remove(self: Topology, node: str) -> None:
        self._publish_removal(
            node, msgspec.structs.replace(self._state.placement.ring[node], standing=MemberStatus.LEFT)
        )

    patch.setattr(Topology, "remove", remove)


def writes_to_natural_replicas_only(patch: pytest.MonkeyPatch) -> None:
    of = Placement.of
    patch.setattr(Placement, "of", lambda placement, key: Replicas(of(placement, key).natural))


def serves_before_it_is_filled(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(RangeStreamer, "fetch", lambda streams, number, then: streams._state.persist(then))


def answers_before_pending_replicas_know(patch: pytest.MonkeyPatch) -> None:
    """Skip read repair of pending replicas, so that a quorum of the new ring may lack a value that was read."""
    patch.setattr(ReadCoordinator, "_pending_replicas_to_repair", lambda reads, read: [])


def forgets_whose_place_it_takes(patch: pytest.MonkeyPatch) -> None:
    """Stop writing to the displaced replica as soon as the rejoined node serves reads."""
    announce_streamed = Topology._announce_streamed

    def at_once(self: Topology, entry: RingEntry) -> None:
        announce_streamed(self, entry)
        self._become_normal(entry)

    patch.setattr(Topology, "_announce_streamed", at_once)


def answers_for_others(patch: pytest.MonkeyPatch) -> None:
    """A replica answers reads of a range that it has lost."""

    def fetch(store: machine.RingStore, sender: str, message: Fetch) -> None:
        store._state.send(sender, build_fetch_response(message, store.row(message.key)))

    patch.setitem(machine._MESSAGE_HANDLERS, Fetch, fetch)


def takes_writes_for_others(patch: pytest.MonkeyPatch) -> None:
    """A replica counts for writes of a range that it has lost."""

    def mutate(store: machine.RingStore, sender: str, message: Mutate) -> None:
        store._state.persist(
            lambda: store._state.send(sender, Applied(message.id)), rows=((message.key, message.cells),)
        )

    patch.setitem(machine._MESSAGE_HANDLERS, Mutate, mutate)


def comes_back_with_its_rows(patch: pytest.MonkeyPatch) -> None:
    """A removed member keeps what it had, and sends it to the owners."""
    fill = Topology._stream_pending_ranges

    def come_back(self: Topology, left: RingEntry) -> None:
        joining = msgspec.structs.replace(left, epoch=left.epoch + 1, standing=MemberStatus.JOINING)
        self._on_wipe()
        self._state.update_ring(((self._state.node, joining),))
        self._state.persist(lambda: self._announce_joining(joining))

    def merge(self: Topology, joining: RingEntry) -> None:
        state = self._state
        for key in state.rows.keys():  # noqa: SIM118 - no dictionary
            for owner in state.placement.of(key).natural:
                state.send(owner, Mutate(state.next_id(), key, dict(state.rows.get(key)), "repair"))
        fill(self, joining)

    patch.setattr(Topology, "_rejoin", come_back)
    patch.setattr(Topology, "_stream_pending_ranges", merge)
