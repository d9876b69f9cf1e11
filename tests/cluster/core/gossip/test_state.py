"""One node's gossip state: version order, tombstones, their purging, and resets."""

import pytest

from cluster.core.errors import UsageError
from cluster.core.gossip.messages import Delta, Digest, KeyValue
from cluster.core.gossip.state import GOSSIP_KEYS_MAX, GOSSIP_VALUE_BYTES_MAX, EndpointState
from cluster.core.types import KEY_BYTES_MAX


def versions(known: EndpointState) -> list[tuple[str, int]]:
    return [(entry.key, entry.version) for entry in known.keys.values()]


def delta(*keys: KeyValue, gc: int = 0, start: int = 0, top: int = 0, truncated: bool = False) -> Delta:
    return Delta("n1", 1, 1, gc, keys, start, top, truncated)


def test_keys_stay_in_version_order_across_updates() -> None:
    known = EndpointState("n1", 1)
    for key in ("a", "b", "a", "c", "b"):
        known.put(key, "x")
    assert versions(known) == [("a", 3), ("c", 4), ("b", 5)]
    assert [entry.version for entry in known.newer_than(3)] == [4, 5]
    assert known.newer_than(5) == []
    assert [entry.version for entry in known.newer_than(0)] == [3, 4, 5]


def test_a_tombstone_stays_for_its_grace_and_not_longer() -> None:
    known = EndpointState("n1", 1)
    known.put("a", "x")
    known.put("b", "x")
    known.delete("a", purge_at_us=1_000)
    known.purge_tombstones(999)
    assert versions(known) == [("b", 2), ("a", 3)]
    assert known.keys["a"].deleted
    known.purge_tombstones(1_000)
    assert versions(known) == [("b", 2)]
    assert (known.gc_version, known.max_version) == (3, 3)


def test_rewriting_a_deleted_key_removes_its_tombstone() -> None:
    known = EndpointState("n1", 1)
    known.put("a", "x")
    known.delete("a", purge_at_us=1_000)
    known.put("a", "y")
    known.purge_tombstones(5_000)
    assert known.keys["a"].value == "y"
    assert known.gc_version == 0


def test_deleting_a_missing_or_deleted_key_changes_nothing() -> None:
    known = EndpointState("n1", 1)
    known.delete("a", purge_at_us=1)
    known.put("a", "x")
    known.delete("a", purge_at_us=1_000)
    known.delete("a", purge_at_us=9_000)
    assert (known.max_version, known.tombstones) == (2, {"a": 1_000})


@pytest.mark.parametrize(
    ("receiver", "start"),
    [
        (Digest("n1", 1, 0, 2, 0), 0),  # behind the collection: reset
        (Digest("n1", 1, 0, 3, 0), 3),  # had seen the tombstone
        (Digest("n1", 1, 0, 1, 3), 1),  # was reset already, and is catching up
    ],
)
def test_start_version_for_a_receiver(receiver: Digest, start: int) -> None:
    known = EndpointState("n1", 1)
    known.put("a", "x")
    known.put("b", "x")
    known.delete("a", purge_at_us=0)
    known.purge_tombstones(0)
    known.put("c", "x")
    assert known.start_version_for(receiver) == start


def test_receiver_behind_the_gc_version_is_reset() -> None:
    known = EndpointState("n1", 1)
    known.merge(delta(KeyValue("a", "x", 1), KeyValue("b", "x", 2), top=2), 0)
    known.merge(delta(KeyValue("b", "x", 2), KeyValue("c", "x", 4), gc=3, top=4), 0)
    assert versions(known) == [("b", 2), ("c", 4)]
    assert known.gc_version == 3


def test_reset_without_keys_discards_nothing() -> None:
    known = EndpointState("n1", 1)
    known.merge(delta(KeyValue("a", "x", 1), top=1), 0)
    known.merge(delta(gc=3, top=4, truncated=True), 0)
    assert versions(known) == [("a", 1)]


def test_repeated_reset_does_not_undo_catch_up() -> None:
    known = EndpointState("n1", 1)
    known.merge(delta(KeyValue("a", "x", 1), top=1), 0)
    first = delta(KeyValue("b", "x", 2), gc=9, top=12, truncated=True)
    known.merge(first, 0)
    known.merge(delta(KeyValue("c", "x", 5), gc=9, start=2, top=12, truncated=True), 0)
    known.merge(first, 0)
    assert versions(known) == [("b", 2), ("c", 5)]


