"""The table of Raft role transitions (figure 4 of the paper, extended with PreVote).

Every role change goes through this table. A transition that it does not list is an invariant violation.
"""

from __future__ import annotations

from enum import StrEnum

from cluster.core.errors import InvariantViolation
from cluster.core.types import Role


class RoleEvent(StrEnum):
    """The events that change a role. The values are stored in recordings."""

    SILENCE = "election_timeout"  # starts a PreVote
    SILENCE_UNASKED = "election_timeout_without_pre_vote"  # starts an election directly
    PRE_WON = "pre_vote_won"
    WON = "election_won"
    REFUSED = "election_lost"  # a majority rejected the vote or pre-vote request
    LEADER_HEARD = "leader_discovered"
    HIGHER_TERM = "higher_term"
    HANDED_OVER = "leadership_transfer"  # the node received `TimeoutNow`
    QUORUM_LOST = "quorum_lost"
    STORAGE_STALLED = "storage_stalled"
    DEPARTED = "removed"  # a membership change removed this leader from the voters


F = Role.FOLLOWER
P = Role.PRECANDIDATE
C = Role.CANDIDATE
L = Role.LEADER

ROLE_TRANSITIONS: dict[tuple[Role, RoleEvent], Role] = {
    (F, RoleEvent.SILENCE): P,
    (F, RoleEvent.SILENCE_UNASKED): C,
    (F, RoleEvent.HANDED_OVER): C,
    (F, RoleEvent.LEADER_HEARD): F,
    (F, RoleEvent.HIGHER_TERM): F,
    (P, RoleEvent.SILENCE): P,
    (P, RoleEvent.PRE_WON): C,
    (P, RoleEvent.REFUSED): F,
    (P, RoleEvent.LEADER_HEARD): F,
    (P, RoleEvent.HIGHER_TERM): F,
    (C, RoleEvent.SILENCE): P,
    (C, RoleEvent.SILENCE_UNASKED): C,
    (C, RoleEvent.WON): L,
    (C, RoleEvent.REFUSED): F,
    (C, RoleEvent.LEADER_HEARD): F,
    (C, RoleEvent.HIGHER_TERM): F,
    (L, RoleEvent.HIGHER_TERM): F,
    (L, RoleEvent.QUORUM_LOST): F,
    (L, RoleEvent.STORAGE_STALLED): F,
    (L, RoleEvent.DEPARTED): F,
}


def role_after(role: Role, event: RoleEvent) -> Role:
    """Return the role that `event` leads to. Raise `InvariantViolation` if the table has no such transition."""
    if (role, event) not in ROLE_TRANSITIONS:
        raise InvariantViolation("roles change only by the table", f"{role} has no transition for {event!r}")
    return ROLE_TRANSITIONS[role, event]
