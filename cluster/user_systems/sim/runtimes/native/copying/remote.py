"""`RemoteProcess`: makes system calls in a real process of a node. runtime/copies.c is the other end."""

import os
import secrets
import socket
import struct
from collections.abc import Callable
from enum import IntEnum
from typing import Final

from cluster.core.errors import FaultlineError

CONTROL_FD: Final = 4087
PASSED_FD: Final = 4086  # where a descriptor that is passed along arrives
_REQUEST: Final = struct.Struct("7q")  # the number and the arguments, before the data
_RESULT: Final = struct.Struct("q")
_CREDENTIALS: Final = struct.Struct("3i")
_TIMEOUT_S: Final = 60.0  # no request computes, so only a dead or stopped process takes this long


class CopyFailed(FaultlineError):
    """A node or its files cannot be copied. The message completes "because …"."""


class Call(IntEnum):
    """The system calls of x86-64, and the runtime's own requests."""

    RESUME = -3
    SEND = -2
    FORK = -1
    CLOSE = 3
    MMAP = 9
    MUNMAP = 11
    PWRITE = 18
    MADVISE = 28
    FCNTL = 72
    FLOCK = 73
    CHDIR = 80
    SETPGID = 109
    SETRLIMIT = 160
    EPOLL_WAIT = 232
    EPOLL_CTL = 233
    DUP3 = 292
    CLOSE_RANGE = 436


class RemoteProcess:
    """Closing it lets an original process continue, and ends a fork that has not been resumed."""

    def __init__(self, connection: socket.socket, pid: int, data_address: int) -> None:
        self._connection = connection
        self._data_address = data_address
        self.pid = pid

    def fileno(self) -> int:
        return self._connection.fileno()

    def close(self) -> None:
        self._connection.close()

    def call(self, call: Call, *arguments: int | bytes, passing: int | None = None) -> int:
        """Return the call's result. At most one argument is bytes, to which the call gets a pointer."""
        self._send(call, arguments, passing)
        result = _receive_number(self._connection)
        if result < 0:
            raise CopyFailed(f"the system call {call.name.lower()} failed: {os.strerror(-result)}")
        return result

    def _send(self, call: Call, arguments: tuple[int | bytes, ...], passing: int | None) -> None:
        data = b"".join(each for each in arguments if isinstance(each, bytes))
        values = [self._data_address if isinstance(each, bytes) else each for each in arguments]
        padding = [0] * (6 - len(values))
        request = _REQUEST.pack(call, *values, *padding) + data
        socket.send_fds(self._connection, [request], [] if passing is None else [passing])

    def borrow(self, fd: int) -> int:
        """Return a descriptor of this process's own that shares the open file of `fd`."""
        self._send(Call.SEND, (fd,), None)
        _, fds, _, _ = socket.recv_fds(self._connection, _RESULT.size, 1)
        if not fds:
            raise CopyFailed("its programs have too many open files")
        return fds[0]

    def fork(self) -> RemoteProcess:
        connection, other_end = socket.socketpair(type=socket.SOCK_SEQPACKET)
        connection.settimeout(_TIMEOUT_S)
        with other_end:
            self.call(Call.FORK, passing=other_end.fileno())
        return RemoteProcess(connection, _receive_number(connection), self._data_address)


def _receive_number(connection: socket.socket) -> int:
    data = connection.recv(_RESULT.size)
    if not data:
        raise CopyFailed("one of its processes has ended")
    number: int = _RESULT.unpack(data)[0]
    return number


def connect_to_node(group: int, write_tick: Callable[[bytes], None]) -> list[RemoteProcess]:
    """Return all real processes of the idle node in this process group. `write_tick` writes to the node's stdin."""
    token = 2 + secrets.randbelow(2**31 - 2)  # it travels in a futex, where 0 and 1 have other meanings
    processes: list[RemoteProcess] = []
    count = 0
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as listener:
        listener.bind(f"\0faultline-copy-{token}")
        listener.listen(socket.SOMAXCONN)
        listener.settimeout(_TIMEOUT_S)
        write_tick(b"@%d\n" % token)
        while not count or len(processes) < count:
            connection, _ = listener.accept()
            pid, _, _ = _CREDENTIALS.unpack(connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))
            if os.getpgid(pid) != group:  # any user can connect to an abstract name
                connection.close()
                continue
            connection.settimeout(_TIMEOUT_S)
            processes.append(RemoteProcess(connection, pid, _receive_number(connection)))
            count = _receive_number(connection) or count
    if count < 0:
        processes[0].close()
        raise CopyFailed("one of its programs is in the middle of starting a process")
    return processes
