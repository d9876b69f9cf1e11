"""Executes commands against a lab of message nodes or servers. The router runs those that concern traffic."""

import asyncio
from collections.abc import Awaitable, Container
from contextlib import suppress
from functools import partial

from cluster.clock.monotonic import now_us
from cluster.commands import model
from cluster.commands.command import BaseCommand
from cluster.commands.roster import Roster
from cluster.commands.verbs import user_nodes
from cluster.core.errors import UsageError
from cluster.core.types import NodeId
from cluster.lab.supervisor.executor import CommandExecutor, ResponseOrPending
from cluster.telemetry.event_types.command_outcome import AlreadySatisfied, CommandFailed, CommandOutcome, CommandResult
from cluster.telemetry.event_types.messages import MessagesManipulated
from cluster.telemetry.event_types.traffic import PHASE_FINISHED, PHASE_FINISHING, PHASE_RUNNING
from cluster.telemetry.queries.roster import build_roster
from cluster.text.phrases import format_count, shorten
from cluster.user_systems.live.disk_faults import check_disk_fault
from cluster.user_systems.live.lab import UserNodeLab
from cluster.user_systems.maelstrom.ordering import check_ordered_verbs
from cluster.user_systems.protocol.control import AwaitQuiescence, Response, RunCommand
from cluster.user_systems.targets import NO_WORKLOAD, kind_of

_DEFAULT_RATE = 20.0  # operations per second, if the `workload` command turns on a workload that has no rate


