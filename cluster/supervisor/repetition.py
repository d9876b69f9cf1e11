"""Runs the `every` command of a live lab, which repeats another command at an interval.

An `every` command is tracked like an active fault: it has an ID, is ended by `heal` or `undo`, and is suspended while
the lab is frozen.
"""

from __future__ import annotations

from collections.abc import Callable

from cluster.clock.lab_clock import LabClock
from cluster.clock.monotonic import now_us
from cluster.commands.model import Every
from cluster.faults.leases import Lease, LeaseTable
from cluster.telemetry.script.results import repetition_client_name


async def repeat(lease: Lease, leases: LeaseTable, clock: LabClock, submit: Callable[[str, int, str], None]) -> None:
    """Submit the command of an `every` at its interval, until its lease ends.

    `submit` takes a client name, a request number and the command line.
    """
    assert isinstance(lease.command, Every), "nothing else repeats"
    text = lease.command.command.canonical()
    every_us = lease.command.every_us
    due_us = clock.now(now_us())
    while lease.id in leases:
        if not leases.frozen:
            submit(repetition_client_name(lease.id), 0, text)
        due_us = max(due_us + every_us, clock.now(now_us()))  # repetitions missed during a stall are skipped
        await clock.sleep(due_us - clock.now(now_us()))
