"""Checks the linearizability of one register's finished history, by replaying it through an `IncrementalChecker`.

The register's initial value may be unknown: a history that starts with a read of 5 is valid only if the register
already held 5. Each possible initial value is therefore a *candidate* with its own `IncrementalChecker`. A candidate
that finds a violation is dropped, and the history is non-linearizable only if no candidate remains.

An `IncrementalChecker` bounds its work, so the verdict is "unknown" in two cases:
- The checker gave up.
- The checker discarded some possible linearizations and then found a violation. Such a violation is only *suspected*,
  because a discarded linearization may have been valid.
"""

from collections.abc import Sequence
from typing import NamedTuple

from cluster.check.models import Value
from cluster.check.operations import NEVER, Operation
from cluster.check.register.bounds import Bounds
from cluster.check.register.incremental_checker import IncrementalChecker
from cluster.check.register.register_operations import RegisterOp
from cluster.check.violation import OK, UNKNOWN, VIOLATED

# All completions are known, so no read times out.
_BOUNDS_OF_FINISHED_HISTORY = Bounds(read_timeout_us=NEVER, buffered_records_max=1_000, approximate=True)
# The budget that `run_to_completion` passes to each call of `advance`.
_SLICE_STEPS = 10_000


class RegisterChecker:
    """The resumable check of one register. Call `advance` until `verdict` is set.

    Attributes:
        verdict: "ok", "violated" or "unknown", or None while undecided.
        violation_position: If the verdict is "violated", where the history stops being linearizable.
        suspected_position: If the verdict is "unknown", the position of the suspected violation, if there is one.
        valid_initial_values: The initial values from which the history checked so far is linearizable.
    """

    def __init__(self, operations: Sequence[Operation], initial_values: Sequence[Value] = (None,)) -> None:
        key = operations[0].key if operations else ""
        self._candidates = [
            _Candidate((value,), IncrementalChecker(key, _BOUNDS_OF_FINISHED_HISTORY, value))
            for value in initial_values
        ]
        last = _find_last_observations(operations)
        # Keep the successful operations, and the other mutations whose value is observed later.
        self._invocations = [
            o for o in operations if o.outcome == "ok" or (o.f != "read" and last.get(o.value, -1) > o.invoked_at)
        ]
        self._irrelevant_after: dict[int, list[int]] = {}  # position -> operations to drop after it
        # A mutation with an unknown outcome matters only until its value is observed for the last time. Dropping it
        # there keeps the cost per operation independent of the length of the history.
        for o in self._invocations:
            if o.outcome in ("", "info"):
                last_relevant = max(last[o.value], -1 if o.completed_at == NEVER else o.completed_at)
                self._irrelevant_after.setdefault(last_relevant, []).append(o.number)
        self._completions = sorted((o for o in self._invocations if o.outcome), key=lambda o: o.completed_at)
        self._steps_of_dropped_candidates = 0
        self.invocations_checked = self.completions_checked = 0
        self.verdict: str | None = None
        self.violation_position = -1
        self.suspected_position: int | None = None

    @property
    def steps(self) -> int:
        """The work done so far for all candidates. One step is roughly one partial linearization examined."""
        return self._steps_of_dropped_candidates + sum(
            candidate.checker.step_counter.steps for candidate in self._candidates
        )

    @property
    def valid_initial_values(self) -> tuple[Value, ...]:
        return tuple(value for candidate in self._candidates for value in candidate.initial_values)

    def advance(self, budget: int) -> None:
        """Continue until `budget` more records are replayed or `steps` has grown by `budget`, whichever is first."""
        limit = self.steps + budget
        records_left = budget
        if len(self._candidates) == 1:
            records_left -= self._replay_for_single_candidate(budget)
            if self.verdict or self.completions_checked < len(self._completions):
                return
        for _ in range(records_left):
            if self.completions_checked == len(self._completions):
                self._finish()  # operations invoked after the last completion constrain nothing
            else:
                self._replay_next_record()
            if self.verdict or self.steps >= limit:
                return

    def run_to_completion(self) -> None:
        while not self.verdict:
            self.advance(_SLICE_STEPS)

    def _replay_for_single_candidate(self, budget: int) -> int:
        """Run the fast path of `advance`, for when one candidate remains. Return the number of records replayed."""
        checker = self._candidates[0].checker
        invocations = self._invocations
        completions = self._completions
        pending = checker.pending
        step_counter = checker.step_counter
        invoked_count = self.invocations_checked
        completed_count = self.completions_checked
        limit = step_counter.steps + budget
        replayed = 0
        while replayed < budget and completed_count < len(completions) and step_counter.steps < limit:
            replayed += 1
            operation = completions[completed_count]
            if invoked_count < len(invocations) and invocations[invoked_count].invoked_at < operation.completed_at:
                checker.replay_record("invoke", _to_register_op(invocations[invoked_count]))
                invoked_count += 1
            else:
                completed_count += 1
                checker.replay_record(operation.outcome, pending[operation.number])
                if operation.completed_at in self._irrelevant_after:
                    self._drop_operations(self._irrelevant_after.pop(operation.completed_at))
            if checker.verdict != OK:  # an invocation can also make the checker give up, by filling its buffer
                self._drop_refuted_candidates()
                break
        self.invocations_checked = invoked_count
        self.completions_checked = completed_count
        return replayed

    def _replay_next_record(self) -> None:
        operation = self._completions[self.completions_checked]
        if (
            self.invocations_checked < len(self._invocations)
            and self._invocations[self.invocations_checked].invoked_at < operation.completed_at
        ):
            operation = self._invocations[self.invocations_checked]
            self.invocations_checked += 1
            for candidate in self._candidates:
                candidate.checker.replay_record("invoke", _to_register_op(operation))
        else:
            self.completions_checked += 1
            for candidate in self._candidates:
                candidate.checker.replay_record(operation.outcome, candidate.checker.pending[operation.number])
            if operation.completed_at in self._irrelevant_after:
                self._drop_operations(self._irrelevant_after.pop(operation.completed_at))
        if len(self._candidates) > 1:
            self._drop_refuted_candidates()
            self._merge_equivalent_candidates()
        elif self._candidates[0].checker.verdict != OK:
            self._drop_refuted_candidates()

    def _drop_operations(self, numbers: list[int]) -> None:
        """Drop operations with an unknown outcome that can no longer affect the verdict."""
        for candidate in self._candidates:
            for number in numbers:
                candidate.checker.drop_operation(number)

    def _finish(self) -> None:
        """Set the verdict after the last completion."""
        for candidate in self._candidates:
            candidate.checker.finish()
        self._drop_refuted_candidates()
        self.verdict = self.verdict or OK

    def _drop_refuted_candidates(self) -> None:
        """Drop the candidates that found a violation. Set the verdict if none remains, or if one has given up."""
        if any(candidate.checker.verdict == UNKNOWN for candidate in self._candidates):
            self.verdict = UNKNOWN
            self.suspected_position = max(candidate.checker.rejected_at_us for candidate in self._candidates) or None
            return
        for candidate in self._candidates:
            if candidate.checker.verdict == VIOLATED:
                self.violation_position = max(self.violation_position, candidate.checker.rejected_at_us)
                self._steps_of_dropped_candidates += candidate.checker.step_counter.steps
        self._candidates = [candidate for candidate in self._candidates if candidate.checker.verdict == OK]
        if not self._candidates:
            self.verdict = VIOLATED

    def _merge_equivalent_candidates(self) -> None:
        """Merge the candidates whose checkers have become equivalent, because they cannot differ again."""
        # This makes additional initial values cost nothing after the first write.
        kept: list[_Candidate] = []
        for candidate in self._candidates:
            same = next((n for n, other in enumerate(kept) if other.checker.is_equivalent(candidate.checker)), None)
            if same is None:
                kept.append(candidate)
            else:
                kept[same] = _Candidate((*kept[same].initial_values, *candidate.initial_values), kept[same].checker)
                kept[same].checker.tracker.is_incomplete |= candidate.checker.tracker.is_incomplete
                self._steps_of_dropped_candidates += candidate.checker.step_counter.steps
        self._candidates = kept