class UserNodeExecutor(CommandExecutor):
    """Adds the commands for user-supplied nodes, and rejects those that this lab cannot execute."""

    _lab: UserNodeLab

    def __init__(self, lab: UserNodeLab) -> None:
        super().__init__(lab)
        self._step_lock = asyncio.Lock()

    def _dispatch(self, command: model.Command, issuer: str, text: str) -> ResponseOrPending:
        parsed: BaseCommand = command
        self._check_possible(parsed)
        if isinstance(parsed, user_nodes.Finish):
            self._expectations.cancel_repeated()
            self._lab.finish()
            return "running final reads and checks"
        if isinstance(parsed, model.Aimable) and parsed.after:
            return self._await_armed(self._lab.aimed_faults.arm(parsed, issuer, text))
        if isinstance(parsed, model.Action):
            return self._run_action(parsed, issuer, text)
        if isinstance(parsed, user_nodes.Step):
            return self._step()
        if isinstance(parsed, user_nodes.Interception):
            resolved = parsed.resolved(build_roster(self._lab.event_hub.view, self._lab.rng.randrange(1 << 30)))
            return self._intercept(resolved, self._send_to_router(resolved), issuer)
        if isinstance(parsed, model.Put | model.Get):
            self._check_client_operation(parsed)
            return self._await_operation(self._send_to_router(parsed))
        if isinstance(parsed, model.Workload) and not self._lab.workload.rate:
            self._lab.workload.rate = _DEFAULT_RATE
        if isinstance(parsed, model.Freeze | model.RunTo):
            self._check_not_attached("freeze", self._lab.launcher.nodes)
        if isinstance(parsed, model.Wipe | model.Restart) and self._lab.target.attached:
            command = parsed.resolved(build_roster(self._lab.event_hub.view, self._lab.rng.randrange(1 << 30)))
            self._check_not_attached(command.verb, command.targets)
        actions = [fault for fault in self._lab.fault_table.active() if isinstance(fault.command, model.Action)]
        response = super()._dispatch(command, issuer, text)
        healed = [fault.targets[0] for fault in actions if fault.id not in self._lab.fault_table]
        return self._await_undos(healed, response) if healed and isinstance(response, str) else response

    def _check_possible(self, command: BaseCommand) -> None:
        if isinstance(command, model.Workload) and command.rate != 0 and not self._lab.options.workload:
            raise UsageError(NO_WORKLOAD)
        self._check_phase(command)
        kind = kind_of(self._lab.options.servers)
        if reason := kind.explain_impossible(command, self._lab.options.workload):
            raise UsageError(reason)
        if isinstance(command, model.Expect) and command.condition in kind.unsupported_conditions:
            raise UsageError(f"'{command.condition}' is supported only by the built-in nodes")

    async def _await_armed(self, pending: Awaitable[Response]) -> str:
        if not (response := await pending).is_ok:
            raise CommandFailed(response.text)
        # The journal and the report repeat this after the fault has struck, so it must not describe a state.
        return "aimed at the next matching request"

    def _repair(self, command: model.Repair, roster: Roster, issuer: str) -> str:
        if command != model.Heal() or not (count := self._lab.aimed_faults.cancel()):
            return super()._repair(command, roster, issuer)
        cancelled = f"cancelled {format_count(count, 'waiting fault')}"
        with suppress(AlreadySatisfied):
            return f"{super()._repair(command, roster, issuer)}; {cancelled}"
        return cancelled

    async def _await_undos(self, nodes: list[NodeId], response: str) -> str:
        await self._lab.actions.await_undos(nodes)
        return response

    def _run_action(self, action: model.Action, issuer: str, text: str) -> ResponseOrPending:
        self._check_not_frozen()
        roster = build_roster(self._lab.event_hub.view, self._lab.rng.randrange(1 << 30))
        action = action.resolved(roster)
        self._lab.actions.check(action, issuer)
        fault = self._lab.fault_table.add(action, roster, text, issuer, now_us())
        self._lab.injector.begin(fault)
        results = asyncio.Queue[CommandResult]()
        self._lab.actions.begin(fault, results.put_nowait)
        return results.get()

    def _inject_fault(self, fault: model.Fault, roster: Roster, issuer: str, text: str) -> CommandResult:
        self._check_not_attached(fault.verb, fault.stopped_nodes())
        if self._lab.options.is_ordered:
            check_ordered_verbs([fault.verb])
        if isinstance(fault, model.Disk) and self._lab.options.servers is not None:
            self._check_not_attached("inject a disk fault into", fault.targets)
            check_disk_fault(fault, self._lab.options.servers)
        self._check_proxies_exist(fault, roster)
        if isinstance(fault, model.Refuse):
            for server in self._lab.target.servers:
                if server.node in fault.targets and not server.proxied:
                    raise UsageError(f"{server.name} has no proxy port to close: add a port to its `proxied` setting")
        return super()._inject_fault(fault, roster, issuer, text)

    def _check_proxies_exist(self, fault: model.Fault, roster: Roster) -> None:
        """Raise `UsageError` for a network fault between servers that have no proxies to fall back on."""
        file = self._lab.options.servers
        if file is None or not file.fallback_reason:
            return
        servers = {server.node: server for server in file.servers}
        for link in fault.affected_links(roster):
            ends = [servers[end] for end in link if end in servers]
            if len(ends) == 2 and any(end.ports for end in ends) and not any(end.proxied for end in ends):
                raise UsageError(
                    f"a fault between {ends[0].name} and {ends[1].name} needs a private network, "
                    f"but {file.fallback_reason}"
                )

    def _check_not_attached(self, verb: str, nodes: Container[NodeId]) -> None:
        for node in self._lab.target.attached:
            if node in nodes:
                name = self._lab.target.programs[node].name
                raise UsageError(
                    f"cannot {verb} {name}, which faultline did not start; use a network fault, such as 'refuse {name}'"
                )

    def _check_phase(self, command: BaseCommand) -> None:
        """Raise `UsageError` if the lab's phase (such as starting, running or finished) does not allow `command`."""
        phase = self._lab.phase
        if phase == PHASE_RUNNING or isinstance(command, model.Keep):
            return
        if phase == PHASE_FINISHED and isinstance(command, model.Get | user_nodes.Send):
            return
        if phase not in (PHASE_FINISHING, PHASE_FINISHED):
            raise UsageError(self._lab.target.starting_error)
        if isinstance(command, user_nodes.Finish):
            raise AlreadySatisfied("the run has already finished")
        raise UsageError(self._lab.target.finished_error)

    def _check_client_operation(self, command: model.Put | model.Get) -> None:
        """Raise `UsageError` if this `put` or `get` cannot run, for example because the workload is not key-value."""
        workload = self._lab.options.workload
        if workload != "lin-kv":
            raise UsageError(f"'{command.verb}' needs the lin-kv workload, not {workload}: use 'send' instead")
        if isinstance(command, model.Get) and command != model.Get(command.key):
            raise UsageError(
                f"read mode '{command.mode}' is supported only by the built-in nodes: use 'get {command.key}'"
            )
        self._check_slow_command_allowed()

    def _send_to_router(self, command: BaseCommand) -> asyncio.Future[Response]:
        return self._lab.router.request(partial(RunCommand, text=command.canonical()))

    async def _await_operation(self, pending: asyncio.Future[Response]) -> CommandResult:
        """Wait for the router's response (`pending`) to a `put` or `get`. Raise `CommandFailed` if it failed."""
        response = await pending
        if not response.is_ok:
            raise CommandFailed(response.text)
        return CommandResult(CommandOutcome.DONE, response.text, response.value)

    async def _intercept(self, command: BaseCommand, pending: asyncio.Future[Response], issuer: str) -> str:
        """Wait for the router's response (`pending`) to a command that intercepts messages, such as `hold`.

        If the command interfered with the traffic, emit a `MessagesManipulated` event that names the client `issuer`.
        """
        response = await pending
        if not response.is_ok:
            raise UsageError(response.text)
        if not isinstance(command, user_nodes.Break | user_nodes.ClearRules) and self._lab.phase != PHASE_FINISHED:
            text = response.text if isinstance(command, user_nodes.MessageCommand) else command.canonical()
            self._lab.event_hub.emit(MessagesManipulated(now_us(), shorten(text, 300), issuer))
        return response.text

    async def _step(self) -> str:
        """Execute `step`, which advances a frozen lab by one message.

        Deliver the message, resume its receiver until that node is idle, and pause the node again.
        """
        lab = self._lab
        async with self._step_lock:
            if not lab.fault_table.frozen:
                raise UsageError("the lab is running: use 'freeze' or 'break on TYPE' first")
            delivery = await self._send_to_router(user_nodes.Step())
            if not delivery.is_ok:
                raise UsageError(delivery.text)
            node = delivery.value
            if node not in lab.launcher.nodes or lab.fault_table.is_paused(node):
                return delivery.text
            lab.fleet.set_paused(node, False, "step")
            quiescence = await lab.router.request(partial(AwaitQuiescence, node=node))
            if not lab.is_shutting_down:
                lab.injector.reconcile(reason="freeze")
            return delivery.text if quiescence.is_ok else f"{delivery.text}; {node} was still busy after 1 s"
