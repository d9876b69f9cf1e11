"""`RaftState` and `Step`: all that the Raft checks know about the nodes. `tracker` builds them."""

from collections.abc import Collection, Mapping
from functools import cached_property

import msgspec

from cluster.check.states.log import StateLog
from cluster.check.violation import Observation
from cluster.core.types import Micros, NodeId, Role


class RaftState(msgspec.Struct, frozen=True):
    """The complete state of a node's process, which `epoch` identifies.

    Attributes:
        known: The documented fields that have a value. The attributes of the others have their defaults.
        at_us, vote_us: When any field last changed, and when the term or the vote did.
        doubtful_vote: The value of `voted_for`, if that is not known to be a vote in this term.
        is_vote_sent: Whether the vote has left the node. Until then, a crash may lose it.
    """

    node: NodeId
    epoch: int = 0
    known: frozenset[str] = frozenset()
    at_us: Micros = 0
    role: str = ""
    term: int = 0
    vote: NodeId | None = None
    doubtful_vote: NodeId | None = None
    vote_us: Micros = 0
    is_vote_sent: bool = False
    commit: int = 0
    log: StateLog = StateLog()
    voters: tuple[NodeId, ...] = ()

    @property
    def led_term(self) -> int | None:
        return self.term if self.role == Role.LEADER else None

    def observe(self, text: str) -> Observation:
        return Observation(self.node, self.at_us, text)


class Step(msgspec.Struct, frozen=True, dict=True):
    """A change of one node's state.

    Attributes:
        before: The process's previous state. In its first step, no field of it is known.
        before_restart: In the first step after a restart, the last state of the previous process.
        cluster: The state of every node after the step. No field is known of a node that is down or in mid-step.
        prompt_fields: The fields that are up to date in `cluster`. Reports of the others may still be on their way.
    """

    before: RaftState
    after: RaftState
    before_restart: RaftState | None
    cluster: Mapping[NodeId, RaftState]
    prompt_fields: Collection[str]

    @cached_property
    def deleted(self) -> range:
        """The indexes of the entries that the step deleted or replaced."""
        return self.before.log.find_deleted(self.after.log) if "log" in self.after.known else range(0)

    @property
    def added(self) -> range:
        """The indexes of the entries that the step appended or replaced."""
        return range(
            self.deleted.start, self.after.log.last_index + 1
        )  # even an empty range starts after the kept ones

    @cached_property
    def log(self) -> StateLog:
        """The log after the step. That of a leader includes the entries that it has just compacted."""
        old, new = self.before.log, self.after.log
        # A follower's snapshot may come from another node, and stand for other entries.
        if self.after.led_term is None or self.before.term != self.after.term or not old.holds(new.first_index - 1):
            return new
        count = new.first_index - old.first_index
        return StateLog(old.first_index, old.entries[:count] + new.entries, old.terms[:count] + new.terms)

    @cached_property
    def committed(self) -> range:
        """The indexes of the entries in `log` that have become committed."""
        log = self.log
        start = min(self.before.commit, self.before.log.last_index) + 1
        return range(max(start, log.first_index), min(self.after.commit, log.last_index) + 1)
