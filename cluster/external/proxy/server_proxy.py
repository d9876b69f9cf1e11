"""The fault-injecting TCP proxy in front of a lab's servers.

For example, the server n1 reaches n2 by connecting to n2's proxy port. The proxy asks the kernel which process opened
the connection, finds n1, and relays the data subject to the faults between n1 and n2.

The kernel knows the caller as the owner of the connecting socket. A caller that is not a server but runs as the same
user is a *client*. Connections from other users are refused.

Faults and traffic counters are kept per link.
"""

from __future__ import annotations

import asyncio
import socket
from collections import Counter
from collections.abc import Callable, Coroutine, Iterable
from enum import StrEnum
from functools import partial
from typing import Any, Final, TypeVar

from cluster.clock import monotonic
from cluster.commands.targets import CLIENT
from cluster.core.types import Micros, NodeId, Rng
from cluster.external.proxy.delay_queue import WAITING_BYTES_MAX
from cluster.external.proxy.links import Link, LinkCounters, LinkTable
from cluster.external.proxy.listener import HOST, Listener, Route
from cluster.external.proxy.owners import NonNodeOwner, find_owner
from cluster.external.proxy.relay import RelayEnd, reset_on_close
from cluster.external.proxy.server_connection import ServerConnection
from cluster.faults.plan import LinkFault
from cluster.runtime.platform.socket_owners import TcpAddress, find_tcp_socket, supports_socket_lookup
from cluster.runtime.platform.sockets import set_connection_option

CONNECTIONS_MAX = 2_048
# The limit on connections from one caller to one port, so that no caller can use up `CONNECTIONS_MAX`. All clients
# together count as one caller.
LINK_CONNECTIONS_MAX = 256

_UNIDENTIFIED_EOF_TIMEOUT_S: Final = 1.0

_Result = TypeVar("_Result")


class Refusal(StrEnum):
    """Why the proxy reset or refused a new connection, other than for a fault."""

    OTHER_USER = "other_user"
    UNKNOWN_OWNER = "unknown_owner"  # the caller could not be identified
    CONNECTION_LIMIT = "connection_limit"
    TARGET_DOWN = "target_down"
    PORT_TAKEN = "port_taken"


