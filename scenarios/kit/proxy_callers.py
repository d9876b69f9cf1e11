"""Identifies which process of an incident, such as an etcd member, has connected to a shared proxy."""

from collections.abc import Mapping
from pathlib import Path

from cluster.runtime.platform.socket_owners import find_tcp_socket, has_socket_inode, supports_socket_lookup
from cluster.user_systems.proxy.front_end import HOST
from cluster.user_systems.proxy.owners import has_connection


def identify_caller(port: int, pid_files: Mapping[str, str], proxy_port: int | None = None) -> str:
    """Return the name of the process that owns the source `port` on 127.0.0.1, or "" if no candidate does.

    `pid_files` maps each candidate's name to the path of its PID file. `proxy_port` is the port that was called.
    """
    for name, file in pid_files.items():
        try:
            pid = int(Path(file).read_text(encoding="ascii"))
        except OSError, ValueError:  # the process is not running
            continue
        if _is_caller(pid, port, proxy_port):
            return name
    return ""


def _is_caller(pid: int, port: int, proxy_port: int | None) -> bool:
    if proxy_port is None or not supports_socket_lookup():
        return has_connection(pid, port, proxy_port)
    # On Linux, `has_connection` reads every socket of the machine. Under load, etcd's members then time out and
    # reconnect faster than they are identified.
    try:
        found = find_tcp_socket((HOST, port), (HOST, proxy_port))
        return found is not None and has_socket_inode(pid, found.inode)
    except OSError:  # out of descriptors
        return False
