"""The proxy port in front of one port of a server.

Invariants:
- The proxy port listens only while the server's port does, so a server that is down or starting refuses connections.
  Accepting and then resetting them would look like a live server to a failure detector.
- The proxy listens only on 127.0.0.1.
"""

from __future__ import annotations

import asyncio
import socket
from typing import Final, NamedTuple

from cluster.core.errors import EnvironmentFailed
from cluster.core.types import NodeId
from cluster.external.proxy.front_end import HOST, Admit, FrontEnd
from cluster.external.proxy.server_connection import ServerConnection
from cluster.runtime.platform.packet_drops import PacketDropper, supports_packet_drops
from cluster.runtime.platform.socket_owners import find_tcp_socket, supports_socket_lookup

_STARTING_POLL_S: Final = 0.01
_POLL_S: Final = 0.1
_PROBE_TIMEOUT_S: Final = 0.1


class Route(NamedTuple):
    """A proxied port: `port` is the proxy's, and `target_port` is the one on which `server` listens.

    Attributes:
        is_attached: The server was already running, so the proxy is never given its process group.
    """

    server: NodeId
    port_name: str
    port: int
    target_port: int
    target_host: str = HOST
    is_attached: bool = False

    @property
    def endpoint(self) -> str:
        return f"{self.server}.{self.port_name}"


class Listener:
    """Opens and closes one port of the front end. Raises `EnvironmentFailed` if the port is taken.

    Attributes:
        is_port_taken: Another program has bound the proxy port while it was closed.
    """

    def __init__(self, route: Route, front_end: FrontEnd[ServerConnection], admit: Admit[ServerConnection]) -> None:
        self.route = route
        self.is_port_taken = False
        self._front_end = front_end
        self._admit = admit
        self._socket: socket.socket | None = None
        self._dropper: PacketDropper | None = None
        self._is_dropping = False
        self._is_refusing = False
        self._is_target_up = route.is_attached
        try:
            # Only an attached server is up yet. For the others, binding shows that the port is free.
            if route.is_attached:
                self._open()
            else:
                socket.create_server((HOST, route.port)).close()
        except OSError as error:
            raise EnvironmentFailed(
                f"cannot open the proxy of {route.server} on port {route.port}: {error.strerror}"
            ) from error

    async def follow_target(self) -> None:
        """Open and close the proxy port together with the server's port. Cancel this when the server exits."""
        was_found = False
        while True:
            is_found = self._find_target()
            if is_found:
                self.set_target_up(True)
            elif was_found or not self._is_target_up:
                # An attached server may be on another host, where connecting takes time.
                is_up = await asyncio.to_thread(self._probe_target) if self.route.is_attached else self._probe_target()
                self.set_target_up(is_up)
            was_found = is_found
            await asyncio.sleep(_POLL_S if self._is_target_up or self.route.is_attached else _STARTING_POLL_S)

    def open_if_target_listens(self) -> None:
        """Open the port without waiting for the next poll, because a caller may be about to connect."""
        if not self._is_target_up and not self.route.is_attached:
            self.set_target_up(self._find_target() or self._probe_target())

    def set_target_up(self, is_up: bool) -> None:
        self._is_target_up = is_up
        self._update()

    def set_faults(self, *, is_dropping: bool, is_refusing: bool) -> None:
        """Make `connect` time out even if the server is down, or fail even if it is up. Refusing takes precedence."""
        self._is_refusing = is_refusing
        self._is_dropping = is_dropping and supports_packet_drops()
        self._update()

    def take_drop_count(self) -> int:
        return 0 if self._dropper is None else self._dropper.take_count()

    def _update(self) -> None:
        should_listen = (self._is_target_up or self._is_dropping) and not self._is_refusing
        if self._socket is not None and not should_listen:
            self._front_end.stop_listening(self._socket)
            self._socket = self._dropper = None
        elif self._socket is None and should_listen:
            try:
                self._open()
            except OSError:
                self.is_port_taken = True
                self._is_target_up = False  # so that the next poll tries again
        if self._dropper is not None:
            self._dropper.set_active(self._is_dropping)

    def _open(self) -> None:
        self._socket = self._front_end.listen((HOST, self.route.port), self._admit)
        self._dropper = PacketDropper(self._socket, is_connection=False)

    def _find_target(self) -> bool:
        """Return whether the kernel lists the server's listening socket. Unlike a probe, the server cannot see this."""
        try:
            is_visible = self.route.target_host == HOST and supports_socket_lookup()
            return is_visible and find_tcp_socket((HOST, self.route.target_port), (HOST, 0)) is not None
        except OSError:  # out of descriptors
            return False

    def _probe_target(self) -> bool:
        """Connect to the server, and return False if it refuses. Any other failure is left for callers to see."""
        try:
            socket.create_connection((self.route.target_host, self.route.target_port), _PROBE_TIMEOUT_S).close()
        except OSError as error:
            return not isinstance(error, ConnectionRefusedError)
        return True
