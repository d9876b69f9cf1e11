"""Renders the Raft claims as English text.

Importing this module registers its functions with `answers.rendering`.
"""

from typing import Final

from cluster.core.raft.descriptions import describe_role_change, describe_vote
from cluster.core.raft.reasons import VoteReason
from cluster.core.types import NodeId
from cluster.debugger.answers.rendering import (
    GAP_PERIOD_TEXTS,
    describe_losses,
    describe_reception,
    format_effect_reasons,
    format_input,
    format_loss_cause,
    format_message_details,
    list_effect_phrases,
    render,
)
from cluster.debugger.raft import claims, election_claims, entry_claims
from cluster.debugger.raft.entry_claims import EntrySource, Obstacle, Rejection, Removal
from cluster.text.durations import format_duration
from cluster.text.event_phrases import format_election
from cluster.text.phrases import format_count

_VOTER_ROLES: Final = ("follower", "precandidate", "candidate", "leader")
_REMOVAL_TEXTS: Final = {
    Removal.TRUNCATED: "truncates {entry}",
    Removal.RESTART: "restarts without {entry}",
    Removal.SNAPSHOT: "installs a snapshot that discards {entry}",
}
_SOURCE_TEXTS: Final = {
    EntrySource.PROPOSAL: "appends {entry} as leader",
    EntrySource.LEADER: "appends {entry}",
    EntrySource.SNAPSHOT: "installs a snapshot that includes {entry}",
    EntrySource.DISK: "recovers {entry} from disk",
}
_OBSTACLE_TEXTS: Final = {
    Obstacle.OLDER_TERM: "An entry from an earlier term commits only together with a current-term entry",
    Obstacle.ACKS_PENDING: "{node} has not received enough acknowledgements yet",
    Obstacle.NOT_LEADER: "{node} is not the leader, and its commit index is still {commit}",
}
_REJECTION_TEXTS: Final = {
    Rejection.STALE_TERM: "it is already in a later term",
    Rejection.MISSING_ENTRY: "it lacks entry {prev_index}",
    Rejection.CONFLICT: "its entry {prev_index} is from a different term",
}


def format_entry_range(first: int, last: int) -> str:
    """Format a range of log indexes, such as `entry 3` or `entries 3 to 5`."""
    return f"entry {first}" if first == last else f"entries {first} to {last}"


@format_message_details.register
def _render_message_details(message: claims.RaftMessageSummary) -> str:
    term = f"term {message.term}"
    if message.candidate_log is not None:
        return f"{term}, last index {message.candidate_log[0]} (term {message.candidate_log[1]})"
    if message.granted is not None:
        return f"{'granted' if message.granted else 'rejected'}, {term}"
    if message.entries is not None:
        return f"{term}, {format_entry_range(*message.entries)}"
    if message.commit is not None:
        return f"{term}, commit index {message.commit}"
    if message.accepted is not None:
        return f"{term}, {'match index' if message.accepted else 'rejected after entry'} {message.match_index}"
    if message.snapshot_index is not None:
        return f"{term}, up to entry {message.snapshot_index}"
    return term if message.term else ""


def describe_role_membership_change(role: claims.RoleChange | None) -> str:
    """Describe a change of membership (voter, learner or removed), or return "" if there was none."""
    if role is None:
        return ""
    if role.after == "observer":
        return "leaves the cluster"
    if role.after == "learner":
        return "becomes a learner"
    return "" if role.before in _VOTER_ROLES else "becomes a voter"


def _describe_role_change(role: claims.RoleChange | None) -> str:
    if role is None:
        return ""
    if role.after == "precandidate":
        return f"starts a pre-vote for term {role.term + 1}"
    if role.after == "candidate":
        return f"becomes a candidate in term {role.term}"
    if role.after == "leader":
        return format_election(role.term)
    if role.before == "leader":
        return "steps down" if role.cause is None else f"steps down: “{describe_role_change(role.cause)}”"
    return describe_role_membership_change(role)


