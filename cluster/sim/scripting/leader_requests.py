"""Sends a script's leadership transfers and membership changes to the simulated leader.

Each such command becomes a *request*, which stays open and is retried until it has a result or times out.

Invariants:
- As in a live lab, membership changes run one at a time, in the order in which they were requested.
- The first attempt is made at once, and only a retry schedules a callback. A request that the leader accepts
  immediately therefore adds no event to the simulation.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING

from cluster.commands import model
from cluster.core.errors import TemporarilyUnavailable, UsageError
from cluster.core.types import Micros
from cluster.sim.faults.commands import send_to_leader
from cluster.telemetry.event_types.command_outcome import CommandResult
from cluster.telemetry.leader_request import COMMAND_TIMEOUT_US, RETRY_INTERVAL_US, LeaderCommand, LeaderRequest
from cluster.telemetry.view import ClusterView

if TYPE_CHECKING:
    from cluster.sim.world import World


class _OpenRequest:
    """A command that has no result yet, with its deadline and its result callback."""

    def __init__(
        self,
        command: LeaderCommand,
        deadline_us: Micros,
        on_result: Callable[[CommandResult], None],
        *,
        is_awaited: bool,
    ) -> None:
        self.request = LeaderRequest(command)
        self.deadline_us = deadline_us
        self.on_result = on_result
        self.is_awaited = is_awaited
        self.is_attempt_due = True  # an attempt is running or scheduled


class LeaderRequests:
    """The open requests to the leader, with their retries.

    `view` returns the current state of the cluster. Call `update` whenever that state has changed.
    """

    def __init__(self, world: World, view: Callable[[], ClusterView]) -> None:
        self._world = world
        self._view = view
        self._open: list[_OpenRequest] = []

    @property
    def is_awaited(self) -> bool:
        """Whether the simulation must keep running for an open request that was submitted with `is_awaited`."""
        return any(entry.is_awaited and self._world.now < entry.deadline_us for entry in self._open)

    def submit(self, command: LeaderCommand, on_result: Callable[[CommandResult], None], *, is_awaited: bool) -> None:
        """Send a command, and call `on_result` with its result.

        With `is_awaited`, the simulation does not end until the command has a result or has timed out.
        """
        entry = _OpenRequest(command, self._world.now + COMMAND_TIMEOUT_US, on_result, is_awaited=is_awaited)
        self._open.append(entry)
        self._attempt(entry)

    def update(self) -> None:
        """Finish the requests that have a result, and schedule another attempt for those that need one."""
        view = self._view()
        for entry in list(self._open):
            if self._is_queued(entry):
                continue
            timed_out = self._world.now >= entry.deadline_us
            if result := entry.request.result_on_timeout(view) if timed_out else entry.request.poll_result(view):
                self._open.remove(entry)
                entry.on_result(result)
            elif not entry.is_attempt_due and entry.request.recipient(view) is not None:
                entry.is_attempt_due = True
                self._world.call_later(RETRY_INTERVAL_US, self._attempt, entry)

    def stop(self) -> None:
        """Report the results that are already known, and abandon the other requests."""
        self.update()
        self._open.clear()

    def _is_queued(self, entry: _OpenRequest) -> bool:
        """Check whether a membership change must wait for an earlier one."""
        changes = (other for other in self._open if not isinstance(other.request.command, model.Transfer))
        return not isinstance(entry.request.command, model.Transfer) and next(changes) is not entry

    def _attempt(self, entry: _OpenRequest) -> None:
        """Send a request to the current leader, unless it is finished or queued, or there is no leader."""
        self.update()
        if entry not in self._open:
            return
        request = entry.request
        leader = None if self._is_queued(entry) else request.recipient(self._view())
        if leader is not None:
            request.record_sent(leader)
            try:
                send_to_leader(self._world, leader, request.command)
            except UsageError as error:
                request.record_rejected(str(error), temporary=isinstance(error, TemporarilyUnavailable))
            else:
                request.record_accepted()
        entry.is_attempt_due = False
        self.update()
