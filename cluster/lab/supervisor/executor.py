"""Executes commands such as `crash leader` against a lab, with one handler per kind of command.

The *issuer* is the name of the client that sent a command.

Invariants:
- Targets that name a role, such as `leader`, are resolved to nodes here, from a `Roster` (a snapshot of the cluster) at
  the moment the command runs.
- Every command line, even a rejected one, produces exactly one `CommandDone` event, which all clients receive.
- A slow command (`put`, `reset`, a request to the leader) never delays the next one.
"""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any

from cluster.clock.monotonic import now_us
from cluster.commands import model
from cluster.commands.grammar import parse
from cluster.commands.places import PlacesCommand
from cluster.commands.roster import Roster
from cluster.commands.settings import describe_next_start
from cluster.commands.verbs.lab_time import pace_text
from cluster.core.effects import TIMEOUT
from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.core.types import NODES_MAX, SECOND, Micros, NodeId
from cluster.lab.supervisor.expectations import Expectations
from cluster.lab.supervisor.lab import Lab
from cluster.lab.supervisor.leader_requests import LeaderRequests
from cluster.lab.supervisor.repetition import repeat
from cluster.scripts import preconditions
from cluster.scripts.results import repetition_client_name
from cluster.telemetry.control import OperationResult, RunOperation
from cluster.telemetry.event_types.command_outcome import CommandFailed, CommandOutcome, CommandResult, classify_error
from cluster.telemetry.events import CommandDone, FreezeChanged, KeepRunningEnabled
from cluster.telemetry.leader_request import COMMAND_TIMEOUT_US
from cluster.telemetry.queries.roster import build_roster, current_members

_PENDING_COMMANDS_MAX = 32
_OPERATION_TIMEOUT_S = COMMAND_TIMEOUT_US / SECOND

# A plain string is the message of a successful command.
Response = str | CommandResult
ResponseOrPending = Response | Awaitable[Response]


