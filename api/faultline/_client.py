"""The connection between a `Lab` object and its *supervisor*, the process that runs the cluster and the checkers.

A *lab* is a running local cluster. For example, `Lab.run("crash leader")` sends its command through a `LabClient` and
waits for the response. The client also receives the lab's events, runs the final checks and stops the lab.

Invariants:
- Every wait ends when the lab stops.
- Once `LabClient.stop` has returned or raised, even because of a cancellation, the supervisor has exited.
"""

from __future__ import annotations

import asyncio
import subprocess
from collections.abc import Callable
from contextlib import suppress

from cluster.clock.monotonic import now_us
from cluster.core.types import MS, Micros, NodeId
from cluster.processes import launch, rundir
from cluster.session.driver import LabDriver
from cluster.session.live import LiveSession
from cluster.telemetry import traffic
from cluster.telemetry.events import CommandDone, Event, FaultPlanApplied
from cluster.telemetry.specs import LabSpec
from cluster.telemetry.view import ClusterView
from faultline._errors import EnvironmentFailed, LabStopped, UsageError, is_deliberate
from faultline._events import EventLog

__tracebackhide__ = is_deliberate

_EXIT_TIMEOUT_S = 6.0
_CHECKER_TIMEOUT_S = 10.0
# The time allowed for a completed operation to reach the linearizability checker: the 100 ms for which operations are
# buffered to be sorted by time, plus a margin.
_CHECKER_LAG_US: Micros = 150 * MS


class _Session(LiveSession):
    """A session that can also stop its lab without an event loop."""

    def terminate(self) -> None:
        """Stop the lab, and block until the supervisor has exited. The lab's other processes exit with it."""
        process = self._process
        assert process is not None, "this process started the lab"
        self._closing = True
        with suppress(RuntimeError):  # the event loop is closed
            self._connection.abort()
        try:
            process.terminate()
            with suppress(subprocess.TimeoutExpired):
                process.wait(_EXIT_TIMEOUT_S)
        finally:
            process.kill()
            process.wait()
            launch.close_pipes(process)
            rundir.remove_stale(self.run_dir.parent)


class LabClient(LabDriver):
    """A running lab and the task that receives its events. Create one with `open`."""

    session: _Session

    def __init__(self, session: _Session) -> None:
        super().__init__(session)
        self.loop = asyncio.get_running_loop()
        self.event_log = EventLog(session.initial)
        self.is_stopping = False
        self._responses: dict[int, CommandDone | None] = {}  # by request number; None until the response arrives
        self._applied_plans: dict[NodeId, int] = {}
        # A TaskGroup cannot own this task: a fixture starts and stops its lab in different tasks.
        self._receiver = asyncio.create_task(self.receive_events(), name="faultline events")
        self._receiver.add_done_callback(self._handle_receiver_exit)

    @classmethod
    async def open(cls, spec: LabSpec) -> LabClient:
        session = await _Session.open(spec, "python")
        assert isinstance(session, _Session)
        return cls(session)

    @property
    def view(self) -> ClusterView:
        return self.reporter.view

    @property
    def has_ended(self) -> bool:
        """Whether no further event will arrive."""
        return self._receiver.done()

    def _handle_receiver_exit(self, receiver: asyncio.Task[None]) -> None:
        if receiver.cancelled() or receiver.exception() is not None:
            self.session.terminate()
        self.wake_waiters()

    def handle_batch(self, batch: tuple[Event, ...]) -> None:
        self.event_log.feed(batch)
        for event in batch:
            if isinstance(event, FaultPlanApplied):
                self._applied_plans[event.node] = event.version
            elif isinstance(event, CommandDone) and self._is_awaited(event):
                self._responses[event.request] = event

    def _is_awaited(self, response: CommandDone) -> bool:
        return response.client_name == self.session.name and response.request in self._responses

    async def wait_until(self, condition: Callable[[], object], timeout_s: float | None) -> None:
        """Wait for `condition`. Raise `LabStopped` if the lab stops first, or `TimeoutError` after `timeout_s`."""
        await super().wait_until(lambda: self.has_ended or condition(), timeout_s)
        if self.has_ended and not condition():
            raise self.describe_end()

    def describe_end(self) -> BaseException:
        """Return the exception that explains why the lab has stopped, normally `LabStopped`."""
        # The receiving task itself can fail, for example if pytest-timeout's signal handler raises inside it.
        if not self._receiver.cancelled() and (error := self._receiver.exception()) is not None:
            return error
        reason = self.view.traffic.failure or self.connection_error or self.view.closed or "it was terminated"
        return LabStopped(f"the lab has stopped: {reason}")

    # ---- commands ---------------------------------------------------------------------------------------------------

    async def submit(self, text: str) -> int:
        """Send a command and return its request number. Call `forget` with that number afterwards."""
        request = await self.session.submit(text)
        self._responses[request] = None
        return request

    async def wait_for_response(self, request: int) -> CommandDone:
        await self.wait_until(lambda: self._responses[request], None)
        response = self._responses[request]
        assert response is not None
        return response

    def forget(self, request: int) -> None:
        """Stop keeping the response to `request`."""
        del self._responses[request]

    def are_faults_applied(self) -> bool:
        """Return whether the processes and the network match the active faults. Restarts need not have finished."""
        view = self.view
        faults = [active.fault for active in view.faults.values()]
        crashed = {node for fault in faults if fault.kind == "crash" for node in fault.targets}
        paused = {node for fault in faults if fault.kind == "pause" for node in fault.targets}
        for name, node in view.nodes.items():
            if node.process == "down":
                continue
            if name in crashed or (not view.frozen and (name in paused) != (node.process == "paused")):
                return False
            # The router of a program's nodes receives the plan before any later command, and acknowledges nothing.
            must_acknowledge = node.process == "up" and not view.frozen and (view.servers or not view.has_user_nodes)
            if must_acknowledge and self._applied_plans.get(name, 0) < view.plan.version:
                return False
        return True

    # ---- start and end ----------------------------------------------------------------------------------------------

    async def wait_for_start(self) -> None:
        """Wait until the cluster is ready. Raise `EnvironmentFailed` or `UsageError` if it cannot start."""
        if not self.view.has_user_nodes:
            if not await self.wait_until_ready():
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
        from cluster.external.lab.checkers import SUCCESSES_MIN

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
        self.is_stopping = True
        try:
            await self.session.close(end=True)
            await asyncio.wait({self._receiver}, timeout=_EXIT_TIMEOUT_S)
        finally:
            self.terminate()

    def terminate(self) -> None:
        """Stop the lab without using the event loop, and block until it has stopped."""
        self.is_stopping = True
        self.session.terminate()
        if not self.loop.is_closed():
            self._receiver.cancel()
