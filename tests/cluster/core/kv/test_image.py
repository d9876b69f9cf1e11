"""Store serialization: exact round trips, and rejection of invalid images."""

from typing import Any

import msgspec
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from cluster.core.errors import NewerFormat, ProtocolError
from cluster.core.kv.image import IMAGE_VERSION
from cluster.core.kv.ops import Cas, Compact, Delete, Grant, InSession, OpenSession, Put, Stamped, Write, encode_command
from cluster.core.kv.store import Store
from cluster.core.types import SECOND
from tests.cluster.core.kv.entries import applied
from tests.cluster.examples import scaled_examples

KEYS = st.sampled_from(["a", "ab", "b", "", "ü"])
VALUES = st.text(max_size=3)
WRITES = st.one_of(
    st.builds(Put, KEYS, VALUES), st.builds(Delete, KEYS), st.builds(Cas, KEYS, st.none() | VALUES, VALUES)
)


@settings(max_examples=scaled_examples(60), deadline=None)
@given(st.lists(WRITES, max_size=20), st.lists(WRITES, max_size=20))
def test_loaded_store_behaves_like_the_dumped_one(before: list[Write], after: list[Write]) -> None:
    one = applied(*before)
    other = Store.load(one.dump())
    assert other.dump() == one.dump()
    for write in after:
        index, data = one.applied + 1, encode_command(write)
        assert one.apply(index, 2, 1, data) == other.apply(index, 2, 1, data)
    assert (other.applied, other.digest, other.revision, len(other)) == (
        one.applied,
        one.digest,
        one.revision,
        len(one),
    )
    assert other.dump() == one.dump()


def test_key_creation_order_does_not_affect_the_image() -> None:
    one, other = (
        applied(Put("a", "1"), Put("b", "1"), Delete("a"), Put("a", "2")),
        applied(Put("a", "1"), Put("b", "1")),
    )
    other.apply(3, 1, 1, encode_command(Delete("a")))
    other = Store.load(other.dump())
    other.apply(4, 1, 1, encode_command(Put("a", "2")))
    assert one.dump() == other.dump()


def test_truncated_image_is_rejected() -> None:
    data = rich().dump()
    for length in range(len(data)):
        with pytest.raises(ProtocolError):
            Store.load(data[:length])
    with pytest.raises(ProtocolError):
        Store.load(data + b"\x00")


def test_an_image_of_another_version_is_refused_by_its_number() -> None:
    with pytest.raises(NewerFormat, match=f"version {IMAGE_VERSION + 1} .* up to {IMAGE_VERSION}"):
        Store.load(msgspec.msgpack.encode((IMAGE_VERSION + 1, "a layout of the future")))


def rich() -> Store:
    """Build a store that uses every part of an image: history, deleted keys, leases and sessions with replies."""
    return applied(
        Stamped(0, Grant(9 * SECOND)),
        Stamped(SECOND, OpenSession()),
        Put("a", "1"),
        Put("b", "1", 1),
        Put("a", "2"),
        Compact(2),
        Delete("b"),
        Put("b", "2", 1),
        InSession(2, 1, 1, Put("c", "1")),
        InSession(2, 2, 1, Put("c", "2")),
    )


def layers(data: bytes) -> list[Any]:
    decoded: list[Any] = msgspec.msgpack.decode(data)
    return decoded


def test_full_store_and_its_history_round_trip() -> None:
    one = rich()
    other = Store.load(one.dump())
    assert other.get("a", 2).value == "1"
    assert other.get("b", 4).value is None
    assert [len(other.leases), len(other.sessions), len(other.history.changes)] == [1, 1, len(one.history.changes)]


def set_at(path: tuple[int, ...], value: object) -> bytes:
    image = layers(rich().dump())
    place = image
    for step in path[:-1]:
        place = place[step]
    place[path[-1]] = value
    return msgspec.msgpack.encode(image)


COUNTERS, BASE, CHANGES, LEASES, SESSIONS = 1, 2, 3, 4, 5


@pytest.mark.parametrize(
    ("path", "value", "reason"),
    [
        ((COUNTERS, 0), -1, "counters"),
        ((COUNTERS, 2), 1 << 32, "counters"),
        ((COUNTERS, 4), 99, "counters"),
        ((COUNTERS, 1), 8, "last change"),
        ((BASE, 0, 0), "z", "out of order"),
        ((BASE, 0, 3), 3, "impossible revisions"),
        ((BASE, 0, 4), 9, "impossible revisions"),
        ((BASE, 0, 2), 0, "impossible revisions"),
        ((CHANGES, 0, 3), 1, "invalid change"),
        ((CHANGES, 1, 3), 9, "invalid change"),
        ((CHANGES, 0, 4), 7, "invalid change"),
        ((CHANGES, 0, 4), 0, "invalid change"),
        ((CHANGES, 0, 2), 2, "invalid change"),
        ((LEASES, 0, 0), 7, "unknown lease"),
        ((SESSIONS, 0, 2), 99, "invalid session"),
        ((SESSIONS, 0, 1), 99 * SECOND, "invalid session"),
        ((SESSIONS, 0, 3), 2, "invalid session"),
        ((SESSIONS, 0, 4, 0, 0), 2, "invalid session"),
        ((SESSIONS, 0, 4, 0, 1), "no reply", "malformed snapshot"),
    ],
)
def test_inconsistent_image_is_rejected(path: tuple[int, ...], value: object, reason: str) -> None:
    with pytest.raises(ProtocolError, match=reason):
        Store.load(set_at(path, value))


@pytest.mark.parametrize("part", [LEASES, SESSIONS])
def test_duplicate_entries_are_rejected(part: int) -> None:
    image = layers(rich().dump())
    image[part] *= 2
    with pytest.raises(ProtocolError, match="out of order"):
        Store.load(msgspec.msgpack.encode(image))
