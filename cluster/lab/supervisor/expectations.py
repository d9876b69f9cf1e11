"""Runs the `expect` commands of a live lab.

Each starts an *expectation*: a check of a condition on the cluster within a time window. It is *open* until it has a
result. An `every` command can submit an `expect` repeatedly. Each `every` command has a unique client name, which
identifies the expectations that it started.

Invariant: if an expectation is not met, the check named "expectations" is violated for the rest of the run.
"""

import asyncio
from collections.abc import Awaitable, Sequence

from cluster.clock.monotonic import now_us
from cluster.commands.model import Expect
from cluster.commands.roster import Roster
from cluster.core.errors import UsageError
from cluster.core.types import MS, SECOND, Micros
from cluster.lab.supervisor.checkers import Checkers, drain_sockets
from cluster.lab.supervisor.event_hub import EventHub
from cluster.scripts.expectation import CANCELLED, CHECK_NAME, ExpectationCheck
from cluster.scripts.results import repetition_client_name
from cluster.telemetry.event_types.command_outcome import CommandOutcome, CommandResult
from cluster.telemetry.events import CheckStatusChanged
from cluster.telemetry.view import ClusterView

_WRITES_POLL_US: Micros = 20 * MS


class Expectations:
    """The open expectations of a lab."""

    def __init__(self, event_hub: EventHub, checkers: Checkers) -> None:
        self._event_hub = event_hub
        self._checkers = checkers
        self._open: list[_OpenExpectation] = []
        self._missed = 0

    def start(self, expect: Expect, roster: Roster, repeated_by: str) -> Awaitable[CommandResult]:
        """Open an expectation, and return an awaitable for its result.

        `roster` maps targets such as `leader` to nodes. `repeated_by` is the client name of the `every` command that
        submitted `expect`, or "" if it was submitted directly.
        """
        view = self._event_hub.view
        if expect.condition == "suspected" and view.servers and not view.has_members_probe:
            raise UsageError("'suspected' needs a `members` probe in the server file")
        expectation = _OpenExpectation(self._event_hub, expect, roster, repeated_by)
        self._open.append(expectation)
        self._checkers.stats.write_listeners.append(expectation.check.record_write)
        return self._wait(expectation)

    def conclude_expired(self) -> None:
        """Compute the result of each expectation whose window has ended.

        Call this before another command runs, so that the command cannot affect those results.
        """
        for expectation in self._open:
            expectation.conclude_if_expired()

    def cancel_repeated(self, ids: Sequence[int] | None = None) -> None:
        """Cancel the open expectations of these `every` commands, or of all, so that they cannot fail afterwards."""
        for expectation in self._open:
            if expectation.repeated_by and (ids is None or expectation.repeated_by in map(repetition_client_name, ids)):
                expectation.cancel()

    async def _wait(self, expectation: _OpenExpectation) -> CommandResult:
        """Wait for the result, and report a violation if the expectation is not met."""
        check = expectation.check
        try:
            result = await expectation.wait()
        finally:
            self._checkers.stats.write_listeners.remove(check.record_write)
            self._open.remove(expectation)
        if result.outcome is CommandOutcome.MISSED:
            self._missed += 1
            evidence = f"{check.expect.canonical()}: {result.detail}"
            self._event_hub.emit(
                CheckStatusChanged(now_us(), CHECK_NAME, "violated", evidence, self._missed, check.violation_detail)
            )
        return result


class _OpenExpectation:
    """Evaluates one expectation against the lab's view until it has a result."""

    def __init__(self, event_hub: EventHub, expect: Expect, roster: Roster, repeated_by: str) -> None:
        self._event_hub = event_hub
        self.repeated_by = repeated_by
        self.check = ExpectationCheck(expect, roster, now_us())
        self._result = self.check.evaluate(event_hub.view, self.check.began_us)

    def cancel(self) -> None:
        self._result = self._result or CANCELLED

    def conclude_if_expired(self) -> None:
        if self.check.ends_before(now_us()):
            self._result = self._result or self.check.conclude(self._event_hub.view)

    async def wait(self) -> CommandResult:
        await (self._wait_for_writes() if self.check.expect.condition == "writes" else self._wait_for_state())
        return self._result or self.check.conclude(self._event_hub.view)

    def _is_decided(self, view: ClusterView, at_us: Micros) -> bool:
        """Evaluate the expectation at `at_us`, and return whether it has a result."""
        self._result = self._result or self.check.evaluate(view, at_us)
        return self._result is not None

    async def _wait_for_state(self) -> None:
        await self._event_hub.wait_until(
            lambda view: self._is_decided(view, now_us()), max(0, self.check.deadline_us - now_us())
        )

    async def _wait_for_writes(self) -> None:
        """Poll until an `expect writes` command has a result or its window ends."""
        while True:
            # Evaluate only up to the time when all sockets were read, so that unread writes do not look like an outage.
            drained_us = await drain_sockets()
            left_us = self.check.deadline_us - drained_us
            if self._is_decided(self._event_hub.view, drained_us) or left_us <= 0:
                return
            await asyncio.sleep(min(left_us, _WRITES_POLL_US) / SECOND)
