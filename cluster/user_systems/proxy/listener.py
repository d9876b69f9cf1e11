"""The TCP listeners in front of one port of a server.

Invariants:
- They listen only while the server's port does, so a server that is down or starting refuses connections. Accepting and
  then resetting them would look like a live server to a failure detector.
- They listen only on 127.0.0.1.
"""

import asyncio
import socket
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from typing import Final

from cluster.core.errors import EnvironmentFailed
from cluster.net.dials import OWN_DIALS
from cluster.runtime.platform.packet_drops import PacketDropper, supports_packet_drops
from cluster.runtime.platform.socket_owners import TcpAddress
from cluster.user_systems.proxy.front_end import HOST, FrontEnd, Refusal, create_listener
from cluster.user_systems.proxy.routes import Entrance
from cluster.user_systems.proxy.server_connection import ServerConnection

NOT_LISTENING: Final = (ConnectionRefusedError, FileNotFoundError)

_STARTING_POLL_S: Final = 0.01
_POLL_S: Final = 0.1
_POLL_BACKOFF: Final = 1.005  # a port that is used only for UDP never starts to listen
_PROBE_TIMEOUT_S: Final = 0.1

AdmitAt = Callable[[Entrance, socket.socket, TcpAddress], Awaitable[ServerConnection | Refusal | None]]


class Gate:
    """The listening socket of one entrance.

    Attributes:
        is_dropping: `connect` times out, even if the server is down.
        is_refusing: `connect` fails, even if the server is up. This takes precedence.
    """

    def __init__(self, entrance: Entrance, front_end: FrontEnd[ServerConnection], admit: AdmitAt) -> None:
        self.entrance = entrance
        self.is_dropping = False
        self.is_refusing = False
        self._front_end = front_end
        self._admit = partial(admit, entrance)
        self._socket: socket.socket | None = None
        self._dropper: PacketDropper | None = None

    def bind(self) -> socket.socket:
        return create_listener((HOST, self.entrance.port), self.entrance.network.create_tcp_socket())

    def update(self, *, is_target_up: bool) -> None:
        """Open or close the socket. Raise `OSError` if its port is taken."""
        is_dropping = self.is_dropping and supports_packet_drops()
        should_listen = (is_target_up or is_dropping) and not self.is_refusing
        if self._socket is not None and not should_listen:
            self._front_end.stop_listening(self._socket)
            self._socket = self._dropper = None
        elif self._socket is None and should_listen:
            self._socket = self.bind()
            self._front_end.accept_on(self._socket, self._admit)
            self._dropper = PacketDropper(self._socket, is_connection=False)
        if self._dropper is not None:
            self._dropper.set_active(is_dropping)

    def take_drop_count(self) -> int:
        return 0 if self._dropper is None else self._dropper.take_count()


class Listener:
    """Opens and closes the entrances of one route. Raises `EnvironmentFailed` if a port is taken.

    Attributes:
        is_port_taken: Another program has bound one of the ports while it was closed.
    """

    def __init__(self, entrances: Sequence[Entrance], front_end: FrontEnd[ServerConnection], admit: AdmitAt) -> None:
        self.route = route = entrances[0].route
        self.gates = [Gate(entrance, front_end, admit) for entrance in entrances]
        self.is_port_taken = False
        self._target_network = entrances[0].target_network
        self.is_target_up = route.is_attached
        for gate in self.gates:
            try:
                # Only an attached server is up yet. For the others, binding shows that the port is free.
                if route.is_attached:
                    gate.update(is_target_up=True)
                elif not gate.entrance.network.owner:
                    gate.bind().close()
            except OSError as error:
                raise EnvironmentFailed(
                    f"cannot open the proxy of {route.server} on port {gate.entrance.port}: {error.strerror}"
                ) from error

    async def follow_target(self) -> None:
        """Open and close the entrances together with the server's port. Cancel this when the server exits."""
        was_found = False
        starting_poll_s = _STARTING_POLL_S
        while True:
            is_found = self._find_target()
            if is_found:
                self.set_target_up(True)
            elif was_found or not self.is_target_up:
                # An attached server may be on another host, where connecting takes time.
                is_up = await asyncio.to_thread(self._probe_target) if self.route.is_attached else self._probe_target()
                self.set_target_up(is_up)
            was_found = is_found
            starting_poll_s = _STARTING_POLL_S if self.is_target_up else min(_POLL_BACKOFF * starting_poll_s, _POLL_S)
            await asyncio.sleep(_POLL_S if self.is_target_up or self.route.is_attached else starting_poll_s)

    def open_if_target_listens(self) -> None:
        """Open the entrances without waiting for the next poll, because a caller may be about to connect."""
        if not self.is_target_up and not self.route.is_attached:
            self.set_target_up(self._find_target() or self._probe_target())

    def set_target_up(self, is_up: bool) -> None:
        self.is_target_up = is_up
        self.update()

    def update(self) -> None:
        """Apply the state of the server's port, and the faults of the gates."""
        is_target_up = self.is_target_up
        for gate in self.gates:
            try:
                gate.update(is_target_up=is_target_up)
            except OSError:
                self.is_port_taken = True
                self.is_target_up = False  # so that the next poll tries again

    def _find_target(self) -> bool:
        """Return whether the kernel lists the server's listening socket. Unlike a probe, the server cannot see this."""
        if self.route.target_host != HOST or self.route.socket_path:
            return False
        return bool(self._target_network.has_tcp_socket(self.route.target, (HOST, 0)))

    def _probe_target(self) -> bool:
        """Connect to the server, and return False if it refuses. Any other failure is left for callers to see."""
        try:
            if self.route.socket_path:
                with socket.socket(socket.AF_UNIX) as probe:
                    probe.settimeout(_PROBE_TIMEOUT_S)
                    probe.connect(self.route.socket_path)
            elif self._target_network.owner:
                with self._target_network.create_tcp_socket() as probe:
                    probe.settimeout(_PROBE_TIMEOUT_S)
                    probe.connect(self.route.target)
            else:
                OWN_DIALS.begin(self.route.target_port)
                socket.create_connection(self.route.target, _PROBE_TIMEOUT_S).close()
        except OSError as error:
            return not isinstance(error, NOT_LISTENING)
        return True
