"""Raft's rules for votes and commits, checked against all nodes at the step in which one node applies them.

These monitors find a bug long before a safety property fails. They need every node's state at the same instant, so
they run only in a simulation, or on the log of a whole cluster. A node whose state is unknown gets the benefit of the
doubt.
"""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from cluster.check.invariants.monitor import Handler, Monitor, forget_oldest
from cluster.check.states.log import ENTRIES_MAX
from cluster.check.states.step import RaftState, Step
from cluster.check.violation import Observation, Violation
from cluster.core.types import NodeId, Role
from cluster.text.event_phrases import format_election
from cluster.text.phrases import format_count


def _list_voters(step: Step) -> list[RaftState]:
    """Return the voters that the node reports, or else all nodes that are not learners."""
    if step.after.voters:
        return [step.cluster[node] for node in step.after.voters]
    return [each for each in step.cluster.values() if each.role != Role.LEARNER]


def _cite_voters(state: RaftState) -> list[Observation]:
    omission = "" if state.node in state.voters else ", so it does not count itself"
    return [state.observe(f"reports the voters {', '.join(state.voters)}{omission}")] if state.voters else []


def _leaves_majority(missing_count: int, voters: Sequence[RaftState]) -> bool:
    return not missing_count or 2 * missing_count < len(voters)


class ElectionQuorum(Monitor):
    """A leader has the votes of a majority in its term (Raft §5.2)."""

    name = "election quorum"

    def handlers(self) -> Mapping[type, Handler]:
        return {Step: self._on_step}

    def _on_step(self, step: Step) -> Violation | None:
        leader = step.after
        if leader.led_term in (None, step.before.led_term):
            return None
        self.checked += 1
        voters = _list_voters(step)
        withheld = [each for each in voters if each is not leader and _has_withheld_vote(each, leader)]
        if _leaves_majority(len(withheld), voters):
            return None
        votes = f"{len(voters) - len(withheld)} of {format_count(len(voters), 'vote')}"
        return self._violated(
            leader.at_us,
            f"{leader.node} {format_election(leader.term)} with at most {votes}",
            leader.observe(f"is leader in term {leader.term}"),
            *_cite_voters(leader),
            *(Observation(each.node, each.vote_us, _describe_vote(each)) for each in withheld),
        )


def _has_withheld_vote(voter: RaftState, leader: RaftState) -> bool:
    # A voter that is in a later term may have voted for the leader first.
    if "term" not in voter.known or voter.term > leader.term:
        return False
    if voter.term < leader.term or voter.doubtful_vote not in (None, leader.node):
        return True
    return "voted_for" in voter.known and voter.vote != leader.node


def _describe_vote(voter: RaftState) -> str:
    if "voted_for" not in voter.known:
        return f"is in term {voter.term}" + (
            f", and last voted for {voter.doubtful_vote}" if voter.doubtful_vote else ""
        )
    return f"votes for {voter.vote} in term {voter.term}" if voter.vote else f"term {voter.term}, no vote"


class _Vote(NamedTuple):
    """`own_end` is the term and the index of the last entry that the voter had."""

    voter: RaftState
    candidate: NodeId
    own_end: tuple[int, int]

    def is_for(self, leader: RaftState) -> bool:
        return self.candidate == leader.node and self.voter.term == leader.term


def _describe_end(term: int, index: int) -> str:
    return f"log ends at entry {index} of term {term}" if index else "log is empty"


