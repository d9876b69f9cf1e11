"""Executes debugger commands on a running lab instead of a simulation.

The lab is frozen between commands, so inspecting it causes no election or timeout. For example, `to VoteResponse`
resumes the lab until a node is about to handle a `VoteResponse`, and then freezes it again. That message is now *held*,
and the user can drop it. The argument `VoteResponse` is a pattern. A *breakpoint* is a pattern that stays set for later
commands.

While the lab runs, the nodes report what they do. Their reports form the trace. Commands such as `why` can read earlier
steps, but the lab cannot return to them.
"""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from typing import Any, Final

from cluster.clock.monotonic import now_us
from cluster.commands import model
from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.debugger import debug_commands
from cluster.debugger.answers.descriptions import describe_message, format_seconds
from cluster.debugger.built_in.breakpoints import can_break_on
from cluster.debugger.built_in.protocols import PROTOCOLS, find_protocols
from cluster.debugger.built_in.recorded_run import RecordedRun
from cluster.debugger.debugger import CommandResult, NotReached, ReadOnlyDebugger, WriteFile
from cluster.debugger.search.patterns import Match, Pattern
from cluster.lab.session.live import LiveSession, LostSupervisor
from cluster.telemetry.control import BreakpointReached, TraceBatch
from cluster.telemetry.event_types.command_outcome import CommandOutcome
from cluster.telemetry.events import CommandDone, Event, FreezeChanged, LabClosed, ProcessChanged
from cluster.telemetry.fold import fold
from cluster.telemetry.queries.roster import find_running_leader
from cluster.telemetry.specs import LabSpec

END_OF_TIME_US: Final = 1 << 62
_READY_TIMEOUT_S: Final = 20.0
_FREEZE_TIMEOUT_S: Final = 2.0
_COMMAND_TIMEOUT_S: Final = 10.0
_ACKED_CHECK_TIMEOUT_S: Final = 15.0
# On a busy machine, one node's reports can arrive this much later than another's.
_REPORT_LAG_US: Final[Micros] = 200 * MS
# Commands that complete only while the lab runs.
_NEEDS_RUNNING_CLUSTER = (
    model.Put,
    model.Get,
    model.Transfer,
    model.Timeout,
    model.Rumour,
    *model.MembershipCommand.__args__,
)
_FREEZE_COMMANDS = (model.Freeze, model.Thaw, model.RunTo)
CANNOT_GO_BACK_TEXT: Final = "cannot step back or branch in a live cluster; use 'why' to examine earlier steps"
CANNOT_DELAY_TEXT: Final = (
    "cannot delay a single message in a live cluster; drop it, or delay the whole link with 'latency n1 n2 100ms'"
)