class _Candidate(NamedTuple):
    """A checker and the initial value that it assumes, or several values after a merge."""

    initial_values: tuple[Value, ...]
    checker: IncrementalChecker


def _find_last_observations(operations: Sequence[Operation]) -> dict[Value, int]:
    """Map each value to the last position at which an operation may depend on the register having held it."""
    last: dict[Value, int] = {}
    cas_candidates: list[Operation] = []
    for o in operations:
        if o.f != "write":
            if o.outcome == "ok":
                value = o.value if o.f == "read" else o.expect
                if last.get(value, -1) < o.completed_at:
                    last[value] = o.completed_at
            elif o.f == "cas":
                cas_candidates.append(o)
    changed = True
    # A CAS that failed or has an unknown outcome may still explain an observation of its new value. Its expected value
    # therefore counts as observed for as long as its new value does.
    while changed:
        changed = False
        for o in cas_candidates:
            left = last.get(o.value, -1)
            if left > o.invoked_at and last.get(o.expect, -1) < left:
                last[o.expect] = left
                changed = True
    return last


def _to_register_op(operation: Operation) -> RegisterOp:
    """Convert an operation to the input format of `IncrementalChecker`."""
    # Positions in the history serve as timestamps. The operation's number serves as its process ID.
    op = RegisterOp(
        operation.f, operation.number, operation.node, operation.invoked_at, operation.value, operation.expect
    )
    op.outcome = operation.outcome
    op.returned_us = operation.completed_at
    return op
