"""`ActionRunner`: runs the named actions of a server file, in real time or in simulation.

An action is a fault that lasts while its command runs or, if it has an `undo` action, until it expires or is healed.

Invariants:
- A command that failed may still take effect, as after a timeout. So it excuses the same exits, and is undone too.
- A server's data is erased only after a "rejoin" command has succeeded.
- A server has one action at a time.
"""

import asyncio
from abc import ABC, abstractmethod
from collections import Counter
from collections.abc import Callable, Coroutine, Sequence
from typing import Any, Final, Literal, NamedTuple

from cluster.commands import model
from cluster.core.errors import UsageError
from cluster.core.raft.membership import Membership
from cluster.core.types import SECOND, Micros, NodeId
from cluster.faults.fault_table import ActiveFault
from cluster.lab.supervisor.event_hub import EventHub
from cluster.scripts.fault_lifecycle import FaultLifecycle
from cluster.server_file.model import OUTPUT_MARK, PID_MARK, Server
from cluster.telemetry import events as e
from cluster.telemetry.event_types.command_outcome import CommandFailed, CommandOutcome, CommandResult
from cluster.user_systems.application.faults import NEMESIS
from cluster.user_systems.checking.idle_faults import IdleFaults
from cluster.user_systems.programs.crash_logs import find_error
from cluster.user_systems.protocol.control import Problem, ProblemKind

_State = Literal["leaving", "retired", "joining", "damaged"]

_POLL_US: Final[Micros] = SECOND // 20
_RETRY_US: Final[Micros] = SECOND
_QUOTED_CHARS_MAX: Final = 200


class ActionLab(NamedTuple):
    """The parts of a run that actions use."""

    servers: Sequence[Server]
    events: EventHub
    idle_faults: IdleFaults
    report: Callable[[Problem], None]
    faults: FaultLifecycle
    create_task: Callable[[Coroutine[Any, Any, None]], asyncio.Task[None]]


