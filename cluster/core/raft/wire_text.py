"""Diagnostic strings that are part of the wire format: vote reasons, and the errors that Raft returns to clients.

Do not reword them. In the simulator, a message's bytes affect its delay on a throttled link and the hash that
identifies the run. After any change, saved runs would no longer replay identically. The text that users read comes from
the `descriptions` module.
"""

from typing import Final

from cluster.core.raft.reasons import RoleReason, VoteReason, VoteRule
from cluster.core.raft.roles import RoleEvent

NOT_LEADER: Final = "not leader"
VOTE_WIRE_TEXT: Final = {
    VoteRule.LOG_UP_TO_DATE: "its log ends at {candidate_index} (term {candidate_term}), mine at {voter_index}",
    VoteRule.LOG_BEHIND: (
        "my log is newer: it ends at {voter_index} (term {voter_term}), "
        "its at {candidate_index} (term {candidate_term})"
    ),
    VoteRule.ALREADY_VOTED: "I voted for {node} in term {term}",
    VoteRule.LEADER_KNOWN: "{node} leads term {term}",
    VoteRule.TERM_STARTED: "term {term} has begun",
    VoteRule.STALE_TERM: "my term is {term}",
    VoteRule.LEADER_LEASE: "heard from {node} {ms} ms ago",
    VoteRule.RESTART_LEASE: "restarted {ms} ms ago, a leader may still count on me",
    VoteRule.OWN_LEASE: "I lead, a majority answered {ms} ms ago",
}
UNKNOWN_LEADER: Final = "a leader"  # fills `{node}` in a vote reason if the node's name is not known
STEP_DOWN_WIRE_TEXT: Final = {
    RoleEvent.HIGHER_TERM: "{nodes} is in term {term}",
    RoleEvent.QUORUM_LOST: "no majority answered for {ms} ms",
    RoleEvent.STORAGE_STALLED: "own disk has not finished a write for {ms} ms",
    RoleEvent.REMOVED: "it is no voter any more",
}


def encode_vote_reason(reason: VoteReason) -> str:
    """Return the value of `RequestVoteResponse.reason`."""
    return VOTE_WIRE_TEXT[reason.code].format(
        node=reason.node or UNKNOWN_LEADER,
        term=reason.term,
        ms=reason.age_ms,
        candidate_index=reason.candidate_log[0],
        candidate_term=reason.candidate_log[1],
        voter_index=reason.voter_log[0],
        voter_term=reason.voter_log[1],
    )


def encode_step_down_error(reason: RoleReason) -> str:
    """Return the error for reads that were waiting when their leader stepped down."""
    cause = STEP_DOWN_WIRE_TEXT[reason.code].format(
        nodes=" ".join(reason.nodes), term=reason.term, ms=reason.duration_ms
    )
    return f"leadership lost: {cause}"
