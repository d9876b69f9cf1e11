"""Property tests of text operations: transform, compose and normal form."""

from itertools import product

import pytest
from hypothesis import given
from hypothesis import strategies as st

from scenarios.incidents.convergence.ot_divergence.operation import (
    NO_OP,
    apply,
    compose,
    map_position,
    normalize,
    transform,
)

pytestmark = pytest.mark.exhaustive

texts = st.text("abcdefgh", max_size=8)


@st.composite
def operations(draw, text: str):
    """Generate an arbitrary operation on a text."""
    left, parts = len(text), []
    for _ in range(draw(st.integers(0, 4))):
        kept, deleted = draw(st.integers(0, left)), draw(st.integers(0, left))
        parts += [kept, draw(st.text("XYZ", max_size=2)), -min(deleted, left - kept)]
        left -= kept + min(deleted, left - kept)
    return normalize(parts)


@st.composite
def concurrent(draw):
    """Generate a text and two concurrent operations on it."""
    text = draw(texts)
    return text, draw(operations(text)), draw(operations(text))


@st.composite
def consecutive(draw):
    """Generate a text and two consecutive operations on it."""
    text = draw(texts)
    operation = draw(operations(text))
    return text, operation, draw(operations(apply(text, operation)))


def apply_in_both_orders(text: str, one, other, *, first: bool = True, second: bool = False) -> tuple[str, str]:
    """Return the texts from both application orders. `first` and `second` are each operation's tie-break flag."""
    by_one = apply(apply(text, one), transform(other, one, wins_ties=second))
    by_other = apply(apply(text, other), transform(one, other, wins_ties=first))
    return by_one, by_other


@given(concurrent())
def test_transform_satisfies_tp1(example) -> None:
    one_way, other_way = apply_in_both_orders(*example)
    assert one_way == other_way


@pytest.mark.parametrize("goes_first", [True, False])
def test_inconsistent_tie_break_diverges(goes_first: bool) -> None:
    assert len({*apply_in_both_orders("ab", (1, "X"), (1, "Y"), first=goes_first, second=goes_first)}) == 2
    # different positions need no tie-break
    assert len({*apply_in_both_orders("ab", (1, "X"), (2, "Y"), first=goes_first, second=goes_first)}) == 1


@given(consecutive())
def test_compose_equals_sequential_application(example) -> None:
    text, operation, then = example
    assert apply(text, compose(operation, then)) == apply(apply(text, operation), then)


@given(consecutive())
def test_normal_form_is_unique(example) -> None:
    _text, operation, then = example
    for one in (operation, compose(operation, then), transform(operation, operation, wins_ties=True)):
        assert normalize(one) == one
        assert 0 not in one
        assert "" not in one
    assert compose(operation, NO_OP) == compose(NO_OP, operation) == operation


@pytest.mark.parametrize(
    ("parts", "expected"),
    [
        ((3, 0, "", 2), ()),
        ((1, 2, "a", "b", -1, -2, 5), (3, "ab", -3)),
        ((-1, "a", -1, "b"), ("ab", -2)),
        ((-2, 1, "x"), (-2, 1, "x")),
    ],
)
def test_normal_form_examples(parts, expected) -> None:
    assert normalize(parts) == expected


@given(consecutive(), st.integers(0, 8))
def test_position_moves_with_the_surrounding_text(example, position: int) -> None:
    text, operation, _ = example
    position = min(position, len(text))
    mark = normalize((position, "|"))
    assert apply(apply(text, mark), transform(operation, mark, wins_ties=False)).index("|") == map_position(
        position, operation
    )


def test_parts_beyond_the_end_are_clipped() -> None:
    assert apply("ab", (5, "X", -3)) == "abX"


def test_plain_insertions_and_deletions_have_tp1_and_not_tp2() -> None:
    """For three concurrent edits of "abc", TP2 requires the third to be independent of the other two's order."""

    def edits(letter: str):
        return [*(normalize((at, letter)) for at in range(4)), *(normalize((at, -1)) for at in range(3))]

    def third(x, y, z):
        after_x = transform(transform(z, x, wins_ties=False), transform(y, x, wins_ties=False), wins_ties=False)
        after_y = transform(transform(z, y, wins_ties=False), transform(x, y, wins_ties=True), wins_ties=False)
        return after_x, after_y

    assert all(len({*apply_in_both_orders("abc", x, y)}) == 1 for x, y in product(edits("X"), edits("Y")))
    tp2_violations = [
        (x, y, z) for x, y, z in product(edits("X"), edits("Y"), edits("Z")) if len({*third(x, y, z)}) == 2
    ]
    assert len(tp2_violations) == 6
    assert ((1, "X"), (-1,), ("Z",)) in tp2_violations
