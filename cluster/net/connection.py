"""An asyncio protocol that exchanges framed messages, with backpressure in both directions.

Invariants:
- A peer that sends anything other than a message of the expected union is disconnected.
- `ended` is called exactly once, however the connection ended.
"""

import asyncio
from collections.abc import Callable
from typing import Any, cast

from cluster.core.errors import ProtocolError
from cluster.net.framing import Codec, FrameSplitter


class FramedConnection[T](asyncio.Protocol):
    """A connection that decodes incoming frames with `codec`.

    Subclasses implement `received`, and may override `ended`, `writable` and `protocol_failed`. Writes never block:
    a sender that can produce unbounded output checks `busy` or awaits `drain`.
    """

    def __init__(self, codec: Codec[T]) -> None:
        self._codec = codec
        self._frames = FrameSplitter()
        self._transport: asyncio.Transport | None = None
        self._transport_lost = False
        self._drained = asyncio.Event()
        self._drained.set()

    # ---- hooks --------------------------------------------------------------------------------------------------

    def received(self, message: T) -> None:
        """Handle one message. Raise `ProtocolError` to disconnect the peer."""
        raise NotImplementedError

    def writable(self) -> None:
        """Handle the end of backpressure: the write buffer has drained."""

    def protocol_failed(self, error: ProtocolError) -> None:
        """Handle a malformed or rejected message. The default aborts the connection."""
        self.abort()

    def ended(self) -> None:
        """Handle the end of the connection."""

    # ---- sending ------------------------------------------------------------------------------------------------

    @property
    def is_closed(self) -> bool:
        """Whether the connection is closing, closed or not yet open."""
        return self._transport is None or self._transport.is_closing()

    @property
    def busy(self) -> bool:
        """Whether the write buffer is above its high-water mark because the peer reads too slowly."""
        return not self._drained.is_set()

    async def drain(self) -> None:
        """Wait until the connection is no longer busy, or has ended."""
        await self._drained.wait()

    def send(self, codec: Codec[Any], message: Any) -> None:
        """Encode and send a message. Do nothing if the connection is closed."""
        if not self.is_closed:
            self.write(codec.encode(message))

    def write(self, frames: bytes) -> None:
        """Send frames that are already encoded. Do nothing if the connection is closed."""
        if self._transport is not None and not self._transport.is_closing():
            self._transport.write(frames)

    def close(self) -> None:
        """Close the connection after sending the buffered data."""
        if self._transport is not None:
            self._transport.close()

    def abort(self) -> None:
        """Close the connection immediately and discard the buffered data."""
        # asyncio raises AttributeError on aborting a transport that has finished closing after a flush.
        if self._transport is not None and not self._transport_lost:
            self._transport.abort()

    # ---- receiving ----------------------------------------------------------------------------------------------

    def pause_reading(self) -> None:
        """Stop reading, so that the peer sees backpressure. Frames that were already read are still delivered."""
        if self._transport is not None and not self._transport.is_closing():
            self._transport.pause_reading()

    def resume_reading(self) -> None:
        if self._transport is not None and not self._transport.is_closing():
            self._transport.resume_reading()

    # ---- asyncio.Protocol ---------------------------------------------------------------------------------------

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)  # uvloop's transport is not a subclass

    def data_received(self, data: bytes) -> None:
        try:
            for body in self._frames.feed(data):
                self.received(self._codec.decode_body(body))
        except ProtocolError as error:
            self.protocol_failed(error)

    def pause_writing(self) -> None:
        self._drained.clear()

    def resume_writing(self) -> None:
        self._drained.set()
        self.writable()

    def connection_lost(self, exc: Exception | None) -> None:
        self._transport_lost = True
        self._drained.set()
        self.ended()


class CallbackConnection[T](FramedConnection[T]):
    """A connection that calls `on_message(connection, message)` per message and `on_end(connection)` when it ends."""

    def __init__(
        self,
        codec: Codec[T],
        on_message: Callable[[CallbackConnection[T], T], None],
        on_end: Callable[[CallbackConnection[T]], None],
    ) -> None:
        super().__init__(codec)
        self._on_message = on_message
        self._on_end = on_end

    def received(self, message: T) -> None:
        self._on_message(self, message)

    def ended(self) -> None:
        self._on_end(self)
