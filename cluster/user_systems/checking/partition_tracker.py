"""Finds a partition that dropped no traffic. A run with such a partition did not test what the user intended."""

from collections.abc import Mapping

from cluster.commands.targets import CLIENT
from cluster.scripts.results import is_repetition
from cluster.telemetry.events import FaultBegan
from cluster.user_systems.application.faults import NEMESIS

_PARTITION_KINDS = ("cut", "isolate", "reject", "blackhole")


class PartitionTracker:
    """Remembers the partitions of one run.

    Args:
        blames_one_partition: Whether a message that two partitions block counts as a drop for only one of them. If so,
            the other partition can show no drops although it was effective.
    """

    def __init__(self, *, blames_one_partition: bool) -> None:
        self._blames_one_partition = blames_one_partition
        self._partitions: dict[int, FaultBegan] = {}
        self.on_clients: set[int] = set()  # the IDs of the partitions that apply to the clients of servers
        self._active: set[int] = set()
        self._overlapped: set[int] = set()  # partitions whose drops may be attributed to another one

    @property
    def has_partitions(self) -> bool:
        """Whether any partition between nodes was injected, active or not."""
        return bool(self._partitions.keys() - self.on_clients)

    def record_began(self, fault: FaultBegan) -> None:
        if fault.kind not in _PARTITION_KINDS:
            return
        self._partitions[fault.id] = fault
        self._active.add(fault.id)
        if CLIENT in fault.targets:
            self.on_clients.add(fault.id)
        if len(self._active) > 1 and self._blames_one_partition:
            self._overlapped |= self._active

    def record_ended(self, fault_id: int) -> None:
        self._active.discard(fault_id)

    def find_without_drops(self, drops_by_fault: Mapping[int, int]) -> int | None:
        """Return the fault ID of a partition that dropped nothing, or None.

        Two kinds of partition can show no drops for a harmless reason:
        - A random or repeated partition may end before any message crosses it.
        - If partitions overlap in time, the drops of one may be counted for another.

        Partitions of these kinds are checked as one group. The group passes if any member dropped a message.
        """
        pooled = {
            fault.id
            for fault in self._partitions.values()
            if fault.by == NEMESIS or fault.id in self._overlapped or is_repetition(fault.by)
        }
        has_pool_dropped = any(drops_by_fault.get(fault_id) for fault_id in pooled)
        for fault_id in self._partitions:
            if not (has_pool_dropped if fault_id in pooled else drops_by_fault.get(fault_id)):
                return fault_id
        return None
