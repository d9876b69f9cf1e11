"""Runs a user's script inside a simulation.

A script is a list of timed commands: for example, crash the leader after one second, and then expect a new leader
within two seconds. As in a live lab, time counts from the first election, and a target such as `leader` is resolved to
a node when its line runs.

Two kinds of line stay active after they start:
- An `every` line (a *repetition*) runs a command at an interval.
- An `expect` line (an *expectation*) checks a condition over a period of time. It is *missed* if the condition is not
  met. The first miss is reported as a violation, by raising `ViolationFound`.
"""

from __future__ import annotations

import heapq
from collections.abc import Iterator, Sequence
from functools import partial
from itertools import count, repeat
from typing import TYPE_CHECKING, cast

import msgspec

from cluster.check.violation import Violation
from cluster.commands import display_command, model
from cluster.commands.command import BaseCommand
from cluster.commands.roster import Roster
from cluster.commands.script import ScriptLine, parse_script_lines, reject_bad_lines, repetition_times
from cluster.core.errors import UsageError
from cluster.core.kv.ops import Get, Operation, Put, Reply
from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.sim.clients import SingleOperationClient
from cluster.sim.leader_requests import LeaderRequests
from cluster.sim.run_checker import ViolationFound
from cluster.sim.schedule import format_timed_command
from cluster.sim.script_faults import SCRIPT_CLIENT, execute_immediate
from cluster.telemetry.command_outcome import CommandOutcome, CommandResult, classify_error
from cluster.telemetry.control import HistoryLine
from cluster.telemetry.events import Event, LabClosed
from cluster.telemetry.fold import fold
from cluster.telemetry.histories import describe_reply
from cluster.telemetry.script import preconditions
from cluster.telemetry.script.expectation import CANCELLED, CHECK_NAME, ExpectationCheck
from cluster.telemetry.script.leader_request import LeaderCommand
from cluster.telemetry.script.results import ScriptResults, repetition_client_name
from cluster.telemetry.script.schedule import default_run_length_us, executed_command
from cluster.telemetry.view import EMPTY

if TYPE_CHECKING:
    from cluster.sim.world import World

_LEADER_POLL_US: Micros = 10 * MS
# If no leader can be elected, the script starts anyway.
_LEADER_TIMEOUT_US: Micros = 20 * SECOND
_FOREVER_US: Micros = 1 << 62
_SUPPORTED = (
    model.Fault
    | model.Heal
    | model.Undo
    | model.Restart
    | model.Wipe
    | model.Transfer
    | model.MembershipCommand
    | model.Rumour
    | model.Tune
    | model.Put
    | model.Get
    | model.Workload
    | model.Expect
    | model.Resume
)
_UNSUPPORTED_REASONS = {
    model.Freeze: "only a live lab can be frozen",
    model.Thaw: "without a node, this command unfreezes a live lab; to resume a paused node, use 'resume NODE'",
    model.Pace: "a simulation runs in virtual time, so its speed cannot be changed",
    model.PaceStep: "a simulation runs in virtual time, so its speed cannot be changed",
    model.Keep: "a simulation cannot keep running after its script ends",
    model.RunTo: "only a live lab can be frozen",
}


def parse_simulated_script(text: str, name: str, nodes: Sequence[NodeId]) -> list[ScriptLine]:
    """Parse a script. Raise `UsageError`, listing the lines by position, if any of them cannot be simulated."""
    lines = parse_script_lines(text, name, nodes)
    in_file_order = sorted(lines, key=lambda line: line.number)
    reject_bad_lines(
        [f"{name}:{line.number}:1: {why}" for line in in_file_order if (why := unsupported_reason(line.command, nodes))]
    )
    return lines


def encode_script(lines: Sequence[ScriptLine]) -> tuple[str, ...]:
    """Format parsed lines as text, one string per line, for storing in the simulation's `Setup.script`."""
    return tuple(format_timed_command((line.at_us, line.command)) for line in lines)