class ServerProxy:
    """The listeners and connections of all servers of a lab. Use it only on the thread of the event loop.

    Args:
        tasks: The task group that runs the proxy's tasks. Call `close` before leaving it.
        rng: The random source for latency jitter.

    Attributes:
        refusals: The number of refused connections, by reason.
    """

    def __init__(self, tasks: asyncio.TaskGroup, rng: Rng, now_us: Callable[[], Micros] = monotonic.now_us) -> None:
        self.refusals: Counter[Refusal] = Counter()
        self._task_group = tasks
        self._rng = rng
        self._now_us = now_us
        self._links = LinkTable()
        self._groups: dict[int, NodeId] = {}  # replaced on every change, because lookup threads read it
        self._listeners: list[Listener] = []
        self._following: dict[Listener, asyncio.Task[None]] = {}  # the listeners whose servers are running
        self._unidentified: set[socket.socket] = set()
        self._connections: dict[ServerConnection, tuple[TcpAddress, Route]] = {}
        self._tasks: set[asyncio.Task[Any]] = set()

    def listen(self, route: Route) -> None:
        """Forward the connections to a proxy port. Raise `EnvironmentFailed` if binding fails."""
        listener = Listener(route, self._accept)
        self._listeners.append(listener)
        if route.is_attached:
            self._following[listener] = self._start(listener.follow_target())

    def set_process_group(self, server: NodeId, group: int | None) -> None:
        """Record the process group of a server that has started, or None for one that has exited.

        A caller is recognized as a server by its process group.
        """
        self._groups = {known: name for known, name in self._groups.items() if name != server}
        if group is not None:
            self._groups[group] = server
        for listener in self._listeners:
            if listener.route.server == server and not listener.route.is_attached:
                self._set_running(listener, group is not None)
        self._update_listeners()
        if group is None:
            return
        # A connection that the server opened before this call was attributed to a client, so look up its caller again.
        for connection in self._connections:
            if connection.forward.counters.source == CLIENT:
                self._start(self._identify_again(connection))

    def _set_running(self, listener: Listener, is_running: bool) -> None:
        if listener in self._following:
            self._following.pop(listener).cancel()
        if is_running:
            self._following[listener] = self._start(listener.follow_target())
        else:
            listener.set_target_up(False)

    def open_ready_ports(self) -> None:
        """Open the proxy ports whose servers have started to listen, without waiting for the next poll."""
        for listener in self._following:
            listener.open_if_target_listens()

    def set_faults(self, faults: Iterable[LinkFault]) -> None:
        """Replace the faults, which may overlap. They apply to all connections by the time this method returns."""
        self.poll()
        self._links.set_faults(faults)
        self._update_listeners()
        for connection in tuple(self._connections):
            connection.apply_faults()

    def _update_listeners(self) -> None:
        """Drop the connection requests for each port that has a blackhole to every caller.

        The caller of a connection is unknown until it has been accepted, so the other ports must accept all of them.
        """
        for listener in self._listeners:
            route = listener.route
            callers = {CLIENT, *self._groups.values()} - {route.server}
            faults = (self._links.find_fault(caller, route.endpoint) for caller in callers)
            listener.set_dropping(all(fault.blackhole and not fault.reject for fault in faults))

    def poll(self) -> None:
        """Update what produces no event: the counts of dropped packets, and `refusals`. Call this periodically."""
        for listener in self._listeners:
            if listener.is_port_taken:
                listener.is_port_taken = False
                self.refusals[Refusal.PORT_TAKEN] += 1
            if count := listener.take_drop_count():
                self._links.get(CLIENT, listener.route.endpoint).count_blocked(dropped_packets=count)
        for connection, (source, route) in list(self._connections.items()):
            if connection.forward.fault.blackhole:
                connection.count_dropped_packets()
                # A blackhole hides the EOF of a caller that has given up. The server must never see that connection.
                if not connection.has_dialed and _has_closed(source, route):
                    connection.reset()

    def counters(self) -> tuple[LinkCounters, ...]:
        """Return a snapshot of the counters of every link that has had a connection in either direction."""
        return self._links.counters()

    def blocked_by_fault(self) -> dict[int, int]:
        """Return how much each partition has blocked (bytes plus connections), by fault ID.

        A partition that blocked nothing is absent.
        """
        return dict(self._links.blocked_by_fault)

    def effective_faults(self) -> tuple[int, ...]:
        """Return the IDs of the faults, other than partitions, that have affected data since the previous call."""
        effective = tuple(self._links.effective_faults)
        self._links.effective_faults.clear()
        return effective

    def close(self) -> None:
        """Stop listening, reset all connections and cancel the proxy's tasks."""
        self._following.clear()
        while self._listeners:
            self._listeners.pop().close()
        for connection in tuple(self._connections):
            connection.reset()
        for task in self._tasks:
            task.cancel()
        while self._unidentified:
            self._unidentified.pop().close()

    def _start(self, work: Coroutine[None, None, _Result]) -> asyncio.Task[_Result]:
        """Run `work` as a task that `close` cancels."""
        task = self._task_group.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    # ---- new connections --------------------------------------------------------------------------------------------

    def _accept(self, accepted: socket.socket, source: TcpAddress | None, listener: Listener) -> None:
        self.open_ready_ports()  # a server that joins a cluster expects its peers to connect back at once
        if not source:  # macOS has no peer address for a connection that was reset before it was accepted
            self._refuse(accepted, Refusal.UNKNOWN_OWNER)
        elif len(self._connections) + len(self._unidentified) >= CONNECTIONS_MAX:
            self._refuse(accepted, Refusal.CONNECTION_LIMIT)
        else:
            self._unidentified.add(accepted)
            self._start(self._admit(accepted, source, listener))

    async def _admit(self, accepted: socket.socket, source: TcpAddress, listener: Listener) -> None:
        """Identify the caller of an accepted connection, and then relay or refuse the connection."""
        route = listener.route
        owner = await self._find_owner(source, route)
        if owner is NonNodeOwner.UNKNOWN:
            await self._deliver_unidentified(accepted, route)
            return
        self._unidentified.remove(accepted)
        if owner is NonNodeOwner.OTHER_USER:
            self._refuse(accepted, Refusal.OTHER_USER)
            return
        links = self._links_between(CLIENT if owner is NonNodeOwner.CLIENT else owner, route)
        if links[0].counters.open_connections >= LINK_CONNECTIONS_MAX:
            self._refuse(accepted, Refusal.CONNECTION_LIMIT)
            return
        set_connection_option(accepted, socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        dial = partial(self._start_dialing, listener)
        connection = ServerConnection(links, self._rng, self._now_us, dial, self._connections.pop)
        self._connections[connection] = (source, route)
        try:
            await asyncio.get_running_loop().connect_accepted_socket(lambda: connection.caller_end, accepted)
        except OSError:
            accepted.close()
            connection.reset()

    async def _deliver_unidentified(self, accepted: socket.socket, route: Route) -> None:
        """Forward the data of a caller that closed its socket before it could be identified. It gets no response."""
        data = await _read_until_eof(accepted)
        # If anything is partitioned from the destination, drop the data, because that could be the caller.
        if data is None or (data and self._links.has_partition_to(route.endpoint)):
            self._refuse(accepted, Refusal.UNKNOWN_OWNER)
        elif data:
            await self._send_once(route, data)
        accepted.close()
        self._unidentified.remove(accepted)  # only now, so that the buffered data counts towards `CONNECTIONS_MAX`

    async def _send_once(self, route: Route, data: bytes) -> None:
        """Deliver `data` to the server on a new connection, and close that connection."""
        loop = asyncio.get_running_loop()
        try:
            target, _ = await loop.create_connection(asyncio.Protocol, route.target_host, route.target_port)
        except OSError:
            self.refusals[Refusal.TARGET_DOWN] += 1
            return
        target.write(data)
        target.close()
        counters = self._links.get(CLIENT, route.endpoint).counters
        counters.connections += 1
        counters.reads += 1
        counters.sent_bytes += len(data)

    def _refuse(self, accepted: socket.socket, reason: Refusal) -> None:
        self.refusals[reason] += 1
        with accepted:
            reset_on_close(accepted)

    async def _find_owner(self, source: TcpAddress, route: Route) -> NodeId | NonNodeOwner:
        """Identify the caller of a connection, in a thread.

        If no server matches, but a server started or exited during the lookup, try again.
        """
        while True:
            groups = self._groups
            try:
                owner = await asyncio.to_thread(find_owner, source, (HOST, route.port), groups)
            except OSError:  # out of descriptors
                return NonNodeOwner.UNKNOWN
            if groups is self._groups or not isinstance(owner, NonNodeOwner):
                return owner

    async def _identify_again(self, connection: ServerConnection) -> None:
        """Check again whether a caller that was classified as a client is really a server that has just started."""
        if connection not in self._connections:
            return
        source, route = self._connections[connection]
        owner = await self._find_owner(source, route)
        if not isinstance(owner, NonNodeOwner) and connection in self._connections:
            connection.reassign_links(self._links_between(owner, route))

    def _links_between(self, caller: NodeId, route: Route) -> tuple[Link, Link]:
        return self._links.get(caller, route.endpoint), self._links.get(route.endpoint, caller)

    def _start_dialing(self, listener: Listener, target_end: RelayEnd) -> asyncio.Task[bool]:
        return self._start(self._dial(listener, target_end))

    async def _dial(self, listener: Listener, target_end: RelayEnd) -> bool:
        """Connect the server side of a relay, `target_end`, to the server. Return whether it succeeded."""
        route = listener.route
        try:
            await asyncio.get_running_loop().create_connection(lambda: target_end, route.target_host, route.target_port)
        except OSError as error:
            self.refusals[Refusal.TARGET_DOWN] += 1
            if isinstance(error, ConnectionRefusedError):
                listener.set_target_up(False)
            return False
        return True


def _has_closed(source: TcpAddress, route: Route) -> bool:
    try:
        return supports_socket_lookup() and find_tcp_socket(source, (HOST, route.port)) is None
    except OSError:  # out of descriptors
        return False


async def _read_until_eof(connection: socket.socket) -> bytes | None:
    """Return all that the peer wrote, or None if it is still connected, has reset the connection or wrote too much."""
    connection.setblocking(False)
    data = bytearray()
    try:
        async with asyncio.timeout(_UNIDENTIFIED_EOF_TIMEOUT_S):
            while chunk := await asyncio.get_running_loop().sock_recv(connection, WAITING_BYTES_MAX):
                data += chunk
                if len(data) > WAITING_BYTES_MAX:
                    return None
    except OSError:  # includes the timeout
        return None
    return bytes(data)
