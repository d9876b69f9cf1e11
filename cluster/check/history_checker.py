"""Checks a complete history for linearizability, with one `KeyChecker` per key.

For example, if a read of key "x" returned a stale value, the result has a violation for "x" that names that read.

Work is counted in search *steps* rather than in time, so the result is the same on every machine. Some keys need a long
depth-first search. The checkers therefore run round-robin, a few steps at a time, so that one such key cannot hide an
obvious violation on another key.
"""

from collections import Counter, deque
from collections.abc import Callable, Sequence

import msgspec

from cluster.check.models import Value, normalize_values
from cluster.check.operations import Operation, Operations, Position
from cluster.check.register.initial_values import UNSTATED, infer_initial_values, normalize_initial_value
from cluster.check.register.key_checker import KeyChecker
from cluster.check.register.key_search import KeyResult
from cluster.check.register.mixed_spellings import reject_mixed_spellings
from cluster.check.register.refusals import UnexplainedRefusal, find_unexplained_refusals
from cluster.check.register.search import SearchLimitExceeded
from cluster.check.violation import OK, UNKNOWN, VIOLATED
from cluster.check.workloads.result import Reason
from cluster.telemetry.verdict import Finding, FindingKind, Verdict, decide

LINEARIZABLE = "linearizable"
NOT_LINEARIZABLE = "not-linearizable"
INVALID = "invalid"  # the verdict of a strict check that found no violation, but has warnings
SLICE_STEPS = 500  # the steps that one key gets before the next key is advanced
# The default limit on the steps of all depth-first searches together. It bounds time and memory: a step takes about 20
# microseconds, and at most 300 bytes.
STEPS_MAX = 200_000
# Even a search that never backtracks needs this many steps per operation, so they are added to the step limit.
_FREE_STEPS_PER_OPERATION = 2

Progress = Callable[[int, int], None]  # receives the operations checked and the search steps taken so far


class KeyViolation(msgspec.Struct, frozen=True):
    """A violation on one key.

    Attributes:
        place: Where the key's history stops being linearizable. If a limit was reached, this is approximate.
        operation: The operation that completed at that position.
        grows: Whether the key's operations include appends.
        starts: The values that the key may have had initially. The violation holds for each of them.
        evidence: If `operation` is a wrongly refused compare-and-set, the operation that proves that the key held
            its expected value. See `cluster.check.register.refusals`.
    """

    key: str
    place: Position
    operation: Operation
    grows: bool
    starts: tuple[Value, ...] = (None,)
    evidence: Operation | None = None


class HistoryResult(msgspec.Struct, frozen=True):
    """The result of checking a history.

    Attributes:
        findings: The violations, at most one per key, earliest first.
        undecided: The reason for each key whose result is unknown.
        first_values: The keys that are linearizable only if they already had a value when the history
            began, each with the values that would fit.
        unexplained_refusals: Those that a conflict may have caused. Keys with a violation are left out.
        never_succeeded: The operation types that never succeeded, each with its number of completions.
        reason: Why the history cannot pass even if every key is linearizable.
        is_strict: Whether `unexplained_refusals` make the history invalid.
    """

    findings: tuple[KeyViolation, ...]
    undecided: dict[str, str]
    steps: int
    first_values: dict[str, tuple[Value, ...]] = {}
    unexplained_refusals: tuple[UnexplainedRefusal, ...] = ()
    never_succeeded: dict[str, int] = {}
    reason: Reason | None = None
    is_strict: bool = False

    def list_findings(self) -> list[Finding]:
        findings = [Finding(FindingKind.VIOLATED, violation.key) for violation in self.findings]
        findings += [Finding(FindingKind.UNEXPLAINED, text) for text in self.undecided.values()]
        if self.unexplained_refusals and self.is_strict:
            findings.append(Finding(FindingKind.VIOLATED, "unexplained-refusal"))
        if self.reason:
            findings.append(self.reason.finding)
        return findings

    @property
    def verdict(self) -> str:
        """Is "linearizable", "not-linearizable", "unknown" (also if vacuous) or, for a strict check, "invalid"."""
        kind = decide(self.list_findings()).kind
        if kind is Verdict.VIOLATION:
            return NOT_LINEARIZABLE if self.findings else INVALID
        return LINEARIZABLE if kind is Verdict.PASS else UNKNOWN