class LiveDebugger(ReadOnlyDebugger[RecordedRun]):
    """Debugs a running lab. Create it with `open_live_debugger`, then call `await execute_live(line)`.

    Args:
        write: The function with which commands save files.
        for_us: The time limit of a command that resumes the lab, such as `to`.

    Attributes:
        view: The current state of the lab.
        disconnect_reason: Why the connection to the lab ended, or "" while it is open.
    """

    def __init__(self, session: LiveSession, write: WriteFile, for_us: Micros) -> None:
        self.view = session.initial
        assert self.view.lab is not None, "the initial view describes the lab"
        super().__init__(RecordedRun(self.view.lab, over=False), write)
        self._session = session
        self._for_us = for_us
        self._breakpoints: tuple[Pattern, ...] = ()
        self._breakpoint_hits: list[BreakpointReached] = []
        self._held: dict[int, Match] = {}  # the messages at which nodes have stopped, by id, in order of arrival
        self._drop_at: set[NodeId] = set()  # the nodes that drop their held message when the lab resumes
        self._stopped: set[NodeId] = set()  # the nodes that the kernel reports as stopped
        self._freeze_changes = 0  # the number of freezes and resumes so far
        self._results: dict[int, CommandDone] = {}
        self._changed = asyncio.Event()
        self.disconnect_reason = ""  # why the connection to the lab ended, or ""
        session.subscribe_to_trace(self._on_trace_report)
        self._over = False
        self._is_running = self._is_halt_requested = False

    async def wait_until_ready(self) -> None:
        """Wait for the first leader, then freeze the lab. Raise `NotReached` if none is elected in time."""
        if not await self._wait_until(lambda: self._is_ready, _READY_TIMEOUT_S):
            raise NotReached(f"no leader was elected within {_READY_TIMEOUT_S:g} s")
        await self._freeze()

    @property
    def _is_ready(self) -> bool:
        return find_running_leader(self.view) is not None and all(node.state for node in self.view.nodes.values())

    # ---- events -------------------------------------------------------------------------------------------------

    async def listen(self) -> None:
        """Process the lab's events until it stops."""
        try:
            async for batch in self._session.events():
                for event in batch:
                    self._on_event(event)
                self.run.merge_until(now_us() - _REPORT_LAG_US)
                self._changed.set()
        except LostSupervisor as error:
            self.disconnect_reason = str(error)
        self._over = True
        self._changed.set()

    def _on_event(self, event: Event) -> None:
        self.view = fold(self.view, event)
        self.run.add_event(event)
        match event:
            case ProcessChanged(node=node, state=state):
                (self._stopped.add if state == "paused" else self._stopped.discard)(node)
            case FreezeChanged():
                self._freeze_changes += 1
            case CommandDone(client_name=self._session.name, request=request):
                self._results[request] = event
            case LabClosed(reason=reason):
                self.disconnect_reason = self.disconnect_reason or f"the lab stopped: {reason}"

    def _on_trace_report(self, report: TraceBatch | BreakpointReached) -> None:
        if isinstance(report, TraceBatch):
            self.run.add_reports(report.node, report.body, report.dropped_count)
        else:
            self._breakpoint_hits.append(report)

    async def _wait_until(self, condition: Callable[[], object], timeout_s: float) -> bool:
        """Wait for a condition. Return False on timeout. Raise `EnvironmentFailed` if the lab stops."""
        try:
            async with asyncio.timeout(timeout_s):
                while not condition():
                    if self.disconnect_reason or self._over:
                        raise EnvironmentFailed(self.disconnect_reason or "the lab has stopped")
                    self._changed.clear()
                    await self._changed.wait()
        except TimeoutError:
            return False
        return True

    # ---- freezing and resuming ----------------------------------------------------------------------------------

    async def _submit_and_wait(self, text: str) -> CommandDone:
        """Submit a lab command and wait for its result. Raise `UsageError` on timeout."""
        request = await self._session.submit(text)
        if not await self._wait_until(lambda: request in self._results, _COMMAND_TIMEOUT_S):
            raise UsageError(f"the lab did not respond to {text!r} within {_COMMAND_TIMEOUT_S:g} s")
        return self._results.pop(request)

    async def _freeze(self) -> None:
        """Freeze the lab, and wait until all nodes have stopped and their reports are in the trace."""
        if not self.view.frozen:
            await self._submit_and_wait("freeze")
        # A node stops exactly before a matching message. The other nodes run slightly longer, until the freeze stops
        # them, and the trace includes the steps that they take in that time.
        running = [node.node for node in self.view.nodes.values() if node.process != "down"]
        await self._wait_until(lambda: self._stopped.issuperset(running), _FREEZE_TIMEOUT_S)
        await self._submit_and_wait("messages on")  # a barrier: its result arrives after the nodes' last reports
        self.run.merge_until(END_OF_TIME_US)
        self.step = self.run.steps_available

    async def _resume(self) -> None:
        changes_before = self._freeze_changes
        self._breakpoint_hits = []
        self._held = {}
        self._session.resume_lab(tuple(sorted(self._drop_at)))
        self._drop_at.clear()
        await self._wait_until(lambda: self._freeze_changes > changes_before, _FREEZE_TIMEOUT_S)

    async def _run_then_freeze(self, limit_us: Micros, until: Callable[[], object] = lambda: False) -> bool:
        """Run the lab for up to `limit_us`, then freeze it. Return whether a breakpoint or `until` stopped it."""
        changes_before = self._freeze_changes
        self._is_running = True
        self._is_halt_requested = False
        try:
            await self._resume()
            stopped = await self._wait_until(
                lambda: self._freeze_changes > changes_before + 1 or self._is_halt_requested or until(),
                limit_us / SECOND,
            )
        finally:
            self._is_running = False
        await self._freeze()
        return stopped and not self._is_halt_requested

    def interrupt(self) -> bool:
        """Interrupt the current command so that it freezes the lab. Return whether the lab was running."""
        self._is_halt_requested = self._is_running
        self._changed.set()
        return self._is_halt_requested

    @property
    def held(self) -> tuple[int, ...]:
        """The IDs of the held messages, in the order in which their receivers stopped."""
        return tuple(self._held)

    # ---- commands -----------------------------------------------------------------------------------------------

    async def execute_live(self, text: str) -> CommandResult:
        """Execute any debugger command, including those that run or change the cluster."""
        request = debug_commands.parse_command(text, find_protocols(self.view.zones))
        handler = _HANDLERS.get(type(request))
        if handler is not None:
            return await handler(self, request)
        if self.step == self.run.steps_available:
            self._current_match = next(iter(self._held.values()), None)  # the subject of a bare `why`
        return self.execute(text)

    def unsupported_reason(self, request: debug_commands.DebuggerCommand) -> str:
        """Return the error message for a command that a live cluster cannot execute."""
        if isinstance(request, debug_commands.ListRequests):
            return super().unsupported_reason(request)
        return CANNOT_DELAY_TEXT if isinstance(request, debug_commands.DelayMessage) else CANNOT_GO_BACK_TEXT

    async def _go_to(self, request: debug_commands.GoTo) -> CommandResult:
        """Execute `to`: run the lab until the requested pattern, time or invariant violation is reached."""
        position = request.position
        if position.pattern is not None:
            self._check_nodes(position.pattern.nodes)
            return await self._run_to_pattern(position.pattern)
        if position.kind == "time" and position.number > self.run.at_us(self.run.steps_available):
            return await self._continue_for(
                debug_commands.Continue(position.number - self.run.at_us(self.run.steps_available))
            )
        if position.kind == "violation":
            if not await self._run_then_freeze(self._for_us, lambda: self.run.violation):
                raise NotReached(f"no invariant was violated within {format_seconds(self._for_us)}")
            return self.go_to_violation()
        if position.kind == "end":
            raise UsageError("a live run has no final step; use 'continue 5s' to run for a given time")
        raise UsageError(CANNOT_GO_BACK_TEXT)

    async def _run_to_pattern(self, pattern: Pattern) -> CommandResult:
        """Run the lab until the pattern or a breakpoint matches. Raise `NotReached` at the time limit."""
        start_step = self.run.steps_available
        if can_break_on(pattern):
            self._set_breakpoints(*self._breakpoints, pattern)
            stopped = await self._run_then_freeze(self._for_us)
            self._set_breakpoints(*self._breakpoints)
        else:
            stopped = await self._run_then_freeze(
                self._for_us, lambda: next(self.run.find_matches(pattern, start_step), None)
            )
        if not stopped:
            raise NotReached(f"no match for '{pattern.text}' within {format_seconds(self._for_us)}")
        return self._describe_stop(start_step, (*self._breakpoints, pattern))

    async def _step_forward(self, request: debug_commands.MoveBySteps) -> CommandResult:
        """Run the lab until the next message arrives at a node, and repeat that `request.steps` times."""
        if request.steps < 0:
            raise UsageError(CANNOT_GO_BACK_TEXT)
        answer = self._build_result("cluster frozen")
        for _ in range(request.steps):
            answer = await self._run_to_pattern(Pattern(text="message", event="message"))
        return answer

    async def _continue_for(self, request: debug_commands.Continue) -> CommandResult:
        start_step = self.run.steps_available
        stopped = await self._run_then_freeze(request.duration_us or self._for_us)
        if stopped:
            return self._describe_stop(start_step, self._breakpoints)
        reason = (
            "on request"
            if self._is_halt_requested
            else f"after {format_seconds(request.duration_us or self._for_us)}; no breakpoint was hit"
        )
        return self._build_result(
            f"step {self.step}, {format_seconds(self.run.at_us(self.step))}: cluster frozen {reason}"
        )

    def _describe_stop(self, start_step: int, patterns: tuple[Pattern, ...]) -> CommandResult:
        """Describe where the cluster stopped after it resumed from step `start_step`."""
        at = f"step {self.step}, {format_seconds(self.run.at_us(self.step))}"
        for breakpoint_hit in self._breakpoint_hits:
            sent = (
                None
                if breakpoint_hit.message is None
                else self.run.find_in_flight(breakpoint_hit.sender, breakpoint_hit.node, breakpoint_hit.message)
            )
            if sent is not None:
                text = f"{breakpoint_hit.node} stopped before reading {describe_message(PROTOCOLS, sent)}"
                self._held[sent.number] = Match(self.step + 1, self.step, text, sent.number)
        if self._held:
            first, *others = (hit.text for hit in self._held.values())
            return self._build_result(f"{at}: {first}", *(f"  and {other}" for other in others))
        found = [(hit, pattern) for pattern in patterns for hit in self.run.find_matches(pattern, start_step)]
        if not found:
            return self._build_result(f"{at}: cluster frozen")
        hit, pattern = min(found, key=lambda match: match[0].step)
        self.step = hit.step
        self._current_pattern = pattern
        return self._build_result(f"step {hit.step}, {format_seconds(self.run.at_us(hit.step))}: {hit.text}")

    async def _update_breakpoints(self, request: debug_commands.Break) -> CommandResult:
        """Add a breakpoint or clear all of them, if requested, and list the breakpoints."""
        if request.pattern is not None:
            if not can_break_on(request.pattern):
                raise UsageError(
                    f"cannot break on '{request.pattern.text}': nodes cannot detect this event; "
                    f"use 'to {request.pattern.text}'"
                )
            self._check_nodes(request.pattern.nodes)
            self._breakpoints = (*self._breakpoints, request.pattern)
        elif request.remove_all:
            self._breakpoints = ()
        self._set_breakpoints(*self._breakpoints)
        return self._build_result(
            *([f"breakpoint: {pattern.text}" for pattern in self._breakpoints] or ["no breakpoints"])
        )

    def _set_breakpoints(self, *patterns: Pattern) -> None:
        self._session.set_breakpoints(tuple([pattern.text for pattern in patterns]))

    async def _drop(self, request: debug_commands.Drop) -> CommandResult:
        """Mark a held message, by default the first, to be dropped when the lab resumes."""
        number = request.message_id or next(iter(self.held), 0)
        delivery = self.run.find_message(number)
        if number not in self.held or delivery is None:
            raise UsageError(
                "in a live cluster, a message can be dropped only just before a node reads it; "
                "stop at the message first, as in 'to VoteResponse'"
            )
        self._drop_at.add(delivery.sent.receiver)
        return self._build_result(f"m{number} will be dropped when the cluster resumes")

    async def _run_lab_command(self, request: debug_commands.LabCommand) -> CommandResult:
        """Run a lab command such as `crash n1`. Resume the lab meanwhile if the command needs running nodes."""
        command = request.command
        if isinstance(command, _FREEZE_COMMANDS):
            raise UsageError("the debugger freezes and resumes the cluster itself; use 'continue' or 'to PATTERN'")
        if isinstance(command, _NEEDS_RUNNING_CLUSTER):
            await self._resume()
        done = await self._submit_and_wait(command.canonical())
        if isinstance(command, model.Crash) and done.ok:
            crashed = next(
                fault.fault.targets for fault in reversed(self.view.faults.values()) if fault.fault.kind == "crash"
            )
            await self._wait_until(
                lambda: all(self.view.nodes[node].process == "down" for node in crashed), _FREEZE_TIMEOUT_S
            )
        await self._freeze()
        answer = done.answer
        if done.outcome in (CommandOutcome.NEEDLESS, CommandOutcome.REJECTED):
            answer = f"no effect: {answer}"
        if not done.ok:
            raise UsageError(answer)
        return self._build_result(answer)

    async def _undo(self, request: debug_commands.Undo) -> CommandResult:
        """End the newest fault, as the lab command `undo` does."""
        return await self._run_lab_command(debug_commands.LabCommand(model.Undo()))

    # ---- shutdown -----------------------------------------------------------------------------------------------

    async def heal(self) -> None:
        """Resume the lab, heal all faults, and wait until the lab has checked that no acknowledged write was lost."""
        self._set_breakpoints()
        await self._resume()
        before = self.view
        await self._submit_and_wait("heal")
        await self._wait_until(lambda: self.view.acked is not before.acked, _ACKED_CHECK_TIMEOUT_S)


