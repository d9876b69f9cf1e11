"""Where a proxy accepts the traffic for a server's port, and where it delivers it.

By default, everything is on the host's network, and a route has one *entrance*: its proxy port. If the servers have
private networks, a route has two entrances in every network: the proxy port, and the number of the server's own port.
The network of an entrance then identifies the caller. The proxy also serves the own port of a server that listens only
on a socket file.
"""

import socket
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import NamedTuple

from cluster.core.types import NodeId
from cluster.runtime.platform.socket_owners import TcpAddress, find_tcp_socket, open_lookup, supports_socket_lookup
from cluster.user_systems.proxy.front_end import HOST


class Route(NamedTuple):
    """A proxied port: `port` is the proxy's, and `target_port` is the one on which `server` listens.

    Attributes:
        is_attached: The server was already running, so the proxy is never given its process group.
        socket_path: The file on which the server listens instead of `target_port`, or "".
    """

    server: NodeId
    port_name: str
    port: int
    target_port: int
    target_host: str = HOST
    is_attached: bool = False
    socket_path: str = ""

    @property
    def endpoint(self) -> str:
        return f"{self.server}.{self.port_name}"

    @property
    def target(self) -> TcpAddress:
        return self.target_host, self.target_port


class Network:
    """The private network of the server `owner`, or the host's network if `owner` is ""."""

    def __init__(
        self, owner: NodeId = "", create_socket: Callable[[int, int, int], socket.socket] = socket.socket
    ) -> None:
        self.owner = owner
        self._create_socket = create_socket
        self._lookup = self.open_lookup() if owner and supports_socket_lookup() else None

    def open_lookup(self) -> socket.socket:
        return open_lookup(self._create_socket)

    def create_tcp_socket(self) -> socket.socket:
        return self._create_socket(socket.AF_INET, socket.SOCK_STREAM, socket.IPPROTO_TCP)

    def create_udp_socket(self, host: str = HOST) -> socket.socket:
        """Return a non-blocking socket that can reach `host`."""
        created = self._create_socket(socket.AF_INET6 if ":" in host else socket.AF_INET, socket.SOCK_DGRAM, 0)
        created.setblocking(False)
        return created

    def has_tcp_socket(self, local: TcpAddress, remote: TcpAddress) -> bool | None:
        """Return whether a process has this socket open, or None if that is unknown."""
        with suppress(OSError):  # out of descriptors
            if supports_socket_lookup():
                return find_tcp_socket(local, remote, self._lookup) is not None
        return None

    def close(self) -> None:
        if self._lookup is not None:
            self._lookup.close()


class Entrance(NamedTuple):
    """A port in `network` that leads to the target of `route`, which is in `target_network`."""

    route: Route
    network: Network
    port: int
    target_network: Network

    @property
    def is_direct(self) -> bool:
        """Whether it stands for the server's own port on the host. No fault applies to a client there."""
        return not self.network.owner and self.port != self.route.port

    @property
    def is_shielded(self) -> bool:
        """Whether other users have no way around the proxy."""
        return bool(self.target_network.owner or self.route.socket_path)


def list_entrances(route: Route, networks: Mapping[NodeId, Network]) -> list[Entrance]:
    """Return the route's entrances. `networks` has each network by its owner, including the host's."""
    target_network = networks.get(route.server, networks[""])
    entrances = [Entrance(route, network, route.port, target_network) for network in networks.values()]
    if route.target_host == HOST:
        others = (network for network in networks.values() if network is not target_network or route.socket_path)
        entrances += (Entrance(route, network, route.target_port, target_network) for network in others)
    return entrances
