"""A brute-force reference for transactional consistency, and a generator of small histories.

The reference builds no graph. It tries every outcome of the indefinite transactions and every commit order, executes
the transactions, and compares the reads.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import combinations, count, permutations
from random import Random
from typing import Any

from cluster.check.workloads.history import Operation
from tests.cluster.check.workloads.notation import Call, build_history, sample_outcome, sample_span

State = dict[str, list[int]]  # every value written to each key, in order


def is_consistent(operations: Sequence[Operation], model: str, has_lists: bool) -> bool:
    acknowledged = [operation for operation in operations if operation.outcome == "ok"]
    if model == "read-uncommitted":
        is_order = _is_uncommitted_list_order if has_lists else _is_uncommitted_register_order
        return any(is_order(order, operations) for order in permutations(acknowledged))
    indefinite = [operation for operation in operations if operation.outcome == "info"]
    return any(
        _can_finish([], [{}], [*acknowledged, *committed], model, has_lists)
        for size in range(len(indefinite) + 1)
        for committed in combinations(indefinite, size)
    )


def _steps(operation: Operation) -> Any:
    return operation.result if operation.outcome == "ok" else [step for step in operation.value if step[0] != "r"]


def _writes(operation: Operation, key: str) -> list[int]:
    return [value for name, written, value in operation.value if name != "r" and written == key]


def _reads(operation: Operation) -> Iterator[tuple[str, Any, list[int]]]:
    """Yield the key and result of each read, and the transaction's earlier writes to that key."""
    own: State = {}
    for name, key, value in _steps(operation):
        if name == "r":
            yield key, value, own.get(key, [])
        else:
            own[key] = [*own.get(key, []), value]


def _apply(state: State, steps: Any) -> State:
    after = dict(state)
    for name, key, value in steps:
        if name != "r":
            after[key] = [*after.get(key, []), value]
    return after


def _view(values: list[int], has_lists: bool) -> Any:
    if not values:
        return None
    return values if has_lists else values[-1]


def _must_precede(first: Operation, second: Operation, model: str) -> bool:
    if "session" in model:
        return first.process == second.process and first.completed_at < second.invoked_at
    return model.startswith(("strict", "strong")) and first.completed_at < second.invoked_at


def _can_finish(done: list[Operation], states: list[State], rest: list[Operation], model: str, has_lists: bool) -> bool:
    for operation in rest:
        others = [other for other in rest if other is not operation]
        if any(_must_precede(other, operation, model) for other in others):
            continue
        after = _apply(states[-1], operation.value)
        if _can_commit(operation, done, states, model, has_lists) and _can_finish(
            [*done, operation], [*states, after], others, model, has_lists
        ):
            return True
    return not rest


def _can_commit(operation: Operation, done: list[Operation], states: list[State], model: str, has_lists: bool) -> bool:
    if model == "read-committed":
        return all(
            any(_view(state.get(key, []) + own, has_lists) == value for state in (states[-1:] if own else states))
            for key, value, own in _reads(operation)
        )
    written = [key for name, key, _ in operation.value if name != "r"]
    return any(
        all(_view(states[snapshot].get(key, []) + own, has_lists) == value for key, value, own in _reads(operation))
        and not any(_writes(hidden, key) for hidden in done[snapshot:] for key in written)
        and not any(_must_precede(hidden, operation, model) for hidden in done[snapshot:])
        for snapshot in (range(len(states)) if "snapshot" in model else [len(done)])
    )


def _is_uncommitted_list_order(order: Sequence[Operation], operations: Sequence[Operation]) -> bool:
    """Reads may show any prefix of one log per key, in which the acknowledged transactions append in `order`."""
    reads = [(reader, key, value or [], own) for reader in order for key, value, own in _reads(reader)]
    for reader, key, value, own in reads:
        log = max((other for _, same, other, _ in reads if same == key), key=len)
        serial = [element for operation in order for element in _writes(operation, key)]
        indefinite = [_writes(operation, key) for operation in operations if operation.outcome == "info"]
        attempted = [element for operation in operations for element in _writes(operation, key)]
        if value != log[: len(value)] or len(set(log)) < len(log) or not set(log) <= set(attempted):
            return False
        for sequence in (serial, *indefinite):
            present = [element for element in log if element in sequence]
            if present != sequence[: len(present)]:
                return False
        if [element for element in value if element not in _writes(reader, key)] + own != value:
            return False
    return True


def _is_uncommitted_register_order(order: Sequence[Operation], operations: Sequence[Operation]) -> bool:
    """Reads may show any write, but a transaction that overwrites a committed version comes after its writer."""
    for position, reader in enumerate(order):
        for key, value, own in _reads(reader):
            foreign = [written for other in operations if other is not reader for written in _writes(other, key)]
            if value not in (own[-1:] or [None, *foreign]):
                return False
            if _writes(reader, key) and any(_writes(later, key)[-1:] == [value] for later in order[position + 1 :]):
                return False
    return True


def generate_transactions(rng: Random, has_lists: bool) -> list[Operation]:
    """Run up to six transactions on a store that sometimes returns stale, future or corrupted values."""
    values = count(1)
    keys = "xyz"[: rng.randint(1, 3)]
    write = "append" if has_lists else "w"
    requests = [
        [["r", key, None] if rng.random() < 0.55 else [write, key, next(values)] for key in rng.choices(keys, k=length)]
        for length in rng.choices((1, 2, 3, 4), (2, 4, 2, 1), k=rng.randint(2, 6))
    ]
    outcomes = [sample_outcome(rng) for _ in requests]
    states: list[State] = [{}]
    for request, outcome in zip(requests, outcomes, strict=True):
        is_applied = rng.random() < {"ok": 0.97, "info": 0.6, "fail": 0.2}[outcome]
        states.append(_apply(states[-1], request if is_applied else []))
    if rng.random() < 0.25:  # one key applies its writes in another order
        shuffled: State = {}
        for state, request in zip(states[1:], rng.sample(requests, len(requests)), strict=True):
            shuffled = _apply(shuffled, request)
            state["x"] = shuffled.get("x", [])

    calls = []
    busy_until = [-100.0] * 3
    for number, request in enumerate(requests):
        result = _execute(rng, request, states, number, has_lists)
        span = sample_span(rng, number)
        process = rng.choice([process for process, end in enumerate(busy_until) if end < span[0]] or [10 + number])
        if process < len(busy_until):
            busy_until[process] = span[1]
        calls.append(Call("txn", request, result, outcomes[number], process, span))
    return build_history(calls)


def _execute(rng: Random, request: Any, states: list[State], number: int, has_lists: bool) -> Any:
    snapshot = states[rng.randint(0, number) if rng.random() < 0.4 else number]
    result = []
    for index, (name, key, value) in enumerate(request):
        state = rng.choice(states) if rng.random() < 0.08 else snapshot
        seen = list(_apply(state, request[:index]).get(key, []))
        if seen and rng.random() < 0.04:
            seen = rng.choice([seen[:-1], seen[1:], seen[::-1], seen + seen[:1], [*seen, 99]])
        result.append([name, key, _view(seen, has_lists) if name == "r" else value])
    return result
