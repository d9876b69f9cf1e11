"""Registers the router and the target's programs with the fleet, and specifies how to start each of them."""

import os
import signal
from collections.abc import Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import Final

import msgspec
from msgspec.structs import replace

from cluster.core.types import NodeId
from cluster.lab.supervisor.fleet import Launch
from cluster.lab.supervisor.launcher import ProcessLauncher
from cluster.telemetry.control import SetRelease
from cluster.user_systems.programs import postgres_sockets
from cluster.user_systems.programs.target import describe_target, find_volumes
from cluster.user_systems.protocol.control import LaunchSpec, RouterSpec
from cluster.user_systems.router.launcher import empty_directory

ROUTER: Final = "router"


class UserNodeLauncher(ProcessLauncher):
    """Builds the launch parameters from `target`.

    Attributes:
        router_socket: The path of the control socket between the supervisor and the router.
        extra_args: What actions have appended to the command of each process.
        held_down: The servers that an action keeps from starting.
        releases: How a drill has changed each server.
    """

    def _register_processes(self) -> None:
        assert self._spec.user_nodes is not None, "this class is only for user-supplied nodes"
        self._options = self._spec.user_nodes
        self.target = describe_target(self._options, self.nodes, self._resources)
        self.extra_args: dict[str, Sequence[str]] = {}
        self.held_down: set[NodeId] = set()
        self.releases: dict[NodeId, SetRelease] = {}
        self._volumes_dir = find_volumes(self._resources.nodes_dir)
        self._volumes = {each.node: self._volumes_dir / each.node for each in self.target.servers if each.disk_bytes}
        self.log_dir = Path(self._options.log_dir or self._resources.log_dir)
        self.router_socket = str(Path(self._resources.socket_path).with_name("router.sock"))
        self._pipes_socket = str(Path(self._resources.socket_path).with_name("pipes.sock"))
        # The router of servers runs command probes, which must not outlive it.
        has_children = bool(self.target.servers)
        self._fleet.register(
            ROUTER, self._build_router_launch, is_node=False, is_external=has_children, can_pause=False
        )
        for process, program in self.target.programs.items():
            is_node = not (program.is_adapter or program.is_setup_step or program.is_action)
            launch = partial(self._build_program_launch, process)
            self._fleet.register(process, launch, is_node=is_node, is_external=True, can_pause=is_node)
        for driver in self.target.drivers:
            self._create_data_dir(driver)  # the checks first run before the drivers start

    def log_path(self, process: str) -> Path:
        program = self.target.programs.get(process)
        return self.log_dir / f"{program.name if program else process}.log"

    def start_node(self, node: NodeId, reason: str) -> None:
        if node not in self.held_down:
            super().start_node(node, reason)

    def stop_node(self, node: NodeId, reason: str) -> None:
        """Shut a server down gracefully, with its stop signal."""
        self._fleet.stop(node, signal.Signals(self.target.programs[node].stop_signal or signal.SIGTERM), reason)

    def erase_data(self, node: NodeId) -> None:
        if node in self._volumes:
            empty_directory(self._volumes[node])
        else:
            super().erase_data(node)

    def _build_program_launch(self, process: str, epoch: int) -> Launch:
        program = self.target.programs[process]
        command = (*program.command, *map(os.fsencode, self.extra_args.get(process, ())))
        setup = program.setup
        if setup is not None and (release := self.releases.get(process)):
            command = tuple(map(os.fsencode, release.stand_in)) or command
            setup = replace(setup, env=setup.env | release.env)
        spec = LaunchSpec(
            node=process if program.is_action else program.node,  # an action stays out of the private network
            epoch=epoch,
            command=command,
            python_path=self._options.python_path,
            data_dir=str(self._volumes.get(program.node) or self._data_dir(program.node)),
            pipes_path=self._pipes_socket,
            process=process,
            server=setup,
        )
        return Launch("cluster.user_systems.router.launcher:run", msgspec.msgpack.encode(spec), self.log_path(process))

    def _build_router_launch(self, _epoch: int) -> Launch:
        spec = RouterSpec(
            options=self._options,
            nodes=self.nodes,
            clients=self._spec.clients,
            seed=self.seed,
            control_path=self.router_socket,
            pipes_path=self._pipes_socket,
            clock_path=self._resources.clock_path,
            log_dir=str(self.log_dir),
            records_stdin=bool(self._spec.record),
            names={process: program.name for process, program in self.target.programs.items()},
            servers=self.target.servers,
            checks=self.target.checks,
            secrets=tuple(map(os.fsencode, self.target.secrets)),
            volumes_dir=str(self._volumes_dir),
            proxies=tuple(self._list_routes()),
        )
        return Launch(self.target.router_entry_point, msgspec.msgpack.encode(spec), self.log_path(ROUTER))

    def _list_routes(self) -> Iterator[tuple[NodeId, str, int, int, str, bool, str]]:
        for server in self.target.server_infos:
            directory = self._resources.socket_dirs.get(server.node)
            for port in server.ports:
                path = ""
                if directory and port.name == postgres_sockets.PORT_NAME:
                    path = postgres_sockets.find_socket(directory, port.port)
                if port.proxy_port:
                    yield server.node, port.name, port.proxy_port, port.port, port.host, server.is_attached, path
