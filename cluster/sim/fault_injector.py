"""Starts and ends the faults of a simulated cluster, and applies them to its hosts and links.

Faults may overlap, so the state of a host or link is always computed from all active faults. For example, a node that
two faults have paused resumes only when both have ended.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cluster.commands import model
from cluster.commands.roster import Roster
from cluster.core.types import Micros, NodeId
from cluster.faults.effects import DISK
from cluster.faults.fault_table import ActiveFault
from cluster.faults.plan import NodeFault, partition_sides
from cluster.sim.commands import SCHEDULE_ISSUER
from cluster.telemetry.events import ENDED_BY_CRASH, ENDED_BY_FORGET, FaultBegan, FaultEnded, FaultPlanChanged
from cluster.telemetry.script.preconditions import check_wipe, select_resume_targets

if TYPE_CHECKING:
    from cluster.sim.world import World


class FaultInjector:
    """Changes the active faults of a `World`, and reports each change as a telemetry event.

    An `issuer` is the source of a command, such as the user's script. It is recorded because the `undo` command
    reverts only its own issuer's faults. A `roster` describes the cluster's current nodes, roles and faults.
    """

    def __init__(self, world: World) -> None:
        self._world = world
        self._faults = world.active_faults

    def start(self, command: model.Fault, roster: Roster, issuer: str) -> ActiveFault:
        """Start a fault whose targets have been resolved to nodes. Raise `UsageError` if it would change nothing."""
        world = self._world
        world.trace_hasher.add((world.now, command.verb))
        fault = self._faults.add(command, roster, "", issuer, world.now)
        self._count_fault(command)
        began = _build_fault_began(fault)
        if issuer != SCHEDULE_ISSUER:  # random faults often have no effect, and the user did not choose them
            world.fault_effects.watch(fault)
            world.checker.skips.feed(began)
        world.checker.check_event(world.record_event(began))
        if isinstance(command, model.Crash):
            self._end_pauses_of(command.targets)
        world.call_later(fault.until_us - world.now, self._expire, fault.id)
        self._apply_change(fault)
        return fault

    def register_repetition(self, every: model.Repeat, roster: Roster, issuer: str) -> ActiveFault:
        """List an `every` command, which repeats another command, as an active fault, so that `heal` can stop it.

        The caller runs the repeated command, and calls `end` when the repetition expires.
        """
        world = self._world
        fault = self._faults.add(every, roster, "", issuer, world.now)
        world.checker.notify_listener(world.record_event(_build_fault_began(fault)))
        return fault

    def wipe(self, command: model.Wipe, issuer: str) -> None:
        """Erase the disks of the command's targets. Raise `UsageError` if one of them is running."""
        world = self._world
        check_wipe(command, [host.node for host in world.hosts.values() if host.replica is not None])
        world.trace_hasher.add((world.now, command.verb))
        for node in command.targets:
            world.hosts[node].disk.wipe()
        fault_id = self._faults.allocate_id()
        began = FaultBegan(world.now, fault_id, "wipe", command.canonical(), "", command.targets, 0, issuer)
        world.checker.check_event(world.record_event(began))
        self._report_end(fault_id, "done", "the data on disk is lost")

    def end(self, fault_id: int, reason: str) -> None:
        """End an active fault. `reason` is reported in its `FaultEnded` event."""
        fault = self._faults.end(fault_id)
        no_effect = self._world.fault_effects.end(fault, self._world.now)
        self._report_end(fault_id, reason, fault.lasting_damage, no_effect)
        self._apply_change(fault)

    def restart(self, nodes: tuple[NodeId, ...]) -> None:
        """Restart crashed nodes by removing them from every crash fault."""
        self._remove_targets(model.Crash, nodes, "undone")

    def release_forgotten(self, nodes: tuple[NodeId, ...]) -> None:
        """End the crashes of nodes that have left the lab. They are not restarted."""
        self._remove_targets(model.Crash, nodes, ENDED_BY_FORGET)
        self.apply_all()

    def apply_all(self) -> None:
        """Apply the active faults again, after a node has left or rejoined the lab."""
        self._apply_link_clock_and_disk_faults()
        self._apply_crashes_and_pauses()

    def resume(self, command: model.Resume, roster: Roster) -> tuple[NodeId, ...]:
        """Resume the command's targets and return those that were paused. Raise `UsageError` if none was."""
        paused = [node for node in self._world.hosts if self._faults.is_paused(node)]
        nodes = select_resume_targets(command, command.resolved(roster), paused)
        self._remove_targets(model.Pause, nodes, "healed")
        return nodes

    def _expire(self, fault_id: int) -> None:
        """End a fault at its deadline, unless it has already ended."""
        if fault_id in self._faults:
            self.end(fault_id, "expired")

    def _remove_targets(
        self, kind: type[model.Pause] | type[model.Crash], nodes: tuple[NodeId, ...], reason: str
    ) -> None:
        """Remove `nodes` from all faults of one kind, and end the faults that have no targets left."""
        world = self._world
        ended, narrowed = self._faults.remove_targets(kind, nodes)
        for fault in ended:
            self._report_end(fault.id, reason, fault.lasting_damage)
        for fault in narrowed:
            world.checker.check_event(world.record_event(_build_fault_began(fault, world.now)))
        for fault in (*ended, *narrowed):
            self._apply_change(fault)

    def _end_pauses_of(self, crashed: tuple[NodeId, ...]) -> None:
        world = self._world
        ended, narrowed = self._faults.remove_targets(model.Pause, crashed)
        for fault in ended:
            self._report_end(fault.id, ENDED_BY_CRASH, "")
        for fault in narrowed:
            world.checker.notify_listener(world.record_event(_build_fault_began(fault, world.now)))

    def _report_end(self, fault_id: int, reason: str, lasting_damage: str, no_effect: str = "") -> None:
        world = self._world
        ended = FaultEnded(world.now, fault_id, reason, lasting_damage, no_effect)
        world.checker.skips.feed(ended)
        world.checker.notify_listener(world.record_event(ended))

    def _count_fault(self, command: model.Fault) -> None:
        counters = self._world.checker.counters
        match command:
            case model.Crash(targets=targets):
                counters.crashes += sum(self._world.hosts[node].replica is not None for node in targets)
            case model.Pause():
                counters.pauses += 1
            case model.Partition() | model.ShapedPartition() | model.Isolate():
                counters.cuts += 1
            case model.Disk():
                counters.disk_faults += 1
            case model.Skew() | model.Drift():
                counters.clock_faults += 1
            case _:
                counters.link_faults += 1

    def _apply_change(self, changed: ActiveFault) -> None:
        """Update the hosts and links after one fault has started, ended or lost a target."""
        if changed.plan.links or changed.plan.nodes:
            self._apply_link_clock_and_disk_faults()
        self._apply_crashes_and_pauses()
        if self._world.fault_effects.waiting:
            self._record_effects_on_hosts()

    def _record_effects_on_hosts(self) -> None:
        world = self._world
        for host in world.hosts.values():
            if host.replica is not None and not host.paused:
                world.fault_effects.record_running(host.node, world.now)
            if not host.disk.idle:
                world.fault_effects.record(host.node, DISK, world.now)

    def _apply_link_clock_and_disk_faults(self) -> None:
        world = self._world
        plan = self._faults.plan()
        link_faults = {(fault.source, fault.target): fault for fault in plan.links}
        for link in world.links:
            link.fault = link_faults.get((link.source.node, link.target.node))
            link.cut = link.fault is not None and link.fault.cut
        node_faults = {fault.node: fault for fault in plan.nodes}
        for host in world.hosts.values():
            host.set_fault(node_faults.get(host.node, NodeFault(host.node)))
        if world.checker.has_listener:
            world.checker.notify_listener(FaultPlanChanged(world.now, plan, partition_sides(plan, world.nodes)))

    def _apply_crashes_and_pauses(self) -> None:
        crashed = set(self._world.forgotten)
        paused = set[NodeId]()
        for fault in self._faults.active():
            if isinstance(fault.command, model.Crash):
                crashed.update(fault.targets)
            elif isinstance(fault.command, model.Pause):
                paused.update(fault.targets)
        for host in self._world.hosts.values():
            if host.node in crashed:
                if host.replica is not None:
                    host.crash()
                continue
            if host.replica is None:
                host.start()
            if host.node in paused and not host.paused:
                host.pause()
            elif host.paused and host.node not in paused:
                host.resume()


def _build_fault_began(fault: ActiveFault, changed_us: Micros = 0) -> FaultBegan:
    return FaultBegan(
        at_us=fault.began_us,
        id=fault.id,
        kind=fault.kind,
        text=fault.text,
        requested_text="",
        targets=fault.targets,
        until_us=fault.until_us,
        by=fault.client_name,
        changed_us=changed_us,
    )
