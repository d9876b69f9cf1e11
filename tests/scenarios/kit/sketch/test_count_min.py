"""A Count-Min sketch never undercounts, and overcounts within the paper's bound, for fixed keys and a fixed hash."""

import math
from collections import Counter

import hypothesis
import hypothesis.strategies as st
import pytest

from scenarios.kit.sketch.count_min import DEPTH_MAX, CountMin, Shape, positions

pytestmark = pytest.mark.exhaustive

ITEMS = st.lists(st.sampled_from([f"caller {number}" for number in range(12)]), max_size=80)
SMALL = st.builds(Shape, st.integers(1, 20), st.integers(1, DEPTH_MAX))


def counted(shape: Shape, items: list[str], *, conservative: bool = False) -> CountMin:
    sketch = CountMin(shape, conservative=conservative)
    for item in items:
        sketch.add(item)
    return sketch


def test_cell_positions_are_stable() -> None:
    # Pinned values: another hash, byte order or salt would change which visitors the incident rejects.
    assert positions("198.18.0.28", Shape(256, 2)) == (8, 93)


@hypothesis.given(SMALL, ITEMS)
def test_each_row_sums_to_the_total_and_the_estimate_is_the_minimum(shape: Shape, items: list[str]) -> None:
    sketch, truth = counted(shape, items), Counter(items)
    for number, row in enumerate(sketch.rows):
        expected = [0] * shape.width
        for item, count in truth.items():
            expected[positions(item, shape)[number]] += count
        assert row.tolist() == expected
    for item in truth:
        assert sketch.estimate(item) == min(
            row[at] for row, at in zip(sketch.rows, positions(item, shape), strict=True)
        )


@hypothesis.given(SMALL, ITEMS)
def test_never_undercounts_and_conservative_update_is_no_worse(shape: Shape, items: list[str]) -> None:
    plain, conservative = counted(shape, items), counted(shape, items, conservative=True)
    for item, count in Counter(items).items():
        assert count <= conservative.estimate(item) <= plain.estimate(item)


@hypothesis.given(SMALL, ITEMS, st.randoms(use_true_random=False))
def test_order_does_not_matter(shape: Shape, items: list[str], rng: object) -> None:
    shuffled = list(items)
    rng.shuffle(shuffled)
    assert counted(shape, items).rows == counted(shape, shuffled).rows


@pytest.mark.parametrize("shape", [Shape(64, 1), Shape(64, 2), Shape(256, 2), Shape(256, 4)])
def test_error_is_within_the_papers_bound(shape: Shape) -> None:
    sketch = CountMin(shape)
    items = [f"item {number}" for number in range(4_000)]
    for number, item in enumerate(items):
        for _ in range(1 + number % 7):
            sketch.add(item)
    assert sketch.error_bound == pytest.approx(math.e * sketch.total / shape.width)
    beyond = sum(sketch.estimate(item) - (1 + number % 7) > sketch.error_bound for number, item in enumerate(items))
    assert beyond <= len(items) * math.exp(-shape.depth)


def test_rows_are_independent() -> None:
    """Items that collide in one row are no more likely to collide in another."""
    shape, items = Shape(64, 2), [f"item {number}" for number in range(1_000)]
    cells = [positions(item, shape) for item in items]
    pairs = [(one, other) for at, one in enumerate(cells) for other in cells[:at] if one[0] == other[0]]
    both = sum(one[1] == other[1] for one, other in pairs)
    expected = len(pairs) / shape.width
    assert abs(both - expected) < 4 * math.sqrt(expected)


def test_fill_is_the_share_of_nonzero_cells() -> None:
    assert CountMin(Shape(10, 2)).fill == 0
    assert counted(Shape(10, 2), ["one", "one"]).fill == 0.1
