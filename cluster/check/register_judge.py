"""The judge that works while clients go on, over one register whose whole history is known by now.

Law 1: a register that may have begun with one of several values is as many registers, heard side by side. Two whose explanations have
become the same stay the same: they go on as one, so that first values cost nothing once a write has covered them.
Law 2: what need not have had an effect (it failed, or nobody knows) matters only until its value is seen for the last time. What is seen
by nobody is not heard at all, and the rest is forgotten in time, so that a long history costs no more for each operation than a short one.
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

# Nothing waits for a client that may still answer: all answers are known.
_BOUNDS_OF_FINISHED_HISTORY = Bounds(lost_read_us=NEVER, waiting=1_000, thrifty=True)
_TURN_STEPS = 10_000


class RegisterJudge:
    """`hear(steps)` until `state` is no longer "": "ok", "violated" (nothing explains the history up to `place`) or "unknown" (then no
    explanation that was kept got past `place`, if that is above 0).

    `explaining`: those of `starts` from which all is explained that was heard.
    """

    def __init__(self, operations: Sequence[Operation], starts: Sequence[State] = (None,)) -> None:
        key = operations[0].key if operations else ""
        self._runs = [_Run((start,), KeyHistory(key, _BOUNDS_OF_FINISHED_HISTORY, start)) for start in starts]
        last = _last_observed_at(operations)
        # Only what has a bearing: a read without a result says nothing.
        self._invocations = [
            o for o in operations if o.outcome == "ok" or (o.f != "read" and last.get(o.value, -1) > o.begun)
        ]
        self._irrelevant_after: dict[int, list[int]] = {}  # place -> operations that matter no longer after it
        for o in self._invocations:
            if o.outcome in ("", "info"):
                self._irrelevant_after.setdefault(max(last[o.value], -1 if o.told == NEVER else o.told), []).append(
                    o.number
                )
        self._returns = sorted((o for o in self._invocations if o.outcome), key=lambda o: o.told)
        self._steps_of_dropped_runs = 0  # taken by runs that have left
        self.begun = self.returned = 0  # so many operations have
        self.state = ""
        self.place = -1

    @property
    def steps(self) -> int:
        return self._steps_of_dropped_runs + sum(run.history.effort.steps for run in self._runs)

    @property
    def explaining(self) -> tuple[State, ...]:
        return tuple(start for run in self._runs for start in run.starts)

    def hear(self, steps: int) -> None:
        """Go on for so many steps, or records of the history."""
        limit = self.steps + steps
        if len(self._runs) == 1:
            steps = self._hear_one(steps)
        for _ in range(steps):
            if self.returned == len(self._returns):
                self._finish()  # what began after the last return constrains nothing
            else:
                self._judge_next_record()
            if self.state or self.steps >= limit:
                return

    def judge_all(self) -> None:
        while not self.state:
            self.hear(_TURN_STEPS)

    def _hear_one(self, steps: int) -> int:
        """As `_judge_next_record`, so many times, for the one history that nearly always is left; returns how many are still to come."""
        history = self._runs[0].history
        begins = self._invocations
        returns = self._returns
        open_ = history.open
        effort = history.effort
        begun = self.begun
        returned = self.returned
        limit = effort.steps + steps
        while steps and returned < len(returns) and effort.steps < limit:
            steps -= 1
            operation = returns[returned]
            if begun < len(begins) and begins[begun].begun < operation.told:
                history.take("invoke", _operation_for_live_judge(begins[begun]))
                begun += 1
                continue
            returned += 1
            history.take(operation.outcome, open_[operation.number])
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

    def _judge_next_record(self) -> None:
        """Hear the next record."""
        operation = self._returns[self.returned]
        if self.begun < len(self._invocations) and self._invocations[self.begun].begun < operation.told:
            operation = self._invocations[self.begun]
            self.begun += 1
            for run in self._runs:
                run.history.take("invoke", _operation_for_live_judge(operation))
        else:
            self.returned += 1
            for run in self._runs:
                run.history.take(operation.outcome, run.history.open[operation.number])
            if operation.told in self._irrelevant_after:
                self._forget_operations(self._irrelevant_after.pop(operation.told))
        if len(self._runs) > 1:
            self._drop_refuted_runs()
            self._merge_equal_runs()
        elif self._runs[0].history.state != OK:
            self._drop_refuted_runs()

    def _forget_operations(self, numbers: list[int]) -> None:
        """Law 2."""
        for run in self._runs:
            for number in numbers:
                run.history.forget(number)

    def _finish(self) -> None:
        for run in self._runs:
            run.history.advance(0, final=True)
        self._drop_refuted_runs()
        self.state = self.state or OK

    def _drop_refuted_runs(self) -> None:
        """Let go what has no explanation any more; the last of them says up to where there was one."""
        if any(run.history.state == UNKNOWN for run in self._runs):
            self.state, self.place = UNKNOWN, max(run.history.violated_us for run in self._runs)
            return
        for run in self._runs:
            if run.history.state == VIOLATED:
                self.place = max(self.place, run.history.violated_us)
                self._steps_of_dropped_runs += run.history.effort.steps
        self._runs = [run for run in self._runs if run.history.state == OK]
        if not self._runs:
            self.state = VIOLATED

    def _merge_equal_runs(self) -> None:
        """Law 1."""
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
    """One history for all of `starts`."""

    starts: tuple[State, ...]
    history: KeyHistory


def _last_observed_at(operations: Sequence[Operation]) -> dict[State, int]:
    """Value -> the place of the last return that saw it. What a swap met that need not have been matters as long as what it left."""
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
    growing = True
    while growing:
        growing = False
        for o in swaps:
            left = last.get(o.value, -1)
            if left > o.begun and last.get(o.expect, -1) < left:
                last[o.expect], growing = left, True
    return last


def _operation_for_live_judge(operation: Operation) -> Op:
    """For the live judge, whose clock is the place in the history and whose processes are the operations."""
    op = Op(operation.f, operation.number, operation.node, operation.begun, operation.value, operation.expect)
    op.outcome = operation.outcome
    op.returned_us = operation.told
    return op
