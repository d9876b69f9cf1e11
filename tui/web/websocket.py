"""Serves the WebSocket of one browser tab.

The browser's first message carries the token of a link. If the token is valid, the tab becomes a viewer of that link.
Its later messages are validated and passed to the handler that the link provides.

Invariants:
- Nothing but a close code is sent before the token has been checked.
- Sending never waits. Messages are written directly to the transport, so a broadcast needs no task per viewer.
"""

import asyncio
import struct
from collections.abc import Callable
from typing import Final

import msgspec
from aiohttp import WSMsgType, web

from cluster.core.errors import ProtocolError
from tui.web.limits import Limits, RateLimiter
from tui.web.links import Link, LinkTable
from tui.web.messages import CloseCode, Hello, PageMessage, Ping, Pong, Text, decode_message
from tui.web.viewer import Handler, Tab, Viewer

# The time that a peer has to acknowledge a close message before its connection is aborted.
CLOSE_TIMEOUT_S: Final = 1.0
_FINAL_TEXT_FRAME: Final = 0x81


class WebSocketConnection:
    """A browser's WebSocket, from the upgrade until it has closed. It implements `tui.web.viewer.Connection`."""

    def __init__(self, socket: web.WebSocketResponse, transport: asyncio.Transport, limits: Limits) -> None:
        self._socket = socket
        self._transport = transport
        self._limits = limits
        self._loop = asyncio.get_running_loop()
        self._rate = RateLimiter(limits.messages_per_s, limits.message_burst)
        self._close_code: CloseCode | None = None
        self._receiving: asyncio.Timeout | None = None  # `close` expires it to interrupt `_receive`
        self._ping_timer: asyncio.TimerHandle | None = None
        self._missed_pings = 0

    @property
    def is_congested(self) -> bool:
        """Whether earlier messages are still waiting for space in the kernel's send buffer."""
        return not self._transport.is_closing() and self._transport.get_write_buffer_size() > 0

    def send(self, message: bytes) -> None:
        """Queue a JSON message. Abort the connection if its queue is full."""
        if self._close_code is not None or self._socket.closed or self._transport.is_closing():
            return
        if self._transport.get_write_buffer_size() > self._limits.send_queue_bytes:
            self._transport.abort()
        else:
            self._transport.write(_frame_header(len(message)) + message)

    def close(self, code: CloseCode) -> None:
        """Stop sending and receiving, and make `serve` close the connection with `code`."""
        if self._close_code is None:
            self._close_code = code
            if self._receiving is not None:
                self._receiving.reschedule(self._loop.time())

    async def serve(self, table: LinkTable, on_authenticated: Callable[[], None]) -> None:
        """Authenticate the browser, and serve it until either side closes the connection.

        Args:
            table: The links against which the token is checked.
            on_authenticated: Called once the browser has been admitted.
        """
        try:
            hello = await self._receive()
            if not isinstance(hello, Hello):
                hello = Hello()
            link = table.find(hello.token)
            if link is None:
                self.close(CloseCode.REVOKED if table.is_revoked(hello.token) else CloseCode.INVALID_TOKEN)
            elif (viewer := link.admit(self, hello.tab)) is None:
                self.close(CloseCode.FULL)
            else:
                await self._serve_viewer(viewer, link, table, on_authenticated)
        finally:
            await self._finish()

    async def _serve_viewer(
        self, viewer: Viewer, link: Link, table: LinkTable, on_authenticated: Callable[[], None]
    ) -> None:
        handler = Handler()
        try:
            on_authenticated()
            handler = link.connect(viewer)
            viewer.set_page(viewer.page)  # the page waits for this message, even if `connect` has set nothing
            self._ping(viewer.tab)
            table.notify()
            while (message := await self._receive()) is not None:
                if isinstance(message, Hello):
                    self.close(CloseCode.INVALID_MESSAGE)
                elif isinstance(message, Pong):
                    self._missed_pings = 0
                else:
                    viewer.dispatch(message, handler)
                    await asyncio.sleep(0)  # `receive` does not yield while messages are buffered
        finally:
            if self._ping_timer is not None:
                self._ping_timer.cancel()
            viewer.close(CloseCode.INTERNAL_ERROR)  # takes effect only if the connection is still open
            if viewer in link.viewers:
                link.viewers.remove(viewer)
            handler.on_disconnect()
            table.notify()

    async def _receive(self) -> PageMessage | None:
        """Return the next valid message, or None if the connection is closing."""
        while self._close_code is None:
            try:
                async with asyncio.timeout(None) as self._receiving:
                    received = await self._socket.receive()
            except TimeoutError:
                break
            finally:
                self._receiving = None
            if not self._rate.allow(self._loop.time()):
                self.close(CloseCode.RATE_LIMITED)
            elif received.type is WSMsgType.TEXT:
                return self._decode(received.data)
            elif received.type is WSMsgType.PING:  # browsers send none, but other clients and proxies may
                if not self.is_congested:
                    await self._socket.pong(received.data)
            elif received.type is not WSMsgType.PONG:  # binary data, or aiohttp has closed the connection
                self.close(CloseCode.INVALID_MESSAGE)
        return None

    def _decode(self, data: str) -> PageMessage | None:
        try:
            message = decode_message(data)
        except ProtocolError:
            self.close(CloseCode.INVALID_MESSAGE)
            return None
        if isinstance(message, Text) and not self._rate.allow(self._loop.time(), len(message.text) - 1):
            self.close(CloseCode.RATE_LIMITED)
        return message if self._close_code is None else None

    def _ping(self, tab: Tab) -> None:
        if self._missed_pings >= self._limits.missed_pings:
            self._transport.abort()
            return
        self._missed_pings += 1
        interval_s = self._limits.ping_interval_s
        self.send(msgspec.json.encode(Ping(interval_s, tab.inputs)))
        self._ping_timer = self._loop.call_later(interval_s, self._ping, tab)

    async def _finish(self) -> None:
        """Send the close code, and release the socket even if the peer has stopped reading."""
        try:
            async with asyncio.timeout(CLOSE_TIMEOUT_S):
                await self._socket.close(code=self._close_code or CloseCode.INTERNAL_ERROR)
        except TimeoutError:
            pass
        finally:
            self._transport.abort()


def _frame_header(length: int) -> bytes:
    """Return the header of an unmasked WebSocket text frame (RFC 6455, section 5.2)."""
    if length < 126:
        return struct.pack("!BB", _FINAL_TEXT_FRAME, length)
    if length < 65_536:
        return struct.pack("!BBH", _FINAL_TEXT_FRAME, 126, length)
    return struct.pack("!BBQ", _FINAL_TEXT_FRAME, 127, length)
