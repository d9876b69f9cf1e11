"""Computes when the lines of a lab script are due, and how long a run of the script lasts by default.

Two script commands take time. `expect` watches a condition for up to a time limit. `every` repeats another command,
either indefinitely or for the duration in its `for` clause.
"""

import heapq
from collections.abc import Iterable, Iterator, Sequence
from itertools import repeat
from typing import NamedTuple, cast

from cluster.commands import model
from cluster.commands.command import BaseCommand
from cluster.commands.script import ScriptLine, repetition_times
from cluster.core.types import SECOND, Micros

RUN_MIN_US: Micros = 10 * SECOND
# Time for the last line to take effect.
SETTLE_TIME_US: Micros = 3 * SECOND
# A much longer fault, such as `crash n2 for 1h`, usually means "until the end of the run".
_FAULT_WAIT_MAX_US: Micros = 60 * SECOND


class Execution(NamedTuple):
    """One execution of a line. An `every` line has many. A line `is_random` if the seed chose it, and not the user."""

    at_us: Micros
    line_index: int
    line: ScriptLine
    is_random: bool

    @property
    def command(self) -> model.Command:
        return cast("model.Command", executed_command(self.line.command))

    @property
    def is_repeated(self) -> bool:
        return isinstance(self.line.command, model.Repeat)


def iter_executions(lines: Sequence[ScriptLine], until_us: Micros, *, is_random: bool = False) -> Iterator[Execution]:
    """Return the executions of the lines in time order, with each `every` line expanded lazily."""
    times = repetition_times([(line.at_us, line.command) for line in lines], until_us)
    per_line = [
        map(Execution, times[index], repeat(index), repeat(line), repeat(is_random)) for index, line in enumerate(lines)
    ]
    return heapq.merge(*per_line, key=lambda execution: execution.at_us)


def default_run_length_us(lines: Sequence[ScriptLine]) -> Micros:
    """Return `base_run_length_us`, extended by up to a minute to outlast the faults that have a `for` clause."""
    base_us = base_run_length_us(lines)
    if any(_expects_endless_fault(line.command) for line in lines):
        return base_us
    repairs = [line for line in lines if isinstance(line.command, model.Heal | model.Restart | model.Resume)]
    times = repetition_times([(line.at_us, line.command) for line in lines], base_us)
    length_us = base_us
    for line, times_us in zip(lines, times, strict=True):
        # No run can outlast all faults of an endless `every`, so wait only for its first one.
        is_endless = isinstance(line.command, model.Repeat) and not line.command.for_us
        began_us = times_us[0 if is_endless else -1]
        needed_us = began_us + fault_duration_us(line) + SETTLE_TIME_US
        later = (repair.command for repair in repairs if repair.at_us > began_us)
        if needed_us > length_us and not any(_ends_fault(each, executed_command(line.command)) for each in later):
            length_us = needed_us
    return min(length_us, base_us + _FAULT_WAIT_MAX_US)


def _expects_endless_fault(command: BaseCommand) -> bool:
    """Recognize a line such as `every 1s expect n2 down for 1s`, which a correct system misses once the fault ends."""
    match command:
        case model.Repeat(for_us=0, command=model.Expect() as expect):
            return (expect.condition in ("paused", "down", "suspected")) != expect.is_negated
    return False


def _ends_fault(repair: BaseCommand, fault: BaseCommand) -> bool:
    """Return whether the text alone shows that `repair` ends `fault`. A fault's ID is known only during the run."""
    match repair, fault:
        case (model.Heal(), _) | (model.Restart(), model.Crash()) | (model.Resume(), model.Pause()):
            (targets,) = repair.target_expressions()
            is_same = bool(targets) and (targets,) == fault.target_expressions()
            return repair == model.Heal() or targets == ("all",) or is_same
    return False


def fault_duration_us(line: ScriptLine) -> Micros:
    """Return the duration in the `for` clause of the line's fault, or 0."""
    command = executed_command(line.command)
    return command.for_us if isinstance(command, model.Fault) else 0


def base_run_length_us(lines: Iterable[ScriptLine]) -> Micros:
    """Return a run length in which all `expect` commands and all time-limited `every` commands can finish."""
    ends_us = [
        first_result_due_us(line) + (line.command.for_us if isinstance(line.command, model.Repeat) else 0)
        for line in lines
    ]
    return max(RUN_MIN_US, max(ends_us, default=0) + SETTLE_TIME_US)


def first_result_due_us(line: ScriptLine) -> Micros:
    """Return the earliest time at which to expect a result: the line's start, plus the time limit of an `expect`."""
    command = executed_command(line.command)
    return line.at_us + (command.window_us if isinstance(command, model.Expect) else 0)


def executed_command(command: BaseCommand) -> BaseCommand:
    """Return the command that an `every` repeats, or the command itself."""
    return command.command if isinstance(command, model.Repeat) else command
