"""Duplicate, missing and unexpected effects are counted separately."""

import hypothesis
import hypothesis.strategies as st

from cluster.check.once import exactly_once, repeats

KEYS = st.sampled_from("abcdef")


@hypothesis.given(st.sets(KEYS), st.lists(KEYS))
def test_every_effect_is_accounted_for(wanted: set[str], effects: list[str]) -> None:
    count = exactly_once(sorted(wanted), effects)
    assert len(effects) == len(wanted) - len(count.missing) + len(count.unexpected) + sum(count.extra.values())
    assert not set(count.missing) & set(effects)
    assert not set(count.unexpected) & wanted


def test_example_counts() -> None:
    count = exactly_once(["a", "b"], ["a", "a", "a", "z"])
    assert (count.extra, count.missing, count.unexpected) == ({"a": 2}, ("b",), ("z",))


def test_duplicates_follow_the_first_occurrence() -> None:
    effects = [("a", 1), ("b", 2), ("a", 3), ("a", 4)]
    assert list(repeats(effects, lambda effect: effect[0])) == [(("a", 1), ("a", 3)), (("a", 1), ("a", 4))]


@hypothesis.given(st.lists(st.tuples(KEYS, st.integers())))
def test_listed_duplicates_match_the_count(effects: list[tuple[str, int]]) -> None:
    extra = exactly_once([], (key for key, _ in effects)).extra
    assert len(list(repeats(effects, lambda effect: effect[0]))) == sum(extra.values())
