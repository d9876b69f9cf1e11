"""`RaftChecks`: feeds each step to the monitors, also as the events of built-in nodes, and reports what was checked.

Invariants:
- A monitor sees a node only while all the fields that it needs are known.
- Outside `quorums`, no check depends on the order of two nodes' reports, so a report may arrive late.
- Only the first violation of safety is reported, because the later ones follow from it.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Final, NamedTuple, cast

from msgspec.structs import replace

from cluster.check.invariants.commit_durability import CommitDurability
from cluster.check.invariants.election_safety import ElectionSafety
from cluster.check.invariants.leader_append_only import LeaderAppendOnly
from cluster.check.invariants.leader_completeness import ExactLeaderCompleteness
from cluster.check.invariants.log_order import LogOrder
from cluster.check.invariants.monitor import Monitor
from cluster.check.invariants.monotonic_commit import MonotonicCommit
from cluster.check.invariants.monotonic_term import MonotonicTerm
from cluster.check.invariants.vote_once import VoteOnce
from cluster.check.states.entries import CommittedEntries, EntryMatching
from cluster.check.states.quorums import CommitQuorum, CommitTerm, ElectionQuorum, ElectionRestriction
from cluster.check.states.step import RaftState, Step
from cluster.check.violation import Observation, Violation
from cluster.core.types import Micros, NodeId, Role
from cluster.telemetry import events
from cluster.telemetry.event_types.reported_state import BLANK_NODE_STATE


class _CommitDurability(CommitDurability):
    applied_words = ("committed", "committing")  # these nodes do not report what they apply

    def _on_digest_reported(self, event: events.DigestReported) -> None:
        self.checked += 1  # an entry that is never deleted is a case too
        super()._on_digest_reported(event)


class _LeaderCompleteness(ExactLeaderCompleteness):
    def _on_node_state(self, event: events.NodeState) -> Violation | None:
        violation = super()._on_node_state(event)
        if self._find_highest_commit_before(event.term) is None:
            self.checked -= 1  # a leader without an earlier commit is not a case
        return violation


class _VoteOnce(VoteOnce):
    """Dates a double vote at the step that cleared the first vote, if there was one, because the bug is there."""

    def __init__(self) -> None:
        super().__init__()
        self._cleared_us: dict[NodeId, Micros] = {}
        self._last_votes: dict[NodeId, tuple[int, int]] = {}  # the epoch and the term in which each node last had one

    def _on_node_state(self, event: events.NodeState) -> Violation | None:
        violation = super()._on_node_state(event)
        if event.vote is not None:
            self._last_votes[event.node] = (event.epoch, event.term)
        if event.vote is None and event.term in self._votes.get(event.node, ()):
            self._cleared_us.setdefault(event.node, event.at_us)
            if violation and self._last_votes.get(event.node) == (event.epoch, event.term):  # not lost in a restart
                return replace(violation, observations=(violation.observations[0], _cite_clearing(event, event.at_us)))
            return violation
        cleared_us = self._cleared_us.pop(event.node, None)
        if violation is None or cleared_us is None:
            return violation
        first, second = violation.observations
        return replace(violation, at_us=cleared_us, observations=(first, _cite_clearing(event, cleared_us), second))


def _cite_clearing(state: events.NodeState, at_us: Micros) -> Observation:
    return Observation(state.node, at_us, f"clears its vote, still in term {state.term}")


class _LogOrder(LogOrder):
    def _describe_indexes(self, event: events.NodeState) -> str:
        return f"commit {event.commit}, last {event.last_index} (the first entry has index 1)"


class Needs(NamedTuple):
    """What a monitor needs: its fields, a case (`lack` says that there was none), and perhaps a prompt field."""

    fields: tuple[str, ...]
    lack: str = "no node had all its fields"
    prompt_field: str = ""


# If one step violates several checks, the first of them is reported.
NEEDS_BY_MONITOR: Final[Mapping[type[Monitor], Needs]] = {
    ElectionSafety: Needs(("role", "term"), 'no node had the role "leader"'),
    MonotonicTerm: Needs(("term",)),
    _VoteOnce: Needs(("term", "voted_for"), "no node voted"),
    LeaderAppendOnly: Needs(("role", "term", "log"), 'no node had the role "leader"'),
    _CommitDurability: Needs(("term", "commit", "log"), "no commit was seen"),
    EntryMatching: Needs(("log",), "no entry was in two logs"),
    CommittedEntries: Needs(("commit", "log"), "no entry was committed in two logs"),
    ElectionRestriction: Needs(("role", "term", "voted_for", "log"), "no vote had two logs to compare", "log"),
    _LeaderCompleteness: Needs(("role", "term", "commit", "log"), "no election followed a commit"),
    ElectionQuorum: Needs(("role", "term", "voted_for"), 'no node had the role "leader"', "voted_for"),
    CommitQuorum: Needs(("commit", "log"), "no commit was seen", "log"),
    CommitTerm: Needs(("role", "term", "commit", "log"), "no leader's commit was seen", "log"),
    MonotonicCommit: Needs(("commit",)),
    _LogOrder: Needs(("commit", "log")),
}
NO_CASE_GAPS: Final = frozenset(needs.lack for needs in NEEDS_BY_MONITOR.values())  # these checks had their fields
LOG_CHECKS: Final = frozenset(kind.name for kind, needs in NEEDS_BY_MONITOR.items() if "log" in needs.fields)
_RAFT_FIELDS: Final = frozenset(name for needs in NEEDS_BY_MONITOR.values() for name in needs.fields)
# A program can break these rules without immediate harm, so they must not hide a later violation.
_MINOR_MONITORS: Final = (CommitTerm, MonotonicCommit, _LogOrder)


class RaftChecks:
    """Checks the steps of one run."""

    def __init__(self) -> None:
        self._monitors = {kind: kind() for kind in NEEDS_BY_MONITOR}
        self._handlers = {kind: monitor.handlers() for kind, monitor in self._monitors.items()}
        self._held: dict[type[Monitor], Violation] = {}  # until a later step shows that their field is prompt
        self._seen_fields: set[str] = set()
        self._lost_vote = ""
        self._has_failed = False

    @property
    def note(self) -> str:
        return cast("CommitTerm", self._monitors[CommitTerm]).note

    def summarize(
        self, flaws: Mapping[str, str], explain_lag: Callable[[str], str]
    ) -> tuple[dict[str, int], dict[str, str]]:
        """Return the number of cases of each check that ran, and what each other check lacked.

        Args:
            flaws: Why some fields cannot be trusted.
            explain_lag: Returns why a field is not prompt, or "".
        """
        counts: dict[str, int] = {}
        gaps: dict[str, str] = {}
        if _RAFT_FIELDS.isdisjoint({*self._seen_fields, *flaws}):
            return counts, gaps
        for kind, monitor in self._monitors.items():
            is_violated = monitor.violations and kind not in self._held
            if is_violated or not (gap := self._explain_gap(kind, flaws, explain_lag)):
                counts[monitor.name] = monitor.checked
            else:
                gaps[monitor.name] = gap
        return counts, gaps

    def _explain_gap(self, kind: type[Monitor], flaws: Mapping[str, str], explain_lag: Callable[[str], str]) -> str:
        needs = NEEDS_BY_MONITOR[kind]
        if flaw := next(filter(None, map(flaws.get, needs.fields)), ""):
            return flaw
        if missing := [name for name in needs.fields if name not in self._seen_fields]:
            return f"no {missing[-1]} field"
        if needs.prompt_field and (lag := explain_lag(needs.prompt_field)):
            return lag
        if not self._monitors[kind].checked or kind in self._held:
            return "no case before the violation" if self._has_failed else needs.lack
        return self._lost_vote if kind is _VoteOnce else ""

    def forget_disks(self, wipe: events.FaultBegan) -> None:
        for handlers in self._handlers.values():
            if events.FaultBegan in handlers:
                handlers[events.FaultBegan](wipe)

    def check(self, step: Step) -> list[Violation]:
        """Return the step's violations of the checks that had none before."""
        self._seen_fields |= step.after.known
        if self._has_failed:
            return []
        if _loses_unsent_vote(step):
            self._lost_vote = f"{step.after.node} lost a vote in a restart, but no message is known to have sent it"
        changes = [*_list_events(step), step]
        violations = []
        for kind, monitor in self._monitors.items():
            if step.deleted and isinstance(monitor, CommitDurability | LeaderAppendOnly):
                monitor.truncation_verb = "overwrites" if step.added else "deletes"
            if not monitor.violations and (violation := self._feed(kind, step, changes)):
                self._held[kind] = violation
            if kind in self._held and NEEDS_BY_MONITOR[kind].prompt_field in ("", *step.prompt_fields):
                violations.append(self._held.pop(kind))
                if kind not in _MINOR_MONITORS:
                    self._has_failed = True
                    break
        return violations

    def _feed(self, kind: type[Monitor], step: Step, changes: Sequence[object]) -> Violation | None:
        handlers = self._handlers[kind]
        needs = NEEDS_BY_MONITOR[kind]
        known = step.after.known
        if step.after.doubtful_vote and kind is ElectionRestriction:  # it has its own rule for such votes
            known |= {"voted_for"}
        if not known.issuperset(needs.fields):
            # The monitor must still learn of a restart, or it would compare the states of two processes.
            changes = [each for each in changes if type(each) is events.NodeReady and kind is not MonotonicTerm]
        for event in changes:
            if type(event) is events.NodeState:
                if kind.reads_only_leaders and event.role != Role.LEADER:
                    continue
                if kind in (_VoteOnce, MonotonicTerm):  # a restart is checked later than the step that lost the vote
                    event = replace(event, at_us=step.after.vote_us)
            if type(event) in handlers and (violation := handlers[type(event)](event)):
                return violation
        return None


