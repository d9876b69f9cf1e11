"""Describes the target, as the supervisor sees it.

`describe_target` reduces message nodes and servers to the same description, from which the lab works.
"""

import os
import shlex
import signal
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from cluster.core.types import NodeId
from cluster.lab.supervisor.launcher import LabResources
from cluster.runtime.platform import sync_calls
from cluster.server_file.host import switches_user, with_search_path
from cluster.server_file.model import Allocation, Check, Server, ServerFile
from cluster.server_file.passwords import mask_passwords
from cluster.server_file.placeholders import expand_servers
from cluster.server_file.tokens import mask_arguments
from cluster.telemetry.event_types.servers import ServerInfo, ServerPort
from cluster.telemetry.reducers.log_lines import LINE_CHARS_MAX
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.programs import postgres_sockets
from cluster.user_systems.protocol.control import ProblemKind, ServerSetup, adapter_process_name
from cluster.user_systems.targets import MessageNodes


class Program(NamedTuple):
    """A user's process: a message node, a server, a setup step, or the adapter or action of the server `node`.

    Attributes:
        name: Its name in messages and log files, such as "etcd1" for the node n1.
        setup: Set only for a server or a setup step.
        depends_on: The nodes that must be up, and the setup steps that must have succeeded, before its first start.
        stop_signal: The signal that shuts it down gracefully, or 0 if none is known.
    """

    node: NodeId
    name: str
    command: tuple[bytes, ...]
    setup: ServerSetup | None = None
    depends_on: tuple[NodeId, ...] = ()
    is_adapter: bool = False
    is_setup_step: bool = False
    stop_signal: int = 0
    is_action: bool = False


class Target(NamedTuple):
    """The processes of a target, and how the lab treats them.

    Attributes:
        description: The command line or the path of the server file.
        programs: The user's processes, by process name. The process name of a node is its ID.
        router_entry_point: The "module:function" that runs the router.
        crash_kind: How a node's exit during the run is reported.
        startup_name: What errors call the time before a node is ready.
        starting_error, finished_error: The responses to a command before and after the run.
        servers, checks: Those of the server file, with their placeholders expanded.
        server_infos: The same servers, as telemetry describes them.
        notes: Remarks for the final report.
        secrets: The values to mask in all output.
    """

    description: str
    programs: dict[str, Program]
    router_entry_point: str
    crash_kind: ProblemKind
    startup_name: str
    starting_error: str
    finished_error: str
    servers: tuple[Server, ...] = ()
    server_infos: tuple[ServerInfo, ...] = ()
    notes: tuple[str, ...] = ()
    checks: tuple[Check, ...] = ()
    secrets: tuple[str, ...] = ()

    @property
    def drivers(self) -> list[NodeId]:
        return [server.node for server in self.servers if server.is_driver]

    @property
    def attached(self) -> list[NodeId]:
        """The servers that were already running. The fleet never starts them, so it never signals them either."""
        return [server.node for server in self.servers if server.is_attached]


def action_process_name(server: str) -> str:
    return f"{server}-action"


def describe_target(options: UserNodeOptions, nodes: Sequence[NodeId], resources: LabResources) -> Target:
    if options.servers is not None:
        return _describe_server_file(options.servers, resources)
    secrets = MessageNodes(options.command, os.environ).list_secrets()
    words = mask_arguments([os.fsdecode(word) for word in options.command], secrets)
    return Target(
        description=os.fsencode(shlex.join(words)).decode(errors="replace"),
        secrets=secrets,
        programs={node: Program(node, node, options.command) for node in nodes},
        router_entry_point="cluster.user_systems.router.process:run",
        crash_kind=ProblemKind.VIOLATION,
        startup_name="init",
        starting_error="the nodes are not initialized yet: wait until all have acknowledged init",
        finished_error="the run has finished: use 'get' or 'send' to inspect the nodes, or start a new run",
    )