class ElectionRestriction(Monitor):
    """A node votes only for a candidate whose log is at least as up to date as its own (Raft §5.4.1).

    Two kinds of vote cannot be judged at once. A node that votes for the same candidate in two terms reports only a new
    term, as does one that has yet to clear its vote. And a vote can be reported before the candidacy. These votes are
    judged when the candidate wins, if it has needed them.
    """

    name = "election restriction"

    def __init__(self) -> None:
        super().__init__()
        self._committed_terms: dict[int, int] = {}  # by index; a snapshot ends at a committed entry
        self._unjudged: dict[NodeId, _Vote] = {}  # by voter

    def handlers(self) -> Mapping[type, Handler]:
        return {Step: self._on_step}

    def _on_step(self, step: Step) -> Violation | None:
        self._record_commits(step)
        if step.before_restart:  # it may have lost unsynced entries, and can then vote with a shorter log
            self._unjudged.pop(step.after.node, None)
        if step.after.led_term not in (None, step.before.led_term):
            return self._check_winner(step)
        voter = step.after
        vote = voter.vote or voter.doubtful_vote
        if vote is None or vote not in step.cluster or vote == voter.node or step.before_restart:
            return None
        # In a later step, the log may have grown since the vote.
        if voter.vote_us != voter.at_us or (voter.term, vote) == (step.before.term, step.before.vote):
            return None
        own_end = self._find_end(voter)
        if own_end is None or own_end[0] >= voter.term:  # another node has won meanwhile
            return None
        candidate_end = self._find_offered_end(step.cluster[vote], voter.term)
        if voter.vote is None or candidate_end is None:
            self._unjudged[voter.node] = _Vote(voter, vote, own_end)
            return None
        self.checked += 1
        if candidate_end >= own_end:
            return None
        return self._report(_Vote(voter, vote, own_end), candidate_end)

    def _check_winner(self, step: Step) -> Violation | None:
        leader = step.after
        candidate_end = self._find_offered_end(step.before, leader.term)
        if candidate_end is None:
            return None
        voters = _list_voters(step)
        withheld_count = 0
        wrong_votes = []
        for each in voters:
            vote = self._unjudged.get(each.node)
            if each is not leader and _has_withheld_vote(each, leader):
                withheld_count += 1
            elif vote and vote.is_for(leader) and vote.own_end > candidate_end:
                wrong_votes.append(vote)
        if not _leaves_majority(withheld_count, voters):
            return None  # it has too few votes of any kind, which `ElectionQuorum` reports
        if _leaves_majority(withheld_count + len(wrong_votes), voters):
            return None
        self.checked += 1
        return self._report(wrong_votes[0], candidate_end, leader.observe(format_election(leader.term)))

    def _find_offered_end(self, candidate: RaftState, term: int) -> tuple[int, int] | None:
        # Only a node that is still a candidate in this term is certain to have the log that its request described.
        if candidate.role != Role.CANDIDATE or candidate.term != term:
            return None
        return self._find_end(candidate)

    def _report(self, vote: _Vote, candidate_end: tuple[int, int], *later_facts: Observation) -> Violation:
        voter = vote.voter
        action = f"votes for {vote.candidate} in term {voter.term}"
        return self._violated(
            voter.at_us,
            f"{voter.node} {action}, although its own log is more up to date",
            voter.observe(f"votes for {vote.candidate}; its {_describe_end(*vote.own_end)}"),
            Observation(vote.candidate, voter.at_us, _describe_end(*candidate_end)),
            *later_facts,
        )

    def _record_commits(self, step: Step) -> None:
        for index in step.committed:
            self._committed_terms[index] = step.log.term(index)
        forget_oldest(self._committed_terms, ENTRIES_MAX)

    def _find_end(self, state: RaftState) -> tuple[int, int] | None:
        """Return the term and index of the last entry, or None if they are unknown."""
        log = state.log
        if "log" not in state.known:
            return None
        if not log.last_index:
            return 0, 0
        term = log.terms[-1] if log.terms else self._committed_terms.get(log.last_index)
        return None if term is None else (term, log.last_index)


class _FirstCommits(Monitor):
    """Checks each step that commits a higher index than any node has before."""

    def __init__(self) -> None:
        super().__init__()
        self._highest_index = 0

    def handlers(self) -> Mapping[type, Handler]:
        return {Step: self._on_step}

    def _on_step(self, step: Step) -> Violation | None:
        index = min(step.after.commit, step.log.last_index)
        if index <= self._highest_index:
            return None
        self._highest_index = index
        return self._check_commit(step, index) if step.log.holds(index) else None

    def _check_commit(self, step: Step, index: int) -> Violation | None:
        raise NotImplementedError


