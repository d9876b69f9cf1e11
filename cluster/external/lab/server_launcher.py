"""Configures the processes of a lab of real servers, such as etcd: each server, its adapter if any, and the router.

An *adapter* is a user's program that translates the workload's requests for a server. The *router* proxies the servers'
traffic and runs the workload clients.
"""

from __future__ import annotations

import os
import shlex
from collections.abc import Iterator
from functools import partial

import msgspec

from cluster.core.types import NodeId
from cluster.external.lab.launcher import ROUTER, UserNodeLauncher
from cluster.external.maelstrom.control import LaunchSpec, ServerSetup, adapter_process_name
from cluster.external.server_file.model import Allocation, Server
from cluster.external.server_file.placeholders import expand_servers
from cluster.supervisor.fleet import Launch
from cluster.telemetry.log_lines import LINE_CHARS_MAX
from cluster.telemetry.servers import ServerInfo, ServerPort


class ServerLauncher(UserNodeLauncher):
    """Assigns ports and data directories to the servers, and builds the start parameters (`Launch`) of each process.

    The parameters include an `epoch`, which increases each time that the process is started.

    Attributes:
        servers: The servers by node ID, with the placeholders for ports and directories filled in.
        node_by_adapter: Maps an adapter's process name to the node ID of its server.
    """

    def _register_processes(self) -> None:
        file = self._options.servers
        assert file is not None, "this class is only for server files"
        free_ports = iter(self._resources.server_ports)
        self._allocations = {server.node: self._allocate(server, free_ports) for server in file.servers}
        self.servers = {server.node: server for server in expand_servers(file, self._allocations, self._resources.run)}
        self.node_by_adapter = {
            adapter_process_name(node): node
            for node, server in self.servers.items()
            if server.client and server.client.command
        }
        super()._register_processes()
        for adapter in self.node_by_adapter:
            launch = partial(self._build_adapter_launch, adapter)
            self._fleet.register(adapter, launch, is_node=False, is_external=True, can_pause=False)

    def _allocate(self, server: Server, free_ports: Iterator[int]) -> Allocation:
        return Allocation(
            data_dir=str(self._data_dir(server.node)),
            ports={name: next(free_ports) for name in server.ports},
            proxy_ports={name: next(free_ports) for name in server.proxied},
        )

    def display_name(self, process: str) -> str:
        """Return the name of a process for display, such as "etcd1" for the node n1."""
        if process in self.node_by_adapter:
            return adapter_process_name(self.display_name(self.node_by_adapter[process]))
        return self.servers[process].name if process in self.servers else process

    def describe_servers(self) -> tuple[ServerInfo, ...]:
        return tuple(
            ServerInfo(
                node=node,
                name=server.name,
                group=server.group,
                ports=self._list_ports(node),
                client=_describe_client(server),
                command=shlex.join(server.command)[:LINE_CHARS_MAX],
                has_role=server.role is not None,
                client_address=server.address,
            )
            for node, server in self.servers.items()
        )

    def _list_ports(self, node: NodeId) -> tuple[ServerPort, ...]:
        allocation = self._allocations[node]
        return tuple(
            ServerPort(name, port, allocation.proxy_ports.get(name, 0)) for name, port in allocation.ports.items()
        )

    def _build_node_launch(self, node: NodeId, epoch: int) -> Launch:
        server = self.servers[node]
        return self._build_launch(node, node, epoch, server.command, ServerSetup(server.env, server.files))

    def _build_adapter_launch(self, adapter: str, epoch: int) -> Launch:
        server = self.servers[self.node_by_adapter[adapter]]
        assert server.client is not None
        return self._build_launch(adapter, server.node, epoch, server.client.command, None)

    def _build_launch(
        self, process: str, node: NodeId, epoch: int, command: tuple[str, ...], setup: ServerSetup | None
    ) -> Launch:
        """Build the start parameters of the server of `node`, or of its adapter.

        For a server, `setup` has its environment variables and files. For an adapter, it is None.
        """
        spec = LaunchSpec(
            node=node,
            epoch=epoch,
            command=tuple(map(os.fsencode, command)),
            python_path=self._options.python_path,
            data_dir=str(self._data_dir(node)),
            pipes_path=self._pipes_socket,
            process=process,
            server=setup,
        )
        return Launch("cluster.external.router.launcher:run", msgspec.msgpack.encode(spec), self.log_path(process))

    def _build_router_launch(self, _epoch: int) -> Launch:
        proxies = tuple(
            (node, port.proxy_port, port.port)
            for node in self.nodes
            for port in self._list_ports(node)
            if port.proxy_port
        )
        spec = msgspec.structs.replace(self._build_router_spec(), servers=tuple(self.servers.values()), proxies=proxies)
        return Launch("cluster.external.servers.process:run", msgspec.msgpack.encode(spec), self.log_path(ROUTER))


def _describe_client(server: Server) -> str:
    """Return the kind of client that the workload uses for a server, with its address if any; "" if there is none."""
    if server.client is None:
        return ""
    return f"{server.client.kind}://{server.client.address}" if server.client.address else server.client.kind