def test_a_complete_delta_reaches_the_senders_version_a_truncated_one_does_not() -> None:
    known = EndpointState("n1", 1)
    known.merge(delta(KeyValue("a", "x", 1), top=7, truncated=True), 0)
    assert known.max_version == 1
    known.merge(delta(start=1, top=7), 0)
    assert known.max_version == 7


def test_only_new_keys_are_reported() -> None:
    known = EndpointState("n1", 1)
    both = (KeyValue("a", "x", 1), KeyValue("b", "x", 2))
    assert known.merge(delta(both[0], top=2, truncated=True), 0) == [both[0]]
    assert known.merge(delta(*both, top=2), 0) == [both[1]]
    assert known.merge(delta(*both, top=2), 0) == []


def test_bounds_are_in_bytes_not_characters() -> None:
    known = EndpointState("n1", 1)
    known.put("a" * KEY_BYTES_MAX, "é" * (GOSSIP_VALUE_BYTES_MAX // 2))
    with pytest.raises(UsageError):
        known.put("a", "é" * (GOSSIP_VALUE_BYTES_MAX // 2 + 1))


def test_cached_digest_and_heartbeat_delta_follow_every_change() -> None:
    known = EndpointState("n1", 1)
    known.put("a", "x")
    known.advance_heartbeat(5)
    assert known.digest() == Digest("n1", 1, 5, 1, 0)
    assert known.heartbeat_delta() == Delta("n1", 1, 5, 0, (), 1, 1, False)
    known.delete("a", purge_at_us=0)
    known.purge_tombstones(0)
    assert known.digest() == Digest("n1", 1, 5, 2, 2)
    assert known.heartbeat_delta().max_version == 2


def test_partly_reset_copy_takes_no_keys_from_a_peer_that_missed_the_deletion() -> None:
    """The owner set a, b and c (versions 1 to 3), deleted b (4) and purged the tombstone."""
    known = EndpointState("n1", 1)
    known.merge(delta(KeyValue("a", "x", 1), gc=4, top=4, truncated=True), 0)
    known.merge(delta(KeyValue("b", "x", 2), KeyValue("c", "x", 3), start=1, top=3), 0)
    assert versions(known) == [("a", 1)]
    known.merge(delta(KeyValue("c", "x", 3), gc=4, start=1, top=4), 0)
    assert (versions(known), known.max_version) == ([("a", 1), ("c", 3)], 4)


def test_copy_that_missed_a_deletion_offers_no_keys_to_a_partly_reset_peer() -> None:
    stale = EndpointState("n1", 1)
    stale.merge(delta(KeyValue("a", "x", 1), KeyValue("b", "x", 2), top=2), 0)
    assert stale.newer_than(stale.start_version_for(Digest("n1", 1, 1, 1, gc_version=4))) == []


def test_copy_that_needs_a_reset_does_not_skip_the_deletion_with_a_later_delta() -> None:
    """The delta answers a digest of the receiver's previous process, which was already partly reset."""
    known = EndpointState("n1", 1)
    known.merge(delta(KeyValue("a", "x", 1), KeyValue("b", "x", 2), top=2), 0)
    known.merge(delta(KeyValue("c", "x", 3), gc=4, start=1, top=4), 0)
    assert known.max_version == 2
    known.merge(delta(KeyValue("a", "x", 1), KeyValue("c", "x", 3), gc=4, top=4), 0)
    assert versions(known) == [("a", 1), ("c", 3)]


def test_full_copy_does_not_skip_the_keys_that_it_has_no_room_for() -> None:
    """The owner has purged its tombstone and reused the room, but this copy purges later."""
    known = EndpointState("n1", 1)
    full = GOSSIP_KEYS_MAX
    known.merge(delta(*(KeyValue(f"k{n}", "", n, deleted=n == full) for n in range(1, full + 1)), top=full), 1_000)
    changed, added = KeyValue("k1", "y", full + 1), KeyValue("new", "x", full + 2)
    update = delta(changed, added, gc=full, start=full, top=full + 2)
    assert known.merge(update, 0) == [changed]
    known.purge_tombstones(1_000)
    assert known.merge(update, 0) == [added]


def test_peer_that_is_not_ahead_causes_no_reset() -> None:
    known = EndpointState("n1", 1)
    known.merge(delta(KeyValue("a", "x", 1), KeyValue("b", "x", 2), top=2), 0)
    known.merge(delta(KeyValue("b", "x", 2), gc=4, top=2), 0)
    assert versions(known) == [("a", 1), ("b", 2)]
