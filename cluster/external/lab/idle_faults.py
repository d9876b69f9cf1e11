"""Finds the link faults, other than partitions, that affected no traffic. `partition_tracker` covers partitions."""

from __future__ import annotations

from cluster.faults.fault_table import ActiveFault
from cluster.faults.plan import CHANCE_FIELDS
from cluster.telemetry.traffic import LINKS_MAX, LinkTraffic, TrafficCounted


class IdleFaults:
    """Compares each fault's links with the traffic counters.

    A fault with a probability must have affected a message. For the others, any traffic on their links is enough.

    The counters arrive twice per second, so traffic just before or after a fault can count for it. That can hide an
    idle fault, but cannot blame an effective one. Faults with the same text, as from `every`, count as one.
    """

    def __init__(self) -> None:
        self._watched: dict[int, ActiveFault] = {}
        self._ended: list[int] = []  # since the previous counters
        self._idle: dict[str, int] = {}  # text -> the first fault's ID
        self._effective: set[str] = set()
        self._previous: dict[tuple[str, str], LinkTraffic] = {}

    def record_active(self, fault: ActiveFault) -> None:
        if any(not link.cut for link in fault.plan.links) and fault.text not in self._effective:
            self._watched[fault.id] = fault
            self._idle.setdefault(fault.text, fault.id)

    def record_ended(self, fault_id: int) -> None:
        self._ended.append(fault_id)

    def record_traffic(self, traffic: TrafficCounted) -> None:
        current = {(link.source, link.target): link for link in traffic.links}
        for fault in self._watched.values():
            ends = ((link.source, link.target) for link in fault.plan.links)
            has_traffic = any(
                self._count(fault, current.get(each)) > self._count(fault, self._previous.get(each)) for each in ends
            )
            if has_traffic or len(current) >= LINKS_MAX:  # at the limit, the counters omit some links
                self._effective.add(fault.text)
                self._idle.pop(fault.text, None)
        self._previous = current
        while self._ended:
            self._watched.pop(self._ended.pop(), None)

    def _count(self, fault: ActiveFault, link: LinkTraffic | None) -> int:
        if link is None:
            return 0
        return link.effects.get(fault.kind, 0) if fault.kind in CHANCE_FIELDS else link.sent

    def describe(self) -> list[str]:
        return [f"fault #{number} ({text}) affected no traffic between nodes" for text, number in self._idle.items()]
