"""The supervisor's connections to the workload clients.

The supervisor sends each client settings and requests, and receives the history of the client's operations.
"""

import asyncio
from collections.abc import Callable
from contextlib import suppress

from msgspec.structs import replace

from cluster.clock.lab_clock import LabClock
from cluster.core.errors import ProtocolError
from cluster.core.types import SECOND, Micros
from cluster.lab.supervisor.control_connection import ControlConnection
from cluster.telemetry.control import (
    AckedWritesResult,
    ControlMessage,
    HistoryBatch,
    MembersChanged,
    OperationResult,
    RunOperation,
    SetClientRoutes,
    SetRate,
    VerifyAckedWrites,
)
from cluster.telemetry.events import ProcessDelayed

_RESPONSE_MARGIN_S = 1.0


class ClientConnection:
    """The connection of one workload client. Responses are matched to requests by number."""

    def __init__(self, clients: WorkloadClients, connection: ControlConnection, name: str) -> None:
        self._clients = clients
        self._connection = connection
        self.name = name
        self._pending: dict[int, asyncio.Future[AckedWritesResult | OperationResult]] = {}
        self._last_request = 0

    def send(self, message: ControlMessage) -> None:
        self._connection.send_message(message)

    async def read_back_acked_writes(self, timeout_s: float) -> AckedWritesResult | None:
        """Make the client read back its acknowledged writes. Return None on timeout."""
        response = await self._request(lambda number: VerifyAckedWrites(number), timeout_s)
        return response if isinstance(response, AckedWritesResult) else None

    async def run_operation(self, operation: RunOperation, allowance_us: Micros) -> OperationResult | None:
        """Make the client run one `put` or `get`. Return None if the client does not reply.

        `allowance_us` is the time that distance can add to one request.
        """
        # The last attempt can begin at the deadline, and a write may first have to open a session.
        timeout_s = (operation.within_us + 2 * allowance_us) / SECOND + _RESPONSE_MARGIN_S
        response = await self._request(lambda number: replace(operation, request=number), timeout_s)
        return response if isinstance(response, OperationResult) else None

    async def _request(
        self, build_request: Callable[[int], ControlMessage], timeout_s: float
    ) -> AckedWritesResult | OperationResult | None:
        self._last_request += 1
        number = self._last_request
        future: asyncio.Future[AckedWritesResult | OperationResult] = asyncio.get_running_loop().create_future()
        self._pending[number] = future
        self.send(build_request(number))
        try:
            return await self._clients.clock.wait_for(future, round(timeout_s * SECOND))
        except TimeoutError:
            return None
        finally:
            del self._pending[number]

    def received(self, message: ControlMessage) -> None:
        match message:
            case HistoryBatch():
                self._clients.on_history(message)
            case ProcessDelayed():
                self._clients.on_delay(message)
            case AckedWritesResult(request=number) | OperationResult(request=number):
                future = self._pending.get(number)
                if future is not None and not future.done():
                    future.set_result(message)
            case _:
                raise ProtocolError(f"unexpected {type(message).__name__} from client {self.name}")

    def writable(self) -> None:
        """Do nothing: messages to a client are small and rare, so none is held back."""

    def ended(self) -> None:
        self._clients.remove(self)

    def close(self) -> None:
        self._connection.close()


class WorkloadClients:
    """The connected workload clients by name. The rate, members and routes also reach clients that connect later."""

    def __init__(
        self,
        clock: LabClock,
        on_history: Callable[[HistoryBatch], None],
        on_delay: Callable[[ProcessDelayed], None] = lambda delay: None,
    ) -> None:
        self.clock = clock
        self.on_history = on_history
        self.on_delay = on_delay
        self.connected: dict[str, ClientConnection] = {}
        self._waiters: list[asyncio.Future[None]] = []  # callers of `wait_for_client` that wait for the first client
        self.rate_per_client = 0.0
        self._members: MembersChanged | None = None
        self._routes: SetClientRoutes | None = None

    def register(self, connection: ControlConnection, name: str) -> ClientConnection:
        """Register a client. Raise `ProtocolError` if one with this name is already connected."""
        if name in self.connected:
            raise ProtocolError(f"client {name} is already connected")
        client = self.connected[name] = ClientConnection(self, connection, name)
        if self._routes is not None:  # before the rate, which starts the client
            client.send(self._routes)
        client.send(SetRate(self.rate_per_client))
        if self._members is not None:
            client.send(self._members)
        for waiter in self._waiters:
            if not waiter.done():
                waiter.set_result(None)
        self._waiters.clear()
        return client

    def remove(self, client: ClientConnection) -> None:
        if self.connected.get(client.name) is client:
            del self.connected[client.name]

    async def wait_for_client(self, index: int, timeout_s: float) -> ClientConnection | None:
        """Return the connected client at position `index`. An index past the last client wraps around.

        Clients start after the nodes, so wait up to `timeout_s` for the first one. Return None if none connects.
        """
        if not self.connected:
            first: asyncio.Future[None] = asyncio.get_running_loop().create_future()
            self._waiters.append(first)
            with suppress(TimeoutError):
                await self.clock.wait_for(first, round(timeout_s * SECOND))
        clients = list(self.connected.values())
        return clients[index % len(clients)] if clients else None

    def set_rate(self, rate: float) -> None:
        """Set the operations per second of each client."""
        self.rate_per_client = rate
        for client in self.connected.values():
            client.send(SetRate(rate))

    def set_members(self, members: MembersChanged) -> None:
        self._members = members
        for client in self.connected.values():
            client.send(members)

    def set_routes(self, routes: SetClientRoutes) -> None:
        if routes == self._routes:
            return
        self._routes = routes
        for client in self.connected.values():
            client.send(routes)

    def close(self) -> None:
        for client in self.connected.values():
            client.close()
