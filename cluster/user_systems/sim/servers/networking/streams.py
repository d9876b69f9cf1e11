"""Connects asyncio's streams to the simulated network, for the probes and the built-in clients."""

import asyncio
import itertools
import os
from collections.abc import Callable
from contextvars import ContextVar
from typing import Final

from cluster.commands.targets import CLIENT
from cluster.user_systems.servers.probes import PROBED_NODE
from cluster.user_systems.sim.servers.networking.addresses import Address, encode_address, find_source
from cluster.user_systems.sim.servers.networking.network import Network
from cluster.user_systems.sim.servers.networking.tcp import WINDOW_BYTES

CALLER: Final = ContextVar("caller", default=CLIENT)  # the machine from which a task connects

_WINDOW_UPDATE_BYTES: Final = WINDOW_BYTES // 4  # as in runtime/socket_transfers.c


class Dialer:
    """Opens connections from `ports`."""

    def __init__(self, network: Network, ports: range) -> None:
        self._network = network
        self._ports = itertools.cycle(ports)

    async def connect(
        self, create_protocol: Callable[[], asyncio.Protocol], host: str, port: int
    ) -> tuple[asyncio.Transport, asyncio.Protocol]:
        destination = encode_address(host, port)
        protocol = create_protocol()
        transport = _Transport(self._network, protocol, find_source(next(self._ports), destination), destination)
        try:
            await transport.connected
        except asyncio.CancelledError:
            transport.close()
            raise
        return transport, protocol


class _Transport(asyncio.Transport):
    def __init__(self, network: Network, protocol: asyncio.Protocol, source: Address, destination: Address) -> None:
        super().__init__()
        self._protocol = protocol
        self._unsent = b""
        self._freed_bytes = 0
        self.connected: asyncio.Future[None] = network.wires.loop.create_future()
        self._endpoint = network.connect(CALLER.get(), source, destination, self._receive, PROBED_NODE.get())

    def _receive(self, kind: bytes, *numbers: int, data: bytes | None = None) -> None:
        if self.connected.cancelled():
            return
        if data is not None:
            self._protocol.data_received(data)
            self._freed_bytes += len(data)
            if self._freed_bytes >= _WINDOW_UPDATE_BYTES:
                self._endpoint.widen_window(self._freed_bytes)
                self._freed_bytes = 0
        elif kind == b"connected":
            self._protocol.connection_made(self)
            self.connected.set_result(None)
        elif kind == b"window":
            self.write(b"")
        elif kind == b"end":
            self._protocol.eof_received()
        else:
            report = self._protocol.connection_lost if self.connected.done() else self.connected.set_exception
            report(OSError(numbers[0], os.strerror(numbers[0])))

    def write(self, data: bytes | bytearray | memoryview) -> None:
        self._unsent += data
        if part := self._unsent[: self._endpoint.window_bytes]:
            self._unsent = self._unsent[len(part) :]
            self._endpoint.write(part)

    def is_closing(self) -> bool:
        return self._endpoint.receiver is None

    def close(self) -> None:
        if not self.is_closing():
            self._endpoint.close()
            self._protocol.connection_lost(None)

    def abort(self) -> None:
        self.close()