def compile_script(text: str, name: str, nodes: Sequence[NodeId]) -> tuple[str, ...]:
    """Parse a script and encode it with `encode_script`. Raise `UsageError` if a line cannot be simulated."""
    return encode_script(parse_simulated_script(text, name, nodes))


def unsupported_reason(command: BaseCommand, nodes: Sequence[NodeId]) -> str:
    """Return the reason why a command cannot be simulated, or "" if it can."""
    if isinstance(command, model.Every):
        return unsupported_reason(command.command, nodes)
    if not isinstance(command, _SUPPORTED):
        why = _UNSUPPORTED_REASONS.get(type(command), "it needs a live lab")
        return f"{display_command(command.verb)} cannot be simulated: {why}"
    new: tuple[NodeId, ...] = ()
    if isinstance(command, model.Add):
        new = command.nodes
    elif isinstance(command, model.Replace):
        new = (command.node,)
    if missing := [node for node in new if node not in nodes]:
        return f"a simulation cannot create nodes: increase --nodes to include {', '.join(missing)}"
    return ""


def to_client_operation(command: model.Put | model.Get) -> Operation:
    """Convert a `put` or `get` command to a client operation."""
    return Put(command.key, command.value) if isinstance(command, model.Put) else Get(command.key, command.mode)


class Execution(msgspec.Struct, frozen=True):
    """One execution of a command. `index` identifies its script line; an `every` line has many executions."""

    at_us: Micros
    index: int
    command: model.Command


