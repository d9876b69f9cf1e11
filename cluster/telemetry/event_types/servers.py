"""Describes the real servers, such as etcd, that a lab runs from a server file (`faultline own etcd.toml`).

Events and views identify each server by its node ID: n1, n2 and so on, in file order. `LabOpened.servers` maps those
IDs to the names and addresses. Recordings decode these structs by position: append new fields, and give them defaults.
"""

from collections.abc import Iterable, Sequence
from typing import Final

import msgspec

from cluster.commands.dialect import Dialect, server_dialect
from cluster.core.types import NodeId
from cluster.server_file.addresses import LOOPBACK, format_address
from cluster.server_file.model import Server, ServerFile

# The values of `NodeTraffic.role`. It is "" for a server that is down, is not ready yet, or has no *role probe* (a
# periodic query for its role, defined in the server file).
LEADER: Final = "leader"
FOLLOWER: Final = "follower"
CANDIDATE: Final = "candidate"  # the response matches neither `leader` nor `follower`
UNRESPONSIVE: Final = "unresponsive"


class ServerPort(msgspec.Struct, frozen=True, array_like=True):
    """A named port on which a server listens, and the port of the proxy in front of it, or 0 if there is none."""

    name: str
    port: int
    proxy_port: int = 0
    host: str = LOOPBACK

    @property
    def address(self) -> str:
        return format_address(self.host, self.port)

    @property
    def proxy_address(self) -> str:
        """The address of the proxy, or "" if there is none."""
        return f"{LOOPBACK}:{self.proxy_port}" if self.proxy_port else ""


class ServerInfo(msgspec.Struct, frozen=True, array_like=True):
    """One server instance.

    Attributes:
        name: The instance's name, such as "etcd2".
        group: The name of its `[server.NAME]` table, such as "etcd".
        client: The URL that the workload uses, such as "etcd://127.0.0.1:15002"; "adapter" if a user's program sends
            the requests instead; or "" if the workload does not use this server.
        command: The command line, for display. It is "" for a server that was already running.
        has_role: Whether it has a role probe.
        client_address: The HOST:PORT at which applications connect, or "" if the server has no ports. For a server
            that was already running, this is its proxy.
        data_dir: The server's `{data}` directory.
        needs_majority: Whether it can lead only while it reaches a majority of the servers that have a role probe.
        has_members: Whether it has a members probe.
        actions: The names of its actions.
        is_majority_guessed: Whether `needs_majority` is only a guess.
        damaging_actions: Those of its actions that are declared to damage its data.
        is_driver: Whether it only uses the application.
    """

    node: NodeId
    name: str
    group: str
    ports: tuple[ServerPort, ...] = ()
    client: str = ""
    command: str = ""
    has_role: bool = False
    client_address: str = ""
    data_dir: str = ""
    needs_majority: bool = False
    has_members: bool = False
    actions: tuple[str, ...] = ()
    is_majority_guessed: bool = False
    damaging_actions: tuple[str, ...] = ()
    is_driver: bool = False

    @property
    def is_attached(self) -> bool:
        return not self.command

    @property
    def client_proxy_address(self) -> str:
        """The address at which faults apply to applications, or "" if the port of `client_address` has no proxy."""
        ports = (port for port in self.ports if self.client_address in (port.address, port.proxy_address))
        return next((port.proxy_address for port in ports), "")

    @property
    def faultable_address(self) -> str:
        """The proxy in front of `client_address`, where faults on clients apply, or that address if it has none."""
        return self.client_proxy_address or self.client_address

    @property
    def proxied(self) -> tuple[str, ...]:
        """The names of the ports that have a proxy."""
        return tuple(port.name for port in self.ports if port.proxy_port)


def count_ports(file: ServerFile) -> int:
    """Return the number of ports that a file's servers and their proxies need."""
    return sum(len(server.ports) + len(server.proxied) for server in file.servers)


def build_server_dialect(servers: Sequence[ServerInfo | Server]) -> Dialect:
    dialect = server_dialect(nodes_by_target_name(servers), {server.node: server.proxied for server in servers})
    may_have_roles = any(not isinstance(server, ServerInfo) or server.has_role for server in servers)
    if any(server.is_driver for server in servers) and not may_have_roles:
        dialect = msgspec.structs.replace(
            dialect,
            target_noun="a server",
            target_noun_in_list="a server",
            target_noun_with_examples=f"a server ({', '.join(dialect.server_names)})",
            suggested_targets=(*dialect.server_names, "any", "rest", "all", *dict(dialect.endpoints)),
        )
    actions = dict.fromkeys(name for server in servers for name in server.actions)
    return msgspec.structs.replace(dialect, actions=tuple(actions))


def nodes_by_target_name(servers: Iterable[ServerInfo | Server]) -> dict[str, tuple[NodeId, ...]]:
    """Return the nodes that each name selects in a command. The name of a group selects all its instances."""
    targets: dict[str, tuple[NodeId, ...]] = {}
    for server in servers:
        for name in dict.fromkeys((server.name.lower(), server.group.lower())):
            targets[name] = (*targets.get(name, ()), server.node)
    return targets
