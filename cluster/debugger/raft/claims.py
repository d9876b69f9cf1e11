"""The Raft-specific data in the debugger's `why` and `show` output: messages, effects of inputs, and node states.

A claim describes the run just after the step in its `step` field.

The modules `election_claims` and `entry_claims` have the claims about elections and log entries.
"""

import msgspec

from cluster.core.raft.reasons import RoleReason, VoteReason
from cluster.core.types import NodeId
from cluster.debugger.claims import Claim, Effects, MessageSummary, TimerInput


class RaftMessageSummary(MessageSummary, frozen=True):
    """A Raft message without its entries. Fields that its kind lacks are None."""

    term: int = 0
    candidate_log: tuple[int, int] | None = None  # vote requests: index and term of the candidate's last entry
    granted: bool | None = None
    entries: tuple[int, int] | None = None  # first and last index
    commit: int | None = None
    accepted: bool | None = None
    match_index: int | None = None
    snapshot_index: int | None = None


class RaftTimerInput(TimerInput, frozen=True, tag="timer_input"):
    """A timer expiry that a node handled. `election` is true if the election timer is known to have expired."""

    election: bool


class RoleChange(msgspec.Struct, frozen=True):
    """A change of role. `term` is the term afterwards, or 0 if the node only became or ceased to be a voter."""

    before: str
    after: str
    term: int
    cause: RoleReason | None


class VoteCast(msgspec.Struct, frozen=True):
    """A node's response to a vote request or, if `pre`, a pre-vote request. `cause` is the rule that decided it."""

    candidate: NodeId
    pre: bool
    granted: bool
    cause: VoteReason | None


class RaftEffects(Effects, frozen=True):
    """The changes that one input caused and that other nodes can notice. None means unchanged.

    Attributes:
        follows: The leader that the node began to follow.
        truncated: The first and last index of the entries that the node removed from its log.
        commit: The new commit index.
    """

    role: RoleChange | None = None
    follows: NodeId | None = None
    votes: tuple[VoteCast, ...] = ()
    truncated: tuple[int, int] | None = None
    commit: int | None = None


class NodeStatus(Claim, frozen=True):
    """The Raft state of `node`. If `process_state` is "down", the fields hold the node's last known state."""

    node: NodeId
    process_state: str = msgspec.field(name="process")
    role: str
    term: int
    vote: NodeId | None
    leader: NodeId | None
    last_index: int
    last_term: int
    durable_index: int
    commit: int


class NonVoter(Claim, frozen=True):
    """`node` does not vote. Its `role` is "learner", or "observer" if it is not in the Raft configuration at all."""

    node: NodeId
    role: str
