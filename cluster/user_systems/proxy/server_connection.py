"""One TCP connection through the proxy in front of a server: applies network faults, and counts the traffic.

Each link has its own faults and counters. An *end* (`RelayEnd`) is the proxy's socket to the caller or to the server.

Invariants:
- A fault applies to the direction in which bytes flow, whichever side opened the connection.
- A half-close or a reset reaches the other side after the data that preceded it.
- A connection that was both opened and closed during a partition reaches the server after healing, because the caller
  saw `connect` succeed. After a blackhole it does not.
"""

import asyncio
from collections.abc import Callable

from cluster.commands.targets import CLIENT
from cluster.core.types import Micros, Rng
from cluster.faults.plan import LinkFault
from cluster.runtime.platform.packet_drops import PacketDropper
from cluster.runtime.platform.socket_owners import TcpAddress
from cluster.user_systems.proxy.delay_queue import DelayQueue
from cluster.user_systems.proxy.links import Link, LinkTable
from cluster.user_systems.proxy.relay import Relay, RelayEnd
from cluster.user_systems.proxy.routes import Entrance


class ServerConnection(Relay):
    """Forwards bytes between a caller and a server. The base class `Relay` queues the data and calls the hooks below.

    Args:
        links: The link from the caller to the server, and the link back.
        source: The caller's address.
        dial: Starts a task that connects `target_end` to the server, or else calls `fail_dial`.
        on_closed: Called once, after the connection has closed.
        is_identified: False if the caller is only assumed to be a client, and could be a server.
    """

    def __init__(
        self,
        table: LinkTable,
        links: tuple[Link, Link],
        entrance: Entrance,
        source: TcpAddress,
        rng: Rng,
        now_us: Callable[[], Micros],
        dial: Callable[[ServerConnection], asyncio.Task[None]],
        on_closed: Callable[[ServerConnection], object],
        *,
        is_identified: bool,
    ) -> None:
        super().__init__(DelayQueue(rng, lossy=False), DelayQueue(rng, lossy=False), now_us)
        self.forward, self.backward = links
        self.entrance = entrance
        self.source = source
        self.opened_us = now_us()
        self._table = table
        self._shared_links = links
        self._is_identified = is_identified
        self._dial = dial
        self._notify_closed = on_closed
        self._dialing: asyncio.Task[None] | None = None
        self._is_closed = False
        self._has_reached_target = False
        self._droppers: dict[RelayEnd, PacketDropper] = {}
        self._remaining_bytes: dict[RelayEnd, dict[LinkFault, int]] = {self.caller_end: {}, self.target_end: {}}
        self._is_selected: dict[int, bool] = {}  # by fault ID
        self._count_opened()

    @property
    def has_dialed(self) -> bool:
        return self._dialing is not None

    @property
    def is_abandoned(self) -> bool:
        """Whether the caller has finished sending, and a partition still keeps the connection from the server."""
        return self.caller_end.has_received_eof and not self.has_dialed

    @property
    def holds_client_data(self) -> bool:
        return self.forward.fault.source == CLIENT and self.caller_end.to_opposite.waiting_bytes > 0

    def _link_from(self, end: RelayEnd) -> Link:
        return self.forward if end is self.caller_end else self.backward

    def reassign_links(self, links: tuple[Link, Link]) -> None:
        """Switch to the links of another caller, because the connection was first attributed to the wrong process."""
        self.forward.counters.connections -= 1
        self.forward.counters.open_connections -= 1
        self.forward, self.backward = self._shared_links = links
        self._is_identified = True
        self._count_opened()
        self.apply_faults()

    def _count_opened(self) -> None:
        self.forward.counters.connections += 1
        self.forward.counters.open_connections += 1
        if self.forward.fault.cut and not self.forward.fault.reject:
            self.forward.count_blocked(stalled=1)

    def apply_faults(self) -> None:
        """Apply the links' current faults, and connect to the server unless a partition blocks that direction."""
        self._update_links()
        if self.forward.fault.reject or self.backward.fault.reject:
            (self.forward if self.forward.fault.reject else self.backward).count_blocked(rejected=1)
            self.reset()
            return
        for end in (self.caller_end, self.target_end):
            link = self._link_from(end)
            queue = end.to_opposite
            self._set_dropping(end, link.fault.blackhole)
            self._remaining_bytes[end] = {
                fault: self._remaining_bytes[end].get(fault, fault.bytes_max or 0) for fault in link.truncations
            }
            if link.fault.cut and not queue.cut and queue.waiting_bytes:
                link.count_blocked(held_bytes=queue.waiting_bytes)
            queue.set_fault(link.fault, link.throttle)
            queue.on_effects = link.count_effects
            queue.limit_delays(self.now_us() + link.fault.delay_us + link.fault.jitter_us)
        if self._dialing is None and not self._may_be_partitioned():
            self._dialing = self._dial(self)
        self.pump()

    def _update_links(self) -> None:
        """Add the faults that have selected this connection to its links, and forget those that have ended."""
        active = {fault.fault_id for link in self._shared_links for fault in link.selective_faults + link.truncations}
        self._is_selected = {fault_id: self._is_selected[fault_id] for fault_id in active & self._is_selected.keys()}
        selected = {fault_id for fault_id, is_selected in self._is_selected.items() if is_selected}
        self.forward, self.backward = (self._table.include_selected(link, selected) for link in self._shared_links)

    def _may_be_partitioned(self) -> bool:
        fault = self.forward.fault
        return fault.cut or (not self._is_identified and self._table.blocks_any_server(fault.target))

    def _select(self, fault: LinkFault) -> bool:
        """Return whether `fault` applies to this connection. The first call decides."""
        if fault.fault_id not in self._is_selected:
            self._is_selected[fault.fault_id] = self._table.select_connection(fault)
        return self._is_selected[fault.fault_id]

    def _set_dropping(self, end: RelayEnd, is_dropping: bool) -> None:
        if end is self.target_end and self.entrance.route.socket_path:  # a socket file has no packets to drop
            return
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
        if end is self.target_end:
            self._has_reached_target = True
        self.apply_faults()

    def on_data(self, end: RelayEnd, data: bytes) -> None:
        for fault in self._link_from(end).selective_faults:
            if fault.fault_id not in self._is_selected and self._select(fault):
                self.apply_faults()
                if self._is_closed:
                    return
        link = self._link_from(end)
        link.count_read(len(data))
        if link.truncations and (allowed_bytes := self._count_toward_limits(end, len(data))) is not None:
            super().on_data(end, data[:allowed_bytes])
            end.close()  # the opposite socket is closed after the data
        else:
            super().on_data(end, data)

    def _count_toward_limits(self, end: RelayEnd, size_bytes: int) -> int | None:
        """Count a read. If it reaches the limit of a `truncate` fault, return how much of it to deliver."""
        remaining = self._remaining_bytes[end]
        for fault in sorted(remaining, key=remaining.__getitem__):
            if size_bytes >= remaining[fault] and self._select(fault):
                # The other limits count as effective too, because this one keeps the data from reaching them.
                self._table.effective_faults.update(
                    each.fault_id for each in remaining if each is fault or not each.is_selective
                )
                return remaining[fault]
            remaining[fault] -= size_bytes
        return None

    def on_lost(self, end: RelayEnd) -> None:
        is_dial_pending = not (self._has_reached_target or self.target_end.has_failed)
        if is_dial_pending and not end.has_failed and end.to_opposite.waiting_bytes:
            end.to_opposite.end()  # the server must still receive the start of a truncated request
        else:
            super().on_lost(end)

    def should_read(self, end: RelayEnd) -> bool:
        # Reading continues during a partition, to count the held bytes and to notice callers that give up.
        return not end.to_opposite.full

    def on_eof(self, end: RelayEnd) -> bool:
        """Forward a half-close. Always return True, which keeps the socket open for writing."""
        if self._dialing is None and self.forward.fault.blackhole:
            self.reset()  # on a real network, the handshake would have timed out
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
