"""Text for role changes and vote decisions. It is only displayed, so its wording can change freely."""

from typing import Final

from cluster.core.raft.reasons import RoleReason, VoteReason, VoteRule
from cluster.core.raft.roles import RoleEvent
from cluster.core.types import NodeId

FIRST_ELECTION: Final = "first election"
FORCED_TIMEOUT_MS: Final = -1  # the `RoleReason.duration_ms` of a timeout that the `timeout` command caused
ROLE_TEMPLATES: Final = {
    RoleEvent.ELECTION_TIMEOUT: "election timeout ({ms} ms)",
    RoleEvent.TIMEOUT_WITHOUT_PRE_VOTE: "election timeout ({ms} ms)",
    RoleEvent.PRE_VOTE_WON: "pre-votes from {nodes}",
    RoleEvent.ELECTION_WON: "votes from {nodes}",
    RoleEvent.ELECTION_LOST: "rejected by a majority ({nodes})",
    RoleEvent.LEADER_DISCOVERED: "{nodes} is leader in term {term}",
    RoleEvent.HIGHER_TERM: "saw term {term} from {nodes}",
    RoleEvent.LEADERSHIP_TRANSFER: "leadership transfer from {nodes}",
    RoleEvent.QUORUM_LOST: "no quorum for {ms} ms",
    RoleEvent.STORAGE_STALLED: "disk write stalled for {ms} ms",
    RoleEvent.REMOVED: "no longer a voter",
}
VOTE_TEMPLATES: Final = {
    VoteRule.LOG_UP_TO_DATE: "log up to date: index {candidate[0]} (local {voter[0]}), term {candidate[1]}",
    VoteRule.LOG_BEHIND: (
        "candidate is behind: index {candidate[0]} (local {voter[0]}), term {candidate[1]} (local {voter[1]})"
    ),
    VoteRule.ALREADY_VOTED: "already voted for {node} in term {term}",
    VoteRule.LEADER_KNOWN: "{node} is leader in term {term}",
    VoteRule.TERM_STARTED: "already in term {term}",
    VoteRule.STALE_TERM: "stale term, current term is {term}",
    VoteRule.LEADER_LEASE: "heartbeat from {node} {ms} ms ago",
    VoteRule.RESTART_LEASE: "restarted {ms} ms ago, a leader lease may still be valid",
    VoteRule.OWN_LEASE: "still leader, quorum confirmed {ms} ms ago",
}
# Short enough for one event log line at 80 columns.
_REJECTION_SUMMARIES: Final = {
    VoteRule.LOG_BEHIND: "{candidate}'s log is behind",
    VoteRule.ALREADY_VOTED: "already voted for {node}",
    VoteRule.LEADER_KNOWN: "{node} is leader",
    VoteRule.TERM_STARTED: "already in term {term}",
    VoteRule.STALE_TERM: "already in term {term}",
    VoteRule.LEADER_LEASE: "{node} is still active",
    VoteRule.RESTART_LEASE: "just restarted",
    VoteRule.OWN_LEASE: "still the leader",
}


def describe_role_change(reason: RoleReason) -> str:
    """Return the cause of a role change as a short phrase."""
    if reason.code in (RoleEvent.ELECTION_TIMEOUT, RoleEvent.TIMEOUT_WITHOUT_PRE_VOTE) and reason.term == 0:
        return FIRST_ELECTION
    if reason.duration_ms == FORCED_TIMEOUT_MS:
        return "election timeout (forced)"
    return ROLE_TEMPLATES[reason.code].format(nodes=" ".join(reason.nodes), term=reason.term, ms=reason.duration_ms)


def describe_vote(reason: VoteReason) -> str:
    """Return the reason for a vote decision as a short phrase, from the voter's point of view."""
    return VOTE_TEMPLATES[reason.code].format(
        node=reason.node or "a leader",
        term=reason.term,
        ms=reason.age_ms,
        candidate=reason.candidate_log,
        voter=reason.voter_log,
    )


def summarize_rejection(reason: VoteReason, candidate: NodeId) -> str:
    """Return the reason for rejecting a vote in a few words, without log positions or durations."""
    template = _REJECTION_SUMMARIES.get(reason.code, "")
    return template.format(candidate=candidate, node=reason.node or "a leader", term=reason.term)
