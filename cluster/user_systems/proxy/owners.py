"""Identifies the local process at the other end of a socket, so that a proxy knows which node is calling.

The proxy needs the sender to apply a fault between two nodes, such as a partition of n1 from n2. The traffic does not
always reveal the sender: all peers of an etcd member connect to the same address, and some of their requests are
anonymous. This module therefore queries the kernel. A lookup can take milliseconds, so run it in a thread.
"""

import os
import socket
from collections.abc import Container, Iterable, Iterator, Mapping
from enum import Enum, auto
from typing import Literal

import psutil

from cluster.core.types import NodeId
from cluster.runtime.platform.socket_owners import (
    TcpAddress,
    access_descriptors,
    find_tcp_socket,
    has_socket_inode,
    query_tcp_socket,
    supports_socket_lookup,
)
from cluster.runtime.process_tree import find_trees
from cluster.user_systems.proxy.front_end import HOST

_Protocol = Literal["tcp", "udp"]


class NonNodeOwner(Enum):
    """The owner of a socket that does not belong to any node of the cluster."""

    CLIENT = auto()  # another process of this user
    OTHER_USER = auto()
    # In these three cases the process has closed its socket, so it can read no response, and it may have been a node.
    CLOSED = auto()  # by this user, or by the user of a node
    CLOSED_BY_OTHER_USER = auto()
    CLOSED_BY_UNKNOWN_USER = auto()
    # A system that cannot look up TCP sockets by address, such as macOS, reports this for all but `CLIENT`.
    UNKNOWN = auto()


def is_identified(owner: NodeId | NonNodeOwner) -> bool:
    """Return whether it is known which node the owner is, or that it is none."""
    return not isinstance(owner, NonNodeOwner) or owner in (NonNodeOwner.CLIENT, NonNodeOwner.OTHER_USER)


def find_owner(
    source: TcpAddress, destination: TcpAddress, node_by_pgid: Mapping[int, NodeId], server_users: Iterable[int] = ()
) -> NodeId | NonNodeOwner:
    """Return the owner of the socket that connected from `source` to `destination`.

    `node_by_pgid` maps process group IDs to cluster nodes. A node owns the sockets of its whole process tree, even of
    processes that have switched to another user. `server_users` has the user IDs that count as our own, because
    faultline runs servers and their actions under them.
    """
    own_users = {os.geteuid(), *server_users}
    if supports_socket_lookup():
        return _find_owner_by_inode(source, destination, node_by_pgid, own_users)
    return _find_owner_by_port(source[1], destination[1], node_by_pgid, own_users)


def find_udp_owner(port: int, node_by_pgid: Mapping[int, NodeId]) -> NodeId | NonNodeOwner:
    """Return the owner of the UDP socket that has sent a datagram from `port`. The result is never `UNKNOWN`."""
    if _is_udp_port_free(port):
        return NonNodeOwner.CLOSED_BY_UNKNOWN_USER
    for pid, node in _list_node_processes(node_by_pgid):
        if has_connection(pid, port, kind="udp"):
            return node
    if _find_own_process({os.geteuid()}, port, kind="udp"):
        return NonNodeOwner.CLIENT
    return NonNodeOwner.CLOSED_BY_UNKNOWN_USER if _is_udp_port_free(port) else NonNodeOwner.OTHER_USER


def _is_udp_port_free(port: int) -> bool:
    try:
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
            probe.bind((HOST, port))
    except OSError:
        return False
    return True


def has_connection(pid: int, source_port: int, destination_port: int | None = None, *, kind: _Protocol = "tcp") -> bool:
    """Return whether a process has a socket with these ports. Return False if it cannot be inspected."""
    try:
        with access_descriptors(pid):
            connections = psutil.Process(pid).net_connections(kind)
    except OSError, ValueError, psutil.Error:
        return False
    return any(
        connection.laddr.port == source_port
        and (destination_port is None or connection.raddr[1:] == (destination_port,))
        for connection in connections
    )


def _find_owner_by_inode(
    source: TcpAddress, destination: TcpAddress, node_by_pgid: Mapping[int, NodeId], own_users: Container[int]
) -> NodeId | NonNodeOwner:
    found = query_tcp_socket(source, destination)
    if found is None:
        return NonNodeOwner.UNKNOWN
    if found.inode:
        for pid, node in _list_node_processes(node_by_pgid):
            if has_socket_inode(pid, found.inode):
                return node
        # A node that closed the socket during the search must not pass as a client, and escape its partitions.
        if find_tcp_socket(source, destination) == found:
            return NonNodeOwner.CLIENT if found.uid in own_users else NonNodeOwner.OTHER_USER
    elif found.uid == 0:  # either root, or a user that the kernel has forgotten
        return NonNodeOwner.CLOSED_BY_UNKNOWN_USER
    if found.uid in own_users or any(_read_user(pid) == found.uid for pid, _ in _list_node_processes(node_by_pgid)):
        return NonNodeOwner.CLOSED
    return NonNodeOwner.CLOSED_BY_OTHER_USER


def _find_owner_by_port(
    source_port: int, destination_port: int, node_by_pgid: Mapping[int, NodeId], own_users: Container[int]
) -> NodeId | NonNodeOwner:
    for pid, node in _list_node_processes(node_by_pgid):
        if has_connection(pid, source_port, destination_port):
            return node
    return NonNodeOwner.CLIENT if _find_own_process(own_users, source_port, destination_port) else NonNodeOwner.UNKNOWN


def _find_own_process(
    own_users: Container[int], source_port: int, destination_port: int | None = None, *, kind: _Protocol = "tcp"
) -> bool:
    # Listing the sockets of the whole system needs root on macOS. A client is most likely a recent process.
    return any(
        _read_user(pid) in own_users and has_connection(pid, source_port, destination_port, kind=kind)
        for pid in reversed(psutil.pids())
    )


def _read_user(pid: int) -> int | None:
    try:
        return psutil.Process(pid).uids().effective
    except psutil.Error:
        return None


def _list_node_processes(node_by_pgid: Mapping[int, NodeId]) -> Iterator[tuple[int, NodeId]]:
    """Yield (PID, node) for every process of every node, starting with those that are cheapest to find."""
    yield from node_by_pgid.items()  # a group's ID is the PID of its leader
    for pgid, tree in find_trees(node_by_pgid).items():
        yield from ((process.pid, node_by_pgid[pgid]) for process in tree if process.pid != pgid)
