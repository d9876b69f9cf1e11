"""The table of Raft role transitions (figure 4 of the paper, extended with PreVote).

Every role change goes through this table. A transition that it does not list is an invariant violation.
"""

from enum import StrEnum

from cluster.core.errors import InvariantViolation
from cluster.core.types import Role


class RoleEvent(StrEnum):
    """The events that change a role. The values are stored in recordings."""

    ELECTION_TIMEOUT = "election_timeout"  # starts a PreVote
    TIMEOUT_WITHOUT_PRE_VOTE = "election_timeout_without_pre_vote"  # starts an election directly
    PRE_VOTE_WON = "pre_vote_won"
    ELECTION_WON = "election_won"
    ELECTION_LOST = "election_lost"  # a majority rejected the vote or pre-vote request
    LEADER_DISCOVERED = "leader_discovered"
    HIGHER_TERM = "higher_term"
    LEADERSHIP_TRANSFER = "leadership_transfer"  # the node received `TimeoutNow`
    QUORUM_LOST = "quorum_lost"
    STORAGE_STALLED = "storage_stalled"
    REMOVED = "removed"  # a membership change removed this leader from the voters


FOLLOWER = Role.FOLLOWER
PRECANDIDATE = Role.PRECANDIDATE
CANDIDATE = Role.CANDIDATE
LEADER = Role.LEADER

ROLE_TRANSITIONS: dict[tuple[Role, RoleEvent], Role] = {
    (FOLLOWER, RoleEvent.ELECTION_TIMEOUT): PRECANDIDATE,
    (FOLLOWER, RoleEvent.TIMEOUT_WITHOUT_PRE_VOTE): CANDIDATE,
    (FOLLOWER, RoleEvent.LEADERSHIP_TRANSFER): CANDIDATE,
    (FOLLOWER, RoleEvent.LEADER_DISCOVERED): FOLLOWER,
    (FOLLOWER, RoleEvent.HIGHER_TERM): FOLLOWER,
    (PRECANDIDATE, RoleEvent.ELECTION_TIMEOUT): PRECANDIDATE,
    (PRECANDIDATE, RoleEvent.PRE_VOTE_WON): CANDIDATE,
    (PRECANDIDATE, RoleEvent.ELECTION_LOST): FOLLOWER,
    (PRECANDIDATE, RoleEvent.LEADER_DISCOVERED): FOLLOWER,
    (PRECANDIDATE, RoleEvent.HIGHER_TERM): FOLLOWER,
    (CANDIDATE, RoleEvent.ELECTION_TIMEOUT): PRECANDIDATE,
    (CANDIDATE, RoleEvent.TIMEOUT_WITHOUT_PRE_VOTE): CANDIDATE,
    (CANDIDATE, RoleEvent.ELECTION_WON): LEADER,
    (CANDIDATE, RoleEvent.ELECTION_LOST): FOLLOWER,
    (CANDIDATE, RoleEvent.LEADER_DISCOVERED): FOLLOWER,
    (CANDIDATE, RoleEvent.HIGHER_TERM): FOLLOWER,
    (LEADER, RoleEvent.HIGHER_TERM): FOLLOWER,
    (LEADER, RoleEvent.QUORUM_LOST): FOLLOWER,
    (LEADER, RoleEvent.STORAGE_STALLED): FOLLOWER,
    (LEADER, RoleEvent.REMOVED): FOLLOWER,
}


def role_after(role: Role, event: RoleEvent) -> Role:
    """Return the role that `event` leads to. Raise `InvariantViolation` if the table has no such transition."""
    if (role, event) not in ROLE_TRANSITIONS:
        raise InvariantViolation("roles change only by the table", f"{role} has no transition for {event!r}")
    return ROLE_TRANSITIONS[role, event]
