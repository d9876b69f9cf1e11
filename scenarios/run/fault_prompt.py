"""Asks the user before each planned fault of an incident run, if `RunOptions.is_manual` is set.

For example, just before the run would pause the worker w1, it freezes and asks whether to inject this fault. Any of
these answers continues the run:
- "as it happened" (`AS_PLANNED`) injects the fault.
- "nothing" (`NO_FAULT`) skips the fault. This is also the answer if the freeze ends without one.
- A fault command, such as "kill w1", injects that fault instead.
"""

import asyncio
from collections.abc import Callable
from typing import NamedTuple

from scenarios.faults.steps import FaultStep
from scenarios.faults.timeline import Timeline
from scenarios.run.freeze import RunFreezer
from scenarios.run.processes import Processes
from scenarios.watch.messages import AS_PLANNED, NO_FAULT

# Commands that inject no fault, and so leave the question open. An example is "resume w1", which ends a pause.
_NON_ANSWER_VERBS = ("set", "type", "heal", "resume")


class _DueFault(NamedTuple):
    step: FaultStep
    waiting_process: str  # the process that has stopped at the point in its code that triggers the fault, or ""


class _RollingFault(NamedTuple):
    """Identifies a fault that affects several processes in turn (`Fault.in_turn`). The user is asked about it once."""

    fault_type: str
    trigger: str
    reason: str

    @classmethod
    def from_step(cls, step: FaultStep) -> _RollingFault:
        return cls(step.fault.do, step.fault.on, step.fault.reason)


class _Decision(NamedTuple):
    target: str  # the process that the user was asked about
    is_approved: bool


class FaultPrompt:
    """Opens a question when faults are due, and applies the answer to `timeline`, the run's fault scheduler.

    Args:
        execute: Executes a command line, and returns the response text.
        record_phase: Records a phase change: `record_phase(phase, **fields)`.
        on_answered: Called whenever a question closes.
        predefined_answers: Answers to use in order, without freezing the run. None asks the user.
    """

    def __init__(
        self,
        timeline: Timeline,
        freezer: RunFreezer,
        processes: Processes,
        execute: Callable[[str], str],
        record_phase: Callable[..., None],
        on_answered: Callable[[], None],
        predefined_answers: tuple[str, ...] | None = None,
    ) -> None:
        self._timeline = timeline
        self._freezer = freezer
        self._processes = processes
        self._execute = execute
        self._record_phase = record_phase
        self._on_answered = on_answered
        self._predefined_answers = None if predefined_answers is None else iter(predefined_answers)
        self._decisions: dict[_RollingFault, _Decision] = {}
        self._due: list[_DueFault] = []  # the faults of the open question

    @property
    def has_open_question(self) -> bool:
        return bool(self._due)

    def ask(self, steps: tuple[FaultStep, ...], waiting_process: str = "") -> None:
        """Open a question about faults that are due, or add them to the open one.

        `waiting_process` is the process, if any, that stops itself at the point in its code that triggers these faults.
        """
        is_new_question = not self._due
        earlier = self._decisions.get(_RollingFault.from_step(steps[0]))
        if earlier is not None and not waiting_process and earlier.target != steps[0].fault.target:
            self._apply_decision([_DueFault(step, "") for step in steps], is_approved=earlier.is_approved)
            return
        self._due += [_DueFault(step, waiting_process) for step in steps]
        if waiting_process:
            self._processes.expect_self_stop(waiting_process)
        if self._predefined_answers is not None:
            if is_new_question:
                asyncio.get_running_loop().call_soon(self.handle_command, next(self._predefined_answers, NO_FAULT))
            return
        if is_new_question:
            self._freezer.freeze_for_question(dismiss=lambda: self.handle_command(NO_FAULT))
        pending_faults = [
            {"do": step.fault.do, "target": step.fault.target, "ms": step.duration_ms, "why": step.fault.reason}
            for step, _ in self._due
        ]
        self._record_phase("stands", asks=pending_faults)

    def handle_command(self, text: str) -> str:
        """Handle a command while a question is open, and return the response text.

        An answer continues the run. If the command raises `UsageError`, the question stays open.
        """
        is_approved = text == AS_PLANNED
        for step, _ in self._due:
            self._decisions[_RollingFault.from_step(step)] = _Decision(step.fault.target, is_approved)
        response = text if text in (AS_PLANNED, NO_FAULT) else self._execute(text)
        if text.split(" ", 1)[0] in _NON_ANSWER_VERBS:
            return response
        self._apply_decision(self._due, is_approved=is_approved)
        self._due = []
        self._on_answered()
        self._freezer.unfreeze_after_answer(lambda: self._record_phase("goes on", answer=text))
        return response

    def _apply_decision(self, faults: list[_DueFault], *, is_approved: bool) -> None:
        if not is_approved:
            self._timeline.skip_steps(step for step, _ in faults)
            return
        for step, waiting_process in faults:
            self._timeline.approve(step, waiting_process)
            self._timeline.log.log_approval(step)
