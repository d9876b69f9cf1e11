"""A run that can stand still as a whole. One whose faults are left to somebody does so where each would land, and asks.

Law 1: its time stands with it (`cluster.clock.lab_clock`): no lease, time-out or delay passes, and its records leave that time out.
Law 2: who stands only because all do has not been paused: no record says so. Whom a fault holds does not go on with the others.
Law 3: "as it happened" is the card's own step, done by the same code; every other answer is a fault made by hand.
Law 4: a question that nobody answers is answered with nothing: the run goes on unharmed.
Law 5: a run that is given the answers beforehand asks nobody, and stands for no longer than it takes to give them.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable

import msgspec

from cluster.clock.lab_clock import PARTS, LabClockSetter
from cluster.clock.monotonic import now_us
from cluster.workload.run_clock import live_by
from scenarios.faults.log import Step
from scenarios.faults.timeline import Timeline
from scenarios.run.processes import Processes
from scenarios.run.servers import Servers
from scenarios.watch.messages import GO_ON, HAPPENED, NOTHING, STAND

ANSWER_WITHIN_S = 600.0
TURNS = ("set", "type", "heal", "resume")  # what may be done while it stands, and decides nothing


class StandstillOptions(msgspec.Struct, frozen=True):
    """`clock`: the page of the run's time. `answers`: those given beforehand; None: somebody is asked.

    `by_hand`: where a fault would land, that is a question; else it stands still only for whoever says so.
    """

    clock: str
    answers: tuple[str, ...] | None = None
    by_hand: bool = True


class Standstill:
    """`ask(steps, process)` instead of doing them; `answer(text)` when somebody has decided.

    `obey(text)` does what is no step of the card; `tell(phase, …)` writes down that it stands, and that it goes on.
    """

    def __init__(
        self,
        asked: StandstillOptions | None,
        timeline: Timeline,
        processes: Processes,
        servers: Servers,
        obey: Callable[[str], str],
        tell: Callable[..., None],
    ) -> None:
        self.clock = asked.clock if asked is not None else ""
        self._time = LabClockSetter(self.clock)
        self._by_hand = asked is not None and asked.by_hand
        self._held = False  # somebody wants it to stand still, and decides nothing
        self._answers = list(asked.answers) if asked is not None and asked.answers is not None else None
        self._timeline = timeline
        self._processes = processes
        self._servers = servers
        self._obey = obey
        self._tell = tell
        self._decided_by_kind: dict[
            tuple[str, str, str], tuple[str, bool]
        ] = {}  # what goes from one process to the next is decided once
        self._steps: list[tuple[Step, str]] = []  # what would happen now, and which process stands at its line for it
        self._since_ns = 0  # by the machine's clock; 0: it does not stand
        self._tasks: asyncio.TaskGroup
        self._servers_stopped = asyncio.Event()  # what the servers know of time
        self._answer_timeout: asyncio.TimerHandle | None = None

    def begin(self, tasks: asyncio.TaskGroup) -> None:
        """Before the first process. Nobody is asked in a run that is not by hand."""
        if not self.clock:
            return
        self._tasks = tasks
        live_by(self._time)
        self._processes.use_clock(self._time)
        if self._by_hand:
            self._timeline.ask = self.ask

    def stood_ns(self) -> int:
        """For how long it stands now."""
        return time.monotonic_ns() - self._since_ns if self._since_ns else 0

    @property
    def asks(self) -> bool:
        return bool(self._steps)

    def ask(self, steps: tuple[Step, ...], process: str = "") -> None:
        """`process`: who has stopped itself at the line where they happen. What would happen in the same moment is one question."""
        first = not self._steps
        turn = self._decided_by_kind.get(_fault_identity(steps[0]))
        if turn is not None and not process and turn[0] != steps[0].fault.target:
            self._decide(steps, turn[1])
            return
        self._steps += [(step, process) for step in steps]
        if process:
            self._processes.expect_self_stop(process)
        if self._answers is not None:
            if first:
                asyncio.get_running_loop().call_soon(self._answer_by_itself)
            return
        if first:
            self._stand()
        asks = [
            {"do": step.fault.do, "target": step.fault.target, "ms": step.ms, "why": step.fault.why}
            for step, _ in self._steps
        ]
        self._tell("stands", asks=asks)

    def is_for_it(self, text: str) -> bool:
        """Whether what a seat says is an answer, or about standing still."""
        return self.asks or text in (STAND, GO_ON)

    def _stand_or_go_on(self, *, still: bool) -> str:
        """To talk about what is there. Nothing is decided by it, and no record tells of it."""
        self._held = still
        if still and not self._since_ns:
            self._stand()
        elif not still and self._since_ns and self._answer_timeout is not None:
            self._answer_timeout.cancel()
            self._answer_timeout = None
            self._tasks.create_task(self._release())
        return "run frozen" if still else "run resumed"

    async def _release(self) -> None:
        await self._move_on()
        if self._held:  # meanwhile somebody has thought better of it
            self._stand()

    def _stand(self) -> None:
        self._since_ns = time.monotonic_ns()
        self._time.run(0, now_us())  # before anybody is stopped
        states = self._timeline.processes.states.items()
        self._processes.freeze([name for name, state in states if state == "up" and name not in self._servers.awake])
        self._servers_stopped.clear()
        self._tasks.create_task(self._stop_servers())
        self._answer_timeout = asyncio.get_running_loop().call_later(ANSWER_WITHIN_S, self._nobody_answers)

    def _nobody_answers(self) -> None:
        if self._held:
            self._stand_or_go_on(still=False)
        else:
            self.answer(NOTHING)

    async def _stop_servers(self) -> None:
        await self._servers.stand()
        self._servers_stopped.set()

    def _answer_by_itself(self) -> None:
        assert self._answers is not None
        self.answer(self._answers.pop(0) if self._answers else NOTHING)

    def answer(self, text: str) -> str:
        """What is to happen. Raises `UsageError` for what cannot: then it stands on."""
        if text in (STAND, GO_ON):
            return self._stand_or_go_on(still=text == STAND)
        said = text
        for step, _ in self._steps:
            self._decided_by_kind[_fault_identity(step)] = (step.fault.target, text == HAPPENED)
        if text == HAPPENED:
            for step, process in self._steps:
                self._decide((step,), True, process)
        else:
            said = self._obey(text) if text != NOTHING else text
            if text.split(" ", 1)[0] in TURNS:
                return said
            self._decide(tuple(step for step, _ in self._steps), False)
        self._steps = []
        if self._answer_timeout is not None:
            self._answer_timeout.cancel()
        self._tasks.create_task(self._go_on(text))
        return said

    def _decide(self, steps: tuple[Step, ...], happens: bool, process: str = "") -> None:
        if not happens:
            self._timeline.skip_steps(steps)
            return
        for step in steps:
            self._timeline.happen(step, process)
            self._timeline.log.chosen_by_hand(step)

    async def _go_on(self, text: str) -> None:
        await self._move_on(lambda: self._tell("goes on", answer=text))

    async def _move_on(self, tell: Callable[[], None] = lambda: None) -> None:
        await self._processes.wait_until_frozen()
        if self._since_ns:
            await self._servers_stopped.wait()
            await self._servers.go_on()
            self._since_ns = 0
            self._time.run(PARTS, now_us())
        tell()
        self._processes.resume(self._timeline.processes.paused_processes)


def _fault_identity(step: Step) -> tuple[str, str, str]:
    """The same of all steps that one fault of the card has become, which goes from one process to the next."""
    return (step.fault.do, step.fault.on, step.fault.why)
