"""The Unix socket server through which clients, such as the dashboard, attach to a running incident.

The run writes its records to files. The server streams these files to each client from the first line, and executes the
client's commands, such as `pause w1`.

Invariants:
- Unsent records stay in the files and are not queued in memory, so a slow client costs the run no memory.
- Every command gets a response, and an invalid command never ends the run.
"""

import asyncio
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from cluster.core.errors import UsageError
from cluster.net.attach import AttachServer
from cluster.net.connection import FramedConnection
from scenarios.record_writer import now_ns
from scenarios.watch.messages import (
    RUN_COMMANDS,
    RUN_UPDATES,
    Clock,
    CommandRequest,
    CommandResponse,
    RunDescription,
    RunFinished,
)
from scenarios.watch.tail import Tail

SOCKET = "seat.sock"
ATTACHED_CLIENTS_MAX = 8
POLL_INTERVAL_S = 0.05
_FINAL_SEND_TIMEOUT_S = 2.0


class RunAttachServer(AttachServer["_ClientConnection"]):
    """Serves the clients that are attached to one run.

    Args:
        work_dir: The run's private directory, which holds the socket.
        records_dir: The directory of the record files.
        description: The first message to each client.
        execute: Executes a command line and returns the response text, or raises `UsageError`.
        frozen_ns: Returns how long the whole run has been frozen, or 0 if it is not frozen now.
    """

    def __init__(
        self,
        work_dir: Path,
        records_dir: Path,
        description: RunDescription,
        execute: Callable[[str], str],
        frozen_ns: Callable[[], int] = int,
    ) -> None:
        super().__init__(ATTACHED_CLIENTS_MAX)
        self.path = str(work_dir / SOCKET)
        self._records_dir = records_dir
        self._description = description
        self._execute = execute
        self.frozen_ns = frozen_ns
        self._poll_timer: asyncio.TimerHandle | None = None

    async def open(self) -> None:
        await self.listen(lambda: _ClientConnection(self), self.path)
        self._poll()

    def _poll(self) -> None:
        for client in self.clients:
            client.send_new_records()
        self._poll_timer = asyncio.get_running_loop().call_later(POLL_INTERVAL_S, self._poll)

    def close(self) -> None:
        """Stop accepting clients and stop polling the record files."""
        if self._poll_timer is not None:
            self._poll_timer.cancel()
        self.stop_listening()

    async def send_remaining_records(self) -> None:
        """Send all unsent records to every client. A client that does not read them in time misses the rest."""
        with suppress(TimeoutError):
            async with asyncio.timeout(_FINAL_SEND_TIMEOUT_S), asyncio.TaskGroup() as tasks:
                for client in self.clients:
                    tasks.create_task(client.send_remaining_records())

    async def end(self, finished: RunFinished) -> None:
        """Send the verdict and disconnect every client."""
        for client in self.clients:
            client.send(RUN_UPDATES, finished)
        await self.disconnect_clients(_FINAL_SEND_TIMEOUT_S)

    # ---- called by connections ----------------------------------------------------------------------------------

    def admit(self, client: _ClientConnection) -> Tail | None:
        """Attach a client and return its reader of the record files. Return None if the server is full."""
        if self.full:
            return None
        self.attach(client)
        client.send(RUN_UPDATES, self._description)
        return Tail(self._records_dir)

    def respond(self, command: CommandRequest) -> CommandResponse:
        try:
            return CommandResponse(command.request, ok=True, text=self._execute(command.text))
        except UsageError as error:
            return CommandResponse(command.request, ok=False, text=str(error))


class _ClientConnection(FramedConnection[CommandRequest]):
    def __init__(self, server: RunAttachServer) -> None:
        super().__init__(RUN_COMMANDS)
        self._server = server
        self._tail: Tail | None = None

    def send_new_records(self) -> bool:
        """Send the next unsent records and the run's current time. Return whether there were any records.

        Send nothing while the client's write buffer is full.
        """
        if self._tail is None or self.busy:
            return False
        batches = self._tail.read_new()
        for batch in batches:
            self.send(RUN_UPDATES, batch)
        self.send(RUN_UPDATES, Clock(now_ns(), self._tail.unread_bytes(), self._server.frozen_ns()))
        return bool(batches)

    async def send_remaining_records(self) -> None:
        while self.send_new_records() or self.busy:
            await self.drain()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        super().connection_made(transport)
        self._tail = self._server.admit(self)
        if self._tail is None:
            self.abort()

    def received(self, message: CommandRequest) -> None:
        self.send(RUN_UPDATES, self._server.respond(message))
        self.send_new_records()  # show the command's effect without waiting for the next poll

    def ended(self) -> None:
        self._tail = None
        self._server.detach(self)
