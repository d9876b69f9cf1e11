"""Raft's rules for votes and commits, checked against all nodes at the step in which one node applies them.

These monitors find a bug long before a safety property fails. They need every node's state at the same instant, so
they run only in a simulation. A node whose state may be out of date gets the benefit of the doubt.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from cluster.check.invariants.monitor import Handler, Monitor
from cluster.check.states.log import StateLog
from cluster.check.states.raft_node import RaftNode
from cluster.check.violation import Observation, Violation
from cluster.core.types import Micros, NodeId, Role
from cluster.text.phrases import format_count


class ClusterStep(NamedTuple):
    """A step of `node`, and the state of all nodes after it."""

    at_us: Micros
    node: RaftNode
    nodes: Mapping[NodeId, RaftNode]

    def list_voters(self) -> list[RaftNode]:
        """Return the voters that the node reports, or else all nodes that are not learners."""
        if voters := self.node.state.fields.get("voters"):
            return [self.nodes[name] for name in voters]
        return [each for each in self.nodes.values() if each.state.fields.get("role") != Role.LEARNER]

    def cite_voters(self) -> list[Observation]:
        voters = self.node.state.fields.get("voters")
        return [Observation(self.node.name, self.at_us, f"reports the voters {', '.join(voters)}")] if voters else []


class Elected(ClusterStep):
    """The node has become the leader."""


class Voted(ClusterStep):
    """The node has voted for another node."""


class Committed(ClusterStep):
    """The node has advanced its commit index."""


class ElectionQuorum(Monitor):
    """A leader has the votes of a majority in its term (Raft §5.2)."""

    name = "election quorum"

    def handlers(self) -> Mapping[type, Handler]:
        return {Elected: self._on_elected}

    def _on_elected(self, step: Elected) -> Violation | None:
        self.checked += 1
        leader = step.node
        voters = step.list_voters()
        withheld = [each for each in voters if each is not leader and _has_withheld_vote(each, leader)]
        if not withheld or 2 * len(withheld) < len(voters):
            return None
        votes = f"{len(voters) - len(withheld)} of {format_count(len(voters), 'vote')}"
        return self._violated(
            step.at_us,
            f"{leader.name} becomes leader of term {leader.term} with at most {votes}",
            Observation(leader.name, step.at_us, f"is leader in term {leader.term}"),
            *step.cite_voters(),
            *(Observation(each.name, each.vote_us, _describe_vote(each)) for each in withheld),
        )


def _has_withheld_vote(voter: RaftNode, leader: RaftNode) -> bool:
    # A voter that is in a later term may have voted for the leader first.
    if not voter.is_current or not voter.knows("term") or voter.term > leader.term:
        return False
    return voter.term < leader.term or (voter.knows("voted_for") and voter.vote != leader.name)


def _describe_vote(voter: RaftNode) -> str:
    if not voter.knows("voted_for"):
        return f"is in term {voter.term}"
    return f"votes for {voter.vote} in term {voter.term}" if voter.vote else f"term {voter.term}, no vote"


class ElectionRestriction(Monitor):
    """A node votes only for a candidate whose log is at least as up to date as its own (Raft §5.4.1)."""

    name = "election restriction"

    def handlers(self) -> Mapping[type, Handler]:
        return {Voted: self._on_voted}

    def _on_voted(self, step: Voted) -> Violation | None:
        voter = step.node
        candidate = step.nodes[voter.vote or voter.name]
        # Only a node that is still a candidate in this term is certain to have the log that its request described.
        if not candidate.is_current or not candidate.has_role(Role.CANDIDATE) or candidate.term != voter.term:
            return None
        own_end = _find_end(voter.state.log)
        candidate_end = _find_end(candidate.state.log)
        if own_end is None or candidate_end is None or own_end[0] >= voter.term:  # another node has won meanwhile
            return None
        self.checked += 1
        if candidate_end >= own_end:
            return None
        return self._violated(
            step.at_us,
            f"{voter.name} votes for {candidate.name} in term {voter.term}, although its own log is more up to date",
            Observation(voter.name, step.at_us, f"log ends at entry {own_end[1]} of term {own_end[0]}"),
            Observation(candidate.name, step.at_us, f"log ends at entry {candidate_end[1]} of term {candidate_end[0]}"),
        )


def _find_end(log: StateLog | None) -> tuple[int, int] | None:
    """Return the term and index of the last entry, or None if they are unknown."""
    if log is None or (not log.terms and log.last_index):
        return None
    return (log.terms[-1] if log.terms else 0), log.last_index


class CommitQuorum(Monitor):
    """When an entry is first committed, a majority of the nodes hold it (Raft §5.3)."""

    name = "commit quorum"

    def __init__(self) -> None:
        super().__init__()
        self._highest_index = 0

    def handlers(self) -> Mapping[type, Handler]:
        return {Committed: self._on_committed}

    def _on_committed(self, step: Committed) -> Violation | None:
        node = step.node
        log = node.state.log
        assert log is not None, "the check needs this field"
        index = min(node.commit, log.last_index)
        if index <= self._highest_index or not log.holds(index):
            return None
        self._highest_index = index
        self.checked += 1
        term = log.term(index)
        voters = step.list_voters()
        lacking = [each for each in voters if each.is_current and _lacks_entry(each.state.log, index, term)]
        if not lacking or 2 * len(lacking) < len(voters):
            return None
        entry = f"entry {index} of term {term}"
        copies = f"{len(voters) - len(lacking)} of {format_count(len(voters), 'node')}"
        commit = Observation(node.name, step.at_us, f"commits {entry}")
        logs = step.cite_voters()
        logs += [Observation(each.name, step.at_us, _describe_log(each.state.log, index)) for each in lacking]
        # A leader of the same term never causes a deletion. The leader counted a real copy, and its owner is at fault.
        deletions = [
            Observation(each.name, deletion.at_us, f"deletes entries {deletion.indexes[0]}–{deletion.indexes[-1]}")
            for each in lacking
            if (deletion := each.deletion) and index in deletion.indexes and deletion.log.term(index) == deletion.term
        ]
        if 2 * (len(lacking) - len(deletions)) < len(voters):
            last = max(deletions, key=lambda each: each.at_us)
            evidence = f"{last.node} deletes {entry}, which {node.name} then commits on only {copies}"
            return self._violated(last.at_us, evidence, last, commit, *logs)
        return self._violated(step.at_us, f"{node.name} commits {entry}, which is on only {copies}", commit, *logs)


def _lacks_entry(log: StateLog | None, index: int, term: int) -> bool:
    return log is not None and (index > log.last_index or (log.holds(index) and log.term(index) != term))


def _describe_log(log: StateLog | None, index: int) -> str:
    assert log is not None, "only a known log can lack an entry"
    return f"entry {index} is of term {log.term(index)}" if log.holds(index) else f"log ends at {log.last_index}"