class ActionRunner(ABC):
    """Call `check` before adding an action's fault, `begin` after that, and `finish` once all faults are healed.

    Attributes:
        successes: How often each action has succeeded.
        failures: Why each of the other attempts failed, by action.
        expects_failures: Set it if faults are aimed at the random actions. The caller must then report `failures`.
    """

    def __init__(self, lab: ActionLab) -> None:
        self._lab = lab
        self._now_us = lab.faults.now_us
        self._servers = {server.node: server for server in lab.servers}
        # The servers that may exit. One is "leaving" until its command succeeds, and "joining" until it is ready.
        self._states: dict[NodeId, _State] = {}
        self._tasks: dict[NodeId, asyncio.Task[None]] = {}
        self._lasting: dict[NodeId, tuple[ActiveFault, str]] = {}  # the faults that wait for this undo action
        self._unfinished: dict[NodeId, str] = {}  # why each task has not ended
        self._random_names: set[str] = set()
        self._unexplained: dict[str, str] = {}  # each action's last failure, unless a fault explains it
        self.successes = Counter[str]()
        self.failures: dict[str, list[str]] = {}
        self.expects_failures = False

    @abstractmethod
    async def _run_command(
        self, server: Server, command: Sequence[str], timeout_us: Micros
    ) -> tuple[int | None, list[str]]:
        """Return the exit status, which is None after a timeout, and the last lines, with passwords masked."""

    @abstractmethod
    async def _hold_down(self, node: NodeId, reason: str) -> None:
        """Kill a server, and let nothing start it until `_release`."""

    @abstractmethod
    def _release(self, node: NodeId) -> None:
        """Start a server that is down, as soon as no fault prevents that."""

    @abstractmethod
    def _replace(self, node: NodeId, extra_args: Sequence[str]) -> None:
        """Erase a server's data, and append these arguments to its command from now on."""

    @abstractmethod
    async def _sleep(self, duration_us: Micros) -> None: ...

    def check(self, command: model.Action, issuer: str) -> None:
        """Raise `UsageError` if a resolved command cannot run now."""
        [node] = command.targets
        server = self._servers[node]
        if command.name not in server.actions:
            raise UsageError(f"{server.name} has no action {command.name}")
        action = server.actions[command.name]
        if node in self._tasks and not (node in self._lasting and self._lasting[node][1] == command.name):
            raise UsageError(f"{server.name} is busy with another action: wait for it, or heal it")
        if action.needs_pid and not self._find_pid(node):
            raise UsageError(f"the action {command.name} needs {{pid}}, but {server.name} is down")
        if issuer == NEMESIS and action.is_maintenance and self._lab.events.view.nodes[node].process != "up":
            raise UsageError(f"{server.name} is not ready for maintenance")
        # No system promises to survive the loss of most of its servers.
        if issuer == NEMESIS and action.effect and self._states.keys() - {node}:
            raise UsageError("another server is still retired or damaged")

    def begin(self, fault: ActiveFault, respond: Callable[[CommandResult], None]) -> None:
        [node] = fault.targets
        if node in self._lasting:  # the new action undoes it
            self._tasks[node].cancel()
            self._end(self._lasting.pop(node)[0], "undone")
        self._tasks[node] = self._lab.create_task(self._run(fault, respond))

    def excuse_exit(self, node: NodeId, status: int, log_tail: Sequence[str]) -> str:
        """Return how an action explains a server's exit, or "" if it is a crash."""
        state = self._states.get(node)
        text = f"{self._servers[node].name} exited with {status}{_quote_error(log_tail)}"
        if state == "damaged":  # refusing damaged data is correct, but the user must see how the server did it
            self._warn(node, "damaged", f"after an action damaged its data, {text}")
        elif state and status not in (0, 1):  # a deliberate exit has one of these, but a panic or a signal does not
            self._warn(node, "exit", f"during a membership change, {text}")
        if state == "joining":
            self._unfinished[node] = text
        elif state == "leaving":
            self._set_state(node, "retired")
        return self._states.get(node, "")

    async def finish(self, timeout_us: Micros) -> None:
        """Wait for the remaining commands, stop the retired servers, and report what did not work."""
        await self._await_tasks(list(self._tasks), timeout_us)
        self.cancel()
        for node in self._tasks:
            self._warn(node, "unrestored", f"{self._servers[node].name} was never restored: {self._unfinished[node]}")
        for node in [node for node, state in self._states.items() if state == "retired"]:
            await self._hold_down(node, "retired")
        for name, failure in self._unexplained.items():
            if not self.successes[name] and not self.expects_failures:
                self._warn("", name, f"the action {name} never succeeded: {failure}")
                if name in self._random_names and not any(self.successes[each] for each in self._random_names):
                    self._lab.idle_faults.failed_action = f"no random action succeeded: {failure}"

    async def await_undos(self, nodes: Sequence[NodeId]) -> None:
        """Wait until the healed actions of these servers are undone, or raise `CommandFailed`."""
        await self._await_tasks(nodes, _RETRY_US)
        if node := next((node for node in nodes if node in self._tasks), None):
            raise CommandFailed(f"{self._servers[node].name} is not restored yet: {self._unfinished[node]}")

    async def _await_tasks(self, nodes: Sequence[NodeId], extra_us: Micros) -> None:
        timeouts_us = [each.timeout_us for node in nodes for each in self._servers[node].actions.values()]
        for _ in range((extra_us + 2 * max(timeouts_us, default=0)) // _POLL_US):  # a command, and its undo
            if self._tasks.keys().isdisjoint(nodes):
                return
            await self._sleep(_POLL_US)

    def cancel(self) -> None:
        for task in self._tasks.values():
            task.cancel()

    async def _run(self, fault: ActiveFault, respond: Callable[[CommandResult], None]) -> None:
        assert isinstance(fault.command, model.Action)
        name, [node] = fault.command.name, fault.targets
        action = self._servers[node].actions[name]
        pid = self._find_pid(node)
        if fault.client_name == NEMESIS:
            self._random_names.add(name)
        failure = await self._attempt(node, name, fault.client_name)
        undo = action.undo if fault.command.for_us or action.effect != "retire" else ""
        if failure or not undo:
            self._end(fault, "failed" if failure else "done")
        outcome = CommandOutcome.FAILED if failure else CommandOutcome.DONE
        respond(CommandResult(outcome, failure or f"#{fault.id} {fault.text}", fault=fault.id))
        await self._await_join(node)
        self._lasting[node] = fault, undo
        while fault.id in self._lab.faults.table:
            await self._sleep(_POLL_US)
        del self._lasting[node]
        if undo:
            await self._undo(node, undo, fault.client_name, pid)
        del self._tasks[node]

    async def _undo(self, node: NodeId, name: str, issuer: str, pid: int) -> None:
        """Repeat an action until it succeeds, unless it concerns a process that has ended."""
        while not self._servers[node].actions[name].needs_pid or 0 != pid == self._find_pid(node):
            number = self._announce(model.Action((node,), name=name), issuer)
            failure = "cancelled"
            try:
                failure = await self._attempt(node, name, issuer)
            finally:
                self._lab.events.emit(e.FaultEnded(self._now_us(), number, "failed" if failure else "done", ""))
            if not failure:
                await self._await_join(node)
                return
            await self._sleep(_RETRY_US)

    async def _attempt(self, node: NodeId, name: str, issuer: str) -> str:
        """Run a command and apply its effect. Return why it failed, or ""."""
        server = self._servers[node]
        action = server.actions[name]
        if action.effect == "damage":
            self._states.setdefault(node, "damaged")
            await self._hold_down(node, f"action {name}")
        elif action.effect and self._states.get(node) != "retired":  # a rejoin may first remove the old member
            self._set_state(node, "leaving")
        self._unfinished.setdefault(node, f"{name} is still running")
        command = [word.replace(PID_MARK, str(self._find_pid(node))) for word in action.command]
        was_impaired = self._is_impaired(node)
        status, lines = await self._run_command(server, command, action.timeout_us)
        lines = [line for line in lines if line.strip()]
        if action.effect == "damage":
            self._release(node)
        if status != 0:
            end = f"timed out after {action.timeout_us / SECOND:g} s" if status is None else f"exited with {status}"
            self._unfinished[node] = f"{name} on {server.name} {end}{_quote_error(lines)}"
            self.failures.setdefault(name, []).append(self._unfinished[node])
            if not (issuer == NEMESIS and action.is_maintenance and (was_impaired or self._is_impaired(node))):
                self._unexplained[name] = self._unfinished[node]
            return self._unfinished[node]
        self.successes[name] += 1
        if action.effect == "retire":
            self._set_state(node, "retired")
        elif action.effect == "rejoin":
            await self._hold_down(node, f"action {name}")
            self._replace(node, [word.replace(OUTPUT_MARK, "".join(lines[-1:])) for word in action.extra_args])
            self._lab.faults.report_wipe(model.Wipe((node,)), issuer, f"wipe {node}")
            self._set_state(node, "joining")
            self._unfinished[node] = f"it is not ready after {name}"
        elif node in self._states and any(each.effect and each.undo == name for each in server.actions.values()):
            self._set_state(node, None)
            self._release(node)
        return ""

    def _is_impaired(self, node: NodeId) -> bool:
        """Return whether a fault makes even a correct server fail its maintenance."""
        commands = (fault.command for fault in self._lab.faults.table.active() if node in fault.targets)
        return any(isinstance(each, model.Disk | model.Crash) for each in commands)

    async def _await_join(self, node: NodeId) -> None:
        """Keep starting a new member until it is ready. It may exit while a partition hides its peers."""
        while self._states.get(node) == "joining":
            self._release(node)
            for _ in range(_RETRY_US // _POLL_US):
                await self._sleep(_POLL_US)
                if self._lab.events.view.nodes[node].process == "up":
                    self._set_state(node, None)
                    return

    def _set_state(self, node: NodeId, state: _State | None) -> None:
        was_retired = self._states.pop(node, None) == "retired"
        if state:
            self._states[node] = state
        if was_retired != (state == "retired"):
            electors = [each.node for each in self._lab.servers if each.role] or list(self._servers)
            voters = Membership(tuple(each for each in electors if self._states.get(each) != "retired"))
            self._lab.events.emit(
                e.MembershipReported(
                    node=node, at_us=self._now_us(), term=0, index=0, membership=voters, is_committed=True
                )
            )

    def _find_pid(self, node: NodeId) -> int:
        process = self._lab.events.view.nodes[node]
        return 0 if process.process == "down" else process.pid

    def _end(self, fault: ActiveFault, reason: str) -> None:
        self._lab.faults.end(self._lab.faults.table.find(fault.id), reason)

    def _announce(self, command: model.Action, issuer: str) -> int:
        number, text = self._lab.faults.table.allocate_id(), command.canonical()
        self._lab.events.emit(
            e.FaultBegan(self._now_us(), number, command.verb, text, text, command.targets, 0, issuer)
        )
        return number

    def _warn(self, node: NodeId, code: str, text: str) -> None:
        self._lab.report(Problem(node, ProblemKind.WARNING, text, code=f"action {code}"))


def _quote_error(lines: Sequence[str]) -> str:
    return f": {find_error(list(lines))[:_QUOTED_CHARS_MAX]}" if lines else ""
