"""Computes the values that annotate a witness.

For the witness "write 1, write 2, read 1", it finds what the key held before "write 1", and that the read could only
have returned 2.

The parameter `recent_history` has all of the key's operations from shortly before the witness up to the violation.
To keep the search fast, only a slice of it, an `Excerpt`, is checked.

To find what a read could have returned, the module lists the *candidates*: the values that the key might have held at
the time. It substitutes each for the read's result. A candidate is *possible* if the excerpt is then linearizable.
"""

from collections.abc import Iterable, Iterator, Sequence
from copy import copy

from cluster.check.history_checker import KeyViolation
from cluster.check.models import Value, observed_value
from cluster.check.operations import Operation, history_prefix
from cluster.check.register.excerpt import BudgetedChecker, Excerpt, build_excerpt
from cluster.check.register.search import SearchLimitExceeded

POSSIBLE_VALUES_MAX = 8
# How many operations an excerpt includes before the read or CAS that is being tested.
_SURROUNDING_OPERATIONS = 48


def find_value_before(
    recent_history: Sequence[Operation],
    first_index: int,
    witness_operations: Sequence[Operation],
    violation: KeyViolation,
    checker: BudgetedChecker,
) -> Value:
    """Return a value that the key could hold before the witness's first operation, `recent_history[first_index]`."""
    try:
        return _search_value_before(recent_history, first_index, witness_operations, violation, checker)
    except SearchLimitExceeded:
        return _last_successful_value(recent_history[:first_index])


def _search_value_before(
    recent_history: Sequence[Operation],
    first_index: int,
    witness_operations: Sequence[Operation],
    violation: KeyViolation,
    checker: BudgetedChecker,
) -> Value:
    """Do the work of `find_value_before`. Raise `SearchLimitExceeded` if the checker's budget runs out."""
    # Prefer a value that an operation of the witness observes.
    wanted = [observed_value(o) for o in witness_operations if o.f in ("read", "cas")]
    if first_index == 0:
        return _choose_initial_value(
            [value for value in wanted if value in violation.starts], witness_operations, violation, checker
        )
    invoked_at = recent_history[first_index].invoked_at
    # Operations that failed later had no effect, even though they were still pending at this position.
    earlier = history_prefix([o for o in recent_history[:first_index] if o.outcome != "fail"], invoked_at - 1)
    excerpt = build_excerpt(earlier, len(earlier) - _SURROUNDING_OPERATIONS, violation.starts)
    probe = copy(recent_history[first_index])
    probe.f = "read"
    probe.outcome = "ok"
    probe.effective_by = invoked_at + 1
    probe.completed_at = invoked_at + 1
    others = [value for value in _candidate_values(excerpt.operations, probe, excerpt, checker) if value not in wanted]
    values = _observable_values((*wanted, *reversed(others)), excerpt.operations, probe, excerpt, checker)
    proof = tuple(o for o in witness_operations if o.affects_linearizability)
    return next((value for value in values if not checker.is_linearizable(Excerpt(proof, (value,)))), None)


def _choose_initial_value(
    candidates: Sequence[Value],
    witness_operations: Sequence[Operation],
    violation: KeyViolation,
    checker: BudgetedChecker,
) -> Value:
    """Choose the value before a witness that begins with the key's very first operation.

    Prefer a candidate that is consistent with every operation except the one that cannot be linearized.
    """
    others = tuple(
        o for o in witness_operations if o.affects_linearizability and o.number != violation.operation.number
    )
    consistent = (value for value in candidates if checker.is_linearizable(Excerpt(others, (value,))))
    return next(consistent, candidates[0] if candidates else violation.starts[0])


def _last_successful_value(earlier: Sequence[Operation]) -> Value:
    """Return the `value` of the last successful operation in `earlier`. Skip appends, which carry only a suffix."""
    return next((o.value for o in reversed(earlier) if o.outcome == "ok" and o.f != "append"), None)


def find_possible_values(
    recent_history: Sequence[Operation], index: int, violation: KeyViolation, checker: BudgetedChecker
) -> tuple[tuple[Value, ...], bool]:
    """Return the possible values for the read or CAS `recent_history[index]`, and whether the list is incomplete.

    Raise `SearchLimitExceeded` if the checker's budget runs out.
    """
    operation = recent_history[index]
    excerpt = build_excerpt(
        history_prefix(recent_history, operation.effective_by),
        index - _SURROUNDING_OPERATIONS,
        violation.starts,
    )
    others = [o for o in excerpt.operations if o.number != operation.number]
    found = list(
        _observable_values(
            _candidate_values(others, operation, excerpt, checker), others, copy(operation), excerpt, checker
        )
    )
    is_incomplete = len(found) > POSSIBLE_VALUES_MAX or excerpt.omitted_writes > 0
    return tuple(sorted(found[-POSSIBLE_VALUES_MAX:], key=_value_sort_key)), is_incomplete


def _observable_values(
    values: Iterable[Value], others: Sequence[Operation], probe: Operation, excerpt: Excerpt, checker: BudgetedChecker
) -> Iterator[Value]:
    """Yield those of the candidate `values` that are possible for `probe`, a read or CAS.

    Each check covers `probe` and the operations `others`. `excerpt` supplies only the key's initial values.

    This modifies `probe`, so pass a copy. Raise `SearchLimitExceeded` if the budget runs out.
    """
    for value in values:
        if probe.f == "read":
            probe.value = value
        else:
            probe.expect = value
        result = checker.is_linearizable(Excerpt((*others, probe), excerpt.initial_values))
        if result is None:
            raise SearchLimitExceeded
        if result:
            yield value


def _candidate_values(
    others: Sequence[Operation], operation: Operation, excerpt: Excerpt, checker: BudgetedChecker
) -> Iterable[Value]:
    """Return the candidates: the values that the key might hold while `operation` runs."""
    if checker.has_appends:
        return checker.reachable_values(Excerpt(tuple(others), excerpt.initial_values))[0]
    mutations = [o for o in others if o.f != "read"]
    # A value is overwritten if its write completed before another mutation that completed before `operation` started.
    covered = max(
        (o.invoked_at for o in mutations if o.outcome == "ok" and o.effective_by < operation.invoked_at), default=-1
    )
    values = dict.fromkeys(o.value for o in mutations if o.effective_by > covered)
    if covered < 0:
        values |= dict.fromkeys(excerpt.initial_values or [observed_value(o) for o in others if o.f != "write"])
    return values


def _value_sort_key(value: Value) -> tuple[int, int, str]:
    """Return a sort key that orders absent first, then integers, then other values."""
    if value is None:
        return 0, 0, ""
    return (1, len(value), value) if value.isdecimal() else (2, 0, value)
