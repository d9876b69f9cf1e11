"""A brute-force reference for transactional consistency, and a generator of small histories.

The reference builds no graph. It tries every outcome of the indefinite transactions and every commit order, executes
the transactions, and compares the reads.
"""

from collections.abc import Iterator, Sequence
from itertools import combinations, count, permutations
from random import Random
from typing import Any, NamedTuple

from cluster.check.workloads.history import Operation
from tests.cluster.check.workloads.notation import Call, build_history, sample_outcome, sample_span

State = dict[str, list[int]]  # every value written to each key, in order


class Rules(NamedTuple):
    """What a model requires, stated without the checker's table."""

    reads: str  # what a read may see: "uncommitted", "committed", "snapshot" or "latest"
    is_atomic: bool = False  # a key changes between a transaction's reads only by its own writes, which it sees
    has_cursors: bool = False  # no two transactions read the same value of a key and then write the key
    sees_whole: str = ""  # "all": each read includes the writers that any read saw; "earlier": that an earlier one saw


RULES = {
    "read-uncommitted": Rules("uncommitted"),
    "read-committed": Rules("committed"),
    "cursor-stability": Rules("committed", has_cursors=True),
    "monotonic-atomic-view": Rules("committed", sees_whole="earlier"),
    "read-atomic": Rules("committed", is_atomic=True, sees_whole="all"),
    "update-atomic": Rules("committed", is_atomic=True, has_cursors=True, sees_whole="all"),
    "repeatable-read": Rules("latest", has_cursors=True),
    "snapshot-isolation": Rules("snapshot", is_atomic=True),
    "serializable": Rules("latest", is_atomic=True),
}
ORDERED = ("read-uncommitted", "read-committed", "snapshot-isolation", "serializable")
RULES |= {f"{prefix}-{name}": RULES[name] for name in ORDERED for prefix in ("strong", "strong-session")}


def is_consistent(operations: Sequence[Operation], model: str, has_lists: bool) -> bool:
    rules = RULES[model]
    acknowledged = [operation for operation in operations if operation.outcome == "ok"]
    if rules.is_atomic and not all(_is_atomic(operation, has_lists) for operation in acknowledged):
        return False
    if rules.has_cursors and any(_updates(one) & _updates(other) for one, other in combinations(acknowledged, 2)):
        return False
    if rules.reads == "uncommitted":
        return _is_read_uncommitted(operations, model, has_lists)
    indefinite = [operation for operation in operations if operation.outcome == "info"]
    return any(
        _can_finish([], [{}], [*acknowledged, *committed], model, has_lists)
        for size in range(len(indefinite) + 1)
        for committed in combinations(indefinite, size)
    )


def _is_atomic(operation: Operation, has_lists: bool) -> bool:
    first_seen: dict[str, Any] = {}
    for key, value, own in _reads(operation):
        if has_lists:
            foreign = [element for element in value or [] if element not in own]
            expected = _view(first_seen.setdefault(key, foreign) + own, has_lists)
        else:
            expected = own[-1] if own else first_seen.setdefault(key, value)
        if value != expected:
            return False
    return True


def _updates(operation: Operation) -> set[tuple[str, str]]:
    """Return the key and result of each read that is followed by a write to the key."""
    return {(key, repr(value)) for key, value, own in _reads(operation) if own != _writes(operation, key)}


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
    return model.startswith("strong") and first.completed_at < second.invoked_at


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
    def can_read(key: str, value: Any, own: list[int], visible: list[State]) -> bool:
        """A read may miss its transaction's writes. Only `_is_atomic` forbids that."""
        views = [state.get(key, []) for state in (states if own and not has_lists else visible)]
        views += [states[-1].get(key, []) + own[:count] for count in range(1, len(own) + 1)]
        return any(_view(view, has_lists) == value for view in views)

    if RULES[model].sees_whole and not _sees_whole(operation, done, RULES[model].sees_whole, has_lists):
        return False
    if RULES[model].reads != "snapshot":
        visible = states if RULES[model].reads == "committed" else states[-1:]
        return all(can_read(*read, visible) for read in _reads(operation))
    written = [key for name, key, _ in operation.value if name != "r"]
    return any(
        all(can_read(*read, [states[snapshot]]) for read in _reads(operation))
        and not any(_writes(hidden, key) for hidden in done[snapshot:] for key in written)
        and not any(_must_precede(hidden, operation, model) for hidden in done[snapshot:])
        for snapshot in range(len(states))
    )


def _sees_whole(operation: Operation, done: list[Operation], scope: str, has_lists: bool) -> bool:
    """No read returns an older version than that of a writer which the transaction saw."""
    sources = []  # each key that was read, and the index of its writer in `done`
    for key, value, own in _reads(operation):
        if has_lists or not own:
            foreign = [each for each in (value or [] if has_lists else [value]) if each not in own]
            indexes = [index for index, each in enumerate(done) if foreign and foreign[-1] in _writes(each, key)]
            sources.append((key, max(indexes, default=-1)))
    return not any(
        seen > source and _writes(done[seen], key)
        for position, (key, source) in enumerate(sources)
        for _, seen in (sources if scope == "all" else sources[:position])
    )


def _is_read_uncommitted(operations: Sequence[Operation], model: str, has_lists: bool) -> bool:
    """Reads may show any writes, but the transactions must write all keys in one order."""
    writers = {(key, value): each for each in operations for name, key, value in each.value if name != "r"}
    reads = [(key, value) for each in operations for key, value, _ in _reads(each) if value is not None]
    lists = [(key, value if has_lists else [value]) for key, value in reads]
    if any(len(set(read)) < len(read) or any((key, value) not in writers for value in read) for key, read in lists):
        return False
    logs = {key: max((read for same, read in lists if same == key), key=len) for key, _ in lists if has_lists}
    has_forks = has_lists and any(read != logs[key][: len(read)] for key, read in lists)
    in_logs = [writers[key, value] for key, log in logs.items() for value in log]
    ordered = [each for each in operations if each.outcome == "ok" or (each.outcome == "info" and each in in_logs)]
    return any(
        _follows_logs(order, logs, has_forks) if has_lists else _follows_overwrites(order)
        for order in permutations(ordered)
        if not any(_must_precede(later, earlier, model) for earlier, later in combinations(order, 2))
    )


def _follows_logs(order: Sequence[Operation], logs: State, has_forks: bool) -> bool:
    """Each key's longest list is in `order`. Unless lists have forked, the appends that it lacks come later."""
    for key, log in logs.items():
        positions = {value: index for index, each in enumerate(order) for value in _writes(each, key)}
        seen = [positions[value] for value in log if value in positions]
        unseen = [] if has_forks else sorted(index for value, index in positions.items() if value not in log)
        if seen + unseen != sorted(seen + unseen):
            return False
    return True


def _follows_overwrites(order: Sequence[Operation]) -> bool:
    """A transaction that reads a committed version and then overwrites it comes after its writer."""
    return not any(
        not own and _writes(reader, key) and _writes(later, key)[-1:] == [value]
        for reader, later in combinations(order, 2)
        for key, value, own in _reads(reader)
    )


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