class CommandExecutor:
    """Parses and runs the command lines of attached clients and scripts."""

    def __init__(self, lab: Lab) -> None:
        self._lab = lab
        self._pending_commands: set[asyncio.Task[None]] = set()
        self._expectations = Expectations(lab.event_hub, lab.checkers)
        self._leader_requests = LeaderRequests(lab.event_hub, lab.nodes)
        self._resetting = False
        self._numbered_rumours = 0

    def execute(self, issuer: str, request: int, text: str, is_read_only: bool = False) -> None:
        """Run a command line. The result is emitted as `CommandDone`, either now or when the command finishes.

        `request` is the issuer's request number. If the issuer `is_read_only`, the command is rejected.
        """
        try:
            if self._lab.is_shutting_down:
                raise UsageError("the lab is shutting down")
            if is_read_only:
                raise UsageError("observers cannot run commands")
            command = parse(text, self._lab.event_hub.view.dialect)
            pending = self._dispatch(command, issuer, text)
        except UsageError as error:
            self._respond(issuer, request, text, classify_error(error))
            return
        if isinstance(pending, str | CommandResult):
            self._respond(issuer, request, text, pending)
            # The first repetition follows the response, which announces its issuer, and precedes the next command.
            if isinstance(command, model.Repeat) and not self._lab.fault_table.frozen:
                assert isinstance(pending, CommandResult)
                self.execute(repetition_client_name(pending.fault), 0, command.command.canonical())
            return
        task = self._lab.tasks.create_task(self._respond_later(issuer, request, text, pending))
        if not isinstance(command, model.Expect):  # an open expectation occupies no node and no client
            self._pending_commands.add(task)
            task.add_done_callback(self._pending_commands.discard)

    async def _respond_later(self, issuer: str, request: int, text: str, pending: Awaitable[Response]) -> None:
        try:
            response = await pending
        except UsageError as error:
            response = classify_error(error)
        self._respond(issuer, request, text, response)

    def _respond(self, issuer: str, request: int, text: str, response: Response) -> None:
        result = CommandResult(CommandOutcome.DONE, response) if isinstance(response, str) else response
        self._lab.event_hub.emit(CommandDone.from_result(now_us(), issuer, request, text, result))

    def _dispatch(self, command: model.Command, issuer: str, text: str) -> ResponseOrPending:
        """Resolve a command's targets and call its handler. `text` is the command line as it was typed."""
        self._expectations.conclude_expired()
        roster = build_roster(self._lab.event_hub.view, self._lab.rng.randrange(1 << 30))
        if isinstance(command, model.Expect):
            return self._start_expectation(command, roster, issuer)
        resolved = command.resolved(roster)
        if self._resetting and not isinstance(resolved, model.Get | model.Keep):
            raise UsageError("a reset is in progress: wait for it to finish")
        if isinstance(command, model.Repair):
            return self._repair(command, roster, issuer)
        if isinstance(resolved, model.Fault):
            return self._inject_fault(resolved, roster, issuer, text)
        if isinstance(resolved, model.Repeat):
            return self._start_repetition(resolved, roster, issuer, text)
        return _HANDLERS[type(resolved)](self, resolved, issuer)

    # ---- faults -------------------------------------------------------------------------------------------------

    def _inject_fault(self, fault: model.Fault, roster: Roster, issuer: str, text: str) -> CommandResult:
        down = [node for node in self._lab.injector.down_nodes() if not self._lab.fleet.never_started(node)]
        fault = preconditions.omit_down_targets(fault, down)
        return self._lab.injector.begin(self._lab.fault_table.add(fault, roster, text, issuer, now_us()))

    def _start_repetition(self, every: model.Repeat, roster: Roster, issuer: str, text: str) -> CommandResult:
        active_fault = self._lab.fault_table.add(every, roster, text, issuer, now_us())
        self._lab.tasks.create_task(repeat(active_fault, self._lab.fault_table, self._lab.clock, self.execute))
        return self._lab.injector.begin(active_fault)

    def _start_expectation(self, expect: model.Expect, roster: Roster, issuer: str) -> ResponseOrPending:
        is_repeated = any(
            repetition_client_name(active_fault.id) == issuer for active_fault in self._lab.fault_table.active()
        )
        return self._expectations.start(expect, roster, issuer if is_repeated else "")

    def _repair(self, command: model.Repair, roster: Roster, issuer: str) -> str:
        table = self._lab.fault_table
        match command:
            case model.Undo():  # reverts the issuer's newest fault or change of a setting, whichever came later
                newest = table.newest_of(issuer)
                tuned_us = self._lab.tuner.last_tuned_us(issuer)
                if tuned_us is not None and (newest is None or newest.began_us <= tuned_us):
                    return self._lab.tuner.undo(issuer)
                if newest is None:
                    raise UsageError("nothing to undo: you have no active faults or tuning changes")
            case model.Heal(ids=(), targets=()) if not len(table):
                # Verify even if there is nothing to heal: the operator wants the result.
                self._lab.workload.verify_acked_writes()
            case model.Resume() if not any(map(table.is_paused, command.resolved(roster).targets)):
                self._check_not_frozen()
        response = self._lab.injector.repair(command, roster, issuer, self._expectations.cancel_repeated)
        if isinstance(command, model.Resume) and not len(table):
            self._lab.workload.verify_acked_writes()
        return response

    def _wipe(self, wipe: model.Wipe, issuer: str) -> str:
        preconditions.check_wipe(wipe, [node for node in wipe.targets if self._lab.fleet.has_process(node)])
        for node in wipe.targets:
            self._lab.wipe(node)
        return self._lab.injector.report_wipe(wipe, issuer, wipe.canonical())

    # ---- the whole lab ------------------------------------------------------------------------------------------

    def _freeze(self, _freeze: model.Freeze, issuer: str) -> str:
        if self._lab.fault_table.frozen:
            raise UsageError("the lab is already frozen: use 'resume' to continue")
        self._lab.time.freeze()
        return "lab frozen; use 'resume' to continue"

    def _thaw(self, _thaw: model.Thaw, issuer: str) -> str:
        if not (self._lab.fault_table.frozen or self._lab.time.freezes_on_new_leader):
            raise UsageError("the lab is not frozen; to resume a paused node, name it, as in 'resume n2'")
        self._lab.time.resume()
        return "lab resumed"

    def _run_until_next_leader(self, _run_to: model.RunTo, issuer: str) -> str:
        self._lab.time.resume(freezes_on_new_leader=True)
        return "the lab will freeze when the next leader is elected"

    def _keep_lab_running(self, _keep: model.Keep, issuer: str) -> str:
        self._lab.keeps_running = True
        self._lab.event_hub.emit(KeepRunningEnabled(now_us()))
        return "the lab will keep running: reattach with `faultline attach`, or stop it with `faultline attach --stop`"

    def _set_tracing(self, command: model.Messages, issuer: str) -> str:
        nodes = self._lab.nodes
        if self._lab.is_recorded and not nodes.was_trace_requested:
            nodes.set_tracing(on=False)  # a recorded trace must begin with each node's whole state
        nodes.set_tracing(on=command.on)
        return "message recording on" if command.on else "message recording off"

    def _set_pace(self, command: model.SetPace | model.StepPace, issuer: str) -> str:
        pace = command.pace if isinstance(command, model.SetPace) else command.apply_to(self._lab.fault_table.pace)
        self._lab.time.set_pace(pace)
        return "running in real time" if pace == 1 else f"running at {pace_text(pace)} speed"

    async def _await_reset(self, issuer: str) -> str:
        began_us = now_us()
        try:
            if self._lab.fault_table.frozen or self._lab.time.freezes_on_new_leader:
                self._lab.time.freezes_on_new_leader = False
                self._lab.event_hub.emit(FreezeChanged(began_us, False))
            has_leader = await self._lab.reset(issuer)
        finally:
            self._resetting = False
        elapsed_s = (now_us() - began_us) / 1e6
        if not has_leader:
            raise CommandFailed(f"cluster reset, but no leader was elected within {elapsed_s:.1f} s")
        return f"cluster reset in {elapsed_s:.1f} s"

    def _begin_reset(self, _reset: model.Reset, issuer: str) -> ResponseOrPending:
        self._resetting = True
        return self._await_reset(issuer)

    # ---- protocols and data -------------------------------------------------------------------------------------

    def _transfer_leadership(self, transfer: model.Transfer, issuer: str) -> ResponseOrPending:
        preconditions.check_transfer(transfer, build_roster(self._lab.event_hub.view))
        self._check_slow_command_allowed()
        return self._leader_requests.execute(transfer)

    def _expire_election_timers(self, timeout: model.Timeout, issuer: str) -> ResponseOrPending:
        preconditions.check_timeout(timeout, build_roster(self._lab.event_hub.view))
        self._check_slow_command_allowed()

        async def expire() -> str:
            requests = [self._lab.nodes.request(node, TIMEOUT, "", _OPERATION_TIMEOUT_S) for node in timeout.targets]
            for node, response in zip(timeout.targets, await asyncio.gather(*requests), strict=True):
                if response is None:
                    raise CommandFailed(f"{node} did not respond: it is starting, exiting or paused")
                if response.rejection:
                    raise UsageError(response.rejection)
            return f"{', '.join(timeout.targets)} timed out"

        return expire()

    def _add_members(self, add: model.Add, issuer: str) -> ResponseOrPending:
        self._check_slow_command_allowed()
        self._add_missing_nodes(add, add.nodes)  # at once, because the next line may name the new node
        return self._leader_requests.execute(add)

    def _remove_members(self, remove: model.Remove, issuer: str) -> ResponseOrPending:
        self._check_slow_command_allowed()
        return self._leader_requests.execute(remove)

    def _replace_members(self, change: model.Replace, issuer: str) -> ResponseOrPending:
        preconditions.check_replace(change, self._lab.event_hub.view)
        self._check_slow_command_allowed()
        self._add_missing_nodes(change, (change.node,))
        return self._leader_requests.execute(change)

    def _check_slow_command_allowed(self) -> None:
        """Check that a slow command may start. Raise `UsageError` if the lab is frozen or too many are pending."""
        self._check_not_frozen()
        if len(self._pending_commands) >= _PENDING_COMMANDS_MAX:
            raise UsageError(f"too many pending commands (maximum {_PENDING_COMMANDS_MAX}): wait for one to finish")

    def _check_not_frozen(self) -> None:
        if self._lab.fault_table.frozen:
            raise UsageError("the lab is frozen: run 'resume' first")

    def _add_missing_nodes(self, command: model.Add | model.Replace, nodes: tuple[NodeId, ...]) -> None:
        """Give the command's `nodes` a zone, and start those that the lab does not have yet."""
        new = [node for node in nodes if node not in self._lab.launcher.nodes]
        if len(self._lab.launcher.nodes) + len(new) > NODES_MAX:
            raise UsageError(f"a lab can have at most {NODES_MAX} nodes")
        self._lab.tuner.place_members(command, build_roster(self._lab.event_hub.view))
        for node in new:
            try:
                self._lab.add_node(node)
            except EnvironmentFailed as error:
                raise UsageError(str(error)) from error

    def _send_rumour(self, rumour: model.Rumour, issuer: str) -> str:
        self._check_not_frozen()
        running = preconditions.select_rumour_origins(rumour, build_roster(self._lab.event_hub.view))
        down = self._lab.injector.down_nodes()  # the view lags behind a crash
        running = tuple(node for node in running if node not in down)
        text = rumour.text or f"rumor {self._numbered_rumours + 1}"
        while running:
            node = running[self._lab.rng.randrange(len(running))]
            if self._lab.nodes.send_command(node, "rumour", text):
                self._numbered_rumours += not rumour.text
                return f"rumor sent to {node}: {text}{rumour.origin_hint}"
            running = tuple(other for other in running if other != node)
        if rumour.origin:
            raise UsageError(f"{rumour.origin} is starting or exiting: try again, or name another node")
        raise UsageError("no node is running to receive the rumor")

    def _forget(self, forget: model.Forget, issuer: str) -> str:
        view = self._lab.event_hub.view
        down = [node for node in self._lab.injector.down_nodes() if not self._lab.fleet.never_started(node)]
        preconditions.check_forget(forget, down, current_members(view))
        # Until a change is committed, the next leader may return to a configuration that includes the node.
        if view.group is not None and not view.group.is_committed:
            raise UsageError("a membership change is not committed yet: try again when it is")
        self._lab.forget_nodes(forget.targets)
        return f"forgot {', '.join(forget.targets)}: removed from gossip"

    def _put(self, put: model.Put, issuer: str) -> ResponseOrPending:
        self._check_slow_command_allowed()
        zone = put.zone or self._lab.launcher.places.zones.zone_of_client(1)
        operation = RunOperation(0, "put", put.key, put.value, "", COMMAND_TIMEOUT_US, zone=zone)
        client_index = len(self._pending_commands)

        async def write() -> str:
            result = await self._run_client_operation(operation, client_index)
            self._lab.checkers.stats.notify_write_acked(now_us())
            self._lab.acked_puts.record(put.key, put.value, result.revision, self._lab_now_us())
            return result.text

        return write()

    def _get(self, get: model.Get, issuer: str) -> ResponseOrPending:
        self._check_slow_command_allowed()
        zones = self._lab.launcher.places.zones
        zone = get.zone or zones.zone_of(get.node) or zones.zone_of_client(1)
        operation = RunOperation(0, "get", get.key, "", get.mode, COMMAND_TIMEOUT_US, get.node, zone)
        client_index = len(self._pending_commands)
        sent_us = self._lab_now_us()

        async def read() -> CommandResult:
            result = await self._run_client_operation(operation, client_index)
            label = self._lab.acked_puts.label_read(get.key, result.revision, sent_us)
            return CommandResult(CommandOutcome.DONE, result.text + label, result.value)

        return read()

    async def _run_client_operation(self, operation: RunOperation, client_index: int) -> OperationResult:
        """Return the result of an operation that succeeded, or raise `CommandFailed`."""
        client = await self._lab.clients.wait_for_client(client_index, _OPERATION_TIMEOUT_S)
        if client is None:
            raise CommandFailed("no workload client is connected")
        result = await client.run_operation(operation, self._lab.launcher.places.zones.request_allowance_us)
        if result is None:
            raise CommandFailed(f"no response within {_OPERATION_TIMEOUT_S:g} s; the outcome is unknown")
        if result.outcome != "ok":
            raise CommandFailed(result.text if operation.node else f"{result.outcome}: {result.text}")
        return result

    def _lab_now_us(self) -> Micros:
        return self._lab.clock.now(now_us())

    def _set_workload_rate(self, workload: model.Workload, issuer: str) -> str:
        if workload.rate is None and not self._lab.workload.rate:
            self._lab.workload.rate = 40.0
        rate = self._lab.workload.rate if workload.rate is None else float(workload.rate)
        self._lab.workload.set_rate(rate)
        return f"{rate:g} operations per second" if rate else "clients stopped"

    def _set_for_next_start(self, command: model.SetSetting, issuer: str) -> str:
        self._lab.tuner.set(command.setting, command.value)
        return describe_next_start(command.setting, command.value)

    def _change_places(self, command: PlacesCommand, issuer: str) -> str:
        return self._lab.tuner.change_places(command, build_roster(self._lab.event_hub.view), issuer)

    def _tune_running_nodes(self, command: model.Tune, issuer: str) -> str:
        return self._lab.tuner.tune(command.changes, issuer) if command.changes else self._lab.tuner.describe()


