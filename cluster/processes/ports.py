"""Allocates one port per node on 127.0.0.1, free for both TCP and UDP.

Each lab takes its ports from its own *block* of consecutive ports. For example, a lab with the block that starts at
15000 gives 15001, 15002 and 15003 to its three nodes. It keeps port 15000 bound as a lock, so that no other lab of any
user takes the same block. The kernel releases the lock when the lab exits, even after a crash.
"""

import errno
import os
import socket
from collections.abc import Iterable
from contextlib import suppress
from itertools import islice

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.runtime.platform.sockets import ephemeral_ports

FIRST_PORT_VARIABLE = "FAULTLINE_FIRST_PORT"

_PORT_MIN = 15_000
_PORT_MAX = 65_535
_PORTS_PER_BLOCK = 128
PORTS_PER_LAB_MAX = _PORTS_PER_BLOCK - 1  # the first port of a block is its lock


class Ports:
    """Allocated ports, one per node in order. `close` releases their block."""

    def __init__(self, ports: tuple[int, ...], reserving_sockets: Iterable[socket.socket]) -> None:
        self.ports = ports
        self._reserving_sockets = tuple(reserving_sockets)

    def close(self) -> None:
        for guard in self._reserving_sockets:
            guard.close()


def allocate(count: int, first_port: int = 0) -> Ports:
    """Allocate `count` ports from a free block, or consecutive ports starting at `first_port`.

    Raise `EnvironmentFailed` if no block is free or an explicit port is in use.
    """
    if first_port:
        return Ports(_check_requested_ports(count, first_port), ())
    ephemeral = ephemeral_ports()
    for first in _list_block_starts(ephemeral):
        guard = _lock_block(first)
        if guard is None:
            continue
        found = tuple(islice(filter(is_free, range(first + 1, first + _PORTS_PER_BLOCK)), count))
        if len(found) == count:
            return Ports(found, (guard, *(_hold_block_ports(first) if _block_overlaps(first, ephemeral) else ())))
        guard.close()
    raise EnvironmentFailed(f"cannot find {count} free ports between {_PORT_MIN} and {_PORT_MAX} on 127.0.0.1")


def _list_block_starts(ephemeral: range) -> list[int]:
    """Return the first port of every block, with the blocks outside the ephemeral range first."""
    # An outgoing connection could take an ephemeral port after it was found to be free and before the node binds it.
    # Such ports may be unavoidable, though: on some machines the ephemeral range is 1024 to 65535.
    preferred = _read_first_port()
    return sorted(
        range(_PORT_MIN, _PORT_MAX - _PORTS_PER_BLOCK, _PORTS_PER_BLOCK),
        key=lambda first: (_block_overlaps(first, ephemeral), first < preferred),
    )


def _read_first_port() -> int:
    text = os.environ.get(FIRST_PORT_VARIABLE, "").strip() or str(_PORT_MIN)
    with suppress(ValueError):
        if _PORT_MIN <= int(text) <= _PORT_MAX:
            return int(text)
    raise UsageError(f"{FIRST_PORT_VARIABLE} must be a port between {_PORT_MIN} and {_PORT_MAX}, not {text!r}")


def _block_overlaps(first_port: int, ephemeral: range) -> bool:
    return first_port < ephemeral.stop and first_port + _PORTS_PER_BLOCK > ephemeral.start


def _hold_block_ports(first_port: int) -> list[socket.socket]:
    """Bind all ports of a block except its lock, without listening, so that outgoing connections cannot take them."""
    held = []
    for port in range(first_port + 1, first_port + _PORTS_PER_BLOCK):
        guard = socket.socket(socket.AF_INET, socket.SOCK_STREAM)
        # Linux never gives a bound port to an outgoing connection. A node can still listen on the port, provided that
        # both its socket and this one set SO_REUSEADDR.
        guard.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            guard.bind(("127.0.0.1", port))
        except OSError:  # in use, which the probe for a free port also detects
            guard.close()
        else:
            held.append(guard)
    return held


def allocate_next(taken: Iterable[int]) -> int:
    """Return the next free port after `taken` in the same block. Raise `EnvironmentFailed` if there is none."""
    last = max(taken)
    end = last - (last - _PORT_MIN) % _PORTS_PER_BLOCK + _PORTS_PER_BLOCK
    for port in range(last + 1, end):
        if is_free(port):
            return port
    raise EnvironmentFailed(f"no free port between {last} and {end} on 127.0.0.1")


def _check_requested_ports(count: int, first_port: int) -> tuple[int, ...]:
    wanted = tuple(range(first_port, first_port + count))
    if first_port < 1024 or wanted[-1] > 65_535:
        raise UsageError(f"ports {first_port} to {wanted[-1]} must all be between 1024 and 65535")
    for port in wanted:
        if not is_free(port):
            raise EnvironmentFailed(
                f"port {port} is in use (the nodes need {first_port} to {wanted[-1]}): choose another --port"
            )
    return wanted


def _lock_block(port: int) -> socket.socket | None:
    """Bind a block's first port as a lock. Return None if another lab holds it."""
    guard = socket.socket(socket.AF_INET, socket.SOCK_STREAM)
    try:
        guard.bind(("127.0.0.1", port))
    except OSError as error:
        guard.close()
        if error.errno in (errno.EADDRINUSE, errno.EACCES):
            return None
        raise
    return guard


def is_free(port: int) -> bool:
    """Return whether the port can be bound on loopback for both TCP and UDP."""
    for kind in (socket.SOCK_STREAM, socket.SOCK_DGRAM):
        with socket.socket(socket.AF_INET, kind) as probe:
            if kind == socket.SOCK_STREAM:
                # Like a server, ignore connections of a previous lab that are still in TIME_WAIT.
                probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            try:
                probe.bind(("127.0.0.1", port))
            except OSError as error:
                if error.errno in (errno.EADDRINUSE, errno.EACCES):
                    return False
                raise
    return True
