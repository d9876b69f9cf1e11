"""Backward compatibility: runs a script with its old semantics, for repros whose `Setup.script_revision` is 1.

A repro (a saved run) must reach the same step with the same trace hash, so this keeps every old rule that affects the
run, even the wrong ones. The differences from `script_run` are:
- Commands have no preconditions and no retries.
- An `every` line is not registered as a fault, so it cannot be healed.
- A script's own `put` does not count for `expect writes`.
- If an expectation is still undecided at its deadline, `expect … for` is met and `expect … within` is missed.
- An `expect` inside an `every` receives events only if the script also has an `expect` outside one.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from cluster.commands import model
from cluster.core.types import Micros
from cluster.sim.script_run import Execution, ScriptRun
from cluster.telemetry.command_outcome import CommandOutcome, CommandResult
from cluster.telemetry.roster import build_roster
from cluster.telemetry.script.expectation import WRITES_STOPPED_US, ExpectationCheck
from cluster.telemetry.script.schedule import RUN_MIN_US, SETTLE_TIME_US
from cluster.telemetry.view import ClusterView

if TYPE_CHECKING:
    from cluster.sim.world import World


class _Revision1Check(ExpectationCheck):
    """Evaluates one `expect` line with the rules of revision 1."""

    def evaluate(self, view: ClusterView, now_us: Micros) -> CommandResult | None:
        """Return the result if it is certain by now.

        Revision 1 notices that writes have stopped only while they are still stopped. It measures the gap from the last
        write to the newest event, instead of to `now_us`.
        """
        expect = self.expect
        if expect.condition != "writes" or expect.is_negated != bool(expect.within_us):
            return super().evaluate(view, now_us)
        if view.now_us - (self.last_write_us or self.began_us) < WRITES_STOPPED_US:
            return None
        return super().evaluate(view, now_us)

    def conclude(self, view: ClusterView) -> CommandResult:
        outcome = CommandOutcome.MISSED if self.expect.within_us else CommandOutcome.MET
        return CommandResult(outcome, self.describe_state(view, self.deadline_us))


class Revision1ScriptRun(ScriptRun):
    """A running script that follows the rules of revision 1."""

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
            self._open_expectation(_Revision1Check(command.resolved(roster), roster, self._world.now), execution)
        elif isinstance(command, model.Put | model.Get):
            self._start_operation(command, execution)
        else:
            self._world.execute_command(command)
            self._record(execution, CommandResult(CommandOutcome.DONE, command.canonical()))

    def _record_script_write(self) -> None:
        """Do nothing: in revision 1, a script's own `put` does not count as a write."""


def _duration_us(command: model.Command) -> Micros:
    if isinstance(command, model.Expect):
        return command.window_us
    return command.for_us if isinstance(command, model.Every) else 0
