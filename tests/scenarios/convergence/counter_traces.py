"""Random traces for three counter replicas that add, take, transfer rights and merge each other's states.

States may arrive late, twice, out of order or never. The same trace can drive correct and buggy counters.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import permutations
from typing import Any

import hypothesis.strategies as st
import msgspec

REPLICAS = ("ann", "bob", "cid")
OLD = 3  # a merge step with this count delivers an earlier state instead of the current one


class Step(msgspec.Struct, frozen=True):
    """One action by replica `who`: "add", "take", "give" rights to the other replica, or "hear" (merge) its state."""

    who: str
    other: str
    do: str
    count: int


def _plays(
    replicas: tuple[str, ...], doings: tuple[str, ...], most: int, steps: tuple[int, int]
) -> st.SearchStrategy[list[Step]]:
    one = st.tuples(st.sampled_from(list(permutations(replicas, 2))), st.sampled_from(doings), st.integers(1, most))
    return st.lists(one.map(lambda drawn: Step(*drawn[0], *drawn[1:])), min_size=steps[0], max_size=steps[1])


TRACES = _plays(REPLICAS, ("add", "take", "give", "hear"), 4, (0, 20))
TWO_REPLICA_TRACES = _plays(
    REPLICAS[:2], ("take", "give", "hear"), 1, (8, 12)
)  # a small state space finds bugs quickly


def states(first: Any, play: list[Step]) -> Iterator[Any]:
    """Return every state that any replica reaches during the trace."""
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
    """Return the merge of all states."""
    whole = found[0]
    for state in found[1:]:
        whole = whole.merge(state)
    return whole


def violated_properties(found: list[Any]) -> set[str]:
    """Return the merge properties that the trace's states violate."""
    laws = set()
    triples = list(zip(found, found[::-1], found[len(found) // 2 :] + found[: len(found) // 2], strict=True))
    if any(a.merge(b) != b.merge(a) for a, b, _ in triples):
        laws.add("commutative")
    if any(a.merge(b).merge(c) != a.merge(b.merge(c)) for a, b, c in triples):
        laws.add("associative")
    if any(a.merge(a) != a or a.merge(b).merge(b) != a.merge(b) for a, b, _ in triples):
        laws.add("idempotent")
    return laws
