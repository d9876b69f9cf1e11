"""Runs a user's script inside a simulation.

As on real nodes, time counts from the first election, and a target such as `leader` is resolved to a node when its line
runs.

An `every` line (a *repetition*) runs a command at an interval. It is listed among the active faults and has a fault id,
so that the `heal` command, which ends faults, can stop it.
"""

from collections.abc import Sequence
from functools import partial
from itertools import count
from typing import TYPE_CHECKING

import msgspec

from cluster.commands import model
from cluster.commands.roster import Roster
from cluster.commands.script import parse_script_lines
from cluster.core.errors import UsageError
from cluster.core.kv.ops import Reply
from cluster.core.types import MS, SECOND, Micros
from cluster.scripts import preconditions, schedule
from cluster.scripts.expectation import ExpectationCheck
from cluster.scripts.results import ScriptResults, repetition_client_name
from cluster.scripts.schedule import (
    Execution,
    executed_command,
    iter_executions,
)
from cluster.sim.faults.commands import USER_ISSUER
from cluster.sim.faults.schedule import format_timed_command
from cluster.sim.scripting.expectations import OpenExpectations
from cluster.sim.scripting.leader_requests import LeaderRequests
from cluster.sim.scripting.script_commands import execute_immediate
from cluster.sim.workload.script_clients import SingleOperationClient
from cluster.telemetry.event_types.command_outcome import CommandOutcome, CommandResult, classify_error
from cluster.telemetry.events import Event, LabClosed
from cluster.telemetry.fold import fold
from cluster.telemetry.history.history_line import HistoryLine
from cluster.telemetry.leader_request import LeaderCommand
from cluster.telemetry.queries.roster import list_stopped_followers
from cluster.telemetry.view import EMPTY

if TYPE_CHECKING:
    from cluster.sim.world import World

_LEADER_POLL_US: Micros = 10 * MS
# If no leader can be elected, the script starts anyway.
_LEADER_TIMEOUT_US: Micros = 20 * SECOND
_FOREVER_US: Micros = 1 << 62


