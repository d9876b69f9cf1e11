"""The connection between the engine and a lab's *supervisor*, the process that runs the cluster and the checkers.

A *lab* is a running local cluster. For example, `Lab.run("crash leader")` sends its command through a `LabClient` and
waits for the response. The client also receives the lab's events, runs the final checks and stops the lab.

Invariant: once `LabClient.stop` has returned, the supervisor has exited.
"""

import asyncio
from collections.abc import Callable
from contextlib import suppress

from cluster.clock.monotonic import now_us
from cluster.core.types import MS, Micros
from cluster.lab.session.commander import LabCommander
from cluster.lab.session.live import LiveSession
from cluster.telemetry.event_types import traffic
from cluster.telemetry.events import Event
from faultline._engine.idle_faults import IdleServerFaults
from faultline._errors import EnvironmentFailed, LabStopped, UsageError
lazy from cluster.user_systems.application.evidence import SUCCESSES_MIN

_EXIT_TIMEOUT_S = 6.0
_CHECKER_TIMEOUT_S = 10.0
# The time allowed for a completed operation to reach the linearizability checker: the 100 ms for which operations are
# buffered to be sorted by time, plus a margin.
_CHECKER_LAG_US: Micros = 150 * MS


class LabClient(LabCommander):
    """A lab that this process started. `on_batch` is called after the view has been updated."""

    stopped_error = LabStopped

    def __init__(self, session: LiveSession, on_batch: Callable[[tuple[Event, ...]], None]) -> None:
        super().__init__(session)
        self._on_batch = on_batch
        self.idle_faults = IdleServerFaults()

    def handle_batch(self, batch: tuple[Event, ...]) -> None:
        self._on_batch(batch)
        super().handle_batch(batch)
        if self.view.lab and self.view.servers:
            for event in (self.view.lab, *batch):  # the lab opened before the first batch
                self.idle_faults.record(event)

    async def wait_for_start(self, timeout_s: float) -> None:
        """Wait until the cluster is ready. Raise `EnvironmentFailed` or `UsageError` if it cannot start."""
        if not self.view.has_user_nodes:
            if not await self.wait_until_ready(timeout_s):
                raise EnvironmentFailed(f"the cluster did not start: {self.describe_failure()}")
            return
        # The supervisor enforces the timeout.
        await self.wait_until(lambda: self.view.traffic.phase != traffic.PHASE_STARTING, None)
        state = self.view.traffic
        if state.phase == traffic.PHASE_FAILED:
            raise (UsageError if state.is_usage_error else EnvironmentFailed)(state.failure)

    async def run_final_checks(self) -> None:
        """Heal all faults, and wait for the checkers. If they do not finish in time, the verdict is "unknown"."""
        if self.view.has_user_nodes:
            with suppress(TimeoutError):
                await self._complete_short_workload()
            await self.session.submit("finish")
            await self.wait_until(lambda: self.view.traffic.phase == traffic.PHASE_FINISHED, None)
            return
        with suppress(TimeoutError):
            await self.resume_if_frozen()
            await self.heal_and_check_writes()
            checked_by_us = now_us() + _CHECKER_LAG_US
            await self.wait_until(lambda: self._has_checked_history(checked_by_us), _CHECKER_TIMEOUT_S)

    async def _complete_short_workload(self) -> None:
        """Let the workload run without faults until enough operations have succeeded for a verdict."""
        began_us = now_us()

        def is_complete() -> bool:
            ops = self.view.ops
            # If the workload is turned off, no more operations can succeed.
            return ops is not None and (ops.ok >= SUCCESSES_MIN or (not ops.rate and ops.at_us > began_us))

        if not is_complete():
            await self.resume_if_frozen()
            await self.session.submit("heal")
            await self.wait_until(is_complete, _CHECKER_TIMEOUT_S)

    def _has_checked_history(self, by_us: Micros) -> bool:
        """Return whether the linearizability checker has caught up with the time `by_us`."""
        ops = self.view.ops  # emitted after each second run of the checker
        check = self.view.checks.get("linearizable")
        if ops is None or check is None or ops.at_us < by_us:
            return False
        # While the workload is on, the checker must also have examined at least one operation.
        return not ops.rate or bool(ops.ok and check.checked_count)

    async def stop(self) -> None:
        """Stop the lab and receive its last events. It is safe to call this again."""
        await self.session.close(end=True)
        await asyncio.wait({self.receiver}, timeout=_EXIT_TIMEOUT_S)
