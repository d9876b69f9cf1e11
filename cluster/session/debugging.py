"""The debugger of a living cluster: everything stands while lines are answered, and goes on until something happens.

Law 1: while it stands nothing moves and no time passes: no election, no suspicion and no time-out comes of looking around.
Law 2: a living cluster cannot go back, and has no other futures: what it did is in the record.
Law 3: it stands before a message is read, to the message; what others do until they have heard of that is in the record.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from typing import Any, Final

from cluster.causes import lines
from cluster.causes.patterns import Hit, Pattern
from cluster.causes.reader import Answer, NotReached, Reader, Write
from cluster.causes.recorded_run import RecordedRun
from cluster.causes.sentences import message, seconds
from cluster.causes.traps import is_trap
from cluster.clock.monotonic import now_us
from cluster.commands import model
from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.session.live import LiveSession, LostSupervisor
from cluster.telemetry.control import Caught, LabSpec, Turns
from cluster.telemetry.events import CommandDone, Event, FreezeChanged, LabClosed, ProcessChanged
from cluster.telemetry.fold import fold
from cluster.telemetry.roster import leader_of

ALL: Final = 1 << 62
_READY_WITHIN_S: Final = 20.0
_STANDS_WITHIN_S: Final = 2.0
_ANSWER_WITHIN_S: Final = 10.0
_COUNT_WITHIN_S: Final = 15.0
# Reports of a node may come so much later than others', on a busy machine.
_LATE_US: Final[Micros] = 200 * MS
# What only a cluster that runs can do.
_NEEDS_TIME = (model.Put, model.Get, model.Transfer, model.Rumour, *model.GroupCommand.__args__)
_GOES_ON = (model.Freeze, model.Thaw, model.RunTo)
BACK: Final = "a live cluster cannot go back or branch; use 'why' to examine earlier steps"
NOT_LATE: Final = "a live cluster can drop a single message but not delay it; 'latency n1 n2 100ms' delays a whole link"


class LiveDebugger(Reader[RecordedRun]):
    """`async with debugging(…)`, then `await ask(line)`. `for_us`: how long it goes on at most when nothing stops it."""

    def __init__(self, session: LiveSession, write: Write, for_us: Micros) -> None:
        self.view = session.initial
        assert self.view.lab is not None, "a lab says what it is first"
        super().__init__(RecordedRun(self.view.lab, over=False), write)
        self._session = session
        self._for_us = for_us
        self._breaks: tuple[Pattern, ...] = ()
        self._caught: list[Caught] = []
        self._before: dict[int, Hit] = {}  # the messages that nodes stand before, the first first
        self._lose: set[NodeId] = set()  # whose is lost when all go on
        self._stopped: set[NodeId] = set()  # nodes, by the kernel's word
        self._turned = 0  # so often it has begun or ceased to stand
        self._done: dict[int, CommandDone] = {}
        self._bell = asyncio.Event()
        self.lost = ""
        session.hear_turns(self._hear_turns)
        self._over = False
        self._goes_on = self._halts = False

    async def ready(self) -> None:
        """Until it stands for the first time, as soon as somebody leads. Raises `NotReached`."""
        if not await self._until(lambda: self._is_ready, _READY_WITHIN_S):
            raise NotReached(f"no leader was elected within {_READY_WITHIN_S:g} s")
        await self._stop()

    @property
    def _is_ready(self) -> bool:
        return leader_of(self.view) is not None and all(node.state for node in self.view.nodes.values())

    # ---- what is heard ------------------------------------------------------------------------------------------

    async def listen(self) -> None:
        """For as long as there is a lab."""
        try:
            async for batch in self._session.events():
                for event in batch:
                    self._hear(event)
                self.run.settle(now_us() - _LATE_US)
                self._bell.set()
        except LostSupervisor as error:
            self.lost = str(error)
        self._over = True
        self._bell.set()

    def _hear(self, event: Event) -> None:
        self.view = fold(self.view, event)
        self.run.event(event)
        match event:
            case ProcessChanged(node=node, state=state):
                (self._stopped.add if state == "paused" else self._stopped.discard)(node)
            case FreezeChanged():
                self._turned += 1
            case CommandDone(seat=self._session.name, request=request):
                self._done[request] = event
            case LabClosed(why=why):
                self.lost = self.lost or f"the lab stopped: {why}"

    def _hear_turns(self, told: Turns | Caught) -> None:
        if isinstance(told, Turns):
            self.run.reports(told.node, told.body, told.missed)
        else:
            self._caught.append(told)

    async def _until(self, holds: Callable[[], object], within_s: float) -> bool:
        """False when it was not so in time. Raises `EnvironmentFailed` when the lab has ended."""
        try:
            async with asyncio.timeout(within_s):
                while not holds():
                    if self.lost or self._over:
                        raise EnvironmentFailed(self.lost or "the lab has stopped")
                    self._bell.clear()
                    await self._bell.wait()
        except TimeoutError:
            return False
        return True

    # ---- standing and going on ----------------------------------------------------------------------------------

    async def _command(self, text: str) -> CommandDone:
        request = await self._session.submit(text)
        if not await self._until(lambda: request in self._done, _ANSWER_WITHIN_S):
            raise UsageError(f"the lab did not respond to {text!r} within {_ANSWER_WITHIN_S:g} s")
        return self._done.pop(request)

    async def _stop(self) -> None:
        """Until all stand, and everything that they did before is recorded."""
        if not self.view.frozen:
            await self._command("freeze")
        running = [node.node for node in self.view.nodes.values() if node.process != "down"]
        await self._until(lambda: self._stopped.issuperset(running), _STANDS_WITHIN_S)
        await self._command("messages on")  # its answer comes behind what nodes had said before they stopped
        self.run.settle(ALL)
        self.step = self.run.played

    async def _go_on(self) -> None:
        turned = self._turned
        self._caught = []
        self._before = {}
        self._session.go_on(tuple(sorted(self._lose)))
        self._lose.clear()
        await self._until(lambda: self._turned > turned, _STANDS_WITHIN_S)

    async def _run(self, for_us: Micros, until: Callable[[], object] = lambda: False) -> bool:
        """Whether something has stopped it."""
        turned = self._turned
        self._goes_on = True
        self._halts = False
        try:
            await self._go_on()
            stopped = await self._until(lambda: self._turned > turned + 1 or self._halts or until(), for_us / SECOND)
        finally:
            self._goes_on = False
        await self._stop()
        return stopped and not self._halts

    def halt(self) -> bool:
        """What it waits for is waited for no more: everything stands. Whether it went on."""
        self._halts = self._goes_on
        self._bell.set()
        return self._halts

    @property
    def held(self) -> tuple[int, ...]:
        """The numbers of the messages that nodes stand before: of several that were caught at once, the first one's first."""
        return tuple(self._before)

    # ---- lines --------------------------------------------------------------------------------------------------

    async def ask(self, text: str) -> Answer:
        """As `answer`, and of what changes the cluster as well."""
        asked = lines.read(text)
        deed = _DEEDS.get(type(asked))
        if deed is not None:
            return await deed(self, asked)
        if self.step == self.run.played:
            self._current_hit = next(iter(self._before.values()), None)  # `why` means that
        return self.answer(text)

    def refusal(self, asked: lines.Asked) -> str:
        return NOT_LATE if isinstance(asked, lines.DelayMessage) else BACK

    async def _go_to(self, asked: lines.To) -> Answer:
        place = asked.place
        if place.pattern is not None:
            self._check_nodes((*place.pattern.of, *place.pattern.sender, *place.pattern.receiver))
            return await self._to_what(place.pattern)
        if place.kind == "time" and place.number > self.run.at_us(self.run.played):
            return await self._go(lines.Go(place.number - self.run.at_us(self.run.played)))
        if place.kind == "violation":
            if not await self._run(self._for_us, lambda: self.run.violation):
                raise NotReached(f"no invariant was violated within {seconds(self._for_us)}")
            return self.to_violation()
        if place.kind == "end":
            raise UsageError("a live cluster has no end; use 'continue 5s' to run it for a given time")
        raise UsageError(BACK)

    async def _to_what(self, pattern: Pattern) -> Answer:
        began = self.run.played
        if is_trap(pattern):
            self._stop_at(*self._breaks, pattern)
            stopped = await self._run(self._for_us)
            self._stop_at(*self._breaks)
        else:
            stopped = await self._run(self._for_us, lambda: next(self.run.hits(pattern, began), None))
        if not stopped:
            raise NotReached(f"no match for '{pattern.text}' within {seconds(self._for_us)}")
        return self._where(began, (*self._breaks, pattern))

    async def _step_on(self, asked: lines.Move) -> Answer:
        if asked.steps < 0:
            raise UsageError(BACK)
        answer = self._answer_with("cluster frozen")
        for _ in range(asked.steps):
            answer = await self._to_what(Pattern(text="message", what="message"))
        return answer

    async def _go(self, asked: lines.Go) -> Answer:
        began = self.run.played
        stopped = await self._run(asked.for_us or self._for_us)
        if stopped:
            return self._where(began, self._breaks)
        why = "on request" if self._halts else f"after {seconds(asked.for_us or self._for_us)}; no breakpoint was hit"
        return self._answer_with(f"step {self.step}, {seconds(self.run.at_us(self.step))}: cluster frozen {why}")

    def _where(self, began: int, patterns: tuple[Pattern, ...]) -> Answer:
        """Where it stands, having gone on from step `began`."""
        at = f"step {self.step}, {seconds(self.run.at_us(self.step))}"
        for caught in self._caught:
            sent = None if caught.message is None else self.run.under_way(caught.sender, caught.node, caught.message)
            if sent is not None:
                said = f"{caught.node} stopped before reading {message(sent)}"
                self._before[sent.number] = Hit(self.step + 1, self.step, said, sent.number)
        if self._before:
            first, *others = (hit.text for hit in self._before.values())
            return self._answer_with(f"{at}: {first}", *(f"  and {other}" for other in others))
        found = [hit for pattern in patterns for hit in self.run.hits(pattern, began)]
        if not found:
            return self._answer_with(f"{at}: cluster frozen")
        hit = min(found, key=lambda hit: hit.step)
        self.step = hit.step
        return self._answer_with(f"step {hit.step}, {seconds(self.run.at_us(hit.step))}: {hit.text}")

    async def _break(self, asked: lines.Break) -> Answer:
        if asked.pattern is not None:
            if not is_trap(asked.pattern):
                raise UsageError(
                    f"cannot break on '{asked.pattern.text}': nodes cannot detect this event; use 'to {asked.pattern.text}'"
                )
            self._check_nodes((*asked.pattern.of, *asked.pattern.sender, *asked.pattern.receiver))
            self._breaks = (*self._breaks, asked.pattern)
        elif asked.off:
            self._breaks = ()
        self._stop_at(*self._breaks)
        return self._answer_with(*([f"breakpoint: {pattern.text}" for pattern in self._breaks] or ["no breakpoints"]))

    def _stop_at(self, *patterns: Pattern) -> None:
        self._session.stop_at(tuple([pattern.text for pattern in patterns]))

    async def _drop(self, asked: lines.Drop) -> Answer:
        number = asked.message or next(iter(self.held), 0)
        letter = self.run.letter(number)
        if number not in self.held or letter is None:
            raise UsageError(
                "a live cluster can drop only a message that is about to be read; stop at one first, as in 'to VoteResponse'"
            )
        self._lose.add(letter.sent.receiver)
        return self._answer_with(f"m{number} will be dropped when the cluster resumes")

    async def _meddle(self, asked: lines.LabCommand) -> Answer:
        command = asked.command
        if isinstance(command, _GOES_ON):
            raise UsageError("the debugger freezes and resumes the cluster itself; use 'continue' or 'to PATTERN'")
        if isinstance(command, _NEEDS_TIME):
            await self._go_on()
        done = await self._command(command.canonical())
        if isinstance(command, model.Crash) and done.ok:
            crashed = next(
                fault.fault.targets for fault in reversed(self.view.faults.values()) if fault.fault.kind == "crash"
            )
            await self._until(
                lambda: all(self.view.nodes[node].process == "down" for node in crashed), _STANDS_WITHIN_S
            )
        await self._stop()
        if not done.ok:
            raise UsageError(done.answer)
        return self._answer_with(done.answer)

    async def _undo(self, asked: lines.Undo) -> Answer:
        """The newest fault ends, as in the lab."""
        return await self._meddle(lines.LabCommand(model.Undo()))

    # ---- the end ------------------------------------------------------------------------------------------------

    async def heal(self) -> None:
        """It goes on, healed, until all that clients were promised has been looked for."""
        self._stop_at()
        await self._go_on()
        before = self.view
        await self._command("heal")
        await self._until(lambda: self.view.acked is not before.acked, _COUNT_WITHIN_S)


@asynccontextmanager
async def debugging(
    spec: LabSpec, write: Write, for_us: Micros, kind: type[LiveDebugger] = LiveDebugger
) -> AsyncIterator[LiveDebugger]:
    """A lab of its own, which ends with this. Raises what `LiveSession.open` and `ready` do."""
    session = await LiveSession.open(spec, "debugger")
    try:
        async with asyncio.TaskGroup() as tasks:
            try:
                debugger = kind(session, write, for_us)
                tasks.create_task(debugger.listen())
                await debugger.ready()
                yield debugger
            finally:
                await session.close(end=True)
    except BaseExceptionGroup as group:
        raise group.exceptions[0] from None


_DEEDS: Final[dict[type, Callable[[LiveDebugger, Any], Awaitable[Answer]]]] = {
    lines.To: LiveDebugger._go_to,
    lines.Move: LiveDebugger._step_on,
    lines.Go: LiveDebugger._go,
    lines.Break: LiveDebugger._break,
    lines.Drop: LiveDebugger._drop,
    lines.LabCommand: LiveDebugger._meddle,
    lines.Undo: LiveDebugger._undo,
}