class ScriptRun:
    """A running script.

    Call `begin` first, and `stop` when `is_finished` is true.

    Args:
        script: The script, as `compile_script` returns it.

    Attributes:
        needs_events: Whether the caller must pass every telemetry event to `on_event`.
        expects_writes: Whether the script has an `expect writes` line, which needs a client that writes steadily.
        expectations: The `expect` commands that await their result.
    """

    _counts_own_puts_as_writes = True  # whether a `put` of the script can satisfy `expect writes`

    def __init__(self, world: World, script: Sequence[str]) -> None:
        self._world = world
        self._lines = parse_script_lines("\n".join(script))
        self._executions = iter_executions(self._lines, _FOREVER_US)
        outlasts_faults = world.setup.script_revision > 2
        find_length_us = schedule.default_run_length_us if outlasts_faults else schedule.base_run_length_us
        self._length_us = find_length_us(self._lines)
        self._began_us: Micros | None = None
        self._view = EMPTY
        self.expectations = OpenExpectations(world, lambda: self._view)
        self._leader_requests = LeaderRequests(world, lambda: self._view)
        self._operation_numbers = count(1)
        self._open_operations = 0  # of lines that do not repeat
        self._is_stopped = False
        self._rejections: dict[str, str] = {}
        self.results = ScriptResults(self._lines)
        commands = [executed_command(line.command) for line in self._lines]
        self.expects_writes = any(
            isinstance(command, model.Expect) and command.condition == "writes" for command in commands
        )
        may_change_voters = "group" in world.setup.fault_kinds or bool(world.setup.schedule)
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
        return tuple(f"{line}: {why}" for line, why in self._rejections.items())

    def begin(self) -> None:
        self._world.call_later(_LEADER_POLL_US, self._wait_for_leader, None)

    def stop(self) -> None:
        """Stop executing lines and recording results."""
        self._executions = iter(())
        self.results.record_end(self._world.now - (self._began_us or 0), self._world.active_faults)
        self.expectations.stop()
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
        self.results.start(execution.line_index)
        try:
            self._execute(execution)
        except UsageError as error:
            self._record_result(execution, classify_error(error))

    def _record_result(self, execution: Execution, result: CommandResult) -> None:
        """Record the result of an execution, unless the script has been stopped."""
        if self._is_stopped:
            return
        self.results.add(execution.line_index, result)
        if result.outcome in (CommandOutcome.REJECTED, CommandOutcome.FAILED):
            self._rejections.setdefault(format_timed_command((execution.at_us, execution.command)), result.detail)

    # ---- commands -----------------------------------------------------------------------------------------------

    def _execute(self, execution: Execution) -> None:
        """Execute one line. Raise `UsageError` if the command is rejected or has no effect."""
        faults = self._world.fault_injector
        # A repetition has no timer, which would add a step to the run.
        faults.end([fault for fault in faults.table.expired(self._world.now) if fault.is_repetition], "expired")
        roster = self._roster()
        if not faults.admit(execution, roster, USER_ISSUER):
            return
        repetition_id = faults.repetition_ids.get(execution.line_index)
        issuer = repetition_client_name(repetition_id) if repetition_id else USER_ISSUER
        self.expectations.close_overdue()
        command = execution.command
        if isinstance(command, model.Expect):
            roster = msgspec.structs.replace(roster, stopped_followers=list_stopped_followers(self._view))
            check = ExpectationCheck(command, roster, self._world.now)
            self.expectations.open(check, partial(self._record_result, execution), repetition_id)
        elif isinstance(command, model.Put | model.Get):
            self._start_operation(command.resolved(roster), execution)
        elif isinstance(command, LeaderCommand):
            self._request_from_leader(command.resolved(roster), roster, execution)
        else:
            self._record_result(execution, execute_immediate(self._world, command, roster, issuer, self.expectations))

    def _roster(self) -> Roster:
        """Return the cluster's current nodes and voters, against which targets are resolved."""
        roster = self._world.roster()
        return roster if self._view.lab is None else msgspec.structs.replace(roster, voters=self._view.lab.voters)

    def _request_from_leader(self, command: LeaderCommand, roster: Roster, execution: Execution) -> None:
        if isinstance(command, model.Transfer):
            preconditions.check_transfer(command, roster)
        elif isinstance(command, model.Replace):
            preconditions.check_replace(command, self._view)
        if isinstance(command, model.Add | model.Replace):
            self._world.tuner.place_members(command, roster)
        self._leader_requests.submit(
            command, partial(self._record_result, execution), is_awaited=not execution.is_repeated
        )

    def _start_operation(self, command: model.Put | model.Get, execution: Execution) -> None:
        awaited = 0 if execution.is_repeated else 1
        self._open_operations += awaited

        def failed(reason: str) -> None:
            self._open_operations -= awaited
            self._record_result(execution, CommandResult(CommandOutcome.FAILED, reason))

        def succeeded(reply: Reply, text: str) -> None:
            self._open_operations -= awaited
            value = reply.value if isinstance(command, model.Get) else None
            self._record_result(execution, CommandResult(CommandOutcome.DONE, text, value))
            if isinstance(command, model.Put) and self._counts_own_puts_as_writes:
                self.expectations.record_write()

        client = SingleOperationClient(self._world, next(self._operation_numbers), command, failed, succeeded)
        client.start_next_operation()

    # ---- telemetry ----------------------------------------------------------------------------------------------

    def on_event(self, event: Event | HistoryLine) -> None:
        """Update the script's view of the cluster from one event, and re-evaluate the commands that await a result."""
        if isinstance(event, LabClosed):
            return  # reported at the first violation; the script may run on after it
        if not isinstance(event, HistoryLine):
            self._view = fold(self._view, event)
            self._leader_requests.update()
            self.expectations.evaluate()
        elif event.kind == "ok" and event.f != "read":
            self.expectations.record_write()
