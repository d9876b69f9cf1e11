"""`ServerLab`: starts the servers of a server file and their adapters, and handles their unexpected exits.

A *server file* is a TOML file that describes real servers, such as etcd, for a lab to run. Each server is one node of
the lab. An *adapter* is a user's program that translates the workload's requests for a server. The *router* is the
lab's process that runs the workload clients and applies network faults.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Final

from msgspec.structs import replace

from cluster.core.types import NodeId
from cluster.external.lab.lab import FOREVER_US, UserNodeLab
from cluster.external.lab.server_checkers import ServerCheckers
from cluster.external.lab.server_launcher import ServerLauncher
from cluster.external.maelstrom import control
from cluster.faults.plan import FaultPlan
from cluster.telemetry import events as e
from cluster.telemetry import traffic
from cluster.telemetry.history_line import HistoryLine
from cluster.telemetry.log_lines import LINE_CHARS_MAX
from cluster.telemetry.view import ClusterView

ADAPTER_RESTART_S: Final = 1.0


class ServerLab(UserNodeLab):
    """A lab of real servers.

    The base class, the lab for user-supplied nodes, injects the faults and runs the phases: startup, workload, final
    reads and checks.
    """

    checkers: ServerCheckers
    launcher: ServerLauncher
    launcher_type = ServerLauncher

    def _create_checkers(self, record_history: Callable[[HistoryLine], None]) -> ServerCheckers:
        return ServerCheckers(self.options, self.event_hub.emit, record_history, self.clock)

    def _build_opened_event(self) -> e.LabOpened:
        assert self.options.servers is not None, "this class is only for server files"
        program = self.options.servers.path[:LINE_CHARS_MAX]
        return replace(super()._build_opened_event(), program=program, servers=self.launcher.describe_servers())

    async def _start_nodes(self) -> None:
        """Start each server once its dependencies are ready, and wait for the clients and the first leader."""
        while self._list_startable(self.event_hub.view) or not _are_all_up(self.event_hub.view):
            if self.phase != traffic.PHASE_STARTING:
                return
            for node in self._list_startable(self.event_hub.view):
                self.launcher.start_node(node, "started")
            await self.event_hub.wait_until(
                lambda view: _are_all_up(view) or bool(self._list_startable(view)), FOREVER_US
            )
        await self.router.request(control.AwaitCluster)

    def _list_startable(self, view: ClusterView) -> list[NodeId]:
        """Return the servers that have never been started and whose dependencies are all up."""
        return [
            node
            for node, server in self.launcher.servers.items()
            if self.fleet.never_started(node) and all(view.nodes[other].process == "up" for other in server.depends_on)
        ]

    def handle_event(self, event: e.Event) -> None:
        super().handle_event(event)
        if isinstance(event, e.NodeReady):
            self._start_adapter(control.adapter_process_name(event.node))

    def _send_plan(self, plan: FaultPlan) -> None:
        """Send `plan`, the combined effect of all active faults, to the router."""
        partitions = tuple(link for fault in self.fault_table.active() for link in fault.plan.links if link.cut)
        self.router.send(control.SetServerPlan(plan, partitions))

    def _start_adapter(self, adapter: str) -> None:
        node = self.launcher.node_by_adapter.get(adapter)
        if (
            node is not None
            and self.fleet.should_run(node)
            and not self.is_shutting_down
            and self.phase != traffic.PHASE_FAILED
        ):
            self.fleet.set_running(adapter, True, "started")

    async def _restart_adapter(self, adapter: str) -> None:
        await asyncio.sleep(ADAPTER_RESTART_S)
        self._start_adapter(adapter)

    def _report_exit(self, exit: e.UnexpectedExit, status: str, cause: str) -> None:
        """Handle the unexpected exit of a server or an adapter.

        `status` and `cause` are fragments of the error message, such as "exited with status 1" and ": KeyError".

        During startup, the lab fails. Later, an adapter is restarted, and a server's crash is reported to the checkers.
        """
        name = self.launcher.display_name(exit.process)
        log = f"(see {self.launcher.log_path(exit.process)})"
        if self.phase == traffic.PHASE_STARTING:
            is_clean = exit.exit_code == 0 and exit.process not in self.launcher.node_by_adapter
            advice = "; a server must stay in the foreground" if is_clean else ""
            self._fail(f"{name} {status} during startup{cause}{advice} {log}")
        elif exit.process in self.launcher.node_by_adapter:  # many adapters exit when a fault breaks their connection
            text = f"{name} {status}{cause}; restarting it {log}"
            self.checkers.report_problem(
                control.Problem(self.launcher.node_by_adapter[exit.process], control.ProblemKind.WARNING, text)
            )
            self.tasks.create_task(self._restart_adapter(exit.process))
        elif exit.crashed or not exit.signal:  # a signal from outside is just another fault
            text = f"{name} {status}{cause} {log}"
            self.checkers.report_problem(control.Problem(exit.process, control.ProblemKind.CRASH, text))

    def _handle_router_report(self, report: control.FromRouter) -> None:
        match report:
            case control.Problem(kind=control.ProblemKind.MISCONFIGURED):
                self._fail(report.text, is_usage_error=True)
            case control.Problem(kind=control.ProblemKind.ADAPTER_FATAL) if self.phase == traffic.PHASE_STARTING:
                self._fail(f"{report.text} (see {self.launcher.log_path(control.adapter_process_name(report.node))})")
            case _:
                super()._handle_router_report(report)


def _are_all_up(view: ClusterView) -> bool:
    return all(node.process == "up" for node in view.nodes.values())
