"""One TCP connection through the proxy in front of a server: applies network faults, and counts the traffic.

Each link has its own faults and counters. An *end* (`RelayEnd`) is the proxy's socket to the caller or to the server.

Invariants:
- A fault applies to the direction in which bytes flow, whichever side opened the connection.
- A half-close or a reset reaches the other side after the data that preceded it.
- The server does not see a connection that was both opened and closed during a partition.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Callable

from cluster.core.types import Micros, Rng
from cluster.external.proxy.delay_queue import DelayQueue
from cluster.external.proxy.links import Link
from cluster.external.proxy.relay import Relay, RelayEnd
from cluster.runtime.platform.packet_drops import PacketDropper
from cluster.runtime.platform.socket_owners import TcpAddress


class ServerConnection(Relay):
    """Forwards bytes between a caller and a server. The base class `Relay` queues the data and calls the hooks below.

    Args:
        links: The link from the caller to the server, and the link back.
        source: The caller's address.
        dial: Starts a task that connects `target_end` to the server, or else calls `fail_dial`.
        on_closed: Called once, after the connection has closed.
    """

    def __init__(
        self,
        links: tuple[Link, Link],
        source: TcpAddress,
        rng: Rng,
        now_us: Callable[[], Micros],
        dial: Callable[[ServerConnection], asyncio.Task[None]],
        on_closed: Callable[[ServerConnection], object],
    ) -> None:
        super().__init__(DelayQueue(rng, lossy=False), DelayQueue(rng, lossy=False), now_us)
        self.forward, self.backward = links
        self.source = source
        self._dial = dial
        self._notify_closed = on_closed
        self._dialing: asyncio.Task[None] | None = None
        self._is_closed = False
        self._droppers: dict[RelayEnd, PacketDropper] = {}
        self._limited_bytes: Counter[RelayEnd] = Counter()  # read from each end since a `truncate` fault began
        self._count_opened()

    @property
    def has_dialed(self) -> bool:
        return self._dialing is not None

    def _link_from(self, end: RelayEnd) -> Link:
        return self.forward if end is self.caller_end else self.backward

    def reassign_links(self, links: tuple[Link, Link]) -> None:
        """Switch to the links of another caller, because the connection was first attributed to the wrong process."""
        self.forward.counters.connections -= 1
        self.forward.counters.open_connections -= 1
        self.forward, self.backward = links
        self._count_opened()
        self.apply_faults()

    def _count_opened(self) -> None:
        self.forward.counters.connections += 1
        self.forward.counters.open_connections += 1
        if self.forward.fault.cut and not self.forward.fault.reject:
            self.forward.count_blocked(stalled=1)

    def apply_faults(self) -> None:
        """Apply the links' current faults, and connect to the server unless a partition blocks that direction."""
        if self.forward.fault.reject or self.backward.fault.reject:
            (self.forward if self.forward.fault.reject else self.backward).count_blocked(rejected=1)
            self.reset()
            return
        for end in (self.caller_end, self.target_end):
            link = self._link_from(end)
            queue = end.to_opposite
            self._set_dropping(end, link.fault.blackhole)
            if link.fault.bytes_max is None:
                self._limited_bytes.pop(end, None)
            if link.fault.cut and not queue.cut and queue.waiting_bytes:
                link.count_blocked(held_bytes=queue.waiting_bytes)
            queue.set_fault(link.fault, link.throttle)
            queue.limit_delays(self.now_us() + link.fault.delay_us + link.fault.jitter_us)
        if self._dialing is None and not self.forward.fault.cut:
            self._dialing = self._dial(self)
        self.pump()

    def _set_dropping(self, end: RelayEnd, is_dropping: bool) -> None:
        if (is_dropping or end in self._droppers) and (connection := end.connection) is not None:
            self._droppers.setdefault(end, PacketDropper(connection, is_connection=True)).set_active(is_dropping)

    def count_dropped_packets(self) -> None:
        for end, dropper in self._droppers.items():
            if end.connection is not None and (count := dropper.take_count()):
                self._link_from(end).count_blocked(dropped_packets=count)

    def fail_dial(self) -> None:
        self.target_end.has_failed = True
        self.on_lost(self.target_end)

    def on_connected(self, end: RelayEnd) -> None:
        self.apply_faults()

    def on_data(self, end: RelayEnd, data: bytes) -> None:
        link = self._link_from(end)
        link.count_read(len(data))
        if link.fault.bytes_max is not None:
            allowed_bytes = max(0, link.fault.bytes_max - self._limited_bytes[end])
            self._limited_bytes[end] += len(data)
            if len(data) > allowed_bytes:
                link.count_truncation()
                super().on_data(end, data[:allowed_bytes])
                end.close()  # the opposite socket is closed after the data
                return
        super().on_data(end, data)

    def should_read(self, end: RelayEnd) -> bool:
        # Reading continues during a partition, to count the held bytes and to notice callers that give up.
        return not end.to_opposite.full

    def on_eof(self, end: RelayEnd) -> bool:
        """Forward a half-close. Always return True, which keeps the socket open for writing."""
        if self._dialing is None:
            # A partition prevented the connection to the server. On a real network the handshake would have timed out.
            # Keeping such connections would let the retries during a long partition exhaust the connection limit.
            self.reset()
        else:
            end.to_opposite.put(b"", self.now_us())  # delays the EOF like data
            end.to_opposite.end()
            self.pump()
        return True

    def propagate_close(self, end: RelayEnd) -> None:
        """Close `end` in the same way as the opposite socket was closed: by a reset, a close or a half-close."""
        if self.opposite(end).has_failed:
            end.abort()
        elif end.has_received_eof or not self.opposite(end).is_open:
            end.close()
        else:
            end.write_eof()

    def on_closed(self) -> None:
        """Clean up after both ends have closed. Repeated calls do nothing."""
        if self._is_closed:
            return
        self._is_closed = True
        self.target_end.abort()  # in case it is still connecting
        if self._dialing is not None:
            self._dialing.cancel()
        self.forward.counters.open_connections -= 1
        self._notify_closed(self)
