"""Checks the linearizability of one register's finished history, by replaying it through `linearizability.KeyHistory`.

The register's initial value may be unknown: a history that starts with a read of 5 is valid only if the register
already held 5. The checker therefore starts one *run* of the replay for each candidate initial value. It drops a run
that finds a violation, and reports a violation only if no run remains.

A *position* is the index of an invocation or completion in the history. An operation *observes* a value if it is a read
that returns the value, or a compare-and-set (CAS) that expects it. A *record* is one invocation or completion.
The type `State` is the register's value.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from cluster.check.bounds import Bounds
from cluster.check.linearizability import KeyHistory
from cluster.check.models import State
from cluster.check.operations import NEVER, Operation
from cluster.check.register import Op
from cluster.check.violation import OK, UNKNOWN, VIOLATED

# All completions are known, so no read times out.
_BOUNDS_OF_FINISHED_HISTORY = Bounds(read_timeout_us=NEVER, buffered_records_max=1_000, approximate=True)
# The amount of work that `run_to_completion` requests in each call of `advance`.
_SLICE_STEPS = 10_000


class RegisterChecker:
    """The resumable check of one register. Call `advance` until `state` holds a result.

    Attributes:
        state: The result: "ok", "violated" or "unknown". It is "" while the register is undecided.
        position: For "violated", the position at which the history stops being linearizable. For "unknown", the
            position of a suspected violation that could not be proven; it is not positive if there is none.
        valid_initial_values: The initial values from which the history checked so far is linearizable.
    """

    def __init__(self, operations: Sequence[Operation], initial_values: Sequence[State] = (None,)) -> None:
        key = operations[0].key if operations else ""
        self._runs = [
            _CandidateRun((start,), KeyHistory(key, _BOUNDS_OF_FINISHED_HISTORY, start)) for start in initial_values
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
        self._returns = sorted((o for o in self._invocations if o.outcome), key=lambda o: o.completed_at)
        self._steps_of_dropped_runs = 0
        self.invocations_checked = self.completions_checked = 0
        self.state = ""
        self.position = -1

    @property
    def steps(self) -> int:
        """The work done so far: the search steps that `KeyHistory` has taken in all runs."""
        return self._steps_of_dropped_runs + sum(run.history.step_counter.steps for run in self._runs)

    @property
    def valid_initial_values(self) -> tuple[State, ...]:
        return tuple(start for run in self._runs for start in run.initial_values)

    def advance(self, steps: int) -> None:
        """Continue until about `steps` more search steps have been taken, or that many records have been replayed."""
        limit = self.steps + steps
        if len(self._runs) == 1:
            steps = self._advance_single_run(steps)
        for _ in range(steps):
            if self.completions_checked == len(self._returns):
                self._finish()  # operations invoked after the last completion constrain nothing
            else:
                self._check_next_record()
            if self.state or self.steps >= limit:
                return

    def run_to_completion(self) -> None:
        while not self.state:
            self.advance(_SLICE_STEPS)

    def _advance_single_run(self, steps: int) -> int:
        """Do the work of `advance` faster, in the usual case that only one run remains.

        Return the part of `steps` that `advance` may still use, which is 0 unless the history has ended.
        """
        history = self._runs[0].history
        begins = self._invocations
        returns = self._returns
        pending = history.pending
        step_counter = history.step_counter
        invoked_count = self.invocations_checked
        completed_count = self.completions_checked
        limit = step_counter.steps + steps
        while steps and completed_count < len(returns) and step_counter.steps < limit:
            steps -= 1
            operation = returns[completed_count]
            if invoked_count < len(begins) and begins[invoked_count].invoked_at < operation.completed_at:
                history.check_event("invoke", _to_register_op(begins[invoked_count]))
                invoked_count += 1
                continue
            completed_count += 1
            history.check_event(operation.outcome, pending[operation.number])
            if operation.completed_at in self._irrelevant_after:
                self._forget_operations(self._irrelevant_after.pop(operation.completed_at))
            if history.state != OK:
                self.invocations_checked = invoked_count
                self.completions_checked = completed_count
                self._drop_refuted_runs()
                return 0
        self.invocations_checked = invoked_count
        self.completions_checked = completed_count
        return steps if completed_count == len(returns) else 0

    def _check_next_record(self) -> None:
        """Pass the next invocation or completion to every run."""
        operation = self._returns[self.completions_checked]
        if (
            self.invocations_checked < len(self._invocations)
            and self._invocations[self.invocations_checked].invoked_at < operation.completed_at
        ):
            operation = self._invocations[self.invocations_checked]
            self.invocations_checked += 1
            for run in self._runs:
                run.history.check_event("invoke", _to_register_op(operation))
        else:
            self.completions_checked += 1
            for run in self._runs:
                run.history.check_event(operation.outcome, run.history.pending[operation.number])
            if operation.completed_at in self._irrelevant_after:
                self._forget_operations(self._irrelevant_after.pop(operation.completed_at))
        if len(self._runs) > 1:
            self._drop_refuted_runs()
            self._merge_equal_runs()
        elif self._runs[0].history.state != OK:
            self._drop_refuted_runs()

    def _forget_operations(self, numbers: list[int]) -> None:
        """Remove operations with an unknown outcome from every run, once they can no longer affect the result."""
        for run in self._runs:
            for number in numbers:
                run.history.forget(number)

    def _finish(self) -> None:
        """Decide the result after the last completion."""
        for run in self._runs:
            run.history.advance(0, is_final=True)
        self._drop_refuted_runs()
        self.state = self.state or OK

    def _drop_refuted_runs(self) -> None:
        """Drop the runs that found a violation, and record the furthest position that any of them reached."""
        if any(run.history.state == UNKNOWN for run in self._runs):
            self.state = UNKNOWN
            self.position = max(run.history.violated_us for run in self._runs)
            return
        for run in self._runs:
            if run.history.state == VIOLATED:
                self.position = max(self.position, run.history.violated_us)
                self._steps_of_dropped_runs += run.history.step_counter.steps
        self._runs = [run for run in self._runs if run.history.state == OK]
        if not self._runs:
            self.state = VIOLATED

    def _merge_equal_runs(self) -> None:
        """Merge the runs whose replays have become equivalent, because they cannot differ again."""
        # This makes additional initial values cost nothing after the first write.
        kept: list[_CandidateRun] = []
        for run in self._runs:
            same = next((n for n, other in enumerate(kept) if other.history.is_equivalent(run.history)), None)
            if same is None:
                kept.append(run)
            else:
                kept[same] = _CandidateRun((*kept[same].initial_values, *run.initial_values), kept[same].history)
                kept[same].history.configurations.is_incomplete |= run.history.configurations.is_incomplete
                self._steps_of_dropped_runs += run.history.step_counter.steps
        self._runs = kept


class _CandidateRun(NamedTuple):
    """One run of the replay, and the initial values that it stands for. It has several after runs were merged."""

    initial_values: tuple[State, ...]
    history: KeyHistory


def _find_last_observations(operations: Sequence[Operation]) -> dict[State, int]:
    """Map each value to the last position at which an operation may depend on the register having held it."""
    last: dict[State, int] = {}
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


def _to_register_op(operation: Operation) -> Op:
    """Convert an operation for `KeyHistory`. Positions serve as times, and the operation's number as its process."""
    op = Op(operation.f, operation.number, operation.node, operation.invoked_at, operation.value, operation.expect)
    op.outcome = operation.outcome
    op.returned_us = operation.completed_at
    return op