def _describe_server_file(file: ServerFile, resources: LabResources) -> Target:
    free_ports = iter(resources.server_ports)
    allocations = {server.node: _allocate(server, resources.nodes_dir, free_ports) for server in file.programs}
    expanded = [with_search_path(server, file.constants) for server in expand_servers(file, allocations, resources.run)]
    checks = tuple(each for each in expanded if isinstance(each, Check))
    expanded = [each for each in expanded if not isinstance(each, Check)]
    servers = tuple(server for server in expanded if not server.is_setup)
    programs = {}
    for server in expanded:
        node = server.node
        user = server.user if switches_user(server) else ""
        intercepts_syncs = server.has_disk_faults and not sync_calls.explain_unavailable()
        setup = ServerSetup(
            server.env, server.files, _encode(server.init), user, file.needs_namespaces, intercepts_syncs, server.cwd
        )
        command = server.command
        if directory := resources.socket_dirs.get(node):
            command += postgres_sockets.build_arguments(directory)
        programs[node] = Program(
            node,
            server.name,
            _encode(command),
            setup,
            server.depends_on,
            is_setup_step=server.is_setup,
            stop_signal=signal.Signals[server.stop_signal] if server.stop_signal else 0,
        )
        if server.actions:
            setup = ServerSetup(server.env, {}, user=user, enters_namespaces=file.needs_namespaces)
            programs[action_process_name(node)] = Program(
                node, action_process_name(server.name), (), setup, is_action=True
            )
        if server.client and server.client.command:
            name = adapter_process_name(server.name)
            programs[adapter_process_name(node)] = Program(node, name, _encode(server.client.command), is_adapter=True)
    reason = file.fallback_reason
    return Target(
        description=file.path,
        secrets=servers[0].masked,
        programs=programs,
        router_entry_point="cluster.user_systems.servers.process:run",
        crash_kind=ProblemKind.CRASH,
        startup_name="startup",
        starting_error="the servers are still starting: wait until all are ready",
        finished_error="the run has finished: use 'get' or your own client to inspect the servers",
        servers=servers,
        checks=checks,
        server_infos=tuple(describe_server(server, allocations[server.node]) for server in servers),
        notes=(f"the servers share the host's network and disk, because {reason}",) if reason else (),
    )


def find_volumes(nodes_dir: str) -> Path:
    return Path(nodes_dir, "volumes")


def _allocate(server: Server, nodes_dir: str, free_ports: Iterator[int]) -> Allocation:
    ports = {name: server.attached_port or next(free_ports) for name in server.ports}
    proxy_ports = {name: next(free_ports) for name in server.proxied}
    if server.proxy_port:
        proxy_ports[server.client_port] = server.proxy_port
    parent = find_volumes(nodes_dir) if server.disk_bytes else Path(nodes_dir)
    return Allocation(data_dir=str(parent / server.node), ports=ports, proxy_ports=proxy_ports)


def _encode(command: Sequence[str]) -> tuple[bytes, ...]:
    return tuple(map(os.fsencode, command))


def describe_server(server: Server, allocation: Allocation) -> ServerInfo:
    client = ""
    if server.client is not None:
        client = f"{server.client.kind}://{server.client.address}" if server.client.address else server.client.kind
    ports = tuple(
        ServerPort(name, port, allocation.proxy_ports.get(name, 0), server.host)
        for name, port in allocation.ports.items()
    )
    return ServerInfo(
        node=server.node,
        name=server.name,
        group=server.group,
        ports=ports,
        client=client,
        command=shlex.join(mask_passwords(word, server.masked) for word in server.command)[:LINE_CHARS_MAX],
        has_role=server.role is not None,
        client_address=ports[0].proxy_address if server.is_attached else server.address,
        data_dir=allocation.data_dir,
        needs_majority=server.needs_majority,
        is_majority_guessed=server.is_majority_guessed,
        has_members=server.members is not None,
        actions=tuple(server.actions),
        damaging_actions=tuple(name for name, action in server.actions.items() if action.effect == "damage"),
        is_driver=server.is_driver,
    )