def _describe_vote(vote: claims.VoteCast) -> str:
    if vote.pre:
        return f"{'grants' if vote.granted else 'rejects'} {vote.candidate}'s pre-vote"
    return f"votes for {vote.candidate}" if vote.granted else f"rejects {vote.candidate}'s vote request"


def _describe_vote_reason(cause: VoteReason | None) -> str:
    return "" if cause is None else f": “{describe_vote(cause)}”"


@list_effect_phrases.register
def _render_raft_effects(effects: claims.RaftEffects) -> list[str]:
    phrases = [_describe_role_change(effects.role)]
    if effects.follows is not None:
        phrases.append(f"follows {effects.follows}")
    phrases += map(_describe_vote, effects.votes)
    if effects.truncated is not None:
        phrases.append(f"truncates {format_entry_range(*effects.truncated)}")
    if effects.commit is not None:
        phrases.append(f"commits up to {effects.commit}")
    return [phrase for phrase in phrases if phrase]


@format_effect_reasons.register
def _render_rejection_reasons(effects: claims.RaftEffects) -> str:
    return "".join([_describe_vote_reason(vote.cause) for vote in effects.votes if not vote.granted])


@format_input.register
def _render_timer(input: claims.RaftTimerInput, node: NodeId) -> str:
    return f"{node}'s election timer expires" if input.election else f"{node}'s timer fires"


@render.register
def _render_non_voter(claim: claims.NonVoter) -> str:
    if claim.role == "learner":
        return f"{claim.node} is a learner: it replicates the log, but does not vote or start elections"
    return f"{claim.node} is not a Raft member: it takes part only in gossip and failure detection"


@render.register
def _render_node_status(claim: claims.NodeStatus) -> str:
    process = {"up": "", "down": "is down, was "}.get(claim.process_state, f"is {claim.process_state}, ")
    vote = f", voted for {claim.vote}" if claim.vote else ""
    verb = "followed" if claim.process_state == "down" else "follows"
    follows = f", {verb} {claim.leader}" if claim.leader not in (None, claim.node) else ""
    synced = "" if claim.durable_index == claim.last_index else f", synced index {claim.durable_index}"
    log = f"last index {claim.last_index} (term {claim.last_term}){synced}, commit index {claim.commit}"
    return f"{claim.node}  {process}{claim.role}, term {claim.term}{vote}{follows}; {log}"


@render.register
def _render_peer_silent(claim: election_claims.PeerSilent) -> str:
    parts = [f"{claim.node} receives nothing from {claim.peer} for the next {format_duration(claim.silent_us)}"]
    parts += [describe_losses(losses, claim.node, claim.peer) for losses in claim.losses]
    if claim.in_flight_ids:
        parts.append(f"{format_count(len(claim.in_flight_ids), 'message')} between them still in flight")
    return "; ".join(parts)


@render.register
def _render_vote_received(claim: election_claims.VoteReceived) -> str:
    if claim.duplicate_of is None:
        return describe_reception(claim.message)
    original = f"m{claim.duplicate_of}" if claim.duplicate_of else "an earlier vote"
    return f"{describe_reception(claim.message)}: duplicate of {original}, not counted again"


@render.register
def _render_vote_rejected(claim: election_claims.VoteRejected) -> str:
    request = "pre-vote" if claim.pre else "vote request"
    return (
        f"{claim.node} rejects {claim.candidate}'s {request} for term {claim.term}{_describe_vote_reason(claim.reason)}"
    )


@render.register
def _render_timer_reset(claim: election_claims.TimerReset) -> str:
    reset = f"{claim.reset_by.node} resets its election timer (expires {format_duration(claim.waited_us)} later)"
    return f"{reset}: {render(claim.reset_by)}"


@render.register
def _render_repeated_election_timeouts(claim: election_claims.RepeatedElectionTimeouts) -> str:
    times = "once" if claim.count == 1 else f"{claim.count} times in a row"
    return f"{claim.node}'s election timer has already expired {times} without contact with a leader"


def _format_entry(index: int, term: int) -> str:
    return f"entry {index} (term {term})" if term else f"entry {index}"


