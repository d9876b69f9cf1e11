"""Applies a lab's active faults to its processes and network, and expires them.

The fault plan is sent to the nodes, which apply it themselves.

Invariant: after every change to the `FaultTable`, `reconcile` derives the state of the processes and the fault plan
from *all* active faults. Overlapping faults therefore need no undo logic of their own.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from cluster.clock.monotonic import now_us
from cluster.commands import model
from cluster.core.types import SECOND, Micros, NodeId
from cluster.faults.effects import FaultEffects
from cluster.faults.fault_table import ActiveFault, FaultTable
from cluster.faults.plan import partition_sides
from cluster.supervisor.event_hub import EventHub
from cluster.supervisor.fleet import Fleet
from cluster.supervisor.launcher import ProcessLauncher
from cluster.supervisor.nodes import ConnectedNodes
from cluster.telemetry.control import FaultApplied
from cluster.telemetry.events import ENDED_BY_FORGET, FaultBegan, FaultEnded, FaultPlanChanged


class FaultInjector:
    """Makes the lab match its active faults.

    Args:
        on_healed: Called when `end_and_reconcile` ends the last fault.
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
        self._fault_table = fault_table
        self._event_hub = event_hub
        self._fleet = fleet
        self._members = members
        self._nodes = nodes
        self._on_healed = on_healed
        self._watches_effects = watches_effects
        self._effects = FaultEffects(fault_table)
        self._expiry_timer: asyncio.TimerHandle | None = None
        self._plan_version = 0
        self._crashed: set[NodeId] = set()  # restarted once no crash fault covers them

    def begin(self, fault: ActiveFault) -> None:
        """Report and apply a fault that was just added."""
        if self._watches_effects:
            self._effects.watch(fault)
        self.announce(fault)
        self.reconcile()

    def record_effect(self, applied: FaultApplied) -> None:
        self._effects.record(applied.node, applied.target, now_us())

    def announce(self, fault: ActiveFault, changed_us: Micros = 0) -> None:
        """Emit `FaultBegan` for a fault. Call this again whenever the fault's deadline or targets change.

        If targets were removed from the fault, `changed_us` is the time of the removal.
        """
        self._event_hub.emit(
            FaultBegan(
                at_us=fault.began_us,
                id=fault.id,
                kind=fault.kind,
                text=fault.text,
                requested_text=fault.requested_text,
                targets=fault.targets,
                until_us=fault.until_us,
                by=fault.client_name,
                changed_us=changed_us,
            )
        )

    def end(self, fault: ActiveFault, reason: str) -> None:
        """Remove a fault if it is still active, and report its end. The caller reconciles."""
        if fault in self._fault_table.active():
            self._fault_table.end(fault.id)
        now = now_us()
        self._event_hub.emit(FaultEnded(now, fault.id, reason, fault.lasting_damage, self._effects.end(fault, now)))

    def end_and_reconcile(self, faults: tuple[ActiveFault, ...], reason: str) -> None:
        """End the faults and apply the result. If no fault remains, call `on_healed`."""
        for fault in faults:
            self.end(fault, reason)
        self.reconcile(reason=f"fault {', '.join(f'#{fault.id}' for fault in faults)} {reason}")
        if faults and not len(self._fault_table):
            self._on_healed()

    def release(self, kind: type[model.Pause] | type[model.Crash], nodes: tuple[NodeId, ...], reason: str) -> None:
        """End the pauses or crashes (`kind`) of these nodes only. A fault ends once it has no targets left.

        The caller must then call `reconcile`.
        """
        ended, narrowed = self._fault_table.remove_targets(kind, nodes)
        for fault in ended:
            self.end(fault, reason)
        for fault in narrowed:
            self.announce(fault, now_us())

    def release_forgotten(self, nodes: tuple[NodeId, ...]) -> None:
        """End the crashes of nodes that have left the lab, without restarting them."""
        self.release(model.Crash, nodes, ENDED_BY_FORGET)
        self._crashed.difference_update(nodes)
        self.publish_plan()  # the sides of a partition have changed
        self.reconcile()

    def clear(self, reason: str) -> None:
        """End every fault without restarting or resuming any process. The caller takes over the processes."""
        for fault in self._fault_table.active():
            self.end(fault, reason)
        self._crashed.clear()

    def reconcile(self, reason: str = "") -> None:
        """Pause, kill and restart processes as the faults require, publish a changed plan and schedule the next expiry.

        `reason` is reported as the reason for the resulting process changes.
        """
        fault_table = self._fault_table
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
                self._effects.record_running(node, now_us())
            self._fleet.set_paused(
                node, fault_table.frozen or fault_table.is_paused(node), reason or self._pause_reason(node)
            )
        for client in self._fleet.clients:
            self._fleet.set_paused(client, fault_table.frozen, "freeze")
        if fault_table.plan().version != self._plan_version:
            self.publish_plan()
        elif has_restarted and self._effects.waiting:
            # Effects on messages to a node that was down did not count. This makes the senders report them again.
            self._nodes.set_plan(fault_table.plan())
        self.schedule_expiry()

    def _crash(self, node: NodeId) -> None:
        faults = self._fault_table.active()
        fault = next(fault for fault in faults if isinstance(fault.command, model.Crash) and node in fault.targets)
        reason = f"{fault.kind} #{fault.id}"
        if self._fleet.should_run(node) and isinstance(fault.command, model.Stop):
            self._members.stop_node(node, reason)
        elif self._fleet.should_run(node):
            self._fleet.set_running(node, False, reason)
        # Kill before unpausing, so that a stopped process never runs again. Its successor starts unpaused.
        self._fleet.set_paused(node, self._fault_table.frozen, reason)
        self._crashed.add(node)

    def _pause_reason(self, node: NodeId) -> str:
        pauses = [
            f"#{fault.id}" for fault in self._fault_table.active() if fault.kind == "pause" and node in fault.targets
        ]
        if pauses:
            return f"SIGSTOP (pause {', '.join(pauses)})"
        return "freeze" if self._fault_table.frozen else "SIGCONT"

    def publish_plan(self) -> None:
        """Send the current fault plan to the nodes and emit `FaultPlanChanged`."""
        plan = self._fault_table.plan()
        self._plan_version = plan.version
        self._nodes.set_plan(plan)
        self._event_hub.emit(FaultPlanChanged(now_us(), plan, partition_sides(plan, self._members.nodes)))

    def schedule_expiry(self) -> None:
        """Set the timer for the earliest fault deadline."""
        self.cancel_expiry()
        deadline_us = self._fault_table.next_deadline()
        if deadline_us is not None:
            wait_s = max(0, deadline_us - now_us()) / SECOND
            self._expiry_timer = asyncio.get_running_loop().call_later(wait_s, self._expire)

    def cancel_expiry(self) -> None:
        if self._expiry_timer is not None:
            self._expiry_timer.cancel()
            self._expiry_timer = None

    def _expire(self) -> None:
        due = self._fault_table.expired(now_us())
        if due:
            self.end_and_reconcile(due, "expired")
        else:
            self.schedule_expiry()
