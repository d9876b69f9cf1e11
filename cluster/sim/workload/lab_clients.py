"""`LabClient`: a simulated client that behaves like one of a live lab, so that both see the same outages.

A seed's own clients vary on purpose: some are impatient, some hardly write, and some keep changing nodes. A lab's
clients take turns at a fixed rate, wait a second for a response, and follow a redirect at once.
"""

from typing import TYPE_CHECKING, Final

from cluster.commands.zones import Zones
from cluster.core.kv.ops import Operation, Reply
from cluster.core.policy import ClientPolicy
from cluster.core.raft.wire_text import NOT_LEADER
from cluster.core.types import SECOND, Micros, NodeId
from cluster.sim.rng import SeededRng
from cluster.sim.workload.clients import Client

if TYPE_CHECKING:
    from cluster.sim.world import World

# The values of a live lab. They are repeated here, because a saved run must replay even if those change.
LAB_CLIENT_COUNT: Final = 4
ZONED_CLIENT_COUNT: Final = 18
LAB_RATE: Final = 40  # operations per second, of all clients together
REQUEST_TIMEOUT_US: Final[Micros] = SECOND
READ_PERCENT: Final = 45
REDIRECTS_MAX: Final = 3
CATCH_UP_OPERATIONS: Final = 2


def count_lab_clients(zones: Zones) -> int:
    return ZONED_CLIENT_COUNT if zones else LAB_CLIENT_COUNT


class LabClient(Client):
    """Call `restart_pacing` or `set_workload` to start it."""

    def __init__(self, world: World, number: int) -> None:
        super().__init__(world, number, think_us=0)
        self._timeout_us = REQUEST_TIMEOUT_US
        self._read_percent = READ_PERCENT
        self._switches_nodes = False
        self._client_count = count_lab_clients(world.zones)
        self._interval_us = self._client_count * SECOND // LAB_RATE
        self._due_us: Micros = 0  # of the current operation
        self._offset_us: Micros = 0  # the same for all clients; it decides how short an outage looks
        self._redirects = 0
        self._unresponsive: list[NodeId] = []  # since the last success

    def _retry_policy(self) -> ClientPolicy:
        return self._world.policy.client

    def set_workload(self, *, on: bool, interval_us: Micros) -> None:
        self._is_workload_on = on
        self._interval_us = interval_us or self._interval_us
        self.restart_pacing()

    def reseed(self, seed: int) -> None:
        super().reseed(seed)
        self._offset_us = SeededRng(seed, "lab clients").randrange(SECOND)
        self.restart_pacing()

    def restart_pacing(self) -> None:
        """Send the next operation at this client's turn within the interval."""
        self._workload_version = (self._workload_version or 0) + 1
        turn_us = self._offset_us + self.number * self._interval_us // self._client_count
        wait_us = (turn_us - self._world.now) % self._interval_us
        self._due_us = self._world.now + wait_us
        if self._operation is None:
            self._world.call_later(wait_us, self.start_next_operation, self._workload_version)

    def on_finished(self, operation: Operation, reply: Reply) -> None:
        now_us = self._world.now
        missed = (now_us - self._due_us) // self._interval_us
        self._due_us += max(1, missed - CATCH_UP_OPERATIONS) * self._interval_us
        self._world.call_later(max(0, self._due_us - now_us), self.start_next_operation, self._workload_version)

    def _retry_or_finish(self, reply: Reply, node: NodeId) -> None:
        is_redirect = reply.error == NOT_LEADER and reply.leader != node
        if is_redirect and reply.leader is not None and self._redirects < REDIRECTS_MAX:
            assert self._operation is not None, "an attempt has just ended"
            self._redirects += 1
            self.target = reply.leader
            self._send(self._operation)
            return
        self._redirects = 0
        if reply.outcome == "ok":
            self._unresponsive.clear()
        elif reply.error != NOT_LEADER:
            self._unresponsive.append(node)
        super()._retry_or_finish(reply, node)

    def _choose_next_node(self, reply: Reply) -> None:
        others = [node for node in self._voters if node != self.target]
        responsive = [node for node in others if node not in self._unresponsive]
        if not responsive:
            self._unresponsive.clear()
        self.target = self._rng.choice(responsive or others or self._voters)


def add_lab_clients(world: World) -> None:
    """Start the clients of a live lab beside the run's own."""
    for _ in range(count_lab_clients(world.zones)):
        client = LabClient(world, len(world.clients) + 1)
        world.clients.append(client)
        client.restart_pacing()
