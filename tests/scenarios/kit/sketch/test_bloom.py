"""A Bloom filter has no false negatives, and its error rate matches the formula, for fixed keys and hash."""

import hypothesis
import hypothesis.strategies as st
import pytest

from scenarios.kit.sketch.bloom import (
    Bloom,
    ScalableBloom,
    SeenFilter,
    Shape,
    expected_error_rate,
    positions,
    shape_for,
)
from tests.marks import exhaustive_except

ITEMS = st.lists(st.text(max_size=20), max_size=60)
SMALL = st.builds(Shape, st.integers(1, 400), st.integers(1, 9))


@pytest.mark.parametrize(
    ("expected", "error_rate", "bits", "hashes"),
    [(4_000, 0.01, 38_341, 7), (6_000, 0.01, 57_511, 7), (12_000, 0.01, 115_021, 7), (1, 0.5, 2, 1)],
)
def test_size_matches_the_formula(expected: int, error_rate: float, bits: int, hashes: int) -> None:
    assert shape_for(expected, error_rate) == Shape(bits, hashes)


def test_bit_positions_are_stable() -> None:
    # Pinned values: another hash, byte order or salt would change all metrics of the incident.
    assert positions("https://site.example/00000", Shape(38_341, 7)) == [3992, 22902, 3471, 22381, 2950, 21860, 2429]


@hypothesis.given(SMALL, ITEMS)
def test_no_false_negatives_at_any_fill(shape: Shape, items: list[str]) -> None:
    bloom = Bloom(shape)
    for i, item in enumerate(items):
        was_there = item in bloom
        assert bloom.add(item) is not was_there
        assert all(earlier in bloom for earlier in items[: i + 1])


@hypothesis.given(SMALL, ITEMS)
def test_adding_is_commutative_and_idempotent(shape: Shape, items: list[str]) -> None:
    first, second = Bloom(shape), Bloom(shape)
    for item in items:
        first.add(item)
    for item in reversed(items + items):
        second.add(item)
    assert first.fill == second.fill
    assert not any(first.add(item) for item in items)


@hypothesis.given(ITEMS)
def test_growing_filter_has_no_false_negatives(items: list[str]) -> None:
    scalable = ScalableBloom(3, 0.1)
    for item in items:
        scalable.add(item)
    assert all(item in scalable for item in items)


def wrong_rate(seen: SeenFilter, asked: int = 20_000) -> float:
    """Return the measured false positive rate."""
    return sum(f"never {i}" in seen for i in range(asked)) / asked


@pytest.mark.parametrize("items", exhaustive_except([1_000, 2_000, 4_000, 6_000, 8_000], [1_000]))
def test_error_rate_matches_the_formula_at_any_fill(items: int) -> None:
    bloom = Bloom(shape_for(4_000, 0.01))
    for i in range(items):
        bloom.add(f"item {i}")
    formula = expected_error_rate(bloom.shape, items)
    # Allow about 4 standard deviations for 20,000 queries. Keys and hash are fixed, so the result is deterministic.
    tolerance = 4 * (formula * (1 - formula) / 20_000) ** 0.5 + 0.05 * formula
    assert abs(wrong_rate(bloom) - formula) < tolerance
    assert abs(bloom.error - formula) < 0.05 * formula + 1e-4


@pytest.mark.exhaustive
def test_growing_filter_keeps_its_error_rate_unlike_a_fixed_one() -> None:
    fixed, scalable = Bloom(shape_for(1_000, 0.01)), ScalableBloom(1_000, 0.01)
    for i in range(8_000):
        fixed.add(f"item {i}")
        scalable.add(f"item {i}")
    assert wrong_rate(fixed) > 0.9
    assert wrong_rate(scalable) < 0.01
    assert scalable.error < 0.01
    assert scalable.bits > 8 * fixed.bits
