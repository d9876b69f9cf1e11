"""Key ranges, checked against the definitions of prefix and ordering."""

from hypothesis import given
from hypothesis import strategies as st

from cluster.core.kv import span

TEXTS = st.text(st.characters(exclude_categories=["Cs"]), max_size=4) | st.text("a\ud7ff\ue000\U0010ffff\0", max_size=4)


@given(TEXTS, TEXTS)
def test_prefix_range_contains_exactly_the_keys_with_the_prefix(prefix: str, key: str) -> None:
    assert span.contains(*span.of_prefix(prefix), key) is key.startswith(prefix)
    assert span.contains(*span.of_prefix(prefix), prefix + key)


@given(TEXTS, TEXTS)
def test_a_key_range_holds_only_the_key(key: str, other: str) -> None:
    assert span.contains(*span.of_key(key), key)
    assert span.contains(*span.of_key(key), other) is (other == key)


@given(st.lists(TEXTS, unique=True), TEXTS, st.none() | TEXTS)
def test_slice_matches_the_keys_in_the_range(keys: list[str], first: str, end: str | None) -> None:
    ordered = sorted(keys)
    start, stop = span.slice_bounds(ordered, first, end)
    assert ordered[start:stop] == [key for key in ordered if span.contains(first, end, key)]


@given(TEXTS, TEXTS)
def test_key_order_matches_byte_order(one: str, other: str) -> None:
    assert (one < other) is (one.encode() < other.encode())