def _loses_unsent_vote(step: Step) -> bool:
    old = step.before_restart
    if old is None or old.vote in (None, old.node) or old.is_vote_sent:
        return False
    return step.after.term <= old.term and step.after.vote != old.vote


def _list_events(step: Step) -> Iterator[object]:
    before, after = step.before, step.after
    node, at_us = after.node, after.at_us
    if step.before_restart:
        yield events.NodeReady(node, after.vote_us, after.epoch, 0, after.term, 0)
    if step.deleted:
        yield events.LogTruncated(node, at_us, step.deleted[0], step.deleted[-1], after.term)
    state = _build_event(after)
    if after.led_term != before.led_term:
        yield events.RoleReported(node, at_us, state.role, after.term, None, "")
    yield state
    for index in step.committed:
        yield events.DigestReported(node, at_us, index, step.log.term(index), 0)
    if after.role == Role.LEADER and after.commit > before.commit:
        yield events.LeaderCommit(node, at_us, after.commit, after.term)


def _build_event(state: RaftState) -> events.NodeState:
    is_leader = state.role == Role.LEADER
    return replace(
        BLANK_NODE_STATE,
        node=state.node,
        at_us=state.at_us,
        epoch=state.epoch,
        role=(Role.LEADER if is_leader else Role.FOLLOWER).value,
        term=state.term,
        vote=state.vote,
        commit=state.commit,
        last_index=state.log.last_index,
        log=state.log.runs,
        # `VoteOnce` takes an idle disk as proof that the vote is durable.
        disk_busy_us=0 if is_leader or state.is_vote_sent else 1,
    )
