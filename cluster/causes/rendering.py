"""Renders claims as English text. All wording of `why` answers is here, and it depends only on the claims."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from typing import Any, Final

from cluster.causes import claims
from cluster.causes.claims import Claim, EntrySource, MessageSummary, Obstacle, Rejection, Removal
from cluster.commands import display_command
from cluster.commands.injected_bugs import INJECTED_BUGS
from cluster.core.raft.descriptions import describe_role_change, describe_vote
from cluster.core.raft.reasons import VoteReason
from cluster.core.types import MS, NodeId
from cluster.telemetry.check_names import display_check
from cluster.telemetry.turns import GapCause

_WORD_START: Final = re.compile(r"(?=[A-Z])")
_VOTER_ROLES: Final = ("follower", "precandidate", "candidate", "leader")
_LOSS_CAUSES: Final = {
    "cut": "network partition",
    "loss": "packet loss",
    "throttle": "throttle queue was full",
    "down": "receiver down",
    "full": "receiver paused, buffers full",
    "dropped": "dropped by the user",
}
_GAP_PERIODS: Final = {
    GapCause.BEFORE_TRACE: "before tracing began",
    GapCause.TRACING_OFF: "while tracing was off",
    GapCause.DROPPED: "while trace records were dropped",
}
_REMOVALS: Final = {
    Removal.TRUNCATED: "truncates {entry}",
    Removal.RESTART: "restarts without {entry}",
    Removal.SNAPSHOT: "installs a snapshot that discards {entry}",
}
_SOURCES: Final = {
    EntrySource.PROPOSAL: "appends {entry} as leader",
    EntrySource.LEADER: "appends {entry}",
    EntrySource.SNAPSHOT: "installs a snapshot that includes {entry}",
    EntrySource.DISK: "recovers {entry} from disk",
}
_OBSTACLES: Final = {
    Obstacle.OLDER_TERM: "The entry is from an earlier term, so it commits only with an entry of the leader's own term",
    Obstacle.ACKS_PENDING: "{node} has not received enough acknowledgements yet",
    Obstacle.NOT_LEADER: "{node} is not the leader, and its commit index is still {commit}",
}
_REJECTIONS: Final = {
    Rejection.STALE_TERM: "it is already in a later term",
    Rejection.MISSING_ENTRY: "it lacks entry {prev_index}",
    Rejection.CONFLICT: "its entry {prev_index} is from a different term",
}


def render(claim: Claim) -> str:
    """Return the text of one claim."""
    return _RENDERERS[type(claim)](claim)


# ---- phrases ---------------------------------------------------------------------------------------------------------


def entry_range(first: int, last: int) -> str:
    """Return `entry 3` or `entries 3 to 5`."""
    return f"entry {first}" if first == last else f"entries {first} to {last}"


def loss_cause(cause: str, fault: int) -> str:
    """Return `network partition (fault #1)`."""
    return f"{_LOSS_CAUSES[cause]} (fault #{fault})" if fault else _LOSS_CAUSES[cause]


def violation_text(check: str, evidence: str) -> str:
    """Return `'election safety' violated: …`. `check` is the stored name."""
    return f"'{display_check(check)}' violated: {evidence}"


def content(message: MessageSummary) -> str:
    """Return the fields of a message that matter to a reader, or "" for gossip."""
    term = f"term {message.term}"
    if message.candidate_log is not None:
        return f"{term}, log ends at {message.candidate_log[0]} (term {message.candidate_log[1]})"
    if message.granted is not None:
        return f"{'granted' if message.granted else 'rejected'}, {term}"
    if message.entries is not None:
        return f"{term}, {entry_range(*message.entries)}"
    if message.commit is not None:
        return f"{term}, commit index {message.commit}"
    if message.accepted is not None:
        return f"{term}, {'match index' if message.accepted else 'rejected after entry'} {message.match_index}"
    if message.snapshot_index is not None:
        return f"{term}, up to entry {message.snapshot_index}"
    return term if message.term else ""


def operation_text(operation: claims.Operation) -> str:
    """Return `put colour blue`, `get colour` or `open session`."""
    name = _WORD_START.sub(" ", operation.name).strip().lower()
    return " ".join([part for part in (name, operation.key, operation.value) if part is not None])


def _count(number: int, noun: str) -> str:
    return f"{number} {noun}" if number == 1 else f"{number} {noun}s"


def _joined(parts: Sequence[str]) -> str:
    return f"{', '.join(parts[:-1])} and {parts[-1]}" if len(parts) > 1 else "".join(parts)


def _route(message: MessageSummary) -> str:
    return f"{message.kind} m{message.id} from {message.sender} to {message.receiver}"


def _reception(message: MessageSummary) -> str:
    name = f"{message.kind} m{message.id}" if message.id else f"an untraced {message.kind}"
    details = content(message)
    return f"{message.receiver} receives {name} from {message.sender}{f' ({details})' if details else ''}"


# ---- nodes -----------------------------------------------------------------------------------------------------------


def input_text(node: NodeId, input: claims.Input) -> str:
    """Return a sentence about the input that `node` handled."""
    match input:
        case claims.MessageInput():
            return _reception(input.message) + (f", a duplicate of m{input.duplicate_of}" if input.duplicate_of else "")
        case claims.TimerInput():
            return f"{node}'s election timer expires" if input.election else f"{node}'s timer fires"
        case claims.DiskInput():
            return f"{node} completes a disk write"
        case claims.StartInput():
            return f"{node} starts"
        case claims.ResumeInput():
            return f"{node} resumes after {input.paused_us // MS} ms"
        case claims.OperatorInput():
            return f"{node} receives the command '{input.verb} {input.argument}'"
        case claims.PeersInput():
            return f"{node} discovers {_joined(input.nodes) or 'no new nodes'}"
        case claims.ClientInput():
            first = "" if input.first is None else f" ({operation_text(input.first)}{', …' if input.count > 1 else ''})"
            return f"{node} receives {_count(input.count, 'client request')}{first}"


def membership_change_text(role: claims.RoleChange | None) -> str:
    """Describe a change of membership (voter, learner or removed), or return "" if there was none."""
    if role is None:
        return ""
    if role.after == "observer":
        return "leaves the cluster"
    if role.after == "learner":
        return "becomes a learner"
    return "" if role.before in _VOTER_ROLES else "becomes a voter"


def _role_change_text(role: claims.RoleChange | None) -> str:
    if role is None:
        return ""
    if role.after == "precandidate":
        return f"starts a pre-vote for term {role.term + 1}"
    if role.after == "candidate":
        return f"becomes a candidate in term {role.term}"
    if role.after == "leader":
        return f"becomes leader of term {role.term}"
    if role.before == "leader":
        return "steps down" if role.cause is None else f"steps down: “{describe_role_change(role.cause)}”"
    return membership_change_text(role)


def _vote_text(vote: claims.VoteCast) -> str:
    if vote.pre:
        return f"{'grants' if vote.granted else 'rejects'} {vote.candidate}'s pre-vote"
    return f"votes for {vote.candidate}" if vote.granted else f"rejects {vote.candidate}'s vote request"


def _vote_reason(cause: VoteReason | None) -> str:
    return "" if cause is None else f": “{describe_vote(cause)}”"


def _effect_phrases(effects: claims.Effects) -> list[str]:
    phrases = [_role_change_text(effects.role)]
    if effects.follows is not None:
        phrases.append(f"follows {effects.follows}")
    phrases += map(_vote_text, effects.votes)
    if effects.truncated is not None:
        phrases.append(f"truncates {entry_range(*effects.truncated)}")
    if effects.commit is not None:
        phrases.append(f"commits up to {effects.commit}")
    return [phrase for phrase in phrases if phrase]


def effects_text(effects: claims.Effects) -> str:
    """Return the effects as a predicate, such as `follows n2 and commits up to 9`, or "" if there are none."""
    return _joined(_effect_phrases(effects))


def _handled(claim: claims.Handled) -> str:
    phrases = [] if claim.effects is None else _effect_phrases(claim.effects)
    if isinstance(claim.input, claims.MessageInput) and claim.input.rejected:
        phrases.insert(0, "rejects it")
    event = input_text(claim.node, claim.input)
    if phrases and isinstance(claim.input, claims.TimerInput):
        return f"{event}; {claim.node} {_joined(phrases)}"
    rejections = (
        [] if claim.effects is None else [_vote_reason(vote.cause) for vote in claim.effects.votes if not vote.granted]
    )
    return _joined([event, *phrases]) + "".join(rejections)


def _node_status(claim: claims.NodeStatus) -> str:
    process = {"up": "", "down": "is down, was "}.get(claim.process, f"is {claim.process}, ")
    vote = f", voted for {claim.vote}" if claim.vote else ""
    follows = f", follows {claim.leader}" if claim.leader not in (None, claim.node) else ""
    synced = "" if claim.durable_index == claim.last_index else f", synced up to {claim.durable_index}"
    log = f"log ends at {claim.last_index} (term {claim.last_term}){synced}, committed up to {claim.commit}"
    return f"{claim.node}  {process}{claim.role}, term {claim.term}{vote}{follows}; {log}"


def _write_submitted(claim: claims.WriteSubmitted) -> str:
    if claim.synced_step is not None:
        outcome = f"it completes at step {claim.synced_step}"
    elif claim.crashed_step is not None:
        outcome = f"the process ends at step {claim.crashed_step}, before the write is confirmed"
    else:
        outcome = "the run ends before the write is confirmed"
    return f"{claim.node} submits a disk write: {outcome}"


# ---- messages --------------------------------------------------------------------------------------------------------


def _messages_sent(claim: claims.MessagesSent) -> str:
    first = claim.messages[0]
    receivers = ", ".join([message.receiver for message in claim.messages])
    ids = ", ".join([f"m{message.id}" for message in claim.messages])
    details = f"{ids}; {content(first)}" if content(first) else ids
    when = " after a disk write" if claim.after_write else ""
    return f"{first.sender} sends {first.kind} to {receivers} ({details}){when}"


def _message_lost(claim: claims.MessageLost) -> str:
    return f"{_route(claim.message)} is lost: {loss_cause(claim.cause, claim.fault)}"


def _message_pending(claim: claims.MessagePending) -> str:
    return f"{_route(claim.message)} is still in flight at step {claim.until}"


def _losses(losses: claims.Losses, route: str) -> str:
    return f"{_count(len(losses.messages), 'message')} {route} lost: {loss_cause(losses.cause, losses.fault)}"


def _traffic_lost(claim: claims.TrafficLost) -> str:
    return _losses(
        claim.losses, f"from or to {claim.node}" if claim.peer is None else f"from {claim.node} to {claim.peer}"
    )


def _traffic_pending(claim: claims.TrafficPending) -> str:
    return f"{_count(len(claim.messages), 'message')} from {claim.node} to {claim.peer} still in flight"


def _peer_silent(claim: claims.PeerSilent) -> str:
    parts = [f"{claim.node} receives nothing from {claim.peer} for the next {claim.silent_us // MS} ms"]
    parts += [_losses(losses, "between them") for losses in claim.losses]
    if claim.pending:
        parts.append(f"{_count(len(claim.pending), 'message')} between them still in flight")
    return "; ".join(parts)


# ---- elections -------------------------------------------------------------------------------------------------------


def _vote_received(claim: claims.VoteReceived) -> str:
    if claim.duplicate_of is None:
        return _reception(claim.message)
    original = f"m{claim.duplicate_of}" if claim.duplicate_of else "an earlier vote"
    return f"{_reception(claim.message)}: duplicate of {original}, not counted again"


def _vote_rejected(claim: claims.VoteRejected) -> str:
    request = "pre-vote" if claim.pre else "vote request"
    return f"{claim.node} rejects {claim.candidate}'s {request} for term {claim.term}{_vote_reason(claim.cause)}"


def _timer_reset(claim: claims.TimerReset) -> str:
    reset = f"{claim.cause.node} resets its election timer, {claim.waited_us // MS} ms before it expires"
    return f"{reset}: {_handled(claim.cause)}"


def _timer_expired_before(claim: claims.TimerExpiredBefore) -> str:
    times = "once" if claim.count == 1 else f"{claim.count} times since this step"
    return f"{claim.node}'s election timer has already expired {times} without contact with a leader"


# ---- log entries -----------------------------------------------------------------------------------------------------


def _entry(index: int, term: int) -> str:
    return f"entry {index} (term {term})" if term else f"entry {index}"


def _voter_set(voters: claims.VoterSet) -> str:
    names = f" ({', '.join(voters.synced)})" if voters.synced else ""
    unknown = f", unknown for {', '.join(voters.unknown)}" if voters.unknown else ""
    return f"{len(voters.synced)} of {_count(len(voters.voters), 'voter')}{names}{unknown}, quorum {voters.needed}"


def _quorum(quorum: claims.Quorum | None) -> str:
    if quorum is None:
        return "the trace does not show which voters had the entry"
    if len(quorum.sets) == 1:
        return f"synced by {_voter_set(quorum.sets[0])}"
    new, old = quorum.sets
    return f"synced by {_voter_set(new)} in the new configuration, and by {_voter_set(old)} in the old one"


def _entry_committed(claim: claims.EntryCommitted) -> str:
    unsafe = " WITHOUT A QUORUM" if claim.quorum is not None and claim.quorum.missed else ""
    return f"leader {claim.node} commits {_entry(claim.index, claim.term)}{unsafe}: {_quorum(claim.quorum)}"


def _commit_learned(claim: claims.CommitLearned) -> str:
    entry = _entry(claim.index, claim.term)
    if claim.source is EntrySource.DISK:
        return f"{entry} is committed at {claim.node}: it starts from a snapshot that includes the entry"
    if claim.source is EntrySource.SNAPSHOT:
        return (
            f"{entry} is committed at {claim.node}: it installs a snapshot from {claim.leader} that includes the entry"
        )
    return f"{entry} is committed at {claim.node}: it learns the commit index from {claim.leader}"


def _commit_not_traced(claim: claims.CommitNotTraced) -> str:
    entry = _entry(claim.index, claim.term)
    return f"{entry} was committed at {claim.node} {_GAP_PERIODS[claim.cause]}, so the trace does not show how"


def _entry_not_committed(claim: claims.EntryNotCommitted) -> str:
    text = f"{_entry(claim.index, claim.term)} is not committed at {claim.node}: {_quorum(claim.quorum)}"
    if claim.obstacle is None:
        return text
    return f"{text}. {_OBSTACLES[claim.obstacle].format(node=claim.node, commit=claim.commit)}"


def _entry_removed(claim: claims.EntryRemoved) -> str:
    removal = _REMOVALS[claim.removal].format(entry=_entry(claim.index, claim.term))
    return f"{claim.node} {removal}: {'' if claim.quorum is None else 'it had been '}{_quorum(claim.quorum)}"


def _entry_appended(claim: claims.EntryAppended) -> str:
    return f"{claim.node} {_SOURCES[claim.source].format(entry=_entry(claim.index, claim.term))}"


def _entry_replicated(claim: claims.EntryReplicated) -> str:
    synced = (
        f"has not synced it by step {claim.until}"
        if claim.synced_step is None
        else f"syncs it at step {claim.synced_step}"
    )
    return f"{claim.node} accepts entry {claim.index} in m{claim.message} and {synced}"


def _entry_rejected(claim: claims.EntryRejected) -> str:
    why = _REJECTIONS[claim.rejection].format(prev_index=claim.prev_index)
    return f"{claim.node} rejects m{claim.message} with entry {claim.index}: {why}"


def _entry_lost(claim: claims.EntryLost) -> str:
    first, *others = claim.losses.messages
    messages = f"m{first} and {len(others)} more" if others else f"m{first}"
    cause = loss_cause(claim.losses.cause, claim.losses.fault)
    return f"{messages} to {claim.node} with entry {claim.index} {'are' if others else 'is'} lost: {cause}"


# ---- faults, invariants and the trace --------------------------------------------------------------------------------


def _fault_started(claim: claims.FaultStarted) -> str:
    ended = "" if claim.ended_step is None else f", until step {claim.ended_step}"
    return f"fault #{claim.fault} began: {display_command(claim.command)}{ended}"


def _bug_injected(claim: claims.BugInjected) -> str:
    return f"injected bug {claim.name}: {INJECTED_BUGS[claim.name].does}"


def _trace_incomplete(claim: claims.TraceIncomplete) -> str:
    period = _GAP_PERIODS[claim.cause]
    if claim.cause is GapCause.BEFORE_TRACE:
        steps = "the node has no trace records" if claim.until is None else f"its trace starts at step {claim.until}"
    elif claim.until is None:
        steps = f"after step {claim.after}"
    else:
        steps = f"between steps {claim.after} and {claim.until}"
    return f"unknown: what {claim.node} did {period} ({steps})"


_RENDERERS: Final[dict[type, Callable[[Any], str]]] = {
    claims.Handled: _handled,
    claims.NodeStatus: _node_status,
    claims.WriteSubmitted: _write_submitted,
    claims.MessagesSent: _messages_sent,
    claims.MessageLost: _message_lost,
    claims.MessagePending: _message_pending,
    claims.TrafficLost: _traffic_lost,
    claims.TrafficPending: _traffic_pending,
    claims.PeerSilent: _peer_silent,
    claims.VoteReceived: _vote_received,
    claims.VoteRejected: _vote_rejected,
    claims.TimerReset: _timer_reset,
    claims.TimerExpiredBefore: _timer_expired_before,
    claims.EntryCommitted: _entry_committed,
    claims.CommitLearned: _commit_learned,
    claims.CommitNotTraced: _commit_not_traced,
    claims.EntryNotCommitted: _entry_not_committed,
    claims.EntryRemoved: _entry_removed,
    claims.EntryAppended: _entry_appended,
    claims.EntryReplicated: _entry_replicated,
    claims.EntryRejected: _entry_rejected,
    claims.EntryLost: _entry_lost,
    claims.FaultStarted: _fault_started,
    claims.FaultStopped: lambda claim: f"fault #{claim.fault} ended: {claim.reason}",
    claims.ProcessStateChanged: lambda claim: f"{claim.node} is {claim.state}: {claim.reason}",
    claims.InvariantViolated: lambda claim: violation_text(claim.invariant, claim.evidence),
    claims.Witnessed: lambda claim: f"{claim.node}  {claim.observation}" if claim.node else claim.observation,
    claims.ClientRequested: lambda claim: f"{claim.node} receives a client request ({operation_text(claim.operation)})",
    claims.BugInjected: _bug_injected,
    claims.TraceIncomplete: _trace_incomplete,
    claims.Omitted: lambda claim: f"… {_count(len(claim.claims), 'more cause')}",
}
