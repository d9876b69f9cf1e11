"""Configures the processes of a lab of user-supplied nodes: the router, and the user's program for each node.

The *router* is the process that carries the messages between the nodes and runs the workload clients.
"""

from __future__ import annotations

from functools import partial
from pathlib import Path
from typing import Final

import msgspec

from cluster.core.types import NodeId
from cluster.external.maelstrom.control import LaunchSpec, RouterSpec
from cluster.supervisor.fleet import Launch
from cluster.supervisor.launcher import ProcessLauncher
from cluster.telemetry.specs import UserNodeOptions

ROUTER: Final = "router"


class UserNodeLauncher(ProcessLauncher):
    """Registers the router and the user's nodes with the supervisor, and specifies how to start each process."""

    def _register_processes(self) -> None:
        for node in self.nodes:
            self._fleet.register(node, partial(self._build_node_launch, node), is_node=True, is_external=True)
        self._fleet.register(ROUTER, self._build_router_launch, is_node=False, can_pause=False)

    @property
    def _options(self) -> UserNodeOptions:
        assert self._spec.user_nodes is not None, "this class is only for user-supplied nodes"
        return self._spec.user_nodes

    @property
    def log_dir(self) -> Path:
        return Path(self._options.log_dir or self._resources.log_dir)

    def display_name(self, process: str) -> str:
        """Return the name of a process in messages and log files."""
        return process

    def log_path(self, process: str) -> Path:
        return self.log_dir / f"{self.display_name(process)}.log"

    @property
    def router_socket(self) -> str:
        """The path of the control socket between the supervisor and the router."""
        return str(Path(self._resources.socket_path).with_name("router.sock"))

    @property
    def _pipes_socket(self) -> str:
        """The path of the socket through which a new node process passes its pipes to the router."""
        return str(Path(self._resources.socket_path).with_name("pipes.sock"))

    def _build_node_launch(self, node: NodeId, epoch: int) -> Launch:
        spec = LaunchSpec(
            node=node,
            epoch=epoch,
            command=self._options.command,
            python_path=self._options.python_path,
            data_dir=str(self._data_dir(node)),
            pipes_path=self._pipes_socket,
        )
        return Launch("cluster.external.router.launcher:run", msgspec.msgpack.encode(spec), self.log_path(node))

    def _build_router_launch(self, _epoch: int) -> Launch:
        return Launch(
            "cluster.external.router.process:run",
            msgspec.msgpack.encode(self._build_router_spec()),
            self.log_path(ROUTER),
        )

    def _build_router_spec(self) -> RouterSpec:
        return RouterSpec(
            options=self._options,
            nodes=self.nodes,
            clients=self._spec.clients,
            seed=self.seed,
            control_path=self.router_socket,
            pipes_path=self._pipes_socket,
            clock_path=self._resources.clock_path,
            log_dir=str(self.log_dir),
            records_stdin=bool(self._spec.record),
        )
