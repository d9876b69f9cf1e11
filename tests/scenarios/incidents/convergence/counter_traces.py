"""Random traces for three counter replicas that add, take, transfer rights and merge each other's states.

States may arrive late, twice, out of order or never. The same trace can drive correct and buggy counters.
"""

from collections.abc import Iterator
from itertools import permutations
from typing import Any

import hypothesis.strategies as st
import msgspec

REPLICAS = ("ann", "bob", "cid")
STALE_MERGE_COUNT = 3  # a merge step with this count delivers an earlier state instead of the current one


class Step(msgspec.Struct, frozen=True):
    """One action by replica `actor`: "add", "take", "give" rights to the other replica, or "merge" its state."""

    actor: str
    other: str
    action: str
    count: int


def _trace_strategy(
    replicas: tuple[str, ...], actions: tuple[str, ...], max_count: int, steps: tuple[int, int]
) -> st.SearchStrategy[list[Step]]:
    step_fields = st.tuples(
        st.sampled_from(list(permutations(replicas, 2))), st.sampled_from(actions), st.integers(1, max_count)
    )
    return st.lists(step_fields.map(lambda fields: Step(*fields[0], *fields[1:])), min_size=steps[0], max_size=steps[1])


TRACES = _trace_strategy(REPLICAS, ("add", "take", "give", "merge"), 4, (0, 20))
TWO_REPLICA_TRACES = _trace_strategy(
    REPLICAS[:2], ("take", "give", "merge"), 1, (8, 12)
)  # a small state space finds bugs quickly


def states(initial: Any, trace: list[Step]) -> Iterator[Any]:
    """Return every state that any replica reaches during the trace."""
    earlier_states = [initial]
    replicas = dict.fromkeys(REPLICAS, initial)
    yield initial
    for number, step in enumerate(trace):
        received = (
            replicas[step.other]
            if step.count < STALE_MERGE_COUNT
            else earlier_states[number * step.count % len(earlier_states)]
        )
        replicas[step.actor] = _apply_step(replicas[step.actor], step, received)
        earlier_states.append(replicas[step.actor])
        yield replicas[step.actor]


def _apply_step(counter: Any, step: Step, received: Any) -> Any:
    match step.action:
        case "add":
            return counter.increment(step.actor, step.count)
        case "take":
            return counter.decrement(step.actor, step.count) or counter
        case "give" if hasattr(counter, "transfer_rights"):
            return counter.transfer_rights(step.actor, step.other, step.count) or counter
        case "merge":
            return counter.merge(received)
    return counter


def merged(all_states: list[Any]) -> Any:
    """Return the merge of all states."""
    merged_state = all_states[0]
    for state in all_states[1:]:
        merged_state = merged_state.merge(state)
    return merged_state


def violated_properties(all_states: list[Any]) -> set[str]:
    """Return the merge properties that the trace's states violate."""
    violated = set()
    triples = list(
        zip(
            all_states,
            all_states[::-1],
            all_states[len(all_states) // 2 :] + all_states[: len(all_states) // 2],
            strict=True,
        )
    )
    if any(a.merge(b) != b.merge(a) for a, b, _ in triples):
        violated.add("commutative")
    if any(a.merge(b).merge(c) != a.merge(b.merge(c)) for a, b, c in triples):
        violated.add("associative")
    if any(a.merge(a) != a or a.merge(b).merge(b) != a.merge(b) for a, b, _ in triples):
        violated.add("idempotent")
    return violated
