"""Finds the link, disk and clock faults that had no effect, identically in a live lab and in the simulator.

A link fault takes effect when it drops, delays or duplicates a message to a node that is not down. A disk fault takes
effect at the node's first write, and a clock fault when the node runs. Pauses and crashes always take effect.
"""

from cluster.commands import model
from cluster.core.types import Micros, NodeId
from cluster.faults.fault_table import ActiveFault, FaultTable

DISK = ""  # the `target` of an effect on a node's disk, where an effect on a link has the receiver


class FaultEffects:
    """Records the first effect of each watched fault.

    Attributes:
        waiting: The watched faults that have had no effect yet, by ID, each with its (node, target) pairs. A caller on
            a hot path can skip `record` while this is empty.
    """

    def __init__(self, table: FaultTable) -> None:
        self._table = table
        self.waiting: dict[int, frozenset[tuple[NodeId, NodeId]]] = {}
        self._first_effect_us: dict[int, Micros] = {}

    def watch(self, fault: ActiveFault) -> None:
        """Start to watch a fault that has just begun."""
        places = [(link.source, link.target) for link in fault.plan.links]
        is_disk_fault = isinstance(fault.command, model.Disk)
        # A node paired with itself stands for its clock.
        places += [(each.node, DISK if is_disk_fault else each.node) for each in fault.plan.nodes]
        if places:
            self.waiting[fault.id] = frozenset(places)

    def record(self, node: NodeId, target: NodeId, now: Micros) -> None:
        """Record that the active faults affected a message from `node` to `target`, or a write to the node's `DISK`."""
        affected = [fault_id for fault_id, places in self.waiting.items() if (node, target) in places]
        if affected and not self._table.is_crashed(target):
            for fault_id in affected:
                del self.waiting[fault_id]
                self._first_effect_us[fault_id] = now

    def record_running(self, node: NodeId, now: Micros) -> None:
        """Record that a node runs, so that its clock faults take effect."""
        self.record(node, node, now)

    def end(self, fault: ActiveFault, now: Micros) -> str:
        """Stop watching a fault. Return the reason why it had no effect, or "" if it had one or was not watched."""
        # An effect at the moment of the end does not count: `heal` restarts a node just before it ends later faults.
        is_too_late = self._first_effect_us.pop(fault.id, None) == now
        if self.waiting.pop(fault.id, None) is None and not is_too_late:
            return ""
        if fault.plan.links:
            return "it affected no message between running nodes"
        if isinstance(fault.command, model.Disk):
            return "nothing was written to the disk"
        return "the node was down or paused"
