"""Computes how long a script runs."""

from __future__ import annotations

from collections.abc import Iterable

from cluster.commands import model
from cluster.commands.command import BaseCommand
from cluster.commands.script import ScriptLine
from cluster.core.types import SECOND, Micros

RUN_MIN_US: Micros = 10 * SECOND
# Time for the last line to take effect.
AFTERMATH_US: Micros = 3 * SECOND


def default_run_length_us(lines: Iterable[ScriptLine]) -> Micros:
    """Return a run length that covers every expectation window and every bounded repetition."""
    ends_us = [
        first_result_due_us(line) + (line.command.for_us if isinstance(line.command, model.Every) else 0)
        for line in lines
    ]
    return max(RUN_MIN_US, max(ends_us, default=0) + AFTERMATH_US)


def first_result_due_us(line: ScriptLine) -> Micros:
    """Return the time at which the line starts, or at which its first expectation window ends."""
    command = executed_command(line.command)
    return line.at_us + (command.window_us if isinstance(command, model.Expect) else 0)


def executed_command(command: BaseCommand) -> BaseCommand:
    """Return the command that an `every` repeats, or the command itself."""
    return command.command if isinstance(command, model.Every) else command
