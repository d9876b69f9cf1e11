"""Starts and ends the faults of a simulated cluster, and applies them to its hosts and links.

The debugger can *edit* a fault before it starts: leave it out, or give it another duration. The script was written for
the unedited fault, so its `heal`, `undo`, `resume` or `restart` must neither cut an edited fault short nor end another
fault in its place.
"""

from collections.abc import Sequence
from typing import TYPE_CHECKING

from msgspec.structs import replace

from cluster.commands import model
from cluster.commands.roster import Roster
from cluster.core.errors import UsageError
from cluster.core.types import Micros, NodeId
from cluster.faults.effects import DISK
from cluster.faults.fault_table import ActiveFault
from cluster.faults.plan import NodeFault, partition_sides
from cluster.scripts.fault_lifecycle import FaultLifecycle
from cluster.scripts.preconditions import check_wipe
from cluster.sim.counters import name_fault_counter
from cluster.sim.faults.commands import SCHEDULE_ISSUER
from cluster.telemetry.event_types.command_outcome import CommandOutcome, CommandResult
from cluster.telemetry.events import ENDED_BY_FORGET, FaultBegan, FaultEnded, FaultPlanChanged

if TYPE_CHECKING:
    from cluster.sim.world import World

_REPAIR_REASONS = ("healed", "undone")  # the values of `FaultEnded.reason` for a command that ends faults


class FaultInjector(FaultLifecycle):
    """The faults of a `World`."""

    def __init__(self, world: World) -> None:
        super().__init__(world.active_faults)
        self._world = world
        self._repeated_heal_spares_repetitions = world.setup.script_revision > 2
        self._edited_durations_us: dict[int, Micros] = {}  # by fault ID
        self._unedited: dict[int, ActiveFault] = {}  # the edited faults as they would have been, until their repair

    def edit(self, fault_id: int, duration_us: Micros) -> None:
        """Set the duration of a fault that has not started. With 0, it is left out, but still uses up its ID."""
        if fault_id < self.table.next_id:
            raise UsageError(f"fault #{fault_id} has already started before step {self._world.steps + 1}")
        self._edited_durations_us[fault_id] = duration_us

    def now_us(self) -> Micros:
        return self._world.now

    def _emit(self, *events: FaultBegan | FaultEnded) -> None:
        checker = self._world.checker
        for event in events:
            self._world.record_event(event)
            if isinstance(event, FaultEnded) or event.id in self.effects.waiting:
                checker.skips.feed(event)
            if isinstance(event, FaultEnded) and self._world.script_run is not None:
                self._world.script_run.results.record_fault_end(event)
            checker.check_event(event)

    def start(self, command: model.Fault, roster: Roster, issuer: str) -> CommandResult:
        """Start a fault whose targets have been resolved to nodes. Raise `UsageError` if it would change nothing."""
        world = self._world
        world.trace_hasher.add((world.now, command.verb))
        fault = self.table.add(command, roster, "", issuer, world.now)
        if (duration_us := self._edited_durations_us.get(fault.id)) is not None:
            self._unedited[fault.id] = fault
            if not duration_us:
                self.table.end(fault.id)
                return CommandResult(CommandOutcome.DONE, f"#{fault.id} was dropped in the debugger")
            fault = replace(fault, command=replace(command, for_us=duration_us), until_us=world.now + duration_us)
            self.table.update(fault)
        self._count_fault(command)
        if issuer != SCHEDULE_ISSUER:  # random faults often have no effect, and the user did not choose them
            self.effects.watch(fault)
        return self.begin(fault)

    def _apply_new(self, fault: ActiveFault) -> None:
        self._world.call_later(fault.until_us - self._world.now, self._expire, fault.id)
        self._apply([fault])

    def wipe(self, command: model.Wipe, issuer: str) -> None:
        """Erase the disks of the command's targets. Raise `UsageError` if one of them is running."""
        world = self._world
        if self._edited_durations_us.get(self.table.next_id) == 0:
            self.table.allocate_id()
            return
        check_wipe(command, [host.node for host in world.hosts.values() if host.replica is not None])
        world.trace_hasher.add((world.now, command.verb))
        for node in command.targets:
            world.hosts[node].disk.wipe()
        self.report_wipe(command, issuer, requested_text="")

    def end(self, faults: Sequence[ActiveFault], reason: str) -> None:
        for fault in faults:  # one at a time, because saved runs depend on the order in which the nodes restart
            if reason in _REPAIR_REASONS:
                self._unedited.pop(fault.id, None)
            if not self._keeps_duration(fault, reason):
                super().end([fault], reason)

    def _release(self, kind: type[model.Pause | model.Crash], nodes: Sequence[NodeId], why: str) -> list[ActiveFault]:
        for fault in self.table.active():
            if isinstance(fault.command, kind) and self._keeps_duration(fault, why):
                nodes = [node for node in nodes if node not in fault.targets]
        return super()._release(kind, nodes, why)

    def _keeps_duration(self, fault: ActiveFault, reason: str) -> bool:
        # A repair between two steps is the final heal, or a command that the user typed after the edit.
        return fault.id in self._edited_durations_us and reason in _REPAIR_REASONS and self._world.is_in_step

    def find_newest(self, issuer: str) -> ActiveFault | None:
        """Return the fault that the issuer's `undo` means. For a script, that is the same as without edits."""
        if not self._world.is_in_step:
            return self.table.newest_of(issuer)
        faults = [fault for fault in self.table.active() if fault.id not in self._edited_durations_us]
        faults += [fault for fault in self._unedited.values() if fault.until_us > self._world.now]
        own = [fault for fault in faults if fault.client_name == issuer]
        return max(own, key=lambda fault: fault.id, default=None)

    def find_undoable(self, issuer: str) -> ActiveFault:
        return self.find_newest(issuer) or super().find_undoable(issuer)

    def release_forgotten(self, nodes: tuple[NodeId, ...]) -> None:
        """End the crashes of nodes that have left the lab. They are not restarted."""
        self._apply(self._release(model.Crash, nodes, ENDED_BY_FORGET))
        self.apply_all()

    def apply_all(self) -> None:
        """Apply the active faults again, after a node has left or rejoined the lab."""
        self._apply_link_clock_and_disk_faults()
        self._apply_crashes_and_pauses()

    def _expire(self, fault_id: int) -> None:
        """End only this fault, because each expiry is a step of the run."""
        self.end(self.table.find(fault_id), "expired")

    def _count_fault(self, command: model.Fault) -> None:
        counters = self._world.checker.counters
        if isinstance(command, model.Crash):
            counters.crashes += sum(self._world.hosts[node].replica is not None for node in command.targets)
        else:
            name = name_fault_counter(command.verb)
            setattr(counters, name, getattr(counters, name) + 1)

    def _apply(self, changed: Sequence[ActiveFault], cause: str = "") -> None:
        for fault in changed:
            if fault.plan.links or fault.plan.nodes:
                self._apply_link_clock_and_disk_faults()
            self._apply_crashes_and_pauses()
            if self.effects.waiting:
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
        plan = self.table.plan()
        world.forget_client_routes()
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
        for fault in self.table.active():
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
