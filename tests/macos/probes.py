"""Operations whose results differ between Linux and macOS.

Each probe uses the system directly, without `cluster.runtime.platform`, as code written for Linux alone would.
"""

import ctypes
import errno
import json
import os
import select
import selectors
import signal
import socket
import struct
import subprocess
import sys
from pathlib import Path

from cluster.core.types import DATAGRAM_BYTES_MAX


def platform_name(folder):
    return sys.platform


def nonblocking_flag(folder):
    socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK).close()


def fdatasync(folder):
    with (folder / "synced").open("w") as file:
        os.fdatasync(file)


def prctl(folder):
    assert ctypes.CDLL(None).prctl is not None


def sigcont_to_running_child_is_reported(folder):
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as child:
        os.kill(child.pid, signal.SIGCONT)
        return os.waitpid(-1, os.WNOHANG | os.WCONTINUED)[0] == child.pid


def read_proc(folder):
    Path("/proc/self/stat").read_text()


def readlink_proc(folder):
    os.readlink("/proc/self/cwd")


def abstract_socket(folder):
    with socket.socket(socket.AF_UNIX) as endpoint:
        endpoint.bind(f"\0faultline-probe-{os.getpid()}")


def long_socket_path(folder):
    with socket.socket(socket.AF_UNIX) as endpoint:
        endpoint.bind(f"{folder}/".ljust(105, "s"))


def second_loopback_address(folder):
    with socket.socket() as endpoint:
        endpoint.bind(("127.0.0.2", 0))


def large_udp_datagram(folder):
    with socket.socket(type=socket.SOCK_DGRAM) as endpoint:
        endpoint.bind(("127.0.0.1", 0))
        endpoint.sendto(bytes(DATAGRAM_BYTES_MAX), endpoint.getsockname())


def large_unix_datagram(folder):
    sender, receiver = socket.socketpair(type=socket.SOCK_DGRAM)
    with sender, receiver:
        sender.send(bytes(2_049))


def datagram_larger_than_receive_buffer(folder):
    sender, receiver = socket.socketpair(type=socket.SOCK_DGRAM)
    with sender, receiver:
        sender.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 65_536)
        sender.send(bytes(5_000))
        receiver.recv(5_000, socket.MSG_DONTWAIT)


def reset_connection():
    """Return the server's end of a TCP connection that the client has reset."""
    with socket.create_server(("127.0.0.1", 0)) as server, socket.create_connection(server.getsockname()) as client:
        connection, _ = server.accept()
        client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    select.select([connection], [], [])
    return connection


def setsockopt_after_reset(folder):
    with reset_connection() as connection:
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)


def _count_ready(fd):
    with selectors.DefaultSelector() as selector:
        selector.register(fd, selectors.EVENT_READ)
        return len(selector.select(0))


def select_dev_null(folder):
    with open(os.devnull) as file:
        return _count_ready(file)


def select_file_at_eof(folder):
    with (folder / "empty").open("w+") as file:
        return _count_ready(file)


def select_named_pipe_at_eof(folder):
    os.mkfifo(folder / "fifo")
    with open(os.open(folder / "fifo", os.O_RDONLY | os.O_NONBLOCK)) as file:
        (folder / "fifo").write_bytes(b"")
        return _count_ready(file)


PROBES = (
    platform_name,
    nonblocking_flag,
    fdatasync,
    prctl,
    read_proc,
    readlink_proc,
    abstract_socket,
    long_socket_path,
    second_loopback_address,
    large_udp_datagram,
    large_unix_datagram,
    datagram_larger_than_receive_buffer,
    setsockopt_after_reset,
    select_dev_null,
    select_file_at_eof,
    select_named_pipe_at_eof,
    sigcont_to_running_child_is_reported,
)


def _result(probe, folder):
    try:
        value = probe(folder)
    except (OSError, AttributeError) as error:
        return errno.errorcode.get(getattr(error, "errno", None), type(error).__name__)
    return "ok" if value is None else value


def write_results(folder):
    """Run every probe in `folder` (bytes, as a zygote passes it), and write `results.json` there."""
    path = Path(os.fsdecode(folder))
    (path / "results.json").write_text(json.dumps({probe.__name__: _result(probe, path) for probe in PROBES}))
