"""Structured reasons for role changes and vote decisions.

Checkers, explanations and views read these codes and fields. The `descriptions` module turns them into text, which
must not be parsed. Recordings store the codes, and store fields by position, so add new codes and fields at the end.
"""

from enum import StrEnum

import msgspec

from cluster.core.raft.roles import RoleEvent
from cluster.core.types import NodeId


class RoleReason(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """The cause of a role change.

    Attributes:
        nodes: The voters that decided an election, or the peer whose message caused the change.
        term: Depends on `code`, and is 0 except in these cases:
            - The node discovered a leader or a higher term: the discovered term.
            - The election timeout expired: the node's own term.
        duration_ms: The election timeout, or how long the disk or the quorum did not respond.
    """

    code: RoleEvent
    nodes: tuple[NodeId, ...] = ()
    term: int = 0
    duration_ms: int = 0


class VoteRule(StrEnum):
    """The rule that decided a vote or pre-vote. All but the first reject it."""

    LOG_UP_TO_DATE = "log_up_to_date"  # the candidate's log is at least as up to date as the voter's
    LOG_BEHIND = "log_behind"  # the candidate's log is less up to date
    ALREADY_VOTED = "already_voted"  # the voter has voted for another candidate in this term
    LEADER_KNOWN = "leader_known"  # the voter already knows the leader of this term
    TERM_STARTED = "term_started"  # a pre-vote for a term that the voter has already entered
    STALE_TERM = "stale_term"  # the candidate's term is lower than the voter's
    LEADER_LEASE = "leader_lease"  # the voter recently received a message from a leader
    RESTART_LEASE = "restart_lease"  # the voter restarted recently, so a leader's lease may still be valid
    OWN_LEASE = "own_lease"  # the voter is the leader, and a quorum responded recently


class VoteReason(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """The rule that decided a vote, and the values on which the decision was based.

    Attributes:
        node: The candidate that the voter already voted for, or the leader that it knows.
        term: The voter's term.
        age_ms: The time since the leader's last message (`LEADER_LEASE`), since the voter's restart (`RESTART_LEASE`),
            or since a quorum last responded (`OWN_LEASE`).
        candidate_log: The index and term of the candidate's last entry.
        voter_log: The index and term of the voter's last entry.
    """

    code: VoteRule
    node: NodeId | None = None
    term: int = 0
    age_ms: int = 0
    candidate_log: tuple[int, int] = (0, 0)
    voter_log: tuple[int, int] = (0, 0)
