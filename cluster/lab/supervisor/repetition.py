"""Runs the `every` command of a live lab, which repeats another command at an interval.

An `every` command is tracked like an active fault: it has an ID, is ended by `heal` or `undo`, and is suspended while
the lab is frozen.
"""

from typing import Protocol

from cluster.clock.lab_clock import LabClock
from cluster.clock.monotonic import now_us
from cluster.commands.model import Repeat
from cluster.faults.fault_table import ActiveFault, FaultTable
from cluster.scripts.results import repetition_client_name


class ExecuteCommand(Protocol):
    """Runs a command line on behalf of the client `issuer`, as `CommandExecutor.execute` does."""

    def __call__(self, issuer: str, request: int, text: str) -> None: ...


async def repeat(every: ActiveFault, fault_table: FaultTable, clock: LabClock, execute: ExecuteCommand) -> None:
    """Execute the repeated command after each interval while `every` is active. The caller does the first execution."""
    assert isinstance(every.command, Repeat), "nothing else repeats"
    text = every.command.command.canonical()
    every_us = every.command.every_us
    due_us = clock.now(now_us())
    while True:
        due_us = max(due_us + every_us, clock.now(now_us()))  # repetitions missed during a stall are skipped
        await clock.sleep(due_us - clock.now(now_us()))
        is_over = any(fault.id == every.id for fault in fault_table.expired(now_us()))  # its timer may be late
        if is_over or every.id not in fault_table:
            return
        if not fault_table.frozen:
            execute(repetition_client_name(every.id), 0, text)
