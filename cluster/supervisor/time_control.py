"""Freezes, resumes and slows down a whole lab: its clock, its processes and the end times of its faults.

In a *frozen* lab, the clock and the processes are stopped. A lab can also freeze at a *breakpoint*, which stops a node
just before it handles a message that the user is waiting for.
"""

from __future__ import annotations

from cluster.clock.lab_clock import REAL_TIME_SPEED, LabClockWriter
from cluster.clock.monotonic import now_us
from cluster.core.types import NodeId, Role
from cluster.faults.leases import LeaseTable
from cluster.supervisor.clients import WorkloadClients
from cluster.supervisor.event_hub import EventHub
from cluster.supervisor.faults import FaultInjector
from cluster.supervisor.nodes import ConnectedNodes
from cluster.telemetry.events import Event, FreezeChanged, RoleReported


class TimeControl:
    """Controls *lab time*, the shared clock on which nodes and clients measure all durations.

    Args:
        leases: The active faults, with the time at which each ends.

    Attributes:
        freeze_at: The event at which the lab freezes next, or "" for none. The only such event is "role leader", the
            election of a leader.
    """

    def __init__(
        self,
        clock: LabClockWriter,
        leases: LeaseTable,
        event_hub: EventHub,
        faults: FaultInjector,
        nodes: ConnectedNodes,
        clients: WorkloadClients,
    ) -> None:
        self._clock = clock
        self._leases = leases
        self._event_hub = event_hub
        self._faults = faults
        self._nodes = nodes
        self._clients = clients
        self.freeze_at = ""
        self._drop_at: tuple[NodeId, ...] = ()

    def freeze(self) -> None:
        """Stop the lab clock and then all processes, so that they see no time pass when they resume."""
        self.freeze_at = ""
        at_us = now_us()
        self._clock.set_speed(0, at_us)
        self._leases.freeze(at_us)
        self._faults.reconcile(reason="freeze")
        self._event_hub.emit(FreezeChanged(at_us, True))

    def ensure_frozen(self) -> None:
        """Freeze the lab unless it is already frozen."""
        if not self._leases.frozen:
            self.freeze()

    def handle_event(self, event: Event) -> None:
        """Freeze the lab if `freeze_at` is set and the event reports a new leader."""
        if self.freeze_at and isinstance(event, RoleReported) and event.role == Role.LEADER:
            self.freeze()

    def resume(self, freeze_at: str = "") -> None:
        """Resume the clock, and every process that is not paused by a fault.

        `freeze_at` is the event at which to freeze again, as in the attribute of that name.
        """
        self.freeze_at = freeze_at
        if self._leases.frozen:
            self.resume_clock()
            self._faults.reconcile(reason="thaw")
            self._nodes.continue_from_breakpoints(self._drop_at)
            self._drop_at = ()
        self._event_hub.emit(FreezeChanged(now_us(), False, freeze_at))

    def resume_dropping(self, nodes: tuple[NodeId, ...]) -> None:
        """Resume the lab. Each of `nodes` is at a breakpoint, and drops its message instead of handling it."""
        self._drop_at = nodes
        self.resume()

    def resume_clock(self) -> None:
        """Resume only the clock, not the processes. The faults' end times move by the length of the freeze."""
        at_us = now_us()
        self._clock.set_speed(round(self._leases.pace * REAL_TIME_SPEED), at_us)
        for lease in self._leases.thaw(at_us):
            self._faults.announce(lease)

    def set_pace(self, pace: float) -> None:
        """Set the speed of lab time for all processes. A `pace` of 1.0 is real time."""
        at_us = now_us()
        if not self._leases.frozen:
            self._clock.set_speed(round(pace * REAL_TIME_SPEED), at_us)
        for lease in self._leases.set_pace(pace, at_us):
            self._faults.announce(lease)
        self._faults.reconcile()  # sends the active faults again, which makes the nodes reschedule their timers
        self._clients.set_rate(self._clients.rate_per_client)
