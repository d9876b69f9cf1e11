"""Compares a client's connection through a lab's proxy with a direct connection to the same server.

The two are measured alternately, so that other load on the machine affects both alike.
"""

import asyncio
import json
import socket
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from statistics import median
from typing import Final, NamedTuple

from cluster.core.errors import EnvironmentFailed
from cluster.core.types import SECOND, Micros
from cluster.server_file.addresses import LOOPBACK
from cluster.user_systems.server_spec import build_server_spec
from tui.tools.bench.proxy_overhead import running_lab

_SERVER: Final = Path(__file__).with_name("stream_server.py")
_BULK_BYTES: Final = 16_000_000
_TIMEOUT_S: Final = 30


class Comparison(NamedTuple):
    """The median of one measurement on each path."""

    direct: float
    proxied: float


class ClientOverhead(NamedTuple):
    """`connect_ms` is the time from `connect` to the first response, which includes identifying the caller."""

    round_trip_ms: Comparison
    connect_ms: Comparison
    bulk_mb_per_s: Comparison


async def measure_client_overhead(for_us: Micros) -> ClientOverhead:
    """Take all measurements within about `for_us`. Raise `EnvironmentFailed` if the lab or a connection fails."""
    with tempfile.TemporaryDirectory() as folder:
        async with running_lab(build_server_spec(_write_server_file(folder))) as lab:
            failure = lab.view.traffic.failure or lab.view.closed
            if not failure:
                (port,) = lab.view.servers[0].ports
                try:
                    return await asyncio.to_thread(_measure, (port.port, port.proxy_port), for_us / SECOND / 3)
                except OSError as error:
                    failure = str(error)
    raise EnvironmentFailed(f"the client proxy benchmark failed: {failure}")


def _write_server_file(folder: str) -> str:
    command = json.dumps([sys.executable, "-I", str(_SERVER), "{client}"], ensure_ascii=False)
    path = Path(folder, "stream.toml")
    path.write_text(f'[server.db]\nports = ["client"]\nproxied = ["client"]\ncommand = {command}\n', "utf-8")
    return str(path)


def _measure(ports: tuple[int, int], each_s: float) -> ClientOverhead:
    def connect_and_request(path: int) -> None:
        with _connect(ports[path]) as connection:
            _request(connection, 1)

    with _connect(ports[0]) as direct, _connect(ports[1]) as proxied:
        connections = (direct, proxied)
        round_trip = _time_ms(lambda path: _request(connections[path], 1), each_s, 100_000)
        bulk = _time_ms(lambda path: _request(connections[path], _BULK_BYTES), each_s, 1_000)
    connect = _time_ms(connect_and_request, each_s, 200)  # each closed connection occupies a port for a minute
    return ClientOverhead(round_trip, connect, Comparison(*(_BULK_BYTES / 1_000 / ms for ms in bulk)))


def _time_ms(operation: Callable[[int], None], for_s: float, count_max: int) -> Comparison:
    """Alternate between `operation(0)`, which is direct, and `operation(1)`. Return their median durations."""
    durations_ms: tuple[list[float], list[float]] = ([], [])
    deadline_s = time.perf_counter() + for_s
    for _ in range(count_max):
        for path, samples in enumerate(durations_ms):
            began_s = time.perf_counter()
            operation(path)
            samples.append(1_000 * (time.perf_counter() - began_s))
        if time.perf_counter() >= deadline_s:
            break
    return Comparison(*map(median, durations_ms))


def _connect(port: int) -> socket.socket:
    return socket.create_connection((LOOPBACK, port), _TIMEOUT_S)


def _request(connection: socket.socket, size_bytes: int) -> None:
    connection.sendall(size_bytes.to_bytes(8, "big"))
    buffer = bytearray(min(size_bytes, 1 << 18))
    while size_bytes:
        received_bytes = connection.recv_into(buffer)
        if not received_bytes:
            raise ConnectionError("the server closed the connection")
        size_bytes -= received_bytes