_HANDLERS: dict[type, Callable[[CommandExecutor, Any, str], ResponseOrPending]] = {
    model.Wipe: CommandExecutor._wipe,
    model.Freeze: CommandExecutor._freeze,
    model.Thaw: CommandExecutor._thaw,
    model.RunTo: CommandExecutor._run_until_next_leader,
    model.SetPace: CommandExecutor._set_pace,
    model.StepPace: CommandExecutor._set_pace,
    model.Keep: CommandExecutor._keep_lab_running,
    model.Messages: CommandExecutor._set_tracing,
    model.Reset: CommandExecutor._begin_reset,
    model.Transfer: CommandExecutor._transfer_leadership,
    model.Add: CommandExecutor._add_members,
    model.Remove: CommandExecutor._remove_members,
    model.Replace: CommandExecutor._replace_members,
    model.Timeout: CommandExecutor._expire_election_timers,
    model.Forget: CommandExecutor._forget,
    model.Rumour: CommandExecutor._send_rumour,
    model.Put: CommandExecutor._put,
    model.Get: CommandExecutor._get,
    model.Workload: CommandExecutor._set_workload_rate,
    model.SetSetting: CommandExecutor._set_for_next_start,
    model.SetAtNodes: CommandExecutor._change_places,
    model.SetRoundTrip: CommandExecutor._change_places,
    model.PlaceClients: CommandExecutor._change_places,
    model.Tune: CommandExecutor._tune_running_nodes,
}
