"""A port per node on 127.0.0.1, free for TCP and UDP alike, and ours for the life of the lab.

Law 1: outside the ephemeral range, where an outgoing connection of anybody could take a port between our probe and the bind. Where that
range leaves no room (some servers have it from 1024 to 65535), every port of the block is held: bound, but never listened on. The kernel
gives such a port to no outgoing connection, and lets a server listen on it (Linux; both sides say SO_REUSEADDR).
Law 2: two labs never share a block, whoever runs them and wherever their run directories are: each holds its block's first port,
so that a probe cannot race with the other's start, and the kernel gives it back whatever becomes of the holder.
"""

from __future__ import annotations

import errno
import socket
from collections.abc import Iterable
from itertools import islice

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.runtime.platform import ephemeral_ports

_LOWEST = 15_000
_HIGHEST = 65_535
_PORTS_PER_BLOCK = 128


class Ports:
    """`ports[i]` belongs to the i-th node. `close` gives the block back."""

    def __init__(self, ports: tuple[int, ...], guards: Iterable[socket.socket]) -> None:
        self.ports = ports
        self._guards = tuple(guards)

    def close(self) -> None:
        for guard in self._guards:
            guard.close()


def allocate(count: int, explicit: int = 0) -> Ports:
    """Free ports: from `explicit` on if given (`EnvironmentFailed` names the first one in use), else a block of our own."""
    if explicit:
        return Ports(_requested_ports(count, explicit), ())
    ephemeral = ephemeral_ports()
    for first in _blocks(ephemeral):
        guard = _lock_block(first)
        if guard is None:
            continue
        found = tuple(islice(filter(free, range(first + 1, first + _PORTS_PER_BLOCK)), count))
        if len(found) == count:
            return Ports(found, (guard, *(_hold_block_ports(first) if _overlaps(first, ephemeral) else ())))
        guard.close()
    raise EnvironmentFailed(f"cannot find {count} free ports between {_LOWEST} and {_HIGHEST} on 127.0.0.1")


def _blocks(ephemeral: range) -> list[int]:
    """The first ports of all blocks, those outside of the ephemeral range before the others."""
    return sorted(
        range(_LOWEST, _HIGHEST - _PORTS_PER_BLOCK, _PORTS_PER_BLOCK), key=lambda first: _overlaps(first, ephemeral)
    )


def _overlaps(first: int, ephemeral: range) -> bool:
    return first < ephemeral.stop and first + _PORTS_PER_BLOCK > ephemeral.start


def _hold_block_ports(first: int) -> list[socket.socket]:
    """Sockets that keep the block's other ports for those who will listen on them, now or later (law 1)."""
    held = []
    for port in range(first + 1, first + _PORTS_PER_BLOCK):
        guard = socket.socket(socket.AF_INET, socket.SOCK_STREAM)
        guard.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            guard.bind(("127.0.0.1", port))
        except OSError:  # somebody has it, and `free` says so to whoever wants it
            guard.close()
        else:
            held.append(guard)
    return held


def another(taken: Iterable[int]) -> int:
    """One more, behind those that a lab has, in the block that is its own. Raises `EnvironmentFailed` when that is full."""
    last = max(taken)
    end = last - (last - _LOWEST) % _PORTS_PER_BLOCK + _PORTS_PER_BLOCK
    for port in range(last + 1, end):
        if free(port):
            return port
    raise EnvironmentFailed(f"no free port between {last} and {end} on 127.0.0.1")


def _requested_ports(count: int, first: int) -> tuple[int, ...]:
    wanted = tuple(range(first, first + count))
    if first < 1024 or wanted[-1] > 65_535:
        raise UsageError(f"ports {first} to {wanted[-1]} are not all between 1024 and 65535")
    for port in wanted:
        if not free(port):
            raise EnvironmentFailed(
                f"port {port} is in use (the nodes need {first} to {wanted[-1]}): choose another --port"
            )
    return wanted


def _lock_block(port: int) -> socket.socket | None:
    """The block's first port, bound and never listened on; None when another lab holds it."""
    guard = socket.socket(socket.AF_INET, socket.SOCK_STREAM)
    try:
        guard.bind(("127.0.0.1", port))
    except OSError as error:
        guard.close()
        if error.errno in (errno.EADDRINUSE, errno.EACCES):
            return None
        raise
    return guard


def free(port: int) -> bool:
    """Whether both TCP and UDP can be bound on loopback now."""
    for kind in (socket.SOCK_STREAM, socket.SOCK_DGRAM):
        with socket.socket(socket.AF_INET, kind) as probe:
            if kind == socket.SOCK_STREAM:
                # As a server would: connections of a lab just ended linger in TIME_WAIT and do not matter.
                probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            try:
                probe.bind(("127.0.0.1", port))
            except OSError as error:
                if error.errno in (errno.EADDRINUSE, errno.EACCES):
                    return False
                raise
    return True