class CommitQuorum(_FirstCommits):
    """When an entry is first committed, a majority of the nodes hold it (Raft §5.3)."""

    name = "commit quorum"

    def __init__(self) -> None:
        super().__init__()
        self._last_deletions: dict[NodeId, Step] = {}

    def _on_step(self, step: Step) -> Violation | None:
        if step.deleted:
            self._last_deletions[step.after.node] = step
        return super()._on_step(step)

    def _check_commit(self, step: Step, index: int) -> Violation | None:
        self.checked += 1
        state = step.after
        voters = _list_voters(step)
        lacking = _list_lacking(step, index)
        if _leaves_majority(len(lacking), voters):
            return None
        entry = f"entry {index} of term {step.log.term(index)}"
        copies = f"{len(voters) - len(lacking)} of {format_count(len(voters), 'node')}"
        facts = [state.observe(f"commits {entry}"), *_cite_lacking(step, index)]
        # A leader of the same term never causes a deletion. The leader counted a real copy, and its owner is at fault.
        deletions = [
            deletion.after.observe(f"deletes entries {deletion.deleted[0]}–{deletion.deleted[-1]}")
            for deletion in filter(None, (self._last_deletions.get(each.node) for each in lacking))
            if index in deletion.deleted and deletion.before.log.term(index) == deletion.after.term
        ]
        if _leaves_majority(len(lacking) - len(deletions), voters):
            last = max(deletions, key=lambda each: each.at_us)
            evidence = f"{last.node} deletes {entry}, which {state.node} then commits on only {copies}"
            return self._violated(last.at_us, evidence, last, *facts)
        return self._violated(state.at_us, f"{state.node} commits {entry}, which is on only {copies}", *facts)


class CommitTerm(_FirstCommits):
    """A leader does not commit an entry of an earlier term by counting its copies (Raft §5.4.2).

    The entry is safe if every voter has it, or if a majority has a later entry of the leader's own term.

    Attributes:
        note: Describes the first commit that only the former made safe. The program may not have checked for that.
    """

    name = "current-term commit"

    def __init__(self) -> None:
        super().__init__()
        self.note = ""

    def _check_commit(self, step: Step, index: int) -> Violation | None:
        leader = step.after
        if leader.role != Role.LEADER or leader.commit == step.before.commit:
            return None
        self.checked += 1
        term = step.log.term(index)
        if not 0 < term < leader.term:  # entries of term 0 are part of the initial state
            return None
        newest = step.log.runs[-1]
        lacking_newest = _list_lacking(step, newest.first_index)
        if newest.term == leader.term and _leaves_majority(len(lacking_newest), _list_voters(step)):
            return None
        commit = f"commits entry {index} of term {term} as leader of term {leader.term}"
        if not _list_lacking(step, index):
            self.note = self.note or f"{leader.node} {commit}, which is safe only if every node has it (Raft §5.4.2)"
            return None
        return self._violated(
            leader.at_us,
            f"{leader.node} {commit}, before a majority has an entry of term {leader.term} (Raft §5.4.2)",
            leader.observe(commit),
            *_cite_lacking(step, index),
        )


def _list_lacking(step: Step, index: int) -> list[RaftState]:
    """Return the voters that are known to lack the node's entry at `index`."""
    term = step.log.term(index)
    return [
        each
        for each in _list_voters(step)
        if "log" in each.known
        if index > each.log.last_index or (each.log.holds(index) and each.log.term(index) != term)
    ]


def _cite_lacking(step: Step, index: int) -> list[Observation]:
    facts = _cite_voters(step.after)
    for each in _list_lacking(step, index):
        log = each.log
        text = f"entry {index} is of term {log.term(index)}" if log.holds(index) else f"log ends at {log.last_index}"
        facts.append(Observation(each.node, step.after.at_us, text))
    return facts
