"""Applies the fault plan, and the distances between zones, to a node's incoming and outgoing messages.

The shim sits between the transport and the sockets, so network faults need no firewall rules or privileges. It reads no
clock: the caller supplies the time.

Invariants:
- A partition is enforced at both ends, and again when a delayed message is released. Other faults apply at the sender.
- The delay queue is limited in messages and bytes. Overflow is dropped and counted like any other loss.
- When a link is healed, its delayed messages are released as soon as the distance allows, in the order in which they
  were sent.
- Distance alone never reorders a link, even if it shrinks, and is never reported as the effect of a fault.
"""

import heapq
from collections import defaultdict
from collections.abc import Callable, Iterable
from typing import Any, Final, NamedTuple

from cluster.commands.zones import Zones
from cluster.core.types import Micros, NodeId, Rng
from cluster.faults.bandwidth import Throttle
from cluster.faults.effects import DISK
from cluster.faults.plan import PASS, FaultPlan, LinkFault, NodeFault, decide

DELAYED_MESSAGES_MAX: Final = 8_192
DELAYED_BYTES_MAX: Final = 32 * 1024 * 1024

Deliver = Callable[[NodeId, bytes], None]
# (sender, receiver, message or its bytes, reason, fault id), as in the telemetry record of a lost message.
DropCallback = Callable[[NodeId, NodeId, Any, str, int], None]
DuplicateCallback = Callable[[NodeId, bytes], None]


class _DelayedMessage(NamedTuple):
    due_us: Micros
    sequence: int
    earliest_us: Micros  # when the message would be due without faults
    to: NodeId
    data: bytes
    deliver: Deliver


