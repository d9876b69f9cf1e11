"""`History`: records when the nodes of a test made progress, in bounded memory. Its times are line numbers."""

from collections import deque
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from cluster.check.invariants.monitor import forget_oldest
from cluster.check.states.log import ENTRIES_MAX
from cluster.check.states.step import RaftState, Step
from cluster.core.types import NodeId, Role

_BALLOTS_MAX: Final = 5_000  # a minute of failed elections among seven nodes with timeouts of 100 ms


class Ballot(NamedTuple):
    """A node has entered a term, or voted in it.

    Attributes:
        vote: The node itself if it became a candidate, or None if it has not voted.
        sender: The node whose message caused this, if the lines leave only one choice.
    """

    line: int
    node: NodeId
    term: int
    vote: NodeId | None
    sender: NodeId | None

    @property
    def is_candidacy(self) -> bool:
        return self.vote == self.node


class Win(NamedTuple):
    line: int
    node: NodeId
    term: int


@dataclass
class NodeHistory:
    """The last lines at which a node changed its role (or its term, or restarted), its log and its commit index."""

    role_line: int = 0
    log_line: int = 0
    commit_line: int = 0
    append_lines: dict[int, int] = field(default_factory=dict)  # by index


class History:
    """`wins` has rising terms, so an election that a delayed vote completes after a later one is left out."""

    def __init__(self) -> None:
        self.nodes: dict[NodeId, NodeHistory] = {}
        self.ballots = deque[Ballot](maxlen=_BALLOTS_MAX)
        self.wins = deque[Win](maxlen=_BALLOTS_MAX)
        self.first_line = 0
        self.first_term = 0  # if the log begins in the middle of a test, the winners up to this term are unknown
        self.first_candidacy_line = 0
        self._leader_commits = deque[tuple[int, int]](maxlen=ENTRIES_MAX)  # the last winner's, with their lines

    @property
    def won_term(self) -> int:
        return self.wins[-1].term if self.wins else 0

    def find_commit_line(self, index: int) -> int | None:
        """Return the first line at which the last winner, as the leader, knew that `index` was committed."""
        return next((line for commit, line in self._leader_commits if commit >= index), None)

    def add_step(self, step: Step) -> None:
        before, after = step.before, step.after
        line = after.at_us
        if not self.nodes:
            self.first_line = line
            self.first_term = after.term
        node = self.nodes.setdefault(after.node, NodeHistory(role_line=line))
        if step.before_restart or (before.role, before.term) != (after.role, after.term):
            node.role_line = line
        if step.deleted or before.log.last_index != after.log.last_index:
            node.log_line = line
        if before.commit != after.commit:
            node.commit_line = line
        if not step.before_restart:
            node.append_lines.update(dict.fromkeys(step.added, line))
            forget_oldest(node.append_lines, ENTRIES_MAX)
        if before.known and (before.term, _read_vote(before)) != (after.term, _read_vote(after)):
            self._add_ballot(step)
        if after.led_term is not None:
            self._add_leader_step(step)

    def _add_ballot(self, step: Step) -> None:
        state = step.after
        vote = _read_vote(state) or _find_repeated_vote(step)
        sender = vote
        if vote == state.node:
            sender = None
            self.first_candidacy_line = self.first_candidacy_line or state.at_us
        elif vote is None:
            # A follower learns of a term only from a node that is in it.
            peers = [node for node, peer in step.cluster.items() if node != state.node and peer.term == state.term]
            sender = peers[0] if len(peers) == 1 else None
        self.ballots.append(Ballot(state.at_us, state.node, state.term, vote, sender))

    def _add_leader_step(self, step: Step) -> None:
        leader = step.after
        if leader.term > self.won_term:
            self.wins.append(Win(leader.at_us, leader.node, leader.term))
            self._leader_commits.clear()
            self._leader_commits.append((leader.commit, leader.at_us))
        elif leader.term == self.won_term and leader.commit > step.before.commit:
            self._leader_commits.append((leader.commit, leader.at_us))


def read_log_end(state: RaftState) -> tuple[int, int] | None:
    """Return the last entry's term and index, or None if the log is unknown or wholly in a snapshot."""
    log = state.log
    if "log" not in state.known or (log.last_index and not log.terms):
        return None
    return (log.terms[-1] if log.terms else 0, log.last_index)


def _find_repeated_vote(step: Step) -> NodeId | None:
    """Count a `voted_for` that is unchanged in a new term, if that node is a candidate again and deserves the vote."""
    voter = step.after
    candidate = step.cluster.get(voter.doubtful_vote or "")
    if candidate is None or (candidate.role, candidate.term) != (Role.CANDIDATE, voter.term):
        return None
    own_end = read_log_end(voter)
    candidate_end = read_log_end(candidate)
    if own_end and candidate_end and candidate_end < own_end:
        return None
    return candidate.node


def _read_vote(state: RaftState) -> NodeId | None:
    """Count a candidate's own vote even if the lines have no `voted_for`."""
    return state.node if state.role in (Role.CANDIDATE, Role.LEADER) else state.vote
