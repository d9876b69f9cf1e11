"""A workload client's connection to the supervisor.

The client receives instructions, such as a new request rate. It sends its history.

Invariants:
- An operation's `invoke` record is written to this socket (see `drain`) before the operation is sent to a node. So if
  any client has seen a write, the supervisor finds that write's invocation by reading the sockets of all clients.
- EOF ends the process at once, so that no client outlives its supervisor.
"""

import asyncio
from collections.abc import Callable
from typing import cast

from cluster.core.errors import ProtocolError
from cluster.net.framing import FrameSplitter
from cluster.net.wire import CONTROL
from cluster.telemetry.control import (
    ControlMessage,
    Hello,
    MembersChanged,
    RunOperation,
    SetClientRoutes,
    SetRate,
    VerifyAckedWrites,
)

MessageToClient = SetRate | SetClientRoutes | VerifyAckedWrites | RunOperation | MembersChanged


class SupervisorLink(asyncio.Protocol):
    """Calls `on_message` for each message, and `on_close` when the connection closes or a message is invalid."""

    def __init__(
        self, client: str, on_message: Callable[[MessageToClient], None], on_close: Callable[[], None]
    ) -> None:
        self._client = client
        self._on_message = on_message
        self._on_close = on_close
        self._frames = FrameSplitter()
        self._transport: asyncio.Transport | None = None
        self._is_buffer_empty = asyncio.Event()
        self._is_buffer_empty.set()

    def send(self, message: ControlMessage) -> None:
        assert self._transport is not None, "the link must be connected before sending"
        self._transport.write(CONTROL.encode(message))

    async def drain(self) -> None:
        """Wait until the write buffer is empty."""
        await self._is_buffer_empty.wait()

    # ---- asyncio.Protocol ---------------------------------------------------------------------------------------

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = transport = cast(asyncio.Transport, transport)  # uvloop's is no subclass
        # Pause as soon as any byte is buffered, so that `drain` waits for it.
        transport.set_write_buffer_limits(high=0)
        self.send(Hello("client", self._client))

    def pause_writing(self) -> None:
        self._is_buffer_empty.clear()

    def resume_writing(self) -> None:
        self._is_buffer_empty.set()

    def data_received(self, data: bytes) -> None:
        try:
            for body in self._frames.feed(data):
                message = CONTROL.decode_body(body)
                if not isinstance(message, MessageToClient):
                    raise ProtocolError(f"unexpected {type(message).__name__} from the supervisor")
                self._on_message(message)
        except ProtocolError:
            self._on_close()

    def connection_lost(self, exc: Exception | None) -> None:
        self._on_close()
