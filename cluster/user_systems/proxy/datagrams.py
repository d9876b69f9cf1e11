"""Relays UDP through the entrances of the servers' ports, and applies the links' faults to each datagram.

A datagram from a server's proxied port is delivered from that port's entrance, so the receiver sees the address that
the sender announces, and responds through the proxy. Any other sender gets a socket of its own, as behind a NAT.

A partition drops datagrams. A fault that selects or truncates TCP connections does not apply to them.
"""

import asyncio
import socket
from collections.abc import Awaitable, Callable, Coroutine
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Final

from cluster.commands.targets import CLIENT
from cluster.core.errors import EnvironmentFailed
from cluster.core.types import SECOND, Micros, NodeId, Rng
from cluster.user_systems.proxy.front_end import HOST, Refusal
from cluster.user_systems.proxy.links import Link, LinkTable
from cluster.user_systems.proxy.owners import NonNodeOwner, is_identified
from cluster.user_systems.proxy.routes import Entrance, Network, Route

FLOWS_MAX: Final = 512  # a new sender replaces the one that has been silent for longest
DELAYED_BYTES_MAX: Final = 16 * 1024 * 1024
_DATAGRAM_BYTES_MAX: Final = 65_535
_BUFFER_BYTES: Final = 1024 * 1024  # on macOS, the default also limits a datagram to 9 kB
_READS_PER_WAKEUP: Final = 32
_UNIDENTIFIED_MAX: Final = 64  # the datagrams of one sender that wait until it has been identified
_FLOW_IDLE_US: Final[Micros] = 60 * SECOND

_Address = tuple[str, int]


@dataclass(slots=True, eq=False)
class _Flow:
    """The datagrams between one socket of a sender and one entrance.

    Attributes:
        outlet: The socket from which the target receives them.
        links: The link to the target and the link back, or None if they are dropped or the sender is not known yet.
        waiting: The datagrams that arrived before the sender was known, or None afterwards.
    """

    entrance: Entrance
    source: _Address
    outlet: socket.socket
    owns_outlet: bool
    used_us: Micros = 0
    links: tuple[Link, Link] | None = None
    is_identified: bool = True
    waiting: list[bytes] | None = field(default_factory=list)


