"""`RaftNode`: what the Raft checks know about one process of a node."""

from __future__ import annotations

from collections.abc import Container
from dataclasses import dataclass, field
from typing import NamedTuple

from cluster.check.states.fields import ProgramState
from cluster.check.states.log import StateLog
from cluster.core.types import Micros, NodeId, Role


class Deletion(NamedTuple):
    """A node's deletion of entries, and its log and term just before."""

    at_us: Micros
    indexes: range
    log: StateLog
    term: int


@dataclass(slots=True)
class RaftNode:
    """A process's last checked state.

    A role or a vote counts only for the term in which it was reported. A node that reports its new term first, and
    its new role in the next line, is therefore never taken for the leader of that term.

    Attributes:
        is_recovering: Whether the process has restarted and not been checked yet. It may still be reading its disk.
        has_sent: Whether the process has sent a message to another node.
        is_current: False while the node may be ahead of `state`, because it is unsettled or has crashed.
        vote_us: When the term or the vote last changed.
        sent_vote_term: The latest term in which the node has sent its vote. Until then a crash may lose that vote.
        digested_index: The highest committed entry that was compared with the other nodes.
    """

    name: NodeId
    epoch: int = 0
    state: ProgramState = field(default_factory=ProgramState)
    is_recovering: bool = False
    has_sent: bool = False
    is_current: bool = False
    role_term: int | None = None
    vote_term: int | None = None
    vote_us: Micros = 0
    sent_vote_term: int | None = None
    digested_index: int = 0
    deletion: Deletion | None = None

    def update(self, state: ProgramState, reported: Container[str], at_us: Micros) -> None:
        """Adopt a state, whose updates had the fields in `reported`."""
        before = self.state.fields
        self.state = state
        if "role" in reported or "term" not in before:
            self.role_term = self.term
        if "voted_for" in reported or "term" not in before:
            self.vote_term = self.term
        if (before.get("term"), before.get("voted_for", "")) != (self.term, state.fields.get("voted_for", "")):
            self.vote_us = at_us

    @property
    def term(self) -> int:
        return int(self.state.fields.get("term", 0))

    @property
    def commit(self) -> int:
        return int(self.state.fields.get("commit", 0))

    @property
    def vote(self) -> NodeId | None:
        return self.state.fields.get("voted_for")

    def has_role(self, role: Role) -> bool:
        return self.state.fields.get("role") == role and self.role_term == self.term

    def knows(self, *names: str) -> bool:
        """Return whether all of these fields have a value that holds for the current term."""
        if "voted_for" in names and self.vote_term != self.term:
            return False
        return all(map(self.state.has, names))
