"""Computes when the lines of a lab script are due, and how long a run of the script lasts by default.

Two script commands take time. `expect` watches a condition for up to a time limit. `every` repeats another command,
either indefinitely or for the duration in its `for` clause.
"""

from __future__ import annotations

from collections.abc import Iterable

from cluster.commands import model
from cluster.commands.command import BaseCommand
from cluster.commands.script import ScriptLine
from cluster.core.types import SECOND, Micros

RUN_MIN_US: Micros = 10 * SECOND
# Time for the last line to take effect.
SETTLE_TIME_US: Micros = 3 * SECOND


def default_run_length_us(lines: Iterable[ScriptLine]) -> Micros:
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
