"""Relays the bytes of one proxied connection through a delay queue in each direction.

The *target* is the process behind the proxy.

Invariants:
- A partition hides data, EOF and errors until it heals. Only `Relay.reset` bypasses the queues.
- Buffers are bounded by pausing reads.
"""

import asyncio
import socket
import struct
from abc import ABC, abstractmethod
from collections.abc import Callable
from typing import cast

from cluster.core.types import SECOND, Micros
from cluster.runtime.platform.sockets import set_connection_option
from cluster.user_systems.proxy.delay_queue import DelayQueue

_LINGER_RESET = struct.pack("ii", 1, 0)  # SO_LINGER with a zero timeout


def reset_on_close(connection: socket.socket) -> None:
    """Make closing a TCP socket send RST instead of FIN."""
    if connection.family != socket.AF_UNIX:
        set_connection_option(connection, socket.SOL_SOCKET, socket.SO_LINGER, _LINGER_RESET)


class Relay(ABC):
    """A socket to the caller, a socket to the target, and the queues between them. Each socket is a `RelayEnd`.

    A subclass sets the faults of the queues and connects `target_end`. By default, EOF or an error on one socket
    closes the other after the queued data. A subclass can override `on_eof` to support half-close.
    """

    def __init__(self, forward: DelayQueue, backward: DelayQueue, now_us: Callable[[], Micros]) -> None:
        self.now_us = now_us
        self.caller_end = RelayEnd(self, to_opposite=forward, from_opposite=backward)
        self.target_end = RelayEnd(self, to_opposite=backward, from_opposite=forward)

    @abstractmethod
    def on_connected(self, end: RelayEnd) -> None:
        """Start using `end`, whose socket has just connected."""

    @abstractmethod
    def on_closed(self) -> None:
        """Clean up after both sockets have closed. May be called more than once."""

    def on_data(self, end: RelayEnd, data: bytes) -> None:
        """Forward data that was read from `end` to the opposite socket."""
        other = self.opposite(end)
        if end.to_opposite.is_transparent and other.is_writable:
            self.deliver(other, data)
        else:
            end.to_opposite.put(data, self.now_us())
            self.pump()

    def deliver(self, end: RelayEnd, data: bytes) -> None:
        """Write data that is due to `end`. An override may reset the relay instead."""
        end.write(data)

    def on_eof(self, end: RelayEnd) -> bool:
        """Handle EOF on `end`. Return whether its socket stays open for writing."""
        return False

    def should_read(self, end: RelayEnd) -> bool:
        """Return whether to read from `end` now."""
        return not (end.to_opposite.cut or end.to_opposite.full)

    def propagate_close(self, end: RelayEnd) -> None:
        """Close `end`, because the opposite socket has closed and all its data has been forwarded.

        This may be called more than once.
        """
        end.close()

    def on_lost(self, end: RelayEnd) -> None:
        """Handle the loss of a socket. The data already read from it is forwarded before the other one is closed."""
        end.to_opposite.end()
        self.pump()
        if not (self.caller_end.is_open or self.target_end.is_open):
            self.on_closed()

    def opposite(self, end: RelayEnd) -> RelayEnd:
        return self.target_end if end is self.caller_end else self.caller_end

    def pump(self) -> None:
        """Write the data whose delay has elapsed, in both directions. Then pause or resume reading."""
        self.caller_end.flush()
        self.target_end.flush()
        self.caller_end.update_reading()
        self.target_end.update_reading()

    def reset(self) -> None:
        """Close both sockets at once, and discard the queued data."""
        self.caller_end.abort()
        self.target_end.abort()
        self.on_closed()


class RelayEnd(asyncio.Protocol):
    """One socket of a relay.

    Args:
        to_opposite: The queue for the data that is read from this socket.
        from_opposite: The queue of the data to write to this socket.

    Attributes:
        has_failed: The socket was reset, or could not be connected.
    """

    def __init__(self, relay: Relay, to_opposite: DelayQueue, from_opposite: DelayQueue) -> None:
        self.to_opposite = to_opposite
        self.is_open = False
        self.has_failed = False
        self.has_received_eof = False
        self._from_opposite = from_opposite
        self._relay = relay
        self._transport: asyncio.Transport  # set while `is_open`
        self._timer: asyncio.TimerHandle | None = None
        self._is_aborted = False
        self._is_write_paused = False  # the peer is not reading

    @property
    def is_writable(self) -> bool:
        return self.is_open and not self._is_write_paused and not self._transport.is_closing()

    @property
    def connection(self) -> socket.socket | None:
        """The socket, or None if it is not connected."""
        connection: socket.socket | None = self._transport.get_extra_info("socket") if self.is_open else None
        return connection if connection is not None and connection.fileno() >= 0 else None

    def write(self, data: bytes) -> None:
        self._transport.write(data)

    def flush(self) -> None:
        """Write the data whose delay has elapsed, and set a timer for the rest."""
        self._cancel_timer()
        if not self.is_writable:
            return
        now_us = self._relay.now_us
        if chunks := self._from_opposite.take(now_us()):
            self._relay.deliver(self, b"".join(chunks))
        if self._is_aborted:
            return
        if self._from_opposite.finished:
            self._relay.propagate_close(self)
        elif (due_us := self._from_opposite.next_due_us) is not None:
            self._timer = asyncio.get_running_loop().call_later(max(0, due_us - now_us()) / SECOND, self._relay.pump)

    def update_reading(self) -> None:
        """Pause or resume reading, as the relay requires."""
        if not self.is_open or self.has_received_eof:
            return
        if self._relay.should_read(self):
            self._transport.resume_reading()
        else:
            self._transport.pause_reading()

    def write_eof(self) -> None:
        """Close the sending side after the buffered data."""
        try:
            self._transport.write_eof()
        except OSError:  # the peer has reset the connection
            self.abort()

    def close(self) -> None:
        """Close the socket after the buffered data."""
        self._transport.close()

    def abort(self) -> None:
        """Reset the socket now, or as soon as it connects."""
        was_aborted = self._is_aborted
        self._is_aborted = True
        if self.is_open and not was_aborted:
            self._reset_transport()

    def _reset_transport(self) -> None:
        if (connection := self.connection) is not None:
            reset_on_close(connection)
        self._transport.abort()

    def _cancel_timer(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    # ---- asyncio.Protocol -------------------------------------------------------------------------------------------

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)
        self.is_open = True
        if self._is_aborted:
            self._reset_transport()
        else:
            self._relay.on_connected(self)

    def data_received(self, data: bytes) -> None:
        self._relay.on_data(self, data)

    def eof_received(self) -> bool:
        self.has_received_eof = True
        return self._relay.on_eof(self)

    def pause_writing(self) -> None:
        self._is_write_paused = True

    def resume_writing(self) -> None:
        self._is_write_paused = False
        # Not inline: asyncio reports the loss of a connection twice if this callback closes the transport.
        asyncio.get_running_loop().call_soon(self._relay.pump)

    def connection_lost(self, exc: Exception | None) -> None:
        self.is_open = False
        self.has_failed = exc is not None
        self._cancel_timer()
        self._relay.on_lost(self)
