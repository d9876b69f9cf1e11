"""Assembles one lab, and implements the operations that span its components.

Each component manages one concern, such as the processes, the faults or the workload, and publishes events through the
`EventHub`. A component receives its collaborators in its constructor, and has no reference to the `Lab`.
"""

import asyncio
import random
from collections.abc import Callable
from itertools import cycle, islice
from pathlib import Path
from typing import ClassVar

from msgspec.structs import replace

from cluster.clock.lab_clock import LabClockWriter
from cluster.clock.monotonic import now_us
from cluster.commands.places import warn_of_short_timeout
from cluster.core.effects import TIMEOUT
from cluster.core.types import SECOND, NodeId
from cluster.faults.client_links import find_client_routes
from cluster.faults.fault_table import FaultTable
from cluster.lab.supervisor.built_in_checkers import BuiltInCheckers
from cluster.lab.supervisor.checkers import Checkers
from cluster.lab.supervisor.clients import WorkloadClients
from cluster.lab.supervisor.committed import CommittedProgress
from cluster.lab.supervisor.event_hub import EventHub
from cluster.lab.supervisor.faults import FaultInjector
from cluster.lab.supervisor.fleet import Fleet
from cluster.lab.supervisor.launcher import LabResources, ProcessLauncher
from cluster.lab.supervisor.nodes import ConnectedNodes
from cluster.lab.supervisor.opened_event import build_opened_event
from cluster.lab.supervisor.profiles import list_other_settings, profile_of
from cluster.lab.supervisor.time_control import TimeControl
from cluster.lab.supervisor.tuning import Tuner
from cluster.lab.supervisor.workload import Workload
from cluster.processes.owner import ProcessOwner
from cluster.processes.zygote import Report
from cluster.scripts.stale_reads import AckedPuts
from cluster.telemetry.control import SetClientRoutes
from cluster.telemetry.event_types.supervisor_events import STARTED_BY_RESET
from cluster.telemetry.events import (
    CheckStatusChanged,
    Event,
    FaultPlanChanged,
    KeepRunningEnabled,
    LabOpened,
    MembershipReported,
    NodeAdded,
    NodeWarning,
    PlacesChanged,
)
from cluster.telemetry.history.history_line import HistoryLine
from cluster.telemetry.queries.roster import current_members, find_running_leader
from cluster.telemetry.specs import LabSpec

_FIRST_ELECTION_TIMEOUT_S = 10  # the first election starts at once, so this is time for a busy machine to start nodes


