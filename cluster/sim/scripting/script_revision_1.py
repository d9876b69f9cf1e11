"""Backward compatibility: runs a script with its old semantics, for repros whose `Setup.script_revision` is 1.

An `expect` command checks that a condition stays true (`expect … for`) or becomes true (`expect … within`). An `every`
command repeats another command.

A repro must replay exactly, so this module keeps every old rule that affects the run, even the wrong ones. The
differences from the current rules, in `script_run`, are:
- Commands have no preconditions and no retries.
- `heal` cannot stop an `every` command.
- `expect writes`, which checks that writes succeed, ignores the script's own `put` commands.
- If an expectation is still undecided at its deadline, `expect … for` is met and `expect … within` is missed.
- An `expect` inside an `every` receives the cluster's events only if the script also has a top-level `expect`.
"""

from collections.abc import Sequence
from functools import partial
from typing import TYPE_CHECKING

from cluster.commands import model
from cluster.core.types import Micros
from cluster.scripts.expectation import WRITES_STOPPED_US, ExpectationCheck
from cluster.scripts.schedule import RUN_MIN_US, SETTLE_TIME_US, Execution
from cluster.sim.faults.commands import execute_command
from cluster.sim.scripting.script_run import ScriptRun
from cluster.telemetry.event_types.command_outcome import CommandOutcome, CommandResult
from cluster.telemetry.queries.roster import build_roster
from cluster.telemetry.view import ClusterView

if TYPE_CHECKING:
    from cluster.sim.world import World


class _Revision1Check(ExpectationCheck):
    """Evaluates one `expect` line with the rules of revision 1."""

    def evaluate(self, view: ClusterView, now_us: Micros) -> CommandResult | None:
        """Return the result if it is already certain, and otherwise None."""
        expect = self.expect
        if expect.condition != "writes" or expect.is_negated != bool(expect.within_us):
            return super().evaluate(view, now_us)
        # Revision 1 measures only the time from the last write to the newest event in `view`, instead of to `now_us`.
        # It therefore overlooks an outage that has already ended.
        if view.now_us - (self.last_write_us or self.began_us) < WRITES_STOPPED_US:
            return None
        return super().evaluate(view, now_us)

    def conclude(self, view: ClusterView) -> CommandResult:
        outcome = CommandOutcome.MISSED if self.expect.within_us else CommandOutcome.MET
        return CommandResult(outcome, self.describe_state(view, self.deadline_us))


class Revision1ScriptRun(ScriptRun):
    """A running script that follows the rules of revision 1."""

    _counts_own_puts_as_writes = False

    def __init__(self, world: World, script: Sequence[str]) -> None:
        super().__init__(world, script)
        expected = [line.command.condition for line in self._lines if isinstance(line.command, model.Expect)]
        self.needs_events = bool(expected)
        self.expects_writes = "writes" in expected
        self._length_us = max(
            RUN_MIN_US, *(line.at_us + _duration_us(line.command) + SETTLE_TIME_US for line in self._lines)
        )

    @property
    def is_finished(self) -> bool:
        return self._is_time_up

    def _execute(self, execution: Execution) -> None:
        command = execution.command
        if isinstance(command, model.Expect):
            roster = build_roster(self._view)
            check = _Revision1Check(command.resolved(roster), roster, self._world.now)
            # A repetition has no fault id in revision 1.
            repetition_id = 0 if execution.is_repeated else None
            self.expectations.open(check, partial(self._record_result, execution), repetition_id)
        elif isinstance(command, model.Put | model.Get):
            self._start_operation(command, execution)
        else:
            execute_command(self._world, command)
            self._record_result(execution, CommandResult(CommandOutcome.DONE, command.canonical()))


def _duration_us(command: model.Command) -> Micros:
    """Return how long an `expect` or `every` command lasts, or 0 for any other command."""
    if isinstance(command, model.Expect):
        return command.window_us
    return command.for_us if isinstance(command, model.Repeat) else 0
