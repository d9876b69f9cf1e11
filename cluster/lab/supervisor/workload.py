"""Controls a lab's client workload: its rate, and the check that acknowledged writes survived the faults."""

import asyncio
from math import ceil

from cluster.clock.monotonic import now_us
from cluster.core.types import SECOND, Micros
from cluster.lab.supervisor.built_in_checkers import BuiltInCheckers
from cluster.lab.supervisor.checkers import Checkers
from cluster.lab.supervisor.clients import WorkloadClients
from cluster.lab.supervisor.event_hub import EventHub
from cluster.lab.supervisor.fleet import Fleet
from cluster.telemetry.control import AckedWritesResult
from cluster.telemetry.queries.roster import find_running_leader

LEADER_TIMEOUT_US: Micros = 30 * SECOND  # how long to wait for a leader to be elected
_CLIENT_START_TIMEOUT_US: Micros = 30 * SECOND
_READ_BACK_TIMEOUT_S = 8.0


class Workload:
    """Sets the combined rate of all workload clients, and starts the verification of their acknowledged writes.

    Attributes:
        rate: Operations per second while the workload is enabled. It is kept while the workload is off.
    """

    def __init__(
        self,
        rate: float,
        event_hub: EventHub,
        fleet: Fleet,
        clients: WorkloadClients,
        checkers: Checkers,
        tasks: asyncio.TaskGroup,
    ) -> None:
        self.rate = rate
        self.enabled = True
        self._event_hub = event_hub
        self._fleet = fleet
        self._clients = clients
        self._checkers = checkers
        self._tasks = tasks
        self._verification: asyncio.Task[None] | None = None
        checkers.stats.target_rate = ceil(rate)  # clients that wait for the first leader are not stopped

    def set_rate(self, rate: float) -> None:
        """Set the operations per second of all clients together. Zero turns the workload off."""
        self.enabled = rate > 0
        if rate > 0:
            self.rate = rate
        self._checkers.stats.target_rate = ceil(rate)  # only a stopped workload has the rate 0
        self._clients.set_rate(rate / max(1, len(self._fleet.clients)))

    async def wait_for_clients(self) -> bool:
        """Wait until every client has connected or exited. Return False on timeout."""

        def is_starting(client: str) -> bool:
            is_expected = self._fleet.never_started(client) or self._fleet.has_process(client)
            return is_expected and client not in self._clients.connected

        return await self._event_hub.wait_until(
            lambda _: not any(map(is_starting, self._fleet.clients)), _CLIENT_START_TIMEOUT_US
        )

    def verify_acked_writes(self) -> None:
        """Start a background task in which every client reads back its acknowledged writes.

        Do nothing if such a task is still running.
        """
        if self._verification is None or self._verification.done():
            self._verification = self._tasks.create_task(self._verify())

    async def _verify(self) -> None:
        """Make the clients read back their acknowledged writes, and pass the results to the checkers.

        First wait until the clients have started, and the lab is not frozen and has a leader.
        """
        assert isinstance(self._checkers, BuiltInCheckers), "other labs override `verify_acked_writes`"
        await self.wait_for_clients()
        while not await self._event_hub.wait_until(lambda view: not view.frozen, LEADER_TIMEOUT_US):
            continue  # frozen clients cannot respond, so wait for as long as the freeze lasts
        if not await self._event_hub.wait_until(lambda view: find_running_leader(view) is not None, LEADER_TIMEOUT_US):
            self._checkers.report_acked_counts([], now_us(), "no leader was elected after the faults were healed")
            return
        clients = dict(self._clients.connected)
        responses = await asyncio.gather(
            *(client.read_back_acked_writes(_READ_BACK_TIMEOUT_S) for client in clients.values())
        )
        counts = {
            name: response
            for name, response in zip(clients, responses, strict=True)
            if isinstance(response, AckedWritesResult)
        }
        self._checkers.report_acked_counts([*counts.values()], now_us(), self._describe_missing_clients({*counts}))

    def _describe_missing_clients(self, responded: set[str]) -> str:
        """Explain why the verification is incomplete. Return "" if all clients responded."""
        missing = [client for client in self._fleet.clients if client not in responded]
        exited = [client for client in missing if not self._fleet.has_process(client)]
        if exited:
            return f"client {', '.join(exited)} exited, and its list of acknowledged writes was lost"
        return f"client {', '.join(missing)} did not respond after the faults were healed" if missing else ""
