"""`RaftChecks`: translates the documented fields into the events of built-in nodes, and feeds them to the monitors.

Invariants:
- A monitor sees a node only while all the fields that it needs are known.
- Outside `quorums`, no check depends on the order of two nodes' reports, so a report may arrive late.
- Only the first violation of safety is reported, because the later ones follow from it.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Any, Final

from msgspec.structs import replace

from cluster.check.invariants.commit_durability import CommitDurability
from cluster.check.invariants.election_safety import ElectionSafety
from cluster.check.invariants.leader_append_only import LeaderAppendOnly
from cluster.check.invariants.leader_completeness import LeaderCompleteness
from cluster.check.invariants.log_matching import LogMatching
from cluster.check.invariants.log_order import LogOrder
from cluster.check.invariants.monitor import Monitor, forget_oldest
from cluster.check.invariants.monotonic_commit import MonotonicCommit
from cluster.check.invariants.monotonic_term import MonotonicTerm
from cluster.check.invariants.state_machine_safety import DIGESTS_KEPT_MAX, StateMachineSafety
from cluster.check.invariants.vote_once import VoteOnce
from cluster.check.states.fields import ProgramState
from cluster.check.states.log import format_value
from cluster.check.states.quorums import CommitQuorum, Committed, Elected, ElectionQuorum, ElectionRestriction, Voted
from cluster.check.states.raft_node import Deletion, RaftNode
from cluster.check.violation import Observation, Violation
from cluster.core.types import Micros, NodeId, Role
from cluster.telemetry import events
from cluster.telemetry.reported_state import BLANK_NODE_STATE, SHOWN_ENTRY_CHARS_MAX


class _CommitDurability(CommitDurability):
    applied_words = ("committed", "committing")  # these nodes do not report what they apply


class _LogOrder(LogOrder):
    def _describe_indexes(self, event: events.NodeState) -> str:
        return f"commit {event.commit}, last {event.last_index} (the first entry has index 1)"


# The fields that each monitor needs. If one step violates several checks, the first of them is reported.
FIELDS_BY_MONITOR: Final[Mapping[type[Monitor], tuple[str, ...]]] = {
    ElectionSafety: ("role", "term"),
    MonotonicTerm: ("term",),
    VoteOnce: ("term", "voted_for"),
    LeaderAppendOnly: ("role", "term", "log"),
    _CommitDurability: ("term", "commit", "log"),
    LogMatching: ("log",),
    StateMachineSafety: ("commit", "log"),
    LeaderCompleteness: ("role", "term", "commit", "log"),
    ElectionQuorum: ("role", "term", "voted_for"),
    ElectionRestriction: ("role", "term", "voted_for", "log"),
    CommitQuorum: ("commit", "log"),
    MonotonicCommit: ("commit",),
    _LogOrder: ("commit", "log"),
}
_PROMPT_FIELD_BY_MONITOR: Final[Mapping[type[Monitor], str]] = {
    ElectionQuorum: "voted_for",
    ElectionRestriction: "log",
    CommitQuorum: "log",
}
# A program can break these rules without harm, so they must not hide a later violation.
_MINOR_MONITORS: Final = (MonotonicCommit, _LogOrder)


def is_vote(message_type: str) -> bool:
    """Return whether a message of this type can carry a vote."""
    name = message_type.lower()
    return "vote" in name and "pre" not in name


class RaftChecks:
    """Checks the states of one run's nodes.

    Attributes:
        prompt_fields: The fields that the nodes are known to report in the step that changes them. The monitors of
            `quorums` run only for those. The caller maintains it.
        invalid_fields: The fields that have had an invalid value. The caller maintains it too.
    """

    def __init__(self, nodes: Sequence[NodeId]) -> None:
        self.nodes = {name: RaftNode(name) for name in nodes}
        self.prompt_fields: set[str] = set()
        self.invalid_fields: set[str] = set()
        self._monitors = {kind: kind() for kind in FIELDS_BY_MONITOR}
        self._handlers = {kind: monitor.handlers() for kind, monitor in self._monitors.items()}
        self._committed: dict[int, Any] = {}  # the first entry that was committed at each index
        self._has_failed = False

    def count_checked(self) -> dict[str, int]:
        """Return how many cases each check has examined, without the checks that could not do their job."""
        return {each.name: each.checked for kind, each in self._monitors.items() if each.violations or self._runs(kind)}

    def _runs(self, kind: type[Monitor]) -> bool:
        if not self.invalid_fields.isdisjoint(FIELDS_BY_MONITOR[kind]) or not self._is_prompt(kind):
            return False
        if kind is _CommitDurability:  # it counts only deletions
            return any(node.digested_index and node.knows("term") for node in self.nodes.values())
        return self._monitors[kind].checked > 0

    def _is_prompt(self, kind: type[Monitor]) -> bool:
        return kind not in _PROMPT_FIELD_BY_MONITOR or _PROMPT_FIELD_BY_MONITOR[kind] in self.prompt_fields

    def start_process(self, name: NodeId, epoch: int) -> None:
        self.nodes[name] = RaftNode(name, epoch, is_recovering=self.nodes[name].epoch > 0)

    def forget_disks(self, wipe: events.FaultBegan) -> None:
        for handlers in self._handlers.values():
            if events.FaultBegan in handlers:
                handlers[events.FaultBegan](wipe)

    def record_message(self, sender: NodeId, receiver: NodeId, message_type: str) -> None:
        """Record a message between two nodes. Once a node has sent its vote, it must remember that vote."""
        node = self.nodes[sender]
        node.has_sent = True
        if receiver != node.vote or node.sent_vote_term == node.term or node.is_recovering:
            return
        if is_vote(message_type) and node.knows(*FIELDS_BY_MONITOR[VoteOnce]):
            node.sent_vote_term = node.term
            self._handlers[VoteOnce][events.NodeState](_build_state(node, node.vote_us))

    def check(self, name: NodeId, state: ProgramState, reported: Collection[str], at_us: Micros) -> list[Violation]:
        """Check a node's settled state, whose updates had the fields in `reported`. Return the new violations."""
        node = self.nodes[name]
        before = node.state
        was_leader = node.has_role(Role.LEADER)
        node.update(state, reported, at_us)
        node.is_current = node.has_sent or not node.is_recovering
        if self._has_failed or not node.is_current:
            return []
        changes = list(self._list_events(node, before, was_leader, at_us))
        violations = []
        for kind, monitor in self._monitors.items():
            if monitor.violations or not self._is_prompt(kind) or not (violation := self._feed(kind, node, changes)):
                continue
            violations.append(self._show_entries(violation, node, changes) if kind is StateMachineSafety else violation)
            if kind not in _MINOR_MONITORS:
                self._has_failed = True
                break
        return violations

    def _feed(self, kind: type[Monitor], node: RaftNode, changes: Sequence[object]) -> Violation | None:
        handlers = self._handlers[kind]
        if not node.knows(*FIELDS_BY_MONITOR[kind]):
            # The monitor must still learn of a restart, or it would compare the states of two processes.
            changes = [each for each in changes if type(each) is events.NodeReady and kind is not MonotonicTerm]
        for event in changes:
            if type(event) is events.NodeState:
                if kind.reads_only_leaders and event.role != Role.LEADER:
                    continue
                if kind in (VoteOnce, MonotonicTerm):  # a restart is checked later than the step that lost the vote
                    event = replace(event, at_us=node.vote_us)
            if type(event) in handlers and (violation := handlers[type(event)](event)):
                return violation
        return None

    def _list_events(self, node: RaftNode, before: ProgramState, was_leader: bool, at_us: Micros) -> Iterator[object]:
        name = node.name
        log = node.state.log
        is_leader = node.has_role(Role.LEADER)
        has_new_term = node.term != before.fields.get("term")
        if node.is_recovering:
            node.is_recovering = False
            yield events.NodeReady(name, node.vote_us, node.epoch, 0, node.term, 0)
        elif before.log is not None and log is not None and (deleted := before.log.find_deleted(log)):
            node.deletion = Deletion(at_us, deleted, before.log, node.term)
            yield events.LogTruncated(name, at_us, deleted[0], deleted[-1], node.term)
        state = _build_state(node, at_us)
        if is_leader != was_leader or has_new_term:
            yield events.RoleReported(name, at_us, state.role, node.term, None, "")
        yield state
        yield from self._list_commits(node, at_us)
        if is_leader and node.commit != before.fields.get("commit"):
            yield events.LeaderCommit(name, at_us, node.commit, node.term)
        if is_leader and not was_leader:
            yield Elected(at_us, node, self.nodes)
        if node.vote not in (None, name) and node.vote_us == at_us:
            yield Voted(at_us, node, self.nodes)
        yield Committed(at_us, node, self.nodes)

    def _list_commits(self, node: RaftNode, at_us: Micros) -> Iterator[events.DigestReported]:
        if (log := node.state.log) is None:
            return
        for index in range(max(node.digested_index + 1, log.first_index), min(node.commit, log.last_index) + 1):
            node.digested_index = index
            self._committed.setdefault(index, log.entry(index))
            yield events.DigestReported(node.name, at_us, index, log.term(index), log.digest(index))
        forget_oldest(self._committed, DIGESTS_KEPT_MAX)

    def _show_entries(self, violation: Violation, node: RaftNode, changes: Sequence[object]) -> Violation:
        """Replace the digests in a violation of state-machine safety with the entries themselves."""
        log = node.state.log
        assert log is not None, "the check needs this field"
        indexes = (each.index for each in changes if isinstance(each, events.DigestReported))
        index = next((each for each in indexes if self._committed.get(each) != log.entry(each)), None)
        if index is None:
            return violation
        first, second = (
            Observation(each.node, each.at_us, f"commits entry {index}{_format_entry(entry)}")
            for each, entry in zip(violation.observations, (self._committed.get(index), log.entry(index)), strict=True)
        )
        evidence = f"{node.name} commits a different entry at index {index} than {first.node} did"
        return replace(violation, evidence=evidence, observations=(first, second))


def _format_entry(entry: Any) -> str:
    return f" of term {entry}" if isinstance(entry, int) else f": {format_value(entry, SHOWN_ENTRY_CHARS_MAX)}"


def _build_state(node: RaftNode, at_us: Micros) -> events.NodeState:
    log = node.state.log
    is_leader = node.has_role(Role.LEADER)
    return replace(
        BLANK_NODE_STATE,
        node=node.name,
        at_us=at_us,
        epoch=node.epoch,
        role=(Role.LEADER if is_leader else Role.FOLLOWER).value,
        term=node.term,
        vote=node.vote,
        commit=node.commit,
        last_index=log.last_index if log else 0,
        log=log.runs if log else (),
        # `VoteOnce` takes an idle disk as proof that the vote is durable.
        disk_busy_us=0 if is_leader or node.sent_vote_term == node.term else 1,
    )
