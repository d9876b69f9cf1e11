"""The fault-injecting proxy in front of a lab's servers.

For example, the server n1 reaches n2 by connecting to n2's proxy port. The proxy asks the kernel which process opened
the connection, finds n1, and relays the data subject to the faults between n1 and n2.

The kernel knows the caller as the owner of the connecting socket. A caller that is not a server but runs as the same
user is a *client*. Connections from other users are refused by default.

A caller that closes its socket before the lookup has no owner. It counts as a client, but its data also waits for the
partitions of every server that it could be. The kernel may have forgotten its user too. It is then relayed only to a
server that faultline has started, whose own port is open to every user anyway. An attached server may trust faultline's
user or host more than others.

A server with a private network needs no lookup, because it has its own entrances (see `routes`). The proxy also serves
that server's own port on the host, and so keeps other users away from it.

Faults and traffic counters are kept per link. This module handles TCP, and `datagrams` handles UDP.
"""

import asyncio
import socket
from collections import Counter
from collections.abc import Callable, Collection, Iterable
from functools import partial
from operator import attrgetter

from cluster.clock import monotonic
from cluster.commands.targets import CLIENT
from cluster.core.types import Micros, NodeId, Rng
from cluster.faults.plan import LinkFault
from cluster.runtime.platform.failed_connects import count_failed_connects
from cluster.runtime.platform.packet_drops import set_dropping, supports_packet_drops
from cluster.runtime.platform.socket_owners import TcpAddress
from cluster.user_systems.proxy.datagrams import DatagramProxy
from cluster.user_systems.proxy.front_end import HOST, FrontEnd, Refusal
from cluster.user_systems.proxy.links import Link, LinkCounters, LinkTable
from cluster.user_systems.proxy.listener import NOT_LISTENING, Listener
from cluster.user_systems.proxy.owners import NonNodeOwner, find_owner, find_udp_owner, is_identified
from cluster.user_systems.proxy.request_tap import DecodedConnection, RequestTap
from cluster.user_systems.proxy.routes import Entrance, Network, Route, list_entrances
from cluster.user_systems.proxy.server_connection import ServerConnection

CONNECTIONS_MAX = 2_048
# The limit on connections from one caller to one port, so that no caller can use up `CONNECTIONS_MAX`. All clients
# together count as one caller.
LINK_CONNECTIONS_MAX = 256


