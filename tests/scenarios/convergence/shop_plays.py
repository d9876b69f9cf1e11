"""Three replicas of a counter that add, take, pass on rights, and hear of each other's states: late, twice, in any order, or never.

A play is a list of steps; the same one can be given to counters that are right, and to counters with a mistake in them.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import permutations
from typing import Any

import hypothesis.strategies as st
import msgspec

REPLICAS = ("ann", "bob", "cid")
OLD = 3  # a hearing of so many is of what was told at some time, and not of what the other one knows now


class Step(msgspec.Struct, frozen=True):
    """`who` does it: "add" or "take" so many, "give" them to the other one, or "hear" him."""

    who: str
    other: str
    do: str
    count: int


def _plays(
    replicas: tuple[str, ...], doings: tuple[str, ...], most: int, steps: tuple[int, int]
) -> st.SearchStrategy[list[Step]]:
    one = st.tuples(st.sampled_from(list(permutations(replicas, 2))), st.sampled_from(doings), st.integers(1, most))
    return st.lists(one.map(lambda drawn: Step(*drawn[0], *drawn[1:])), min_size=steps[0], max_size=steps[1])


PLAYS = _plays(REPLICAS, ("add", "take", "give", "hear"), 4, (0, 20))
DUETS = _plays(
    REPLICAS[:2], ("take", "give", "hear"), 1, (8, 12)
)  # few things can happen, so that a mistake is met soon


def states(first: Any, play: list[Step]) -> Iterator[Any]:
    """Every state that any replica comes to, each of which is told to the others."""
    told = [first]
    replicas = dict.fromkeys(REPLICAS, first)
    yield first
    for number, step in enumerate(play):
        heard = replicas[step.other] if step.count < OLD else told[number * step.count % len(told)]
        replicas[step.who] = _after(replicas[step.who], step, heard)
        told.append(replicas[step.who])
        yield replicas[step.who]


def _after(counter: Any, step: Step, heard: Any) -> Any:
    match step.do:
        case "add":
            return counter.add(step.who, step.count)
        case "take":
            return counter.take(step.who, step.count) or counter
        case "give" if hasattr(counter, "transfer"):
            return counter.transfer(step.who, step.other, step.count) or counter
        case "hear":
            return counter.merge(heard)
    return counter


def merged(found: list[Any]) -> Any:
    """What whoever has heard of everything knows."""
    whole = found[0]
    for state in found[1:]:
        whole = whole.merge(state)
    return whole


def broken_laws(found: list[Any]) -> set[str]:
    """Of a merge, by the states of a play."""
    laws = set()
    triples = list(zip(found, found[::-1], found[len(found) // 2 :] + found[: len(found) // 2], strict=True))
    if any(a.merge(b) != b.merge(a) for a, b, _ in triples):
        laws.add("commutative")
    if any(a.merge(b).merge(c) != a.merge(b.merge(c)) for a, b, c in triples):
        laws.add("associative")
    if any(a.merge(a) != a or a.merge(b).merge(b) != a.merge(b) for a, b, _ in triples):
        laws.add("idempotent")
    return laws
