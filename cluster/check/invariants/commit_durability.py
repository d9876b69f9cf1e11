"""Commit durability (Raft §5.3, §5.4): no node overwrites an entry that was applied, or that it knew was committed.

A node overwrites entries when it truncates its log (`LogTruncated`). That is a violation in three cases:
- The node has applied the entry, or has reported it as committed.
- The node reported the entry as committed before its last restart.
- Another node has applied the entry, as reported by a `DigestReported` event.

The last two cases compare the entry's term as well as its index. A node may hold a deposed leader's entry at an index
where the cluster committed a different one, and overwriting that entry is correct. They also compare the nodes' terms.
A node that has not yet seen the term of the commit may follow a deposed leader, and lose a copy that no quorum counted.

When a cluster starts from existing data, this monitor also checks that the logs on disk still contain every committed
entry (`CommittedAtStart`).
"""

from bisect import bisect_left, insort
from collections.abc import Mapping
from typing import ClassVar

from cluster.check.invariants.committed_at_start import CommittedAtStart, MissingEntries
from cluster.check.invariants.monitor import NODES_KEPT_MAX, Handler, Monitor, forget_oldest, term_at
from cluster.check.violation import Observation, Violation
from cluster.core.types import Micros, NodeId
from cluster.telemetry.event_types.violations import ViolationDetail
from cluster.telemetry.events import (
    DigestReported,
    FaultBegan,
    LabOpened,
    LogTruncated,
    NodeReady,
    NodeState,
    ProcessChanged,
)

APPLIED_ENTRIES_MAX = 16_384  # the monitor remembers the term of this many applied entries


class CommitDurability(Monitor):
    """Checks each log truncation against the entries that are known to be applied or committed."""

    name = "committed entries stay"
    applied_words: ClassVar[tuple[str, str]] = ("applied", "applying")  # what a `DigestReported` event stands for
    truncation_verb = "overwrites"  # a built-in node truncates its log only to replace entries

    def __init__(self) -> None:
        super().__init__()
        self._states: dict[NodeId, NodeState] = {}
        self._states_before_restart: dict[NodeId, NodeState] = {}  # the last state of the previous process
        self._applied: dict[NodeId, DigestReported] = {}
        self._first_applied: dict[int, tuple[DigestReported, int]] = {}  # index -> first report, its node's term
        self._applied_indexes: list[int] = []  # the keys of `_first_applied`, sorted
        self._startup_check = CommittedAtStart()

    def handlers(self) -> Mapping[type, Handler]:
        return {
            NodeState: self._on_node_state,
            DigestReported: self._on_digest_reported,
            LogTruncated: self._on_log_truncated,
            NodeReady: self._on_node_ready,
            FaultBegan: self._on_fault_began,
            LabOpened: self._startup_check.on_lab_opened,
            ProcessChanged: self._on_process_changed,
        }

    def _on_node_state(self, event: NodeState) -> None:
        self._states[event.node] = event
        if len(self._states) > NODES_KEPT_MAX:
            forget_oldest(self._states, NODES_KEPT_MAX)

    def _on_digest_reported(self, event: DigestReported) -> None:
        if event.index > (self._applied[event.node].index if event.node in self._applied else -1):
            self._applied[event.node] = event
            forget_oldest(self._applied, NODES_KEPT_MAX)
        if event.index not in self._first_applied:
            insort(self._applied_indexes, event.index)
            state = self._states.get(event.node)
            self._first_applied[event.index] = (event, state.term if state else 0)
            if len(self._applied_indexes) > APPLIED_ENTRIES_MAX:
                del self._first_applied[self._applied_indexes.pop(0)]

    def _on_log_truncated(self, event: LogTruncated) -> Violation | None:
        self.checked += 1
        truncation = Observation(
            event.node,
            event.at_us,
            f"{self.truncation_verb} entries {event.from_index}–{event.to_index} (term {event.term})",
        )
        action = f"{event.node} {self.truncation_verb}"
        applied = self._applied.get(event.node)
        state = self._states.get(event.node)
        if applied is not None and applied.index >= event.from_index and applied.at_us <= event.at_us:
            done, doing = self.applied_words
            evidence = f"{action} entry {event.from_index} after {doing} up to {applied.index}"
            return self._violated(
                event.at_us, evidence, Observation(applied.node, applied.at_us, f"{done} {applied.index}"), truncation
            )
        if state is None or state.at_us > event.at_us:
            return None
        if state.commit >= event.from_index:
            evidence = f"{action} entry {event.from_index} although its commit index is {state.commit}"
            return self._violated(
                event.at_us, evidence, Observation(state.node, state.at_us, f"commit {state.commit}"), truncation
            )
        return self._check_applied_elsewhere(event, state, truncation) or self._check_committed_before_restart(
            event, state, truncation
        )

    def _check_committed_before_restart(
        self, event: LogTruncated, state: NodeState, truncation: Observation
    ) -> Violation | None:
        """Detect an overwritten entry that the node had reported as committed before its restart."""
        former = self._states_before_restart.get(event.node)
        if former is None or event.term < former.term:
            return None
        for index in range(event.from_index, min(event.to_index, former.commit, state.last_index) + 1):
            term = term_at(state.log, index)
            if term and term == term_at(former.log, index):
                evidence = (
                    f"{event.node} {self.truncation_verb} entry {index} of term {term} "
                    f"although its commit index was {former.commit} before the restart"
                )
                return self._violated(
                    event.at_us, evidence, Observation(former.node, former.at_us, f"commit {former.commit}"), truncation
                )
        return None

    def _check_applied_elsewhere(
        self, event: LogTruncated, state: NodeState, truncation: Observation
    ) -> Violation | None:
        """Detect an overwritten entry that another node has applied."""
        for index in self._applied_indexes[bisect_left(self._applied_indexes, event.from_index) :]:
            if index > min(event.to_index, state.last_index):
                return None
            first, commit_term = self._first_applied[index]
            if term_at(state.log, index) == first.term and event.term >= commit_term:
                done, _ = self.applied_words
                entry = f"entry {index} of term {first.term}"
                evidence = f"{event.node} {self.truncation_verb} {entry}, which {first.node} has {done}"
                application = Observation(first.node, first.at_us, f"{done} {entry}")
                return self._violated(
                    event.at_us, evidence, application, truncation, detail=ViolationDetail((event.node,))
                )
        return None

    def _on_process_changed(self, event: ProcessChanged) -> Violation | None:
        return self._report_missing_entries(event.at_us, self._startup_check.on_process_changed(event))

    def _report_missing_entries(self, at_us: Micros, missing: MissingEntries | None) -> Violation | None:
        return None if missing is None else self._violated(at_us, missing.evidence, *missing.observations)

    def _on_node_ready(self, event: NodeReady) -> Violation | None:
        """Start tracking a node's new process, and keep the last state of its previous one."""
        former = self._states.pop(event.node, None)
        if former is not None:
            self._states_before_restart[event.node] = former
            forget_oldest(self._states_before_restart, NODES_KEPT_MAX)
        # An applied entry is durable on a majority, but not necessarily on this node. After a restart, the node may
        # hold an older entry at that index, and overwriting it is correct. The index alone therefore proves nothing
        # now; `_check_committed_before_restart` compares terms too.
        self._applied.pop(event.node, None)
        return self._report_missing_entries(event.at_us, self._startup_check.on_node_ready(event))

    def _on_fault_began(self, event: FaultBegan) -> None:
        if event.kind == "wipe":
            for node in event.targets:
                for kept in (self._states, self._states_before_restart, self._applied):
                    kept.pop(node, None)
