"""Attributes the time of one part of a write to the faults that were active on its way.

A fault gets no more than it can cause: a latency of 30 ms gets 30 ms of a trip that took 32 ms. Time that no fault can
have caused stays unattributed.
"""

from collections.abc import Iterable, Iterator, Sequence

from cluster.commands import model
from cluster.commands.zones import Zones
from cluster.core.types import Micros, NodeId
from cluster.debugger.traces.fault_periods import FOREVER_US, FaultPeriod
from cluster.faults.plan import RETRANSMIT_US
from cluster.sim.environment import SimEnvironment

Delays = dict[int, Micros]  # by the number of the fault
_Limit = tuple[int, Micros]  # the number of a fault, and the most that it can have added


class DelayFinder:
    def __init__(self, faults: Sequence[FaultPeriod], zones: Zones, environment: SimEnvironment) -> None:
        self._faults = faults
        self._zones = zones
        self._usual_trip_us = environment.latency_us + environment.jitter_us
        self._usual_write_us = environment.disk_write_us

    def blame_trip(
        self, sender: NodeId, receiver: NodeId, sent_us: Micros, excess_us: Micros, end_us: Micros
    ) -> Delays:
        """Attribute `excess_us`, the time beyond distance, of a message that its receiver handled at `end_us`."""
        faults = self._list_link_faults(sender, receiver, sent_us)
        delays = _allocate(excess_us, [*_limit_latencies(faults), *self._limit_pauses(receiver, sent_us, end_us)])
        queues = [(fault.id, FOREVER_US) for fault in faults if fault.command.verb in ("throttle", "reorder")]
        return delays | _allocate(excess_us - sum(delays.values()) - self._usual_trip_us, queues)

    def blame_client_trip(
        self, zone: str, node: NodeId, sent_us: Micros, excess_us: Micros, *, is_request: bool
    ) -> Delays:
        """A client uses the best link that a node of its zone has."""
        if zone == self._zones.zone_of(node):
            return {}
        choices = []
        for neighbour in self._zones.nodes_in(zone):
            link = (neighbour, node) if is_request else (node, neighbour)
            faults = self._list_link_faults(*link, sent_us)
            if any(fault.command.blocks_links for fault in faults):
                continue
            delays = _allocate(excess_us, _limit_latencies(faults))
            rest_us = excess_us - sum(delays.values())
            verbs = ("loss", "reorder") if rest_us >= RETRANSMIT_US else ("reorder",)
            others = [(fault.id, FOREVER_US) for fault in faults if fault.command.verb in verbs]
            choices.append(delays | _allocate(rest_us - self._usual_trip_us, others))
        # The link that it used is the one whose faults explain the trip best.
        return max(choices, key=lambda delays: sum(delays.values()), default={})

    def blame_queueing(self, node: NodeId, start_us: Micros, end_us: Micros) -> Delays:
        return _allocate(end_us - start_us, self._limit_pauses(node, start_us, end_us))

    def blame_disk(self, node: NodeId, start_us: Micros, end_us: Micros) -> Delays:
        limits = list(self._limit_pauses(node, start_us, end_us))
        waits = []
        for fault in self._faults:
            if not isinstance(fault.command, model.Disk) or node not in fault.nodes:
                continue
            delay_us = fault.command.delay_us
            if not delay_us:
                limits.append((fault.id, fault.overlap_us(start_us, end_us)))
            elif fault.start_us <= end_us - delay_us and fault.end_us + delay_us > start_us:
                limits.append((fault.id, delay_us))
                waits.append((fault.id, delay_us))  # it may first wait for the write before it
        return _allocate(end_us - start_us - self._usual_write_us, [*limits, *waits])

    def blame_resend(self, leader: NodeId, follower: NodeId, start_us: Micros, end_us: Micros) -> Delays:
        """Attribute the wait for a message that gets through.

        Faults that lose messages come first, and share it equally, because any one of them can have caused it.
        """
        faults = self.list_faults_between(leader, follower, start_us, end_us)
        losing = [fault for fault in faults if not isinstance(fault.command, model.Latency | model.Disk)] or faults
        return _allocate(end_us - start_us, [(fault.id, (end_us - start_us) // len(losing)) for fault in losing])

    def list_faults_between(
        self, leader: NodeId, follower: NodeId, start_us: Micros, end_us: Micros
    ) -> list[FaultPeriod]:
        """List the faults that can keep a follower from confirming an entry at some time in a period."""
        found = []
        for fault in self._faults:
            if fault.start_us > end_us or fault.end_us <= start_us or fault.command.verb == "dup":
                continue
            is_on_node = isinstance(fault.command, model.Crash | model.Pause | model.Disk) and follower in fault.nodes
            if is_on_node or not fault.links.isdisjoint([(leader, follower), (follower, leader)]):
                found.append(fault)
        return found

    def _list_link_faults(self, sender: NodeId, receiver: NodeId, at_us: Micros) -> list[FaultPeriod]:
        active = [fault for fault in self._faults if fault.start_us <= at_us < fault.end_us]
        return [fault for fault in active if (sender, receiver) in fault.links]

    def _limit_pauses(self, node: NodeId, start_us: Micros, end_us: Micros) -> Iterator[_Limit]:
        """Only a pause that lasts until the end can have held a node's input back."""
        for fault in self._faults:
            if isinstance(fault.command, model.Pause) and node in fault.nodes and fault.end_us >= end_us:
                yield fault.id, fault.overlap_us(start_us, end_us)


def _limit_latencies(faults: Iterable[FaultPeriod]) -> Iterator[_Limit]:
    for fault in faults:
        if isinstance(fault.command, model.Latency):
            yield fault.id, fault.command.delay_us + fault.command.jitter_us


def _allocate(time_us: Micros, limits: Iterable[_Limit]) -> Delays:
    """Give each fault in turn as much of the time as it can have caused."""
    delays: Delays = {}
    for fault_id, limit_us in limits:
        share_us = min(time_us, limit_us)
        if share_us > 0:
            delays[fault_id] = delays.get(fault_id, 0) + share_us
            time_us -= share_us
    return delays