class ScriptRun:
    """A running script.

    Call `begin` first, and `stop` when `is_finished` is true.

    Args:
        world: The simulation.
        script: The script, as `compile_script` returns it.

    Attributes:
        needs_events: Whether the caller must pass every event of the simulation to `on_event`.
    """

    def __init__(self, world: World, script: Sequence[str]) -> None:
        self._world = world
        self._lines = parse_script_lines("\n".join(script))
        self._executions = _iter_executions(self._lines)
        self._length_us = default_run_length_us(self._lines)
        self._began_us: Micros | None = None
        self._view = EMPTY
        self._expectations: dict[ExpectationCheck, Execution] = {}
        self._leader_requests = LeaderRequests(world, lambda: self._view)
        self._repetition_faults: dict[int, int] = {}  # line index -> the fault number of its `every`
        self._operation_numbers = count(1)
        self._open_operations = 0  # of lines that do not repeat
        self._is_stopped = False
        self._refused: dict[str, str] = {}
        self.results = ScriptResults(self._lines)
        self.has_raised_miss = False
        commands = [executed_command(line.command) for line in self._lines]
        self.expects_writes = any(
            isinstance(command, model.Expect) and command.condition == "writes" for command in commands
        )
        may_change_voters = "group" in world.setup.faults or bool(world.setup.schedule)
        self.needs_events = may_change_voters or any(
            isinstance(command, model.Expect | LeaderCommand) for command in commands
        )

    @property
    def is_finished(self) -> bool:
        """Whether the script's planned duration has elapsed and every line that does not repeat has a result."""
        return self._is_time_up and not self._open_operations and not self._leader_requests.is_awaited

    @property
    def _is_time_up(self) -> bool:
        return self._began_us is not None and self._world.now >= self._began_us + self._length_us

    @property
    def rejected_lines(self) -> tuple[str, ...]:
        """The commands that were rejected or failed, each as a script line followed by the reason."""
        return tuple(f"{line}: {why}" for line, why in self._refused.items())

    def begin(self) -> None:
        self._world.call_later(_LEADER_POLL_US, self._wait_for_leader, None)

    def stop(self) -> None:
        """Stop executing lines and recording results."""
        self._executions = iter(())
        self._cancel_repeated_expectations((), heals_everything=True)
        self._expectations.clear()
        self._leader_requests.stop()
        self._is_stopped = True

    # ---- timing -------------------------------------------------------------------------------------------------

    def _wait_for_leader(self, _: None) -> None:
        now = self._world.now
        if self._world.leader() is None and now < _LEADER_TIMEOUT_US:
            self._world.call_later(_LEADER_POLL_US, self._wait_for_leader, None)
            return
        self._began_us = now
        self._schedule_next_line()

    def _schedule_next_line(self) -> None:
        execution = next(self._executions, None)
        if execution is not None:
            assert self._began_us is not None, "lines are scheduled only after the script has started"
            self._world.call_later(
                max(0, self._began_us + execution.at_us - self._world.now), self._run_line, execution
            )

    def _run_line(self, execution: Execution) -> None:
        if self._is_time_up and self._world.steps >= self._world.setup.steps:
            return  # an endless repetition lasts as long as the run
        self._schedule_next_line()
        self.results.start(execution.index)
        try:
            self._execute(execution)
        except UsageError as error:
            self._record(execution, classify_error(error))

    def _record(self, execution: Execution, result: CommandResult) -> None:
        """Record the result of an execution, unless the script has been stopped."""
        if self._is_stopped:
            return
        self.results.add(execution.index, result)
        if result.outcome in (CommandOutcome.REJECTED, CommandOutcome.FAILED):
            self._refused.setdefault(format_timed_command((execution.at_us, execution.command)), result.detail)

    # ---- commands -----------------------------------------------------------------------------------------------

    def _execute(self, execution: Execution) -> None:
        """Execute one line. Raise `UsageError` if the command is rejected or has no effect."""
        self._expire_repetitions()
        roster = self._roster()
        client_name = self._client_name_for(execution, roster)
        if client_name is None:
            return
        for check in [check for check in self._expectations if check.ends_before(self._world.now)]:
            self._close_expectation(check, check.conclude(self._view), raise_now=False)
        command = execution.command
        if isinstance(command, model.Expect):
            self._open_expectation(ExpectationCheck(command, roster, self._world.now), execution)
        elif isinstance(command, model.Put | model.Get):
            self._start_operation(command, execution)
        elif isinstance(command, LeaderCommand):
            self._request_from_leader(command.resolved(roster), roster, execution)
        else:
            self._record(
                execution,
                execute_immediate(self._world, command, roster, client_name, self._cancel_repeated_expectations),
            )

    def _roster(self) -> Roster:
        """Return the cluster's current nodes and voters, against which targets are resolved."""
        roster = self._world.roster()
        return roster if self._view.lab is None else msgspec.structs.replace(roster, voters=self._view.lab.voters)

    def _is_repeated(self, execution: Execution) -> bool:
        return isinstance(self._lines[execution.index].command, model.Every)

    def _client_name_for(self, execution: Execution, roster: Roster) -> str | None:
        """Return the name to record as the command's sender, or None if the command's repetition has ended.

        The first execution of a repetition also registers that repetition with the simulation.
        """
        line = self._lines[execution.index]
        if not isinstance(line.command, model.Every):
            return SCRIPT_CLIENT
        # As in a live lab, a repetition is registered as a fault just before its first execution, so that `heal` can
        # end it.
        if execution.at_us == line.at_us:
            self._repetition_faults[execution.index] = self._world.start_repetition(
                line.command, roster, SCRIPT_CLIENT
            ).id
        fault = self._repetition_faults.get(execution.index)
        return repetition_client_name(fault) if fault is not None and fault in self._world.leases else None

    def _expire_repetitions(self) -> None:
        for lease in self._world.leases.expired(self._world.now):
            if isinstance(lease.command, model.Every):
                self._world.end_lease(lease.id, "expired")

    def _request_from_leader(self, command: LeaderCommand, roster: Roster, execution: Execution) -> None:
        if isinstance(command, model.Transfer):
            preconditions.check_transfer(command, roster)
        elif isinstance(command, model.Replace):
            preconditions.check_replace(command, self._view)
        self._leader_requests.submit(
            command, partial(self._record, execution), is_awaited=not self._is_repeated(execution)
        )

    def _start_operation(self, command: model.Put | model.Get, execution: Execution) -> None:
        operation = to_client_operation(command)
        awaited = 0 if self._is_repeated(execution) else 1
        self._open_operations += awaited

        def failed(reason: str) -> None:
            self._open_operations -= awaited
            self._record(execution, CommandResult(CommandOutcome.FAILED, reason))

        def succeeded(reply: Reply, node: NodeId) -> None:
            self._open_operations -= awaited
            value = reply.value if isinstance(operation, Get) else None
            self._record(execution, CommandResult(CommandOutcome.DONE, describe_reply(operation, reply, node), value))
            if isinstance(operation, Put):
                self._record_script_write()

        SingleOperationClient(self._world, next(self._operation_numbers), operation, failed, succeeded).begin()

    # ---- expectations -------------------------------------------------------------------------------------------

    def on_event(self, event: Event | HistoryLine) -> None:
        """Update the script's view of the cluster from one event, and re-evaluate the commands that await a result."""
        if isinstance(event, LabClosed):
            return  # reported at the first violation; the script may run on after it
        if not isinstance(event, HistoryLine):
            self._view = fold(self._view, event)
            self._leader_requests.update()
            self._evaluate_expectations()
        elif event.kind == "ok" and event.f != "read":
            self._record_write()

    def _record_script_write(self) -> None:
        """Handle the success of the script's own `put`. `script_revision_1` overrides this."""
        self._record_write()

    def _record_write(self) -> None:
        """Report a successful write by any client to the open expectations, and re-evaluate them."""
        for check in self._expectations:
            check.record_write(self._world.now)
        self._evaluate_expectations()

    def _evaluate_expectations(self) -> None:
        # Evaluation adds no step to the simulation. Only a command or the end of an expectation's window does.
        for check in list(self._expectations):
            if result := check.evaluate(self._view, self._world.now):
                self._close_expectation(check, result, raise_now=False)

    def _open_expectation(self, check: ExpectationCheck, execution: Execution) -> None:
        self._expectations[check] = execution
        if result := check.evaluate(self._view, self._world.now):
            self._close_expectation(check, result, raise_now=True)
        else:
            self._world.call_later(check.expect.window_us, self._expectation_timed_out, check)

    def _expectation_timed_out(self, check: ExpectationCheck) -> None:
        if check in self._expectations:
            self._close_expectation(check, check.conclude(self._view), raise_now=True)

    def _cancel_repeated_expectations(self, faults: Sequence[int], heals_everything: bool) -> None:
        """Cancel the open expectations that repetitions started, because those repetitions have ended.

        A repetition is registered as a fault so that `heal` can end it. `faults` holds the IDs of the ended ones, and
        `heals_everything` selects all of them.
        """
        for check, execution in list(self._expectations.items()):
            if self._is_repeated(execution) and (
                heals_everything or self._repetition_faults[execution.index] in faults
            ):
                self._close_expectation(check, CANCELLED, raise_now=False)

    def _close_expectation(self, check: ExpectationCheck, result: CommandResult, *, raise_now: bool) -> None:
        """Record an expectation's result, and raise `ViolationFound` if it is the first miss.

        If `raise_now` is false, the exception is deferred to a later step of the simulation.
        """
        self._record(self._expectations.pop(check), result)
        if result.outcome is not CommandOutcome.MISSED:
            return
        violation = Violation(
            CHECK_NAME, self._world.now, f"{check.expect.canonical()}: {result.detail}", detail=check.violation_detail
        )
        if raise_now:
            self._raise_missed(violation)
        else:
            # A node may be handling an input, and the exception must not interrupt it.
            self._world.call_later(0, self._raise_missed, violation)

    def _raise_missed(self, violation: Violation) -> None:
        if not self.has_raised_miss:
            self.has_raised_miss = True
            raise ViolationFound(violation)


def _iter_executions(lines: Sequence[ScriptLine]) -> Iterator[Execution]:
    """Return all executions of the script's lines in time order, with each `every` line expanded lazily."""
    steps = [(line.at_us, line.command) for line in lines]
    times = repetition_times(steps, _FOREVER_US)
    commands = [cast("model.Command", executed_command(line.command)) for line in lines]
    per_line = [map(Execution, times[index], repeat(index), repeat(command)) for index, command in enumerate(commands)]
    return heapq.merge(*per_line, key=lambda execution: execution.at_us)
