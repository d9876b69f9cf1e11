"""Freezes, resumes and slows down a whole lab: its clock, its processes and the end times of its faults."""

from cluster.clock.lab_clock import REAL_TIME_SPEED, LabClockWriter
from cluster.clock.monotonic import now_us
from cluster.core.types import Micros, NodeId, Role
from cluster.faults.fault_table import FaultTable
from cluster.lab.supervisor.clients import WorkloadClients
from cluster.lab.supervisor.event_hub import EventHub
from cluster.lab.supervisor.faults import FaultInjector
from cluster.lab.supervisor.nodes import ConnectedNodes
from cluster.telemetry.event_types.supervisor_events import ON_NEW_LEADER
from cluster.telemetry.events import Event, FreezeChanged, RoleReported


class TimeControl:
    """Controls lab time."""

    def __init__(
        self,
        clock: LabClockWriter,
        fault_table: FaultTable,
        event_hub: EventHub,
        injector: FaultInjector,
        nodes: ConnectedNodes,
        clients: WorkloadClients,
    ) -> None:
        self._clock = clock
        self._fault_table = fault_table
        self._event_hub = event_hub
        self._injector = injector
        self._nodes = nodes
        self._clients = clients
        self.freezes_on_new_leader = False
        self._nodes_dropping_message: tuple[NodeId, ...] = ()

    def freeze(self) -> None:
        """Stop the lab clock and then all processes, so that they see no time pass when they resume."""
        self.freezes_on_new_leader = False
        at_us = now_us()
        self._clock.set_speed(0, at_us)
        self._fault_table.freeze(at_us)
        self._injector.reconcile(reason="freeze")
        self._event_hub.emit(FreezeChanged(at_us, True))

    def ensure_frozen(self) -> None:
        """Freeze the lab unless it is already frozen."""
        if not self._fault_table.frozen:
            self.freeze()

    def handle_event(self, event: Event) -> None:
        """Freeze the lab if the event reports a new leader and the last `resume` set `freezes_on_new_leader`."""
        if self.freezes_on_new_leader and isinstance(event, RoleReported) and event.role == Role.LEADER:
            self.freeze()

    def resume(self, *, freezes_on_new_leader: bool = False) -> None:
        """Resume the clock, and every process that is not paused by a fault.

        With `freezes_on_new_leader`, the lab freezes again as soon as a node becomes the leader.
        """
        self.freezes_on_new_leader = freezes_on_new_leader
        at_us = now_us()
        if self._fault_table.frozen:
            at_us = self.resume_clock()  # the first nodes already run while the others are being resumed
            self._injector.reconcile(reason="thaw")
            self._nodes.continue_from_breakpoints(self._nodes_dropping_message)
            self._nodes_dropping_message = ()
        self._event_hub.emit(FreezeChanged(at_us, False, ON_NEW_LEADER if freezes_on_new_leader else ""))

    def resume_from_breakpoints(self, nodes_dropping_message: tuple[NodeId, ...]) -> None:
        """Resume a lab that froze because a message triggered a debugger breakpoint.

        Each node in `nodes_dropping_message` drops the message at which it stopped, instead of handling it.
        """
        self._nodes_dropping_message = nodes_dropping_message
        self.resume()

    def resume_clock(self) -> Micros:
        """Resume only the clock, and return the machine time. The faults' end times move by the freeze's length."""
        at_us = now_us()
        self._clock.set_speed(round(self._fault_table.pace * REAL_TIME_SPEED), at_us)
        for fault in self._fault_table.thaw(at_us):
            self._injector.announce(fault)
        return at_us

    def set_pace(self, pace: float) -> None:
        """Set the speed of lab time for all processes. A `pace` of 1.0 is real time."""
        at_us = now_us()
        if not self._fault_table.frozen:
            self._clock.set_speed(round(pace * REAL_TIME_SPEED), at_us)
        for fault in self._fault_table.set_pace(pace, at_us):
            self._injector.announce(fault)
        self._injector.reconcile()  # sends the active faults again, which makes the nodes reschedule their timers
        self._clients.set_rate(self._clients.rate_per_client)