def check_history(
    operations: Operations,
    steps_max: int = STEPS_MAX,
    initial: Value = None,
    on_progress: Progress | None = None,
) -> HistoryResult:
    """Check every key of a history for linearizability.

    Args:
        steps_max: The limit on the steps of all depth-first searches together. A small allowance per operation is
            added. Keys that are undecided at the limit are reported as unknown.
        initial: The initial value of every key as text in EDN. None means that the keys start absent. With `UNSTATED`,
            the possible initial values are inferred from the history.

    Raises:
        Malformed: A value has the wrong type for its operation, or the history spells one key or value in two ways,
            such as 1 and "1".
    """
    reject_mixed_spellings(operations.by_key)
    checkers = [
        _build_key_checker(key, key_operations, operations.model, None if key in operations.emptied else initial)
        for key, key_operations in operations.by_key.items()
    ]
    _run_round_robin(checkers, steps_max, on_progress)
    violations: list[KeyViolation] = []
    undecided: dict[str, str] = {}
    required_initial_values: dict[str, tuple[Value, ...]] = {}
    refusals: list[UnexplainedRefusal] = []
    for checker in checkers:
        result = checker.result
        assert result is not None
        if result.verdict == VIOLATED and not checker.inference_error:
            violations.append(_build_violation(checker, result))
            continue
        key_refusals = find_unexplained_refusals(checker.operations)
        if violation := find_wrong_refusal(key_refusals):
            violations.append(violation)
            continue
        refusals += key_refusals
        if result.verdict == VIOLATED:
            undecided[checker.key] = checker.inference_error  # an untried initial value may explain the history
        elif result.verdict == UNKNOWN:
            undecided[checker.key] = result.unknown_reason
        elif result.verdict == OK and checker.initial_values[0] not in result.valid_initial_values:
            required_initial_values[checker.key] = result.valid_initial_values
    violations.sort(key=lambda violation: violation.place)
    undecided |= {
        key: f"linearizable only if the initial value was {' or '.join(value or 'nil' for value in values)}"
        for key, values in required_initial_values.items()
    }
    refusals.sort(key=lambda refusal: refusal.cas.completed_at)
    never_succeeded = _count_never_succeeded(operations) if operations.completed else {}
    reason = None if operations.completed else Reason.NO_SUCCESS
    steps = sum(checker.steps for checker in checkers)
    return HistoryResult(
        tuple(violations), undecided, steps, required_initial_values, tuple(refusals), never_succeeded, reason
    )


def find_wrong_refusal(refusals: Sequence[UnexplainedRefusal]) -> KeyViolation | None:
    """Return the violation of the first of one key's refusals that no conflict can have caused."""
    for cas, evidence, is_alone in refusals:
        if is_alone:
            return KeyViolation(cas.key, cas.completed_at, cas, grows=False, evidence=evidence)
    return None


def _count_never_succeeded(operations: Operations) -> dict[str, int]:
    """Count the completions of each operation type that has no success.

    Such a history is still linearizable. The caller decides whether it is untested, as in Jepsen's `stats` checker.
    """
    keys = operations.by_key.values()
    unsuccessful = Counter(o.name for key in keys for o in key if o.outcome in ("fail", "info"))
    return {
        name: count
        for name, count in unsuccessful.items()
        if not any(o.name == name and o.outcome == "ok" for key in keys for o in key)
    }


def _build_key_checker(key: str, operations: Sequence[Operation], model: str, initial: Value) -> KeyChecker:
    """Create the checker of one key, with the stated initial value or else the inferred candidates."""
    normalize_values(operations, model)
    if initial != UNSTATED:
        return KeyChecker(key, operations, (normalize_initial_value(initial, operations, model),))
    try:
        return KeyChecker(key, operations, infer_initial_values(operations))
    except SearchLimitExceeded as limit_error:
        return KeyChecker(key, operations, inference_error=str(limit_error))


def _run_round_robin(checkers: list[KeyChecker], steps_max: int, on_progress: Progress | None = None) -> None:
    """Advance the checkers in turn until each has a result.

    Depth-first searches are given up at the step limit, or once any key has a violation.
    """
    waiting = deque(checker for checker in checkers if checker.result is None)
    operations_checked = sum(checker.operations_checked for checker in checkers if checker.result is not None)
    search_steps = 0
    limit = steps_max + _FREE_STEPS_PER_OPERATION * sum(len(checker.operations) for checker in checkers)
    has_violation = False
    while waiting:
        checker = waiting.popleft()
        if checker.search_started and has_violation:
            checker.give_up("search stopped after a violation was found on another key")
            continue
        steps_before = checker.steps
        checked_before = checker.operations_checked
        checker.advance(SLICE_STEPS)
        if checker.uses_search:
            search_steps += checker.steps - steps_before
        operations_checked += checker.operations_checked - checked_before
        if on_progress is not None:
            on_progress(operations_checked, search_steps)
        if checker.result is None and checker.uses_search and search_steps >= limit:
            checker.give_up(f"search limit of {steps_max} steps reached")
        if checker.result is None:
            waiting.append(checker)
        elif checker.result.verdict == VIOLATED:
            has_violation = True


def _build_violation(checker: KeyChecker, result: KeyResult) -> KeyViolation:
    position = result.violation_position
    culprit = next(o for o in checker.operations if o.effective_by == position)
    return KeyViolation(checker.key, position, culprit, checker.has_appends, checker.initial_values)