class DatagramProxy:
    """The UDP sockets of one lab's proxy.

    Args:
        select_links: Returns the table of the links that an entrance uses.
        find_sender: Identifies the owner of a UDP port on the host.
        find_refusal: Returns why that owner may not use a route, or None.
        start: Runs a task that ends when the proxy closes.

    Attributes:
        used_ports: The servers' own ports for which a datagram has arrived at an entrance.
    """

    def __init__(
        self,
        select_links: Callable[[Entrance], LinkTable],
        find_sender: Callable[[int], Awaitable[NodeId | NonNodeOwner]],
        find_refusal: Callable[[NodeId | NonNodeOwner, Route], Refusal | None],
        start: Callable[[Coroutine[None, None, None]], object],
        on_refused: Callable[[Refusal], None],
        rng: Rng,
        now_us: Callable[[], Micros],
    ) -> None:
        self.used_ports: set[int] = set()
        self._select_links = select_links
        self._find_sender = find_sender
        self._find_refusal = find_refusal
        self._start = start
        self._on_refused = on_refused
        self._rng = rng
        self._now_us = now_us
        self._sockets: dict[tuple[Network, int], socket.socket] = {}  # of the entrances
        self._routes: dict[tuple[Network, int], Route] = {}  # by the address at which a started server listens
        self._flows: dict[tuple[Entrance, _Address], _Flow] = {}  # the least recently used one is first
        self._delayed_bytes = 0

    def listen(self, entrance: Entrance) -> None:
        """Relay the datagrams for an entrance. Raise `EnvironmentFailed` if binding fails."""
        route = entrance.route
        if not route.is_attached:
            self._routes[entrance.target_network, route.target_port] = route
        try:
            inlet = self._sockets[entrance.network, entrance.port] = _create_socket(entrance.network)
            inlet.bind((HOST, entrance.port))
        except OSError as error:
            raise EnvironmentFailed(
                f"cannot open the proxy of {route.server} on UDP port {entrance.port}: {error.strerror}"
            ) from error
        asyncio.get_running_loop().add_reader(inlet, self._read_requests, entrance, inlet)

    def forget_idle_senders(self) -> None:
        """Call this periodically, because another process can get the port of a socket that has closed."""
        oldest_us = self._now_us() - _FLOW_IDLE_US
        for flow in [flow for flow in self._flows.values() if flow.used_us < oldest_us]:
            self._remove(flow)

    def close(self) -> None:
        for flow in list(self._flows.values()):
            self._remove(flow)
        while self._sockets:
            _close(self._sockets.popitem()[1])

    def _read_requests(self, entrance: Entrance, inlet: socket.socket) -> None:
        self.used_ports.add(entrance.route.target_port)
        for data, source in _read(inlet):
            flow = self._flows.pop((entrance, source), None) or self._create_flow(entrance, source)
            if flow is None:
                continue
            self._flows[entrance, source] = flow
            flow.used_us = self._now_us()
            if flow.waiting is None:
                self._forward(flow, data)
            elif len(flow.waiting) < _UNIDENTIFIED_MAX:
                flow.waiting.append(data)

    def _read_responses(self, flow: _Flow) -> None:
        inlet = self._sockets[flow.entrance.network, flow.entrance.port]
        flow.used_us = self._now_us()
        for data, _ in _read(flow.outlet):
            if flow.links is not None and flow.is_identified:  # a closed sender's port can go to another user
                self._transmit(flow.links[1], data, inlet, flow.source)

    def _create_flow(self, entrance: Entrance, source: _Address) -> _Flow | None:
        if len(self._flows) >= FLOWS_MAX:
            self._remove(next(iter(self._flows.values())))
        sender = self._routes.get((entrance.network, source[1]))
        if sender is not None and not entrance.route.is_attached:
            port = sender.port if entrance.port == entrance.route.port else sender.target_port
            flow = _Flow(entrance, source, self._sockets[entrance.target_network, port], owns_outlet=False)
        elif outlet := self._connect(entrance):
            flow = _Flow(entrance, source, outlet, owns_outlet=True)
            asyncio.get_running_loop().add_reader(outlet, self._read_responses, flow)
        else:
            return None
        if entrance.is_direct:
            self._admit(flow, CLIENT)
        elif entrance.network.owner:
            self._admit(flow, entrance.network.owner)
        elif sender is not None:
            self._admit(flow, sender.server)
        else:
            self._start(self._identify(flow))
        return flow

    def _connect(self, entrance: Entrance) -> socket.socket | None:
        outlet = None
        try:
            outlet = _create_socket(entrance.target_network, entrance.route.target_host)
            outlet.connect(entrance.route.target)
        except OSError:  # out of descriptors, or an attached server's name is unknown
            self._on_refused(Refusal.TARGET_DOWN)
            if outlet is not None:
                outlet.close()
            return None
        return outlet

    async def _identify(self, flow: _Flow) -> None:
        owner = await self._find_sender(flow.source[1])
        if refusal := self._find_refusal(owner, flow.entrance.route):
            self._on_refused(refusal)
            flow.waiting = None
            if not is_identified(owner) and self._flows.get((flow.entrance, flow.source)) is flow:
                self._remove(flow)  # the port is free, and its next owner may be allowed
            return
        flow.is_identified = is_identified(owner)
        self._admit(flow, CLIENT if isinstance(owner, NonNodeOwner) else owner)

    def _admit(self, flow: _Flow, caller: NodeId) -> None:
        flow.links = self._select_links(flow.entrance).get_both(caller, flow.entrance.route.endpoint)
        waiting, flow.waiting = flow.waiting or [], None
        for data in waiting:
            self._forward(flow, data)

    def _forward(self, flow: _Flow, data: bytes) -> None:
        if flow.links is None:
            return
        route = flow.entrance.route
        may_be_server = not flow.is_identified and not flow.entrance.target_network.owner
        if may_be_server and self._select_links(flow.entrance).blocks_any_server(route.endpoint):
            self._on_refused(Refusal.UNKNOWN_SENDER)
        else:
            self._transmit(flow.links[0], data, flow.outlet, None if flow.owns_outlet else route.target)

    def _transmit(self, link: Link, data: bytes, outlet: socket.socket, destination: _Address | None) -> None:
        for delay_us in link.decide_datagram(len(data), self._rng, self._now_us()):
            if not delay_us:
                _send(outlet, data, destination)
            elif self._delayed_bytes + len(data) <= DELAYED_BYTES_MAX:
                self._delayed_bytes += len(data) + 1  # an empty datagram counts too
                asyncio.get_running_loop().call_later(delay_us / SECOND, self._release, link, data, outlet, destination)

    def _release(self, link: Link, data: bytes, outlet: socket.socket, destination: _Address | None) -> None:
        self._delayed_bytes -= len(data) + 1
        if link.fault.cut:
            link.count_blocked(dropped_packets=1)
        else:
            _send(outlet, data, destination)

    def _remove(self, flow: _Flow) -> None:
        del self._flows[flow.entrance, flow.source]
        if flow.owns_outlet:
            _close(flow.outlet)


def _create_socket(network: Network, host: str = HOST) -> socket.socket:
    created = network.create_udp_socket(host)
    for option in (socket.SO_SNDBUF, socket.SO_RCVBUF):
        created.setsockopt(socket.SOL_SOCKET, option, _BUFFER_BYTES)
    return created


def _read(inlet: socket.socket) -> list[tuple[bytes, _Address]]:
    datagrams: list[tuple[bytes, _Address]] = []
    with suppress(OSError):  # nothing more has arrived, or an earlier datagram found the target's port closed
        while len(datagrams) < _READS_PER_WAKEUP:
            datagrams.append(inlet.recvfrom(_DATAGRAM_BYTES_MAX))
    return datagrams


def _send(outlet: socket.socket, data: bytes, destination: _Address | None) -> None:
    with suppress(OSError):  # as on a network, a datagram is lost if a buffer is full or its receiver is gone
        if destination is None:
            outlet.send(data)
        else:
            outlet.sendto(data, destination)


def _close(endpoint: socket.socket) -> None:
    asyncio.get_running_loop().remove_reader(endpoint)
    endpoint.close()