class Lab:
    """The components of a live lab. It injects no fault by itself: `CommandExecutor` drives it.

    Args:
        children: Starts and stops the lab's processes.
        record_history: Receives each line of the history of client operations.

    Attributes:
        launcher_type, workload_type: The classes of two components, which a subclass can replace.
        keeps_running: Whether the lab keeps running after its last client detaches. Read-only clients do not count.
    """

    launcher_type: ClassVar[type[ProcessLauncher]] = ProcessLauncher
    workload_type: ClassVar[type[Workload]] = Workload

    def __init__(
        self,
        spec: LabSpec,
        resources: LabResources,
        event_hub: EventHub,
        children: ProcessOwner,
        tasks: asyncio.TaskGroup,
        record_history: Callable[[HistoryLine], None],
    ) -> None:
        self._spec = spec
        self._resources = resources
        self.event_hub = event_hub
        self.tasks = tasks
        self.keeps_running = spec.keep
        self.is_shutting_down = False
        self.rng = random.Random(spec.seed)
        self.clock = LabClockWriter(resources.clock_path)
        self.fault_table = FaultTable()
        self.acked_puts = AckedPuts()
        self._committed = CommittedProgress(Path(resources.nodes_dir))
        self.fleet = Fleet(children, event_hub, resources.first_epoch)
        self.checkers = checkers = self._create_checkers(record_history)
        self.is_recorded = bool(spec.record)
        self.nodes = ConnectedNodes(self.clock, tracing=spec.tracing, traces_by_default=spec.rolling_trace)
        self.clients = WorkloadClients(
            self.clock, lambda history: checkers.add_history(history, now_us()), self.event_hub.emit
        )
        self.launcher = self.launcher_type(
            spec, resources, event_hub, self.fleet, self.fault_table, self.nodes, self.clients
        )
        self.tuner = Tuner(self.launcher, self.nodes, event_hub)
        self.workload = self.workload_type(spec.workload_rate, event_hub, self.fleet, self.clients, checkers, tasks)
        self.injector = FaultInjector(
            self.fault_table,
            event_hub,
            self.fleet,
            self.launcher,
            self.nodes,
            self.workload.verify_acked_writes,
            watches_effects=spec.user_nodes is None,
        )
        self.time = TimeControl(self.clock, self.fault_table, event_hub, self.injector, self.nodes, self.clients)

    def _create_checkers(self, record_history: Callable[[HistoryLine], None]) -> Checkers:
        return BuiltInCheckers(self._emit_checker_event, record_history, self.clock)

    def _emit_checker_event(self, event: Event) -> None:
        if isinstance(event, CheckStatusChanged) and event.state == "violated":
            event = replace(event, injected_bugs=tuple(sorted(self.launcher.started_bugs)))
        self.event_hub.emit(event)

    def _build_opened_event(self) -> LabOpened:
        return build_opened_event(
            run=self._resources.run,
            seed=self.launcher.seed,
            nodes=self.launcher.nodes,
            voters=self.launcher.voters,
            policy=self.launcher.policy,
            profile=profile_of(self._spec),
            previous_commit_index=self._committed.previous.index,
            previous_commit_term=self._committed.previous.term,
            workload_rate=self._spec.workload_rate,
            settings=list_other_settings(self._spec),
        )

    def emit_initial_state(self) -> None:
        """Emit `LabOpened` and the initial state, without starting any process."""
        self.event_hub.emit(self._build_opened_event())
        places = self.launcher.places
        if places.zones:
            self.event_hub.emit(PlacesChanged(now_us(), places, "start"))
        if warning := warn_of_short_timeout(places, self.launcher.policy, self.launcher.voters):
            self.event_hub.emit(NodeWarning("", now_us(), warning))
        if self.keeps_running:
            self.event_hub.emit(KeepRunningEnabled(now_us()))
        self.injector.publish_plan()

    def start_voters(self) -> None:
        """Emit the initial state and start the Raft voters.

        `cluster.lab.supervisor.startup.complete` then starts the other nodes and the workload.
        """
        self.emit_initial_state()
        for node in self.launcher.voters:
            self.launcher.start_node(node, "started")

    def handle_process_report(self, report: Report) -> None:
        """Handle the report that a process has started, stopped, continued or exited."""
        self.fleet.handle_report(report)

    def handle_event(self, event: Event) -> None:
        """Pass an event from the hub to the components that react to events."""
        self._committed.handle_event(event)
        if isinstance(event, MembershipReported):
            self.launcher.broadcast_addresses()  # workload clients follow the current voters
            for node in self.launcher.forgotten:
                if node in current_members(self.event_hub.view):
                    self.add_node(node)
        elif isinstance(event, FaultPlanChanged | PlacesChanged | NodeAdded):
            self._route_clients()
        self.time.handle_event(event)

    def _route_clients(self) -> None:
        zones = self.launcher.places.zones
        if not zones:
            return
        plan = self.fault_table.plan()
        routes = {name: find_client_routes(name, zones, plan, self.launcher.nodes) for name in zones.names}
        self.clients.set_routes(SetClientRoutes(zones, routes))

    def add_node(self, node: NodeId) -> None:
        """Start a new node, to which the active faults also apply.

        Raise `EnvironmentFailed` if no port is free or the membership file cannot be written.
        """
        was_forgotten = node in self.launcher.forgotten
        self.launcher.add_node(node)
        if was_forgotten:
            self.injector.publish_plan()  # an earlier partition may still name the node
        self.injector.reconcile()

    def forget_nodes(self, nodes: tuple[NodeId, ...]) -> None:
        """Remove nodes that are down from gossip and from the lab."""
        for node in nodes:
            self.launcher.forget_node(node)
        self.injector.release_forgotten(nodes)

    def wipe(self, node: NodeId) -> None:
        """Delete the data of a node that is down."""
        self._committed.forget()
        self.launcher.erase_data(node)

    async def reset(self, issuer: str) -> bool:
        """End all faults, revert all `tune` and `set … at` commands, wipe all nodes and restart every process.

        `issuer` is the name of the client that requested the reset. Return whether a leader was elected in time.
        """
        assert isinstance(self.checkers, BuiltInCheckers), "other labs reject the `reset` command"
        self.time.resume_clock()
        self.injector.clear("healed")
        processes = (*self.fleet.nodes, *self.fleet.clients)
        for name in processes:
            self.fleet.set_paused(name, False, "reset")
            self.fleet.set_running(name, False, "reset")
        await self.fleet.wait_for_exit(processes)
        for node in self.launcher.forgotten:
            self.launcher.announce_node(node)
        for node in self.launcher.nodes:
            self.wipe(node)
        self.tuner.reset(issuer)
        self.launcher.started_bugs.clear()
        self.acked_puts.clear()
        self.checkers.reset(now_us())
        self.injector.publish_plan()
        for node in self.launcher.nodes:
            self.launcher.start_node(node, STARTED_BY_RESET)
        self.launcher.start_clients("reset")
        self.injector.schedule_expiry()
        has_leader = await self._elect_first_leader()
        self._committed.forget()  # again, because the old cluster's last events may have arrived late
        if self.workload.enabled:
            self.workload.set_rate(self.workload.rate)
        return has_leader

    async def _elect_first_leader(self) -> bool:
        for voter in islice(cycle(self.launcher.voters), _FIRST_ELECTION_TIMEOUT_S):
            if await self.event_hub.wait_until(lambda view: find_running_leader(view) is not None, SECOND):
                return True
            # Without timers, a node campaigns only once, so nothing else would end a split vote.
            if not self.launcher.policy.raft.election_timers:
                await self.nodes.request(voter, TIMEOUT, "", 1.0)
        return False

    def begin_shutdown(self) -> None:
        """Reject further commands and stop expiring faults."""
        self.is_shutting_down = True
        self.injector.cancel_expiry()

    async def stop_gracefully(self) -> None:
        """Stop the processes that need more than SIGTERM and a short wait. The built-in nodes do not."""

    def save_commit_index(self) -> None:
        """Save the commit index in a persistent data directory, so that the next lab there can detect lost entries."""
        if self._spec.data_dir:
            self._committed.save()