@asynccontextmanager
async def open_live_debugger(
    spec: LabSpec, write: WriteFile, for_us: Micros, debugger_class: type[LiveDebugger] = LiveDebugger
) -> AsyncIterator[LiveDebugger]:
    """Start a lab, yield a `debugger_class` instance for it, and stop the lab on exit.

    Errors of `LiveSession.open` and `LiveDebugger.wait_until_ready` propagate.
    """
    session = await LiveSession.open(spec, "debugger")
    try:
        async with asyncio.TaskGroup() as tasks:
            try:
                debugger = debugger_class(session, write, for_us)
                tasks.create_task(debugger.listen())
                await debugger.wait_until_ready()
                yield debugger
            finally:
                await session.close(end=True)
    except BaseExceptionGroup as group:
        raise group.exceptions[0] from None


_HANDLERS: Final[dict[type, Callable[[LiveDebugger, Any], Awaitable[CommandResult]]]] = {
    debug_commands.GoTo: LiveDebugger._go_to,
    debug_commands.MoveBySteps: LiveDebugger._step_forward,
    debug_commands.Continue: LiveDebugger._continue_for,
    debug_commands.Break: LiveDebugger._update_breakpoints,
    debug_commands.Drop: LiveDebugger._drop,
    debug_commands.LabCommand: LiveDebugger._run_lab_command,
    debug_commands.Undo: LiveDebugger._undo,
}