class FaultShim:
    """Drops, delays, duplicates and throttles messages between a node and its sockets.

    Attributes:
        node_fault: This node's clock and disk faults.
        dropped: The number of messages dropped per peer since the process started.
        on_drop: An optional callback for each dropped message.
        on_duplicate: An optional callback for each duplicated message.
        on_effect: An optional callback for the first effect of each plan on a link or the disk, as (node, target).
        affects_outgoing: Whether any outgoing link has a fault or a distance. If not, callers may bypass `send`.
    """

    def __init__(self, node: NodeId, rng: Rng) -> None:
        self.node = node
        self.node_fault = NodeFault(node)
        self.version = 0
        self.dropped: dict[NodeId, int] = {}
        self.on_drop: DropCallback | None = None
        self.on_duplicate: DuplicateCallback | None = None
        self.on_effect: Callable[[NodeId, NodeId], None] | None = None
        self._reported_effects: set[tuple[NodeId, NodeId]] = set()
        self._rng = rng
        self.affects_outgoing = False
        self._distances_us: dict[NodeId, Micros] = {}  # one way, to each node in another zone
        self._earliest_us: dict[NodeId, Micros] = {}  # of the newest message to each of those
        self._outgoing_faults: dict[NodeId, LinkFault] = {}
        self._blocked_sources: dict[NodeId, int] = {}  # source -> fault id
        self._throttles: defaultdict[NodeId, Throttle] = defaultdict(Throttle)
        self._delayed_messages: list[_DelayedMessage] = []
        self._delayed_bytes = 0
        self._last_sequence = 0

    def apply(self, plan: FaultPlan, now_us: Micros) -> bool:
        """Apply `plan` unless it is older than the active one. Return whether it was applied."""
        if plan.version < self.version:
            return False
        self.version = plan.version
        self._reported_effects.clear()
        self._outgoing_faults = {link.target: link for link in plan.links if link.source == self.node}
        self.affects_outgoing = bool(self._outgoing_faults or self._distances_us)
        self._blocked_sources = {
            link.source: link.fault_id for link in plan.links if link.target == self.node and link.cut
        }
        self.node_fault = next((fault for fault in plan.nodes if fault.node == self.node), NodeFault(self.node))
        for peer in [peer for peer in self._throttles if not self._throttle_rate(peer)]:
            del self._throttles[peer]
        self._release_healed_links(now_us)
        return True

    def set_zones(self, zones: Zones) -> None:
        """Take the distances from `zones`. Messages in flight keep their arrival times."""
        own_zone = zones.zone_of(self.node)
        far_nodes = [node for node in zones.nodes if zones.zone_of(node) != own_zone]
        self._distances_us = {node: zones.one_way_us(self.node, node) for node in far_nodes}
        self.affects_outgoing = bool(self._outgoing_faults or self._distances_us)

    def send(self, to: NodeId, data: bytes, deliver: Deliver, now_us: Micros) -> None:
        """Deliver, delay, duplicate or drop one outgoing message."""
        fault = self._outgoing_faults.get(to)
        if fault is None:
            self._deliver_after(0, to, data, deliver, now_us)
            return
        delays_us = decide(fault, len(data), self._rng).delays_us
        if delays_us != PASS.delays_us or fault.bytes_per_s:
            self._report_effect(self.node, to)
        if not delays_us:
            self._drop(to, data, "cut" if fault.cut else "loss", fault.fault_id)
        elif len(delays_us) > 1 and self.on_duplicate is not None:
            self.on_duplicate(to, data)
        for delay_us in delays_us:
            wait_us = self._throttles[to].admit(len(data), fault.bytes_per_s, now_us)
            if wait_us is None:
                self._drop(to, data, "throttle", fault.fault_id)
            else:
                self._deliver_after(delay_us + wait_us, to, data, deliver, now_us)

    def admits(self, source: NodeId, count: int = 1) -> bool:
        """Return whether messages from `source` are allowed in. If not, record `count` messages as dropped."""
        if source in self._blocked_sources:
            self._count_drop(source, count)
            self._report_effect(source, self.node)
            return False
        return True

    def record_disk_write(self) -> None:
        """Report a write to `on_effect` if a disk fault is active."""
        if self.node_fault.disk != "ok":
            self._report_effect(self.node, DISK)

    def _report_effect(self, node: NodeId, target: NodeId) -> None:
        if self.on_effect is not None and (node, target) not in self._reported_effects:
            self._reported_effects.add((node, target))
            self.on_effect(node, target)

    def report_blocked(self, source: NodeId, messages: Iterable[Any]) -> None:
        """Pass incoming messages that a partition blocked to the drop callback."""
        if self.on_drop is not None:
            for message in messages:
                self.on_drop(source, self.node, message, "cut", self._blocked_sources.get(source, 0))

    def due_us(self) -> Micros | None:
        """Return when the next delayed message is due, or None."""
        return self._delayed_messages[0].due_us if self._delayed_messages else None

    def release(self, now_us: Micros) -> None:
        """Deliver the delayed messages that are due, and drop those whose link is now partitioned."""
        while self._delayed_messages and self._delayed_messages[0].due_us <= now_us:
            _, _, _, to, data, deliver = heapq.heappop(self._delayed_messages)
            self._delayed_bytes -= len(data)
            fault = self._outgoing_faults.get(to)
            if fault is not None and fault.cut:
                self._drop(to, data, "cut", fault.fault_id)
            else:
                deliver(to, data)

    def drop_counts(self, peers: Iterable[NodeId]) -> tuple[tuple[NodeId, int], ...]:
        """Return (peer, drop count) for each of `peers` that has drops, in the given order."""
        return tuple((peer, self.dropped[peer]) for peer in peers if peer in self.dropped)

    def _count_drop(self, peer: NodeId, count: int = 1) -> None:
        self.dropped[peer] = self.dropped.get(peer, 0) + count

    def _drop(self, to: NodeId, data: bytes, reason: str, fault_id: int) -> None:
        self._count_drop(to)
        if self.on_drop is not None:
            self.on_drop(self.node, to, data, reason, fault_id)

    def _throttle_rate(self, peer: NodeId) -> int:
        fault = self._outgoing_faults.get(peer)
        return fault.bytes_per_s if fault else 0

    def _deliver_after(self, fault_delay_us: Micros, to: NodeId, data: bytes, deliver: Deliver, now_us: Micros) -> None:
        earliest_us = now_us
        if to in self._distances_us:
            earliest_us = max(now_us + self._distances_us[to], self._earliest_us.get(to, 0))
            self._earliest_us[to] = earliest_us
        elif not fault_delay_us:
            deliver(to, data)
            return
        if len(self._delayed_messages) >= DELAYED_MESSAGES_MAX or self._delayed_bytes + len(data) > DELAYED_BYTES_MAX:
            self._drop(to, data, "throttle", 0)
            return
        self._last_sequence += 1
        self._delayed_bytes += len(data)
        message = _DelayedMessage(earliest_us + fault_delay_us, self._last_sequence, earliest_us, to, data, deliver)
        heapq.heappush(self._delayed_messages, message)

    def _release_healed_links(self, now_us: Micros) -> None:
        """Take the delay of faults off the messages on healed links."""
        for index, message in enumerate(self._delayed_messages):
            if message.to not in self._outgoing_faults:
                self._delayed_messages[index] = message._replace(due_us=max(now_us, message.earliest_us))
        heapq.heapify(self._delayed_messages)
