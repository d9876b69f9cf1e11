"""A merge equals the sketch of the union, and estimates are within the paper's error, for fixed keys and seeds."""

import hypothesis
import hypothesis.strategies as st
import pytest

from scenarios.kit.sketch.hyperloglog import (
    HEADER_BYTES,
    HyperLogLog,
    Incompatible,
    from_bytes,
    merge_sketches,
    merge_unchecked,
)

pytestmark = pytest.mark.exhaustive

PRECISIONS = st.integers(4, 9)
ITEMS = st.lists(st.integers(0, 300), max_size=200)
SEEDS = st.integers(0, 3)


def counted(items: list[int], precision: int = 14, seed: int = 0) -> HyperLogLog:
    sketch = HyperLogLog(precision, seed)
    for item in items:
        sketch.add(f"item {item}")
    return sketch


@hypothesis.given(ITEMS, ITEMS, ITEMS, PRECISIONS, SEEDS)
def test_merge_is_the_union_commutative_and_idempotent(
    one: list[int], other: list[int], third: list[int], precision: int, seed: int
) -> None:
    a, b, c = (counted(items, precision, seed) for items in (one, other, third))
    union = counted(one + other + third, precision, seed).registers
    assert merge_sketches([a, b, c]).registers == union
    assert merge_sketches([c, merge_sketches([b, a])]).registers == union
    assert merge_sketches([a, a]).registers == a.registers


@hypothesis.given(ITEMS, PRECISIONS, PRECISIONS, SEEDS)
def test_folded_sketch_equals_one_built_at_the_lower_precision(
    items: list[int], one: int, other: int, seed: int
) -> None:
    low, high = sorted((one, other))
    assert counted(items, high, seed).fold(low).registers == counted(items, low, seed).registers


@hypothesis.given(ITEMS, ITEMS, PRECISIONS, PRECISIONS)
def test_sketches_of_two_precisions_merge_to_the_lower_one(
    one: list[int], other: list[int], first: int, second: int
) -> None:
    found = merge_sketches([counted(one, first), counted(other, second)])
    assert found.registers == counted(one + other, min(first, second)).registers


@hypothesis.given(ITEMS, st.integers(4, 9), st.integers(0, 65_535))
def test_bytes_round_trip(items: list[int], precision: int, seed: int) -> None:
    sketch = counted(items, precision, seed)
    again = from_bytes(sketch.to_bytes())
    assert (again.registers, again.precision, again.seed) == (sketch.registers, precision, seed)


@pytest.mark.parametrize(
    "change",
    [
        lambda data: data[:-1],
        lambda data: data + b"0",
        lambda data: b"HYLX" + data[4:],
        lambda _data: b"",
        lambda data: data[:4] + b"\1" + data[5:],
        lambda data: data[:5] + b"\x0d" + data[6:],
    ],
)
def test_invalid_bytes_are_rejected(change: object) -> None:
    with pytest.raises(Incompatible):
        from_bytes(change(HyperLogLog(14).to_bytes()))


def test_string_has_the_redis_length() -> None:
    assert len(HyperLogLog(14).to_bytes()) == HEADER_BYTES + 12_288


def test_merging_different_seeds_is_rejected_unless_unchecked() -> None:
    sketches = [counted([1], seed=seed) for seed in (1, 2)]
    with pytest.raises(Incompatible, match="2 different hash seeds"):
        merge_sketches(sketches)
    assert merge_sketches(sketches, check_seeds=False).estimate == 2


@pytest.mark.parametrize("precision", [10, 12, 14])
@pytest.mark.parametrize("count", [0, 1, 10, 1_000, 30_000])
def test_the_estimate_is_within_three_standard_errors(precision: int, count: int) -> None:
    sketch = counted(list(range(count)) * 2, precision)
    # At small counts, two items that share a register count as one.
    assert abs(sketch.estimate - count) <= max(1, 3 * sketch.error * count)


def test_standard_error_matches_the_paper_over_many_seeds() -> None:
    """Uses the RMS error of 40 estimates, which is itself accurate to about one ninth."""
    off = [counted(list(range(3_000)), 8, seed).estimate / 3_000 - 1 for seed in range(40)]
    found = (sum(one * one for one in off) / len(off)) ** 0.5
    assert 0.6 < found / HyperLogLog(8).error < 1.4


def test_zipping_two_precisions_drops_the_extra_registers() -> None:
    long, short = counted(list(range(20_000)), 14), counted(list(range(20_000, 25_000)), 13)
    assert merge_unchecked([long, short]).estimate < 17_000
    assert abs(merge_sketches([long, short]).estimate - 25_000) < 3 * short.error * 25_000
