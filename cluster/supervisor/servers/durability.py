"""Checks that the acknowledged writes to slots survive until the final reads.

A *slot* is a key that the workload writes only once (see `cluster.maelstrom.workloads.durable_kv`). A final read that
does not return the written value therefore proves that the write was lost.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping

from cluster.check.violation import OK, UNKNOWN, VIOLATED, CheckStatus
from cluster.core.types import SECOND, NodeId
from cluster.maelstrom.workloads.durable_kv import SLOTS_MAX
from cluster.telemetry.control import HistoryLine
from cluster.telemetry.violations import ViolationDetail


class DurabilityCheck:
    """`feed` it the history lines of slots, with times since the lab opened. `names` maps nodes to server names."""

    name = "acked"

    def __init__(self, names: Mapping[NodeId, str]) -> None:
        self._names = names
        self._writes: dict[str, HistoryLine] = {}  # the newest acknowledgements, by key
        self._verified: set[str] = set()
        self._lost: dict[str, HistoryLine] = {}

    def feed(self, line: HistoryLine) -> None:
        if line.kind != "ok":
            return
        if line.f == "write":
            self._writes[line.key] = line
            if len(self._writes) > SLOTS_MAX:
                del self._writes[next(iter(self._writes))]
        elif (write := self._writes.get(line.key)) is not None:
            self._verified.add(line.key)
            if line.value != write.value:
                self._lost[line.key] = write

    def count_lost(self) -> Counter[NodeId]:
        """Return the number of lost writes that each server acknowledged."""
        return Counter(write.node for write in self._lost.values())

    def finish(self) -> CheckStatus:
        checked = len(self._verified)
        if self._lost:
            counts = self.count_lost()
            sources = "; ".join(self._describe_losses(node, count) for node, count in counts.most_common())
            evidence = f"{len(self._lost)} of {checked} acknowledged writes were lost: {sources}"
            return CheckStatus(VIOLATED, checked, evidence, ViolationDetail(tuple(counts)))
        if checked < len(self._writes):
            unread = len(self._writes) - checked
            return CheckStatus(UNKNOWN, checked, f"{unread} of {len(self._writes)} writes could not be read back")
        return CheckStatus(OK, checked, f"all {checked} present")

    def _describe_losses(self, node: NodeId, count: int) -> str:
        times_s = [write.at_us / SECOND for write in self._lost.values() if write.node == node]
        return f"{self._names[node]} acknowledged {count} between {min(times_s):.1f} and {max(times_s):.1f} s"
