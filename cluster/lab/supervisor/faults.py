"""Applies a lab's active faults to its processes and network, and expires them.

The fault plan is sent to the nodes, which apply it themselves.
"""

import asyncio
from collections.abc import Callable, Sequence

from cluster.clock.monotonic import now_us
from cluster.commands import model
from cluster.commands.roster import Roster
from cluster.core.types import SECOND, Micros, NodeId
from cluster.faults.fault_table import ActiveFault, FaultTable
from cluster.faults.plan import partition_sides
from cluster.lab.supervisor.event_hub import EventHub
from cluster.lab.supervisor.fleet import Fleet
from cluster.lab.supervisor.launcher import ProcessLauncher
from cluster.lab.supervisor.nodes import ConnectedNodes
from cluster.scripts.fault_lifecycle import FaultLifecycle
from cluster.telemetry.control import FaultApplied
from cluster.telemetry.event_types.command_outcome import CommandResult
from cluster.telemetry.events import ENDED_BY_FORGET, FaultBegan, FaultEnded, FaultPlanChanged


class FaultInjector(FaultLifecycle):
    """Makes the lab match its active faults.

    Args:
        on_healed: Called when `end` ends the last fault.
        watches_effects: Whether the nodes report the effects of faults, so that a fault without a report had none.
    """

    def __init__(
        self,
        fault_table: FaultTable,
        event_hub: EventHub,
        fleet: Fleet,
        members: ProcessLauncher,
        nodes: ConnectedNodes,
        on_healed: Callable[[], None],
        *,
        watches_effects: bool = False,
    ) -> None:
        super().__init__(fault_table)
        self._event_hub = event_hub
        self._fleet = fleet
        self._members = members
        self._nodes = nodes
        self._on_healed = on_healed
        self._watches_effects = watches_effects
        self._expiry_timer: asyncio.TimerHandle | None = None
        self._plan_version = 0
        self._crashed: set[NodeId] = set()  # restarted once no crash fault covers them

    def now_us(self) -> Micros:
        return now_us()

    def _emit(self, *events: FaultBegan | FaultEnded) -> None:
        self._event_hub.emit(*events)

    def _apply(self, changed: Sequence[ActiveFault], cause: str = "") -> None:
        self.reconcile(cause)

    def _list_down(self, roster: Roster) -> Sequence[NodeId]:
        return self.down_nodes()  # the roster lags behind a crash

    def down_nodes(self) -> list[NodeId]:
        """Return the nodes that have no process or whose process is being killed."""
        fleet = self._fleet
        return [node for node in self._members.nodes if not (fleet.has_process(node) and fleet.should_run(node))]

    def begin(self, fault: ActiveFault) -> CommandResult:
        self._end_pauses(fault)  # a live lab reports this before the crash
        # A lab starts its nodes in stages, and a later stage would start a target in spite of the fault.
        for node in filter(self._fleet.never_started, fault.command.stopped_nodes()):
            self._members.start_node(node, "started")
        if self._watches_effects:
            self.effects.watch(fault)
        return super().begin(fault)

    def record_effect(self, applied: FaultApplied) -> None:
        self.effects.record(applied.node, applied.target, now_us())

    def end(self, faults: Sequence[ActiveFault], reason: str) -> None:
        super().end(faults, reason)
        if faults and not len(self.table):
            self._on_healed()

    def restart(self, nodes: Sequence[NodeId]) -> None:
        super().restart(nodes)
        for node in nodes:
            if not self._fleet.should_run(node):  # it exited by itself, so no crash fault restarts it
                self._members.start_node(node, "restarted by the operator")

    def release_forgotten(self, nodes: tuple[NodeId, ...]) -> None:
        """End the crashes of nodes that have left the lab, without restarting them."""
        self._release(model.Crash, nodes, ENDED_BY_FORGET)
        self._crashed.difference_update(nodes)
        self.publish_plan()  # the sides of a partition have changed
        self.reconcile()

    def clear(self, reason: str) -> None:
        """End every fault without restarting or resuming any process. The caller takes over the processes."""
        for fault in self.table.active():
            self._remove(fault, reason)
        self._crashed.clear()

    def reconcile(self, reason: str = "") -> None:
        """Pause, kill and restart processes as the faults require, publish a changed plan and schedule the next expiry.

        `reason` is reported as the reason for the resulting process changes.
        """
        fault_table = self.table
        has_restarted = False
        for node in self._members.nodes:
            if fault_table.is_crashed(node):
                self._crash(node)
                continue
            if not self._fleet.should_run(node) and node in self._crashed:
                self._crashed.discard(node)
                self._members.start_node(node, f"restarted: {reason}" if reason else "restarted")
                has_restarted = True
            if not fault_table.is_paused(node):
                self.effects.record_running(node, now_us())
            self._fleet.set_paused(
                node, fault_table.frozen or fault_table.is_paused(node), reason or self._pause_reason(node)
            )
        for client in self._fleet.clients:
            self._fleet.set_paused(client, fault_table.frozen, "freeze")
        if fault_table.plan().version != self._plan_version:
            self.publish_plan()
        elif has_restarted and self.effects.waiting:
            # Effects on messages to a node that was down did not count. This makes the senders report them again.
            self._nodes.set_plan(fault_table.plan())
        self.schedule_expiry()

    def _crash(self, node: NodeId) -> None:
        faults = self.table.active()
        fault = next(fault for fault in faults if isinstance(fault.command, model.Crash) and node in fault.targets)
        reason = f"{fault.kind} #{fault.id}"
        if self._fleet.should_run(node) and isinstance(fault.command, model.Stop):
            self._members.stop_node(node, reason)
        elif self._fleet.should_run(node):
            self._fleet.set_running(node, False, reason)
        # Kill before unpausing, so that a stopped process never runs again. Its successor starts unpaused.
        self._fleet.set_paused(node, self.table.frozen, reason)
        self._crashed.add(node)

    def _pause_reason(self, node: NodeId) -> str:
        pauses = [f"#{fault.id}" for fault in self.table.active() if fault.kind == "pause" and node in fault.targets]
        if pauses:
            return f"SIGSTOP (pause {', '.join(pauses)})"
        return "freeze" if self.table.frozen else "SIGCONT"

    def publish_plan(self) -> None:
        """Send the current fault plan to the nodes and emit `FaultPlanChanged`."""
        plan = self.table.plan()
        self._plan_version = plan.version
        at_us = now_us()  # before any node can react, so that no effect seems to precede the plan
        self._nodes.set_plan(plan)
        self._event_hub.emit(FaultPlanChanged(at_us, plan, partition_sides(plan, self._members.nodes)))

    def schedule_expiry(self) -> None:
        """Set the timer for the earliest fault deadline."""
        self.cancel_expiry()
        deadline_us = self.table.next_deadline()
        if deadline_us is not None:
            wait_s = max(0, deadline_us - now_us()) / SECOND
            self._expiry_timer = asyncio.get_running_loop().call_later(wait_s, self._expire)

    def cancel_expiry(self) -> None:
        if self._expiry_timer is not None:
            self._expiry_timer.cancel()
            self._expiry_timer = None

    def _expire(self) -> None:
        self.expire()
        self.schedule_expiry()  # the timer may have fired early
