"""Checks that acknowledged writes can still be read at the end of a run.

A *slot* is a key that the workload writes only once (see `workloads.durable_kv`). The final reads read the
slots back at the end of the run, and each of them must return the written value.

A write is *lost* if its slot was read and no read returned the value. If some reads returned the value and others did
not, the check also fails, but reports stale reads instead of a loss, because a replica or the write may only be
late.
"""

from collections import Counter
from collections.abc import Mapping

from cluster.check.violation import OK, UNKNOWN, VIOLATED, CheckStatus
from cluster.core.types import SECOND, NodeId
from cluster.telemetry.event_types.violations import ViolationDetail
from cluster.telemetry.history.history_line import HistoryLine
from cluster.text.phrases import format_count, pluralize
from cluster.user_systems.workloads.durable_kv import SLOTS_MAX


class DurabilityCheck:
    """Finds lost writes and stale reads. `names` maps node IDs to server names.

    Call `feed` with each history line for a slot, and then call `finish`. The timestamps of the lines must be relative
    to the start of the lab.
    """

    name = "acked"

    def __init__(self, names: Mapping[NodeId, str]) -> None:
        self._names = names
        self._writes: dict[str, HistoryLine] = {}  # the newest acknowledgements, by key
        self._requests: dict[str, int] = {}  # the ID of each write's request, which only a simulation has
        self._has_dropped = False
        self._verified: set[str] = set()
        self._found: set[str] = set()
        self._missed_by: dict[str, NodeId] = {}  # a server on which a read missed the write, by key

    def feed(self, line: HistoryLine) -> None:
        if line.kind == "invoke" and line.f == "write" and line.message_id:
            self._requests[line.key] = line.message_id
        if line.kind != "ok":
            return
        if line.f == "write":
            self._writes[line.key] = line
            if len(self._writes) > SLOTS_MAX:
                del self._writes[next(iter(self._writes))]
                self._has_dropped = True
        elif (write := self._writes.get(line.key)) is not None:
            self._verified.add(line.key)
            if line.value == write.value:
                self._found.add(line.key)
            else:
                self._missed_by[line.key] = line.node

    def _list_lost(self) -> list[HistoryLine]:
        return [write for key, write in self._writes.items() if key in self._missed_by and key not in self._found]

    def cite_missed(self) -> set[int]:
        """Return the request ID of the first lost write, or else of the first that a read missed, if any."""
        missed = self._list_lost() or [write for key, write in self._writes.items() if key in self._missed_by]
        return {self._requests[write.key] for write in missed[:1]}

    def count_lost(self) -> Counter[NodeId]:
        """Count the lost writes by the server that acknowledged them."""
        return Counter(write.node for write in self._list_lost())

    def finish(self) -> CheckStatus:
        checked = len(self._verified)
        if counts := self.count_lost():
            sources = "; ".join(self._describe_losses(node, count) for node, count in counts.most_common())
            writes = format_count(checked, "acknowledged write")
            evidence = f"{counts.total():,} of {writes} {pluralize(counts.total(), 'was', 'were')} lost: {sources}"
            return CheckStatus(VIOLATED, checked, evidence, ViolationDetail(tuple(counts)))
        if self._missed_by:
            nodes = tuple(sorted(set(self._missed_by.values())))
            names = ", ".join(self._names[node] for node in nodes)
            evidence = f"stale reads: {names} missed {len(self._missed_by)} of {checked} acknowledged writes"
            return CheckStatus(VIOLATED, checked, evidence, ViolationDetail(nodes))
        if checked < len(self._writes):
            unread = len(self._writes) - checked
            return CheckStatus(UNKNOWN, checked, f"{unread} of {len(self._writes)} writes could not be read back")
        return CheckStatus(OK, checked, f"{'the last' if self._has_dropped else 'all'} {checked} present")

    def _describe_losses(self, node: NodeId, count: int) -> str:
        times_s = [write.at_us / SECOND for write in self._list_lost() if write.node == node]
        first, last = f"{min(times_s):.1f}", f"{max(times_s):.1f}"
        period = f"at {first}" if first == last else f"between {first} and {last}"
        which = "it" if len(self._list_lost()) == 1 else f"{count:,} of them"
        return f"{self._names[node]} acknowledged {which} {period} s"
