"""Drives a lab unattended: follows its events, waits for conditions, and derives a verdict.

A run ends with the *final check*: all faults are healed, and the lab verifies that no acknowledged write was lost.
"""

import asyncio
from collections.abc import Callable, Sequence

from cluster.commands.script import ScriptLine
from cluster.core.types import NodeId
from cluster.lab.session.live import LiveSession, LostSupervisor
from cluster.reports.report import Reporter
from cluster.scripts.results import ScriptTracker
from cluster.scripts.verdict import add_script_findings
from cluster.telemetry.events import Event
from cluster.telemetry.verdict import Finding, FindingKind, RunVerdict, decide
from cluster.telemetry.view import ClusterView

READY_TIMEOUT_S = 20.0  # for all nodes to start and elect a leader
ACKED_CHECK_TIMEOUT_S = 15.0  # for the final check of acknowledged writes
RESUME_TIMEOUT_S = 2.0  # for a frozen lab to resume


class LabDriver:
    """Follows the events of a lab's session, and lets callers wait for a state of the lab.

    `receive_events` must run in another task while any method waits. The methods for startup, the final check and the
    verdict apply only to a lab of faultline's built-in nodes. `steps` are the timed commands of the lab's script.
    Their results count towards the verdict.

    Attributes:
        reporter: Receives every event, and keeps the lab's current state.
        failure: Why the cluster did not start or the lab ended early, or "".
        connection_error: The error if the supervisor connection was lost before the lab closed, or "".
    """

    def __init__(self, session: LiveSession, steps: Sequence[ScriptLine] = ()) -> None:
        self.session = session
        self.reporter = Reporter(session.initial, ScriptTracker(steps, session.name))
        self.failure = ""
        self.connection_error = ""
        self._first_down: NodeId = ""
        self._changed = asyncio.Event()

    async def receive_events(self) -> None:
        """Process events until the lab closes or the connection is lost."""
        try:
            async for batch in self.session.events():
                self.reporter.feed(batch)
                self.handle_batch(batch)
                self.wake_waiters()
        except LostSupervisor as error:
            self.connection_error = str(error)

    def handle_batch(self, batch: tuple[Event, ...]) -> None:
        """Handle a batch of events after `reporter` has received it. Subclasses override this method."""

    def wake_waiters(self) -> None:
        self._changed.set()

    async def wait_until(self, condition: Callable[[], object], timeout_s: float | None = None) -> None:
        """Evaluate `condition` after each batch of events until it holds. Raise `TimeoutError` after `timeout_s`."""
        async with asyncio.timeout(timeout_s):
            while not condition():
                self._changed.clear()
                await self._changed.wait()

    async def wait_until_ready(self, timeout_s: float = READY_TIMEOUT_S) -> bool:
        """Wait until all nodes are up, one of them leads, and the workload clients have connected.

        On failure, return False; `describe_failure` has the reason.
        """
        reporter = self.reporter

        def describe_missing() -> str:
            if not reporter.all_ready:
                return "not all nodes started"
            if not reporter.has_leader:
                return "no leader was elected"
            ops = reporter.view.ops
            return "not all workload clients started" if ops is None or ops.clients_starting else ""

        try:
            await self.wait_until(lambda: self._first_node_down() or not describe_missing(), timeout_s)
        except TimeoutError:
            missing = describe_missing() or "the lab was not ready"
            self.failure = f"{missing} within {timeout_s:g} s"
        self._first_down = self._first_node_down()
        return not (self.failure or self._first_down)

    @property
    def is_closed(self) -> bool:
        """Whether the lab has stopped, cleanly or not."""
        return bool(self.reporter.view.closed)

    @property
    def is_kept(self) -> bool:
        """Whether the lab is still running and will outlive this command, because of `--keep`."""
        return self.reporter.view.kept and not self.is_closed

    def derive_verdict(self) -> RunVerdict:
        reporter = self.reporter
        findings = []
        if reporter.violated:
            findings.append(Finding(FindingKind.VIOLATED))
        if failure := self._describe_environment_failure():
            findings.append(Finding(FindingKind.ERROR, failure))
        if reason := reporter.inconclusive_reason:
            findings.append(Finding(FindingKind.UNEXPLAINED, f"the run could not be fully checked: {reason}"))
        verdict = decide(add_script_findings(findings, reporter.script.results.snapshot()))
        return reporter.stalls.qualify(reporter.view, verdict)

    def _describe_environment_failure(self) -> str:
        view = self.reporter.view
        if not (self.is_kept or (view.closed and view.clean)):
            return self.connection_error or f"the lab did not shut down cleanly: {view.closed or 'no reason reported'}"
        return (
            "a lab process failed; see the unexpected exits in the report" if self.reporter.has_failed_process else ""
        )

    def _first_node_down(self) -> NodeId:
        """Return the first node that is down, or "". Used to detect failures before any fault is injected."""
        return next((node.node for node in self.reporter.view.nodes.values() if node.process == "down"), "")

    def describe_failure(self) -> str:
        """Return the reason why the run failed to start or ended early, or ""."""
        if not self._first_down:
            return self.failure
        view = self.reporter.view
        exit = next((exit for exit in view.exits if exit.process == self._first_down), None)
        has_error_message = exit is not None and exit.log_tail and exit.crashed and not exit.signal
        reason = exit.log_tail[-1] if exit is not None and has_error_message else view.nodes[self._first_down].reason
        return f"{self._first_down} exited: {reason}"

    async def resume_if_frozen(self) -> None:
        """Resume the lab if it is frozen, because a script's `expect` lines and the final check need running nodes."""
        if self.reporter.view.frozen:
            await self.session.submit("thaw")
            await self.wait_until(lambda: not self.reporter.view.frozen, RESUME_TIMEOUT_S)

    async def heal_and_check_writes(self) -> None:
        """Heal all faults and wait for the final check of acknowledged writes."""
        before = self.reporter.view
        await self.session.submit("heal")
        await self.wait_until(
            lambda: self._are_writes_checked_since(before) or self.reporter.view.frozen, ACKED_CHECK_TIMEOUT_S
        )
        if self.reporter.view.frozen:  # the script's last line froze the lab
            await self.resume_if_frozen()
            await self.session.submit("heal")
            await self.wait_until(lambda: self._are_writes_checked_since(before), ACKED_CHECK_TIMEOUT_S)

    def _are_writes_checked_since(self, before: ClusterView) -> bool:
        """Return whether a check of acknowledged writes has ended since the lab was in the state `before`.

        A check also counts as ended if it could not be carried out.
        """
        now = self.reporter.view
        check = self.reporter.view.checks.get("acked")
        impossible = check is not None and check.state == "unknown" and check is not before.checks.get("acked")
        return impossible or now.acked is not before.acked
