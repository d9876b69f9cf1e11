"""Sends leadership transfers and membership changes to the Raft leader of a lab.

Invariants:
- Membership changes run one at a time, in the order in which they were requested.
- A command's timeout is measured in lab time. A freeze therefore never fails a command.
"""

import asyncio

from cluster.clock.monotonic import now_us
from cluster.commands import model
from cluster.core.types import SECOND, Micros, NodeId
from cluster.lab.supervisor.event_hub import EventHub
from cluster.lab.supervisor.nodes import ConnectedNodes
from cluster.telemetry.event_types.command_outcome import CommandResult
from cluster.telemetry.leader_request import COMMAND_TIMEOUT_US, RETRY_INTERVAL_US, LeaderCommand, LeaderRequest
from cluster.telemetry.reducers.freeze import lab_us
from cluster.telemetry.view import ClusterView

# The timeout of one attempt. A leader that is paused or has just died must not use up the command's whole timeout.
_RESPONSE_TIMEOUT_US: Micros = 1 * SECOND


class LeaderRequests:
    """Runs the commands that only a leader can execute, and retries them across leader changes."""

    def __init__(self, event_hub: EventHub, nodes: ConnectedNodes) -> None:
        self._event_hub = event_hub
        self._nodes = nodes
        self._membership_lock = asyncio.Lock()

    async def execute(self, command: LeaderCommand) -> CommandResult:
        """Run a command until it has a result or times out. Its targets must already be resolved to node IDs."""
        deadline_us = self._lab_now_us() + COMMAND_TIMEOUT_US
        if isinstance(command, model.Transfer):
            return await self._retry_until_done(LeaderRequest(command), deadline_us)
        async with self._membership_lock:  # earlier holders have earlier deadlines
            return await self._retry_until_done(LeaderRequest(command), deadline_us)

    async def _retry_until_done(self, request: LeaderRequest, deadline_us: Micros) -> CommandResult:
        hub = self._event_hub

        def can_proceed(view: ClusterView) -> bool:
            return request.poll_result(view) is not None or request.recipient(view) is not None

        while (left_us := deadline_us - self._lab_now_us()) > 0:
            await hub.wait_until(can_proceed, left_us)
            if result := request.poll_result(hub.view):
                return result
            if leader := request.recipient(hub.view):
                await self._send(request, leader)
                await hub.wait_until(lambda view: request.poll_result(view) is not None, RETRY_INTERVAL_US)
        return request.result_on_timeout(hub.view)

    async def _send(self, request: LeaderRequest, leader: NodeId) -> None:
        request.record_sent(leader)
        response = await self._nodes.request(leader, *request.encoded_command, _RESPONSE_TIMEOUT_US / SECOND)
        if response is None:
            return
        if response.rejection:
            request.record_rejected(response.rejection, temporary=response.is_temporary)
        else:
            request.record_accepted()

    def _lab_now_us(self) -> Micros:
        return lab_us(self._event_hub.view, now_us())
