"""Runs the `every` and `expect` commands of a live lab.

Invariants:
- A repetition is a lease: it has a number, is healed and undone like a fault, and rests while the lab is frozen.
- A missed expectation sets the check `expectations` to violated for the rest of the run.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from cluster.clock.monotonic import now_us
from cluster.commands.model import Every, Expect
from cluster.commands.roster import Roster
from cluster.core.types import MS, SECOND, Micros
from cluster.faults.leases import Lease
from cluster.supervisor.judges import all_sockets_read
from cluster.supervisor.lab import Lab
from cluster.telemetry.command_outcome import CommandOutcome, CommandResult
from cluster.telemetry.events import LightChanged
from cluster.telemetry.script.expectation import CANCELLED, LIGHT, ExpectationCheck
from cluster.telemetry.script.results import repetition_seat
from cluster.telemetry.view import ClusterView

Obey = Callable[[str, int, str], None]
_WRITES_POLL_US: Micros = 20 * MS


async def repeat(lab: Lab, lease: Lease, obey: Obey) -> None:
    """Submit the command of an `every` for as long as its lease is in force."""
    assert isinstance(lease.command, Every), "nothing else repeats"
    text = lease.command.command.canonical()
    every_us = lease.command.every_us
    clock = lab.clock
    due_us = clock.now(now_us())
    while not lab.ending and lease.id in lab.leases:
        if not lab.leases.frozen:
            obey(repetition_seat(lease.id), 0, text)
        due_us = max(due_us + every_us, clock.now(now_us()))  # repetitions missed during a stall are skipped
        await clock.sleep(due_us - clock.now(now_us()))


class OpenExpectation:
    """Feeds one expectation with the lab's view and writes. `repetition` is the seat of the `every` that started it, or ""."""

    def __init__(self, lab: Lab, expect: Expect, roster: Roster, repetition: str) -> None:
        self._lab = lab
        self.repetition = repetition
        self._check = ExpectationCheck(expect, roster, now_us())
        self._result = self._check.evaluate(lab.event_hub.view, self._check.began_us)
        lab.judges.write_listeners.append(self._check.record_write)

    def cancel(self) -> None:
        self._result = self._result or CANCELLED

    def conclude_if_over(self) -> None:
        """Call this before another command runs."""
        if self._check.ends_before(now_us()):
            self._result = self._result or self._check.conclude(self._lab.event_hub.view)

    async def wait(self) -> CommandResult:
        """Wait for the result, and report a miss as a violation."""
        lab = self._lab
        try:
            await (self._wait_for_writes() if self._check.expect.what == "writes" else self._wait_for_state())
        finally:
            lab.judges.write_listeners.remove(self._check.record_write)
        result = self._result or self._check.conclude(lab.event_hub.view)
        if result.outcome is CommandOutcome.MISSED:
            lab.missed += 1
            evidence = f"{self._check.expect.canonical()}: {result.detail}"
            lab.event_hub.tell(
                LightChanged(now_us(), LIGHT, "violated", evidence, lab.missed, self._check.violation_detail)
            )
        return result

    def _is_decided(self, view: ClusterView, at_us: Micros) -> bool:
        self._result = self._result or self._check.evaluate(view, at_us)
        return self._result is not None

    async def _wait_for_state(self) -> None:
        await self._lab.event_hub.until(
            lambda view: self._is_decided(view, now_us()), max(0, self._check.deadline_us - now_us())
        )

    async def _wait_for_writes(self) -> None:
        """Evaluate only up to the time at which all sockets were read: a busy supervisor must not look like a gap in the writes."""
        while True:
            read_us = await all_sockets_read()
            left_us = self._check.deadline_us - read_us
            if self._is_decided(self._lab.event_hub.view, read_us) or left_us <= 0:
                return
            await asyncio.sleep(min(left_us, _WRITES_POLL_US) / SECOND)
