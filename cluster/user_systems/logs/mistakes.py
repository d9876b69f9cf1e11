"""`MistakeFinder`: looks in one test's lines for evidence that the reports are wrong, rather than the Raft.

Wrong reports make a correct Raft violate invariants, and the story then sends its author to the wrong code. A real
bug can look the same: a snapshot may really trim one entry too many. With such evidence, the verdict is unknown.

A vote that is printed before its candidacy is no evidence. A candidate can send its requests while it holds its lock.
"""

from typing import Final, NamedTuple

from cluster.check.states.log import StateLog
from cluster.check.states.step import RaftState, Step
from cluster.core.types import SECOND, Micros, NodeId, Role

_DELAY_MAX_US: Final[Micros] = 10 * SECOND  # a larger step back is midnight, or a change of the clock
_LOCK_REMEDY: Final = "report before the node releases its lock"
_FIRST_REMEDY: Final = "First must be the index of the first entry in Log. If it is, check how the log is trimmed"


class Mistake(NamedTuple):
    """`evidence` cites the lines. A mistake that `is_in_log` explains only the violations that involve a log."""

    evidence: str
    remedy: str
    is_in_log: bool

    def describe(self) -> str:
        return f"the state lines may be wrong: {self.evidence}; {self.remedy}"


class MistakeFinder:
    """`mistake` is the first that was found. Times are line numbers, as in the journal."""

    def __init__(self) -> None:
        self.mistake: Mistake | None = None
        self._stamps: dict[NodeId, tuple[int, Micros]] = {}  # each node's last line, and the time printed in it

    def observe_stamp(self, node: NodeId, number: int, stamp_us: Micros) -> None:
        """Under a node's lock, its lines are stamped and printed in the same order."""
        last_number, last_us = self._stamps.get(node, (number, stamp_us))
        self._stamps[node] = (number, stamp_us)
        if self.mistake is None and 0 < last_us - stamp_us < _DELAY_MAX_US:
            evidence = f"{node}'s lines are out of order: line {number} has an earlier time than line {last_number}"
            self.mistake = Mistake(evidence, _LOCK_REMEDY, is_in_log=False)

    def observe_step(self, step: Step) -> None:
        if self.mistake:
            return
        if evidence := _describe_undone_election(step.before, step.after):
            self.mistake = Mistake(evidence, _LOCK_REMEDY, is_in_log=False)
        elif evidence := _describe_moved_entries(step.before, step.after):
            self.mistake = Mistake(evidence, _FIRST_REMEDY, is_in_log=True)


def _describe_undone_election(before: RaftState, after: RaftState) -> str:
    if after.role != Role.CANDIDATE or before.led_term != after.term:
        return ""
    return f"at line {after.at_us}, {after.node} is a candidate again in term {after.term}, which it has won"


def _describe_moved_entries(before: RaftState, after: RaftState) -> str:
    """Find a snapshot after which the same entries have other indexes."""
    old, new = before.log, after.log
    shift = new.last_index - old.last_index
    # A snapshot from the leader comes with a new commit index, and can end anywhere.
    if (
        new.first_index <= old.first_index
        or abs(shift) != 1
        or "log" not in before.known
        or after.commit != before.commit
    ):
        return ""
    if not _has_only_moved(old, new, after.commit):
        return ""
    move = f"its last entry from index {old.last_index} to {new.last_index}"
    return f"at line {after.at_us}, {after.node}'s snapshot moves {move}"


def _has_only_moved(old: StateLog, new: StateLog, commit: int) -> bool:
    # The first entry may be a placeholder for the snapshot.
    kept = new.entries[1:] if new.entries and new.is_stub(new.first_index) else new.entries
    if not kept:
        return commit == old.last_index  # the snapshot holds the whole log, and yet ends elsewhere
    # Bare terms look alike at any index.
    return isinstance(kept[0], dict) and kept == old.entries[-len(kept) :]
