"""Freezes and resumes a whole incident run, so that the user can inspect it or choose its faults.

A freeze stops the run's processes together with its clock. No lease, timeout or delay elapses, and the records exclude
the frozen time. A freeze is not a pause: a pause is a fault that stops one process while the rest of the run continues.

The user, called the *operator* here, can freeze the run with the command `FREEZE` and continue it with `RESUME`. (Each
command that is written in capitals here is a constant that holds the command's text.)

A *manual run* also freezes whenever a fault from the incident spec is due. For example, just before it would pause the
worker w1, the run freezes and opens a *question*: should this fault be injected? Any of these answers resumes the run:
- `AS_PLANNED` injects the fault, as an unattended run would.
- `NO_FAULT` skips the fault.
- A fault command, such as `kill w1`, injects that fault instead.

Invariants:
- A freeze is not recorded as a pause, and a paused process stays stopped when a freeze ends.
- A freeze ends by itself after `ANSWER_TIMEOUT_S`. Both that and `RESUME` answer an open question with `NO_FAULT`.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable

import msgspec

from cluster.clock.lab_clock import REAL_TIME_SPEED, LabClockWriter
from cluster.clock.monotonic import now_us
from cluster.workload.run_clock import install_clock
from scenarios.faults.log import FaultStep
from scenarios.faults.timeline import Timeline
from scenarios.run.processes import Processes
from scenarios.run.servers import Servers
from scenarios.watch.messages import AS_PLANNED, FREEZE, NO_FAULT, RESUME

ANSWER_TIMEOUT_S = 600.0
# Commands that do not count as an answer. The command "resume" is not `RESUME`: it ends the pause of one process.
_COMMANDS_KEEPING_QUESTION_OPEN = ("set", "type", "heal", "resume")


class FreezeOptions(msgspec.Struct, frozen=True):
    """Options for a run that can be frozen.

    Attributes:
        clock: The path of the file through which the processes share the run's clock (`cluster.clock.lab_clock`).
        answers: Predefined answers to the questions, in order, so that the run need not freeze. None asks the operator.
        is_manual: Whether each fault from the spec opens a question. If false, only `FREEZE` freezes the run.
    """

    clock: str
    answers: tuple[str, ...] | None = None
    is_manual: bool = True


class RunFreezer:
    """The freeze state of a run, and the open question of a manual run.

    Args:
        options: None for a run that cannot be frozen.
        timeline: Schedules the run's faults. In a manual run, it calls `prompt_operator` when one is due.
        execute: Executes an operator's command line.
        record_phase: Records a phase change: `record_phase(phase, **fields)`.
    """

    def __init__(
        self,
        options: FreezeOptions | None,
        timeline: Timeline,
        processes: Processes,
        servers: Servers,
        execute: Callable[[str], str],
        record_phase: Callable[..., None],
    ) -> None:
        self.clock = options.clock if options is not None else ""
        self._clock_writer = LabClockWriter(self.clock)
        self._asks_operator = options is not None and options.is_manual
        self._freeze_requested = False  # an operator requested the freeze, as opposed to a question
        self._answers = list(options.answers) if options is not None and options.answers is not None else None
        self._timeline = timeline
        self._processes = processes
        self._servers = servers
        self._execute = execute
        self._record_phase = record_phase
        # A fault that moves from one process to the next is decided once: identity -> (target, whether it is injected).
        self._series_decisions: dict[tuple[str, str, str], tuple[str, bool]] = {}
        self._steps: list[
            tuple[FaultStep, str]
        ] = []  # the open question: each step and the process stopped at it, or ""
        self._frozen_since_ns = 0  # machine time at which the freeze began; 0 while running
        self._tasks: asyncio.TaskGroup
        self._servers_stopped = asyncio.Event()  # set once the servers have frozen their own timers
        self._answer_timeout: asyncio.TimerHandle | None = None

    def begin(self, tasks: asyncio.TaskGroup) -> None:
        """Install the run's clock and, in a manual run, enable the questions. Call this before any process starts."""
        if not self.clock:
            return
        self._tasks = tasks
        install_clock(self._clock_writer)
        self._processes.use_clock(self._clock_writer)
        if self._asks_operator:
            self._timeline.prompt_operator = self.prompt_operator

    def frozen_ns(self) -> int:
        """Return how long the current freeze has lasted, or 0."""
        return time.monotonic_ns() - self._frozen_since_ns if self._frozen_since_ns else 0

    @property
    def has_open_question(self) -> bool:
        """Whether a question is open."""
        return bool(self._steps)

    def prompt_operator(self, steps: tuple[FaultStep, ...], process: str = "") -> None:
        """Open a question about faults that are due. If a question is already open, add them to it.

        Args:
            steps: The due faults, as the timeline has scheduled them.
            process: The process that triggered these faults and stops itself to wait for the answer, or "".
        """
        first = not self._steps
        # A fault with `in_turn` in the spec affects several processes in sequence, with one step for each. The operator
        # is asked only about the first step, and the answer also applies to the others.
        decided = self._series_decisions.get(_in_turn_series_key(steps[0]))
        if decided is not None and not process and decided[0] != steps[0].fault.target:
            self._approve_or_skip(steps, decided[1])
            return
        self._steps += [(step, process) for step in steps]
        if process:
            self._processes.expect_self_stop(process)  # it has reached the failpoint that triggers these steps
        if self._answers is not None:
            if first:
                asyncio.get_running_loop().call_soon(self._use_predefined_answer)
            return
        if first:
            self._freeze()
        pending_faults = [
            {"do": step.fault.do, "target": step.fault.target, "ms": step.duration_ms, "why": step.fault.reason}
            for step, _ in self._steps
        ]
        self._record_phase("stands", asks=pending_faults)

    def handles_command(self, text: str) -> bool:
        """Return whether the caller must pass this command to the method `answer` instead of executing it."""
        return self.has_open_question or text in (FREEZE, RESUME)

    def _set_frozen(self, *, frozen: bool) -> str:
        """Freeze or resume the run on an operator's request, and return the response text."""
        self._freeze_requested = frozen
        if frozen and not self._frozen_since_ns:
            self._freeze()
        elif not frozen and self.has_open_question:
            self.answer(NO_FAULT)
        elif not frozen and self._frozen_since_ns and self._answer_timeout is not None:
            self._answer_timeout.cancel()
            self._answer_timeout = None
            self._tasks.create_task(self._resume_on_request())
        return "run frozen" if frozen else "run resumed"

    async def _resume_on_request(self) -> None:
        await self._resume()
        if self._freeze_requested:  # another freeze was requested during the resume
            self._freeze()

    def _freeze(self) -> None:
        self._frozen_since_ns = time.monotonic_ns()
        self._clock_writer.set_speed(0, now_us())  # stop the clock before any process
        states = self._timeline.processes.states.items()
        self._processes.freeze(
            [name for name, state in states if state == "up" and name not in self._servers.running_during_freeze]
        )
        self._servers_stopped.clear()
        self._tasks.create_task(self._freeze_servers())
        self._answer_timeout = asyncio.get_running_loop().call_later(ANSWER_TIMEOUT_S, self._handle_answer_timeout)

    def _handle_answer_timeout(self) -> None:
        self._set_frozen(frozen=False)

    async def _freeze_servers(self) -> None:
        await self._servers.freeze()
        self._servers_stopped.set()

    def _use_predefined_answer(self) -> None:
        assert self._answers is not None
        # Once the predefined answers are used up, all remaining faults are skipped.
        self.answer(self._answers.pop(0) if self._answers else NO_FAULT)

    def answer(self, text: str) -> str:
        """Execute `FREEZE`, `RESUME`, or any command while a question is open. Return the text for the operator.

        If the command answers the open question, the run resumes. If it raises `UsageError`, the question stays open.
        """
        if text in (FREEZE, RESUME):  # these need no open question
            return self._set_frozen(frozen=text == FREEZE)
        response = text
        for step, _ in self._steps:
            self._series_decisions[_in_turn_series_key(step)] = (step.fault.target, text == AS_PLANNED)
        if text == AS_PLANNED:
            for step, process in self._steps:
                self._approve_or_skip((step,), True, process)
        else:
            response = self._execute(text) if text != NO_FAULT else text
            if text.split(" ", 1)[0] in _COMMANDS_KEEPING_QUESTION_OPEN:
                return response
            self._approve_or_skip(tuple(step for step, _ in self._steps), False)
        self._steps = []
        if self._answer_timeout is not None:
            self._answer_timeout.cancel()
        self._tasks.create_task(self._resume_after_answer(text))
        return response

    def _approve_or_skip(self, steps: tuple[FaultStep, ...], inject: bool, process: str = "") -> None:
        """Let the timeline inject the faults in `steps` if `inject` is true, and skip them otherwise."""
        if not inject:
            self._timeline.skip_steps(steps)
            return
        for step in steps:
            self._timeline.approve(step, process)
            self._timeline.log.log_approval(step)

    async def _resume_after_answer(self, text: str) -> None:
        await self._resume(lambda: self._record_phase("goes on", answer=text))

    async def _resume(self, before_processes_resume: Callable[[], None] = lambda: None) -> None:
        """Resume the servers, the clock and the processes."""
        await self._processes.wait_until_frozen()
        if self._frozen_since_ns:
            await self._servers_stopped.wait()
            await self._servers.resume()
            self._frozen_since_ns = 0
            self._clock_writer.set_speed(REAL_TIME_SPEED, now_us())
        before_processes_resume()
        self._processes.resume(self._timeline.processes.pending_pauses)


def _in_turn_series_key(step: FaultStep) -> tuple[str, str, str]:
    """Return a key that is shared by the steps of a fault that affects several processes in turn."""
    return (step.fault.do, step.fault.on, step.fault.reason)