class ServerProxy:
    """The listeners and connections of all servers of a lab. Use it only on the thread of the event loop.

    Args:
        tasks: The task group that runs the proxy's tasks. Call `close` before leaving it.
        rng: The random source for latency jitter, and for faults on a percentage of the connections.
        allow_other_users: Treat the processes of every local user as clients.
        server_users: The IDs of the other users under which faultline runs servers. They are always admitted.
        private_networks: The network of each server that has one.
        tap: Set it to decode the connections.

    Attributes:
        refusals: The number of refused connections, by reason.
    """

    def __init__(
        self,
        tasks: asyncio.TaskGroup,
        rng: Rng,
        now_us: Callable[[], Micros] = monotonic.now_us,
        *,
        allow_other_users: bool = False,
        server_users: Collection[int] = (),
        private_networks: Iterable[Network] = (),
        tap: RequestTap | None = None,
    ) -> None:
        self._tap = tap
        self.refusals: Counter[Refusal] = Counter()
        self._front_end = FrontEnd[ServerConnection](tasks, CONNECTIONS_MAX, self._count_refusal)
        self._rng = rng
        self._now_us = now_us
        self._allow_other_users = allow_other_users
        self._server_users = server_users
        self._links = LinkTable(seed=rng.randrange(1 << 30))
        self._direct_links = LinkTable(seed=0)  # these have no faults, and their counters are not reported
        self._networks = {network.owner: network for network in (Network(), *private_networks)}
        self.datagrams = DatagramProxy(
            self._select_links,
            self._find_sender,
            self._find_refusal,
            self._front_end.start,
            self._count_refusal,
            rng,
            now_us,
        )
        self._groups: dict[int, NodeId] = {}  # replaced on every change, because lookup threads read it
        self._listeners: dict[str, Listener] = {}  # by endpoint
        self._following: dict[Listener, asyncio.Task[None]] = {}  # the listeners whose servers are running
        self._failed_connects: dict[int, int | None] = {}  # the count at the last change, by ID of a `refuse` fault

    def listen(self, route: Route) -> None:
        """Forward the TCP and UDP traffic for a server's port. Raise `EnvironmentFailed` if binding fails."""
        entrances = list_entrances(route, self._networks)
        listener = self._listeners[route.endpoint] = Listener(entrances, self._front_end, self._admit)
        if not route.socket_path:  # otherwise the server's own UDP port would be relayed to itself
            for entrance in entrances:
                self.datagrams.listen(entrance)
        if route.is_attached:
            self._following[listener] = self._front_end.start(listener.follow_target())

    def set_process_group(self, server: NodeId, group: int | None) -> None:
        """Record the process group of a server that has started, or None for one that has exited.

        A caller is recognized as a server by its process group.
        """
        self._groups = {known: name for known, name in self._groups.items() if name != server}
        if group is not None:
            self._groups[group] = server
        for listener in self._listeners.values():
            if listener.route.server == server and not listener.route.is_attached:
                self._set_running(listener, group is not None)
        self._update_listeners()
        if group is None or server in self._networks:
            return
        # A connection that the server opened before this call was attributed to a client, so look up its caller again.
        for connection in self._front_end.connections:
            if connection.forward.counters.source == CLIENT:
                self._front_end.start(self._identify_again(connection))

    def _set_running(self, listener: Listener, is_running: bool) -> None:
        if listener in self._following:
            self._following.pop(listener).cancel()
        if is_running:
            self._following[listener] = self._front_end.start(listener.follow_target())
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
        # The counts are read before a port closes and after it opens, so that they cover every refused attempt.
        failed_connects = {fault_id: self._count_failed_connects() for fault_id in self._links.list_refuse_ids()}
        self._update_listeners()
        self._credit_refuse_faults()
        self._failed_connects = failed_connects
        for connection in self._list_oldest_first():
            connection.apply_faults()

    def _credit_refuse_faults(self) -> None:
        """Count each `refuse` as effective, unless it reset nothing and no `connect` on the machine has failed."""
        for fault_id, before in self._failed_connects.items():
            if before is None or self._links.blocked_by_fault[fault_id] or self._count_failed_connects() != before:
                self._links.effective_faults.add(fault_id)

    def _count_failed_connects(self) -> int | None:
        on_host = count_failed_connects()
        in_private = (count_failed_connects(pid) or 0 for pid, node in self._groups.items() if node in self._networks)
        return None if on_host is None else on_host + sum(in_private)

    def _list_oldest_first(self) -> list[ServerConnection]:
        return sorted(self._front_end.connections, key=attrgetter("opened_us"))

    def _update_listeners(self) -> None:
        """Apply `refuse`, and drop the connection requests at each entrance that has a blackhole to every caller.

        The caller of a connection is unknown until it has been accepted, so the other entrances must accept all.
        """
        on_host = {CLIENT, *self._groups.values()} - self._networks.keys()
        for listener in self._listeners.values():
            route = listener.route
            for gate in listener.gates:
                owner = gate.entrance.network.owner
                callers = [owner] if owner else on_host - {route.server}
                faults = [self._select_links(gate.entrance).find_fault(caller, route.endpoint) for caller in callers]
                gate.is_dropping = all(fault.blackhole and not fault.reject for fault in faults)
                gate.is_refusing = any(fault.refuse for fault in faults)
            listener.update()

    def poll(self) -> None:
        """Update what produces no event: the counts of dropped packets, and `refusals`. Call this periodically."""
        for listener in self._listeners.values():
            if listener.is_port_taken:
                listener.is_port_taken = False
                self.refusals[Refusal.PORT_TAKEN] += 1
            for gate in listener.gates:
                if count := gate.take_drop_count():
                    caller = gate.entrance.network.owner or CLIENT
                    self._links.get(caller, listener.route.endpoint).count_blocked(dropped_packets=count)
        self.datagrams.forget_idle_senders()
        for connection in tuple(self._front_end.connections):
            if connection.forward.fault.blackhole:
                connection.count_dropped_packets()
                # A blackhole hides the EOF of a caller that has given up. The server must never see that connection.
                if not connection.has_dialed and _has_closed(connection):
                    connection.reset()

    def is_cut(self, source: NodeId, target: NodeId) -> bool:
        return self._links.is_cut(source, target)

    def list_closed_ports(self) -> list[str]:
        """Return the ports, such as "n1.http", on which no server listens."""
        return [endpoint for endpoint, listener in self._listeners.items() if not listener.is_target_up]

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
        self._credit_refuse_faults()
        effective = tuple(self._links.effective_faults)
        self._links.effective_faults.clear()
        return effective

    def close(self) -> None:
        """Stop listening, reset all connections and cancel the proxy's tasks."""
        self._following.clear()
        self._listeners.clear()
        self._front_end.close()
        self.datagrams.close()
        for network in self._networks.values():
            network.close()

    def _count_refusal(self, reason: Refusal) -> None:
        self.refusals[reason] += 1

    def _select_links(self, entrance: Entrance) -> LinkTable:
        return self._direct_links if entrance.is_direct else self._links

    # ---- new connections --------------------------------------------------------------------------------------------

    async def _admit(
        self, entrance: Entrance, accepted: socket.socket, source: TcpAddress
    ) -> ServerConnection | Refusal | None:
        """Identify the caller of an accepted connection, and create a relay on its links."""
        if supports_packet_drops():
            set_dropping(accepted, False)  # a connection inherits the option if a blackhole began during its handshake
        self.open_ready_ports()  # a server that joins a cluster expects its peers to connect back at once
        owner = await self._find_owner(source, entrance)
        if not is_identified(owner) and _has_ended_without_data(accepted):  # a check that the port is open
            return None
        if refusal := self._find_refusal(owner, entrance.route, is_shielded=entrance.is_shielded):
            return refusal
        # Probes and the workload use the direct entrances. A server must not escape its faults through one.
        is_spared = entrance.is_direct and isinstance(owner, NonNodeOwner)
        table = self._direct_links if is_spared else self._links
        links = table.get_both(CLIENT if isinstance(owner, NonNodeOwner) else owner, entrance.route.endpoint)
        self._limit_held_retries(links[0])
        if links[0].counters.open_connections >= LINK_CONNECTIONS_MAX and not self._evict_abandoned(links[0]):
            return Refusal.CONNECTION_LIMIT
        may_be_server = not entrance.target_network.owner or bool(self._list_host_groups())
        create = partial(DecodedConnection, self._tap) if self._tap and not is_spared else ServerConnection
        return create(
            table,
            links,
            entrance,
            source,
            self._rng,
            self._now_us,
            self._dial,
            self._front_end.connections.remove,
            is_identified=is_identified(owner) or is_spared or not may_be_server,
        )

    def _find_refusal(self, owner: NodeId | NonNodeOwner, route: Route, *, is_shielded: bool = False) -> Refusal | None:
        """`is_shielded` means that other users have no way around the proxy."""
        if self._allow_other_users:
            return None
        match owner:
            case NonNodeOwner.OTHER_USER | NonNodeOwner.CLOSED_BY_OTHER_USER:
                return Refusal.OTHER_USER
            case NonNodeOwner.CLOSED_BY_UNKNOWN_USER if route.is_attached or is_shielded:
                return Refusal.UNKNOWN_USER
            case NonNodeOwner.UNKNOWN:
                return Refusal.UNKNOWN_OWNER
        return None

    def _limit_held_retries(self, link: Link) -> None:
        """At half of a connection limit, drop the oldest abandoned connection that holds no data of a client.

        Correct servers reconnect throughout a partition, and a kernel also gives up on a closed socket, so this is no
        refusal. The other half is for healthy links, and for the connections that follow healing.
        """
        is_link_crowded = 2 * link.counters.open_connections >= LINK_CONNECTIONS_MAX
        if not is_link_crowded and 2 * len(self._front_end.connections) < CONNECTIONS_MAX:
            return
        for connection in self._list_oldest_first():
            makes_room = not is_link_crowded or connection.forward.counters is link.counters
            if makes_room and connection.is_abandoned and not connection.holds_client_data:
                connection.reset()
                return

    def _evict_abandoned(self, link: Link) -> bool:
        """Drop the link's oldest abandoned connection, if any, so that retries in a long partition are not reset."""
        for connection in self._list_oldest_first():
            if connection.is_abandoned and connection.forward.counters is link.counters:
                self._count_refusal(Refusal.CONNECTION_LIMIT)
                connection.reset()
                return True
        return False

    async def _find_owner(self, source: TcpAddress, entrance: Entrance) -> NodeId | NonNodeOwner:
        """Identify the caller of a connection, in a thread.

        If no server matches, but a server started or exited during the lookup, try again.
        """
        if entrance.network.owner:
            return entrance.network.owner
        destination = (HOST, entrance.port)
        while True:
            groups = self._groups
            on_host = self._list_host_groups()
            try:
                owner = await asyncio.to_thread(find_owner, source, destination, on_host, self._server_users)
            except OSError:  # out of descriptors
                return NonNodeOwner.UNKNOWN
            if groups is self._groups or not isinstance(owner, NonNodeOwner):
                return owner

    def _list_host_groups(self) -> dict[int, NodeId]:
        return {group: server for group, server in self._groups.items() if server not in self._networks}

    async def _find_sender(self, port: int) -> NodeId | NonNodeOwner:
        return await asyncio.to_thread(find_udp_owner, port, self._groups)

    async def _identify_again(self, connection: ServerConnection) -> None:
        """Check again whether a caller that was classified as a client is really a server that has just started."""
        owner = await self._find_owner(connection.source, connection.entrance)
        if not isinstance(owner, NonNodeOwner) and connection in self._front_end.connections:
            connection.reassign_links(self._links.get_both(owner, connection.entrance.route.endpoint))

    def _dial(self, connection: ServerConnection) -> asyncio.Task[None]:
        route = connection.entrance.route
        network = connection.entrance.target_network

        def handle_failure(error: OSError) -> None:
            self.refusals[Refusal.TARGET_DOWN] += 1
            if isinstance(error, NOT_LISTENING):
                self._listeners[route.endpoint].set_target_up(False)
            connection.fail_dial()

        create_socket = network.create_tcp_socket if network.owner else None
        target = route.socket_path or route.target
        return self._front_end.dial(connection.target_end, target, handle_failure, create_socket)


def _has_closed(connection: ServerConnection) -> bool:
    entrance = connection.entrance
    return entrance.network.has_tcp_socket(connection.source, (HOST, entrance.port)) is False


def _has_ended_without_data(connection: socket.socket) -> bool:
    try:
        return not connection.recv(1, socket.MSG_PEEK | socket.MSG_DONTWAIT)
    except OSError:  # still open, or reset
        return False