def _describe_voter_set(voters: entry_claims.VoterSet) -> str:
    names = f" ({', '.join(voters.synced)})" if voters.synced else ""
    unknown = f", unknown for {', '.join(voters.unknown)}" if voters.unknown else ""
    return (
        f"{len(voters.synced)} of {format_count(len(voters.voters), 'voter')}{names}{unknown}, quorum {voters.needed}"
    )


def _describe_quorum(quorum: entry_claims.Quorum | None) -> str:
    if quorum is None:
        return "the trace does not show which voters had the entry"
    if len(quorum.sets) == 1:
        return f"synced by {_describe_voter_set(quorum.sets[0])}"
    new, old = quorum.sets
    return (
        f"synced by {_describe_voter_set(new)} in the new configuration, "
        f"and by {_describe_voter_set(old)} in the old one"
    )


@render.register
def _render_entry_committed(claim: entry_claims.EntryCommitted) -> str:
    unsafe = " WITHOUT A QUORUM" if claim.quorum is not None and claim.quorum.is_ruled_out else ""
    return (
        f"leader {claim.node} commits {_format_entry(claim.index, claim.term)}{unsafe}: "
        f"{_describe_quorum(claim.quorum)}"
    )


@render.register
def _render_commit_learned(claim: entry_claims.CommitLearned) -> str:
    entry = _format_entry(claim.index, claim.term)
    if claim.source is EntrySource.DISK:
        return f"{entry} is committed at {claim.node}, which starts from a snapshot containing the entry"
    if claim.source is EntrySource.SNAPSHOT:
        return f"{entry} is committed at {claim.node}, which installs {claim.leader}'s snapshot containing the entry"
    return f"{entry} is committed at {claim.node}: {claim.node} learns the commit index from {claim.leader}"


@render.register
def _render_commit_not_traced(claim: entry_claims.CommitNotTraced) -> str:
    entry = _format_entry(claim.index, claim.term)
    return f"{entry} was committed at {claim.node} {GAP_PERIOD_TEXTS[claim.cause]}, so the trace does not show how"


@render.register
def _render_entry_not_committed(claim: entry_claims.EntryNotCommitted) -> str:
    text = (
        f"{_format_entry(claim.index, claim.term)} is not committed at {claim.node}: {_describe_quorum(claim.quorum)}"
    )
    if claim.obstacle is None:
        return text
    return f"{text}. {_OBSTACLE_TEXTS[claim.obstacle].format(node=claim.node, commit=claim.commit)}"


@render.register
def _render_entry_removed(claim: entry_claims.EntryRemoved) -> str:
    removal = _REMOVAL_TEXTS[claim.removal].format(entry=_format_entry(claim.index, claim.term))
    return f"{claim.node} {removal}: {'' if claim.quorum is None else 'it had been '}{_describe_quorum(claim.quorum)}"


@render.register
def _render_entry_appended(claim: entry_claims.EntryAppended) -> str:
    return f"{claim.node} {_SOURCE_TEXTS[claim.source].format(entry=_format_entry(claim.index, claim.term))}"


@render.register
def _render_entry_replicated(claim: entry_claims.EntryReplicated) -> str:
    synced = (
        f"has not synced it by step {claim.until_step}"
        if claim.synced_step is None
        else f"syncs it at step {claim.synced_step}"
    )
    return f"{claim.node} accepts entry {claim.index} in m{claim.message_id} and {synced}"


@render.register
def _render_entry_rejected(claim: entry_claims.EntryRejected) -> str:
    reason = _REJECTION_TEXTS[claim.rejection].format(prev_index=claim.prev_index)
    return f"{claim.node} rejects entry {claim.index} in m{claim.message_id}: {reason}"


@render.register
def _render_entry_messages_lost(claim: entry_claims.EntryMessagesLost) -> str:
    first, *others = claim.losses.messages
    messages = f"m{first} and {len(others)} more" if others else f"m{first}"
    cause = format_loss_cause(claim.losses.cause, claim.losses.fault)
    return f"{messages} to {claim.node} with entry {claim.index} {'are' if others else 'is'} lost: {cause}"
