"""Runs commands in a lab one by one, and tells when their faults are in effect.

Invariant: every wait ends when the lab stops.
"""

import asyncio
from collections.abc import Callable

from msgspec.structs import replace

from cluster.commands import model, parse
from cluster.core.errors import EnvironmentFailed
from cluster.core.types import NodeId
from cluster.lab.session.driver import LabDriver
from cluster.lab.session.live import LiveSession
from cluster.telemetry.display.server_names import name_servers
from cluster.telemetry.event_types.command_outcome import CommandResult
from cluster.telemetry.events import CommandDone, Event, FaultPlanApplied
from cluster.telemetry.view import ClusterView

APPLY_TIMEOUT_S = 30.0


class LabCommander(LabDriver):
    """A running lab and the task that receives its events. Each of the `listeners` receives every event too."""

    stopped_error: type[Exception] = EnvironmentFailed

    def __init__(self, session: LiveSession) -> None:
        super().__init__(session)
        self._responses: dict[int, CommandDone | None] = {}  # by request number; None until the response arrives
        self._applied_plans: dict[NodeId, int] = {}
        self.listeners: list[Callable[[Event], None]] = []
        # allow(loose-task): the last events arrive after the tasks of all requests have been cancelled
        self.receiver = asyncio.create_task(self.receive_events())
        self.receiver.add_done_callback(lambda _: self.wake_waiters())

    @property
    def view(self) -> ClusterView:
        return self.reporter.view

    @property
    def has_ended(self) -> bool:
        """Whether no further event will arrive."""
        return self.receiver.done()

    def handle_batch(self, batch: tuple[Event, ...]) -> None:
        for event in batch:
            for listener in self.listeners:
                listener(event)
            if isinstance(event, FaultPlanApplied):
                self._applied_plans[event.node] = event.version
            elif isinstance(event, CommandDone) and self._is_awaited(event):
                self._responses[event.request] = event

    def _is_awaited(self, response: CommandDone) -> bool:
        return response.client_name == self.session.name and response.request in self._responses

    async def wait_until(self, condition: Callable[[], object], timeout_s: float | None = None) -> None:
        """Wait for `condition`. Raise `stopped_error` if the lab stops first, or `TimeoutError` on timeout."""
        await super().wait_until(lambda: self.has_ended or condition(), timeout_s)
        if self.has_ended and not condition():
            raise self.describe_end()

    def describe_end(self) -> Exception:
        """Return the exception that explains why the lab has stopped."""
        failure = self.view.traffic.failure or self.connection_error or self.receiver.exception()
        return self.stopped_error(f"the lab has stopped: {failure or self.view.closed or 'it was terminated'}")

    async def execute(self, text: str) -> CommandDone:
        """Send a command and return its response."""
        request = await self.session.submit(text)
        self._responses[request] = None
        await self.wait_until(lambda: self._responses[request], None)
        response = self._responses.pop(request)
        assert response is not None
        return response

    async def execute_with_names(self, text: str) -> CommandResult:
        """Send a command and return its result, whose `detail` calls servers by their names."""
        result = (await self.execute(text)).result
        quotes_data = isinstance(parse(text, self.view.dialect), model.Put | model.Get)
        return result if quotes_data else replace(result, detail=name_servers(self.view, result.detail))

    def are_faults_applied(self) -> bool:
        """Return whether the processes and the network match the active faults. Restarts need not have finished."""
        view = self.view
        faults = [active.fault for active in view.faults.values()]
        crashed = {node for fault in faults if fault.kind in ("crash", "stop") for node in fault.targets}
        paused = {node for fault in faults if fault.kind == "pause" for node in fault.targets}
        for name, node in view.nodes.items():
            if node.process == "down":
                continue
            if name in crashed or (not view.frozen and (name in paused) != (node.process == "paused")):
                return False
            # The router of a program's nodes receives the plan before any later command, and acknowledges nothing.
            must_acknowledge = node.process == "up" and not view.frozen and (view.servers or not view.has_user_nodes)
            if (
                must_acknowledge
                and self._applied_plans.get(name, self.session.initial.plan.version) < view.plan.version
            ):
                return False
        return True
