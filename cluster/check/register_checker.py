"""Runs the online algorithm (`linearizability`) over the complete history of one register.

Each candidate initial value gets its own run. Runs are merged once their configurations are equal, so the candidates
cost nothing after the first write.

A failed or indeterminate mutation matters only until its value is last observed. It is dropped at that point, or
skipped if it is never observed, so the cost per operation does not grow with the length of the history.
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
_BOUNDS_OF_FINISHED_HISTORY = Bounds(lost_read_us=NEVER, waiting=1_000, thrifty=True)
_SLICE_STEPS = 10_000


class RegisterChecker:
    """The resumable check of one register. Call `advance` until `state` is set.

    Attributes:
        state: "" while undecided, then "ok", "violated" or "unknown".
        place: If violated, the position that ends the non-linearizable prefix. If unknown and positive, the position
            that no retained configuration passed.
        explaining: The initial values from which the history checked so far is linearizable.
    """

    def __init__(self, operations: Sequence[Operation], starts: Sequence[State] = (None,)) -> None:
        key = operations[0].key if operations else ""
        self._runs = [_Run((start,), KeyHistory(key, _BOUNDS_OF_FINISHED_HISTORY, start)) for start in starts]
        last = _last_observed_at(operations)
        # Keep the successful operations, and the other mutations whose value is observed later.
        self._invocations = [
            o for o in operations if o.outcome == "ok" or (o.f != "read" and last.get(o.value, -1) > o.begun)
        ]
        self._irrelevant_after: dict[int, list[int]] = {}  # position -> operations to drop after it
        for o in self._invocations:
            if o.outcome in ("", "info"):
                last_relevant = max(last[o.value], -1 if o.told == NEVER else o.told)
                self._irrelevant_after.setdefault(last_relevant, []).append(o.number)
        self._returns = sorted((o for o in self._invocations if o.outcome), key=lambda o: o.told)
        self._steps_of_dropped_runs = 0
        self.begun = self.returned = 0  # invocations and completions processed
        self.state = ""
        self.place = -1

    @property
    def steps(self) -> int:
        return self._steps_of_dropped_runs + sum(run.history.effort.steps for run in self._runs)

    @property
    def explaining(self) -> tuple[State, ...]:
        return tuple(start for run in self._runs for start in run.starts)

    def advance(self, steps: int) -> None:
        """Continue for about `steps` search steps or history records, whichever comes first."""
        limit = self.steps + steps
        if len(self._runs) == 1:
            steps = self._advance_single_run(steps)
        for _ in range(steps):
            if self.returned == len(self._returns):
                self._finish()  # operations invoked after the last completion constrain nothing
            else:
                self._check_next_record()
            if self.state or self.steps >= limit:
                return

    def run_to_completion(self) -> None:
        while not self.state:
            self.advance(_SLICE_STEPS)

    def _advance_single_run(self, steps: int) -> int:
        """Fast path for the usual case of one run. Return the unused steps if the history is exhausted, else 0."""
        history = self._runs[0].history
        begins = self._invocations
        returns = self._returns
        pending = history.open
        effort = history.effort
        begun = self.begun
        returned = self.returned
        limit = effort.steps + steps
        while steps and returned < len(returns) and effort.steps < limit:
            steps -= 1
            operation = returns[returned]
            if begun < len(begins) and begins[begun].begun < operation.told:
                history.check_event("invoke", _to_register_op(begins[begun]))
                begun += 1
                continue
            returned += 1
            history.check_event(operation.outcome, pending[operation.number])
            if operation.told in self._irrelevant_after:
                self._forget_operations(self._irrelevant_after.pop(operation.told))
            if history.state != OK:
                self.begun = begun
                self.returned = returned
                self._drop_refuted_runs()
                return 0
        self.begun = begun
        self.returned = returned
        return steps if returned == len(returns) else 0

    def _check_next_record(self) -> None:
        operation = self._returns[self.returned]
        if self.begun < len(self._invocations) and self._invocations[self.begun].begun < operation.told:
            operation = self._invocations[self.begun]
            self.begun += 1
            for run in self._runs:
                run.history.check_event("invoke", _to_register_op(operation))
        else:
            self.returned += 1
            for run in self._runs:
                run.history.check_event(operation.outcome, run.history.open[operation.number])
            if operation.told in self._irrelevant_after:
                self._forget_operations(self._irrelevant_after.pop(operation.told))
        if len(self._runs) > 1:
            self._drop_refuted_runs()
            self._merge_equal_runs()
        elif self._runs[0].history.state != OK:
            self._drop_refuted_runs()

    def _forget_operations(self, numbers: list[int]) -> None:
        for run in self._runs:
            for number in numbers:
                run.history.forget(number)

    def _finish(self) -> None:
        for run in self._runs:
            run.history.advance(0, final=True)
        self._drop_refuted_runs()
        self.state = self.state or OK

    def _drop_refuted_runs(self) -> None:
        """Drop the violated runs, recording the furthest position that any of them reached."""
        if any(run.history.state == UNKNOWN for run in self._runs):
            self.state = UNKNOWN
            self.place = max(run.history.violated_us for run in self._runs)
            return
        for run in self._runs:
            if run.history.state == VIOLATED:
                self.place = max(self.place, run.history.violated_us)
                self._steps_of_dropped_runs += run.history.effort.steps
        self._runs = [run for run in self._runs if run.history.state == OK]
        if not self._runs:
            self.state = VIOLATED

    def _merge_equal_runs(self) -> None:
        """Merge runs with equal configurations, which cannot diverge again."""
        kept: list[_Run] = []
        for run in self._runs:
            same = next((n for n, other in enumerate(kept) if other.history.has_same_future(run.history)), None)
            if same is None:
                kept.append(run)
            else:
                kept[same] = _Run((*kept[same].starts, *run.starts), kept[same].history)
                kept[same].history.space.partial |= run.history.space.partial
                self._steps_of_dropped_runs += run.history.effort.steps
        self._runs = kept


class _Run(NamedTuple):
    """The checker state shared by the initial values in `starts`."""

    starts: tuple[State, ...]
    history: KeyHistory


def _last_observed_at(operations: Sequence[Operation]) -> dict[State, int]:
    """Map each value to the position of its last observation.

    The expected value of a CAS that did not succeed stays relevant for as long as its new value does.
    """
    last: dict[State, int] = {}
    swaps: list[Operation] = []
    for o in operations:
        if o.f != "write":
            if o.outcome == "ok":
                value = o.value if o.f == "read" else o.expect
                if last.get(value, -1) < o.told:
                    last[value] = o.told
            elif o.f == "cas":
                swaps.append(o)
    changed = True
    while changed:
        changed = False
        for o in swaps:
            left = last.get(o.value, -1)
            if left > o.begun and last.get(o.expect, -1) < left:
                last[o.expect] = left
                changed = True
    return last


def _to_register_op(operation: Operation) -> Op:
    """Convert an operation for the online checker, using positions as times and the operation number as process."""
    op = Op(operation.f, operation.number, operation.node, operation.begun, operation.value, operation.expect)
    op.outcome = operation.outcome
    op.returned_us = operation.told
    return op
