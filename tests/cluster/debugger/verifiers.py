"""One verifier per claim type. Each checks a claim against the simulator's state, and raises `FalseClaim`."""

from dataclasses import dataclass, field
from itertools import pairwise

from cluster.commands import parse
from cluster.core.effects import ClientBatch, FromClient, FromPeer, NodesDiscovered, OperatorCommand, Retune
from cluster.core.kv.ops import InSession
from cluster.core.raft.messages import (
    AppendEntries,
    AppendEntriesResponse,
    InstallSnapshot,
    InstallSnapshotResponse,
    RequestVote,
    RequestVoteResponse,
    TimeoutNow,
)
from cluster.core.raft.ready import Persisted, ProcessResumed, Tick
from cluster.core.raft.reasons import VoteRule
from cluster.core.raft.roles import RoleEvent
from cluster.debugger import claims
from cluster.debugger.raft import claims as raft_claims
from cluster.debugger.raft import election_claims, entry_claims
from cluster.debugger.raft.entry_claims import EntrySource, Obstacle, Rejection, Removal
from cluster.telemetry.tracing.turns import GapCause
from tests.cluster.debugger.ground_truth import GroundTruth

VERIFIERS = {}
_KINDS = {
    AppendEntries: ("AppendEntries", "Heartbeat"),
    AppendEntriesResponse: ("AppendResponse", "HeartbeatResponse"),
    InstallSnapshot: ("InstallSnapshot",),
    InstallSnapshotResponse: ("SnapshotResponse",),
    TimeoutNow: ("TimeoutNow",),
}


class FalseClaim(AssertionError):
    pass


@dataclass
class Facts:
    """The real run, and the parts of it that were withheld from the trace, as (node, cause, after, until)."""

    truth: GroundTruth
    withheld: list[tuple[str, GapCause, int, int | None]] = field(default_factory=list)

    def has_gap(self, node=None, until=None):
        """Check whether anything was withheld, of one node or of any, up to a step."""
        return any(node in (None, gap[0]) and (until is None or gap[2] <= until) for gap in self.withheld)


def verify(claim, facts):
    """Raise `FalseClaim` unless the claim is true of the real run."""
    require(type(claim) in VERIFIERS, "the claim type has no verifier")
    try:
        require(0 <= claim.step <= facts.truth.steps, "the step is not in the run")
        VERIFIERS[type(claim)](claim, facts)
    except FalseClaim as error:
        raise FalseClaim(f"{error}: {claim}") from None


def verifies(kind):
    def register(function):
        VERIFIERS[kind] = function
        return function

    return register


def require(condition, problem):
    if not condition:
        raise FalseClaim(problem)


def require_equal(claimed, real, what):
    require(claimed == real, f"{what} is {real!r}, not {claimed!r}")


def require_any(turns, check):
    """Require that `check` accepts one of a node's turns in a step. A node that resumes takes several."""
    problems = []
    for turn in turns:
        try:
            check(turn)
        except FalseClaim as error:
            problems.append(str(error))
        else:
            return
    raise FalseClaim("; ".join(dict.fromkeys(problems)) or "the node did nothing at that step")


# ---- messages --------------------------------------------------------------------------------------------------------


def real_message(facts, number):
    require(number in facts.truth.messages, f"there is no m{number}")
    return facts.truth.messages[number]


def is_raft(message):
    return isinstance(message.payload, (RequestVote, RequestVoteResponse, *_KINDS))


def check_summary(summary, message):
    payload = message.payload
    require_equal((summary.sender, summary.receiver), (message.sender, message.receiver), "the route")
    if isinstance(payload, RequestVote):
        kinds = ("PreVote" if payload.pre else "RequestVote",)
    elif isinstance(payload, RequestVoteResponse):
        kinds = ("PreVoteResponse" if payload.pre else "VoteResponse",)
    else:
        kinds = _KINDS.get(type(payload), ("Gossip",))
    require(summary.kind in kinds, f"the kind is one of {kinds}")
    has_entries = isinstance(payload, AppendEntries) and bool(payload.entries)
    real = {
        "term": payload.term if is_raft(message) else None,
        "candidate_log": (payload.last_index, payload.last_term) if isinstance(payload, RequestVote) else None,
        "granted": getattr(payload, "granted", None),
        "entries": (payload.prev_index + 1, payload.prev_index + len(payload.entries)) if has_entries else None,
        "commit": getattr(payload, "commit", None),
        "accepted": getattr(payload, "accepted", None),
        "match_index": getattr(payload, "match_index", None),
        "snapshot_index": payload.index if isinstance(payload, InstallSnapshot) else None,
    }
    require_equal({name: getattr(summary, name, None) for name in real}, real, "the content")


def check_received(number, sender, turn, facts):
    """Check the message of a turn. Id 0 claims that the trace lacks its sending."""
    require(turn.message, "the node received no message")
    message = facts.truth.messages[turn.message]
    require_equal(sender, message.sender, "the sender")
    if number:
        require_equal(number, message.id, "the message id")
    else:
        require(facts.has_gap(sender, message.turn.step), "the sending was traced")
    return message


def check_loss(message, cause, fault):
    require_equal(cause, message.lost_cause, f"the cause of the loss of m{message.id}")
    require(
        fault == 0 or fault in message.culprits, f"the loss was caused by one of the faults {set(message.culprits)}"
    )
    require(fault or cause not in ("cut", "loss"), "a fault caused the loss")


def check_losses(losses, facts):
    require(losses.messages and len(set(losses.messages)) == len(losses.messages), "the lost messages are not distinct")
    messages = [real_message(facts, number) for number in losses.messages]
    for message in messages:
        check_loss(message, losses.cause, losses.fault)
    require_equal(set(losses.senders), {message.sender for message in messages}, "the senders")
    return messages


@verifies(claims.MessagesSent)
def verify_messages_sent(claim, facts):
    for summary in claim.messages:
        message = real_message(facts, summary.id)
        check_summary(summary, message)
        require_equal(claim.step, message.turn.step, "the step of the sending")
        require_equal(claim.after_write, isinstance(message.turn.input, Persisted), "sent after a write")


@verifies(claims.MessageLost)
def verify_message_lost(claim, facts):
    message = real_message(facts, claim.message.id)
    check_summary(claim.message, message)
    check_loss(message, claim.cause, claim.fault)
    require_equal(claim.step, message.lost_step, "the step of the loss")


@verifies(claims.MessagePending)
def verify_message_pending(claim, facts):
    message = real_message(facts, claim.message.id)
    check_summary(claim.message, message)
    require_equal(claim.step, message.turn.step, "the step of the sending")
    require(message.is_pending_after(claim.until_step), "the message was not in flight")


@verifies(claims.TrafficLost)
def verify_traffic_lost(claim, facts):
    messages = check_losses(claim.losses, facts)
    require_equal(claim.step, min(message.lost_step for message in messages), "the step of the first loss")
    for message in messages:
        route = (message.sender, message.receiver)
        require(
            claim.node in route if claim.peer is None else route == (claim.node, claim.peer),
            f"m{message.id} had the route {route}",
        )


@verifies(claims.TrafficPending)
def verify_traffic_pending(claim, facts):
    for number in claim.messages:
        message = real_message(facts, number)
        require_equal((claim.node, claim.peer), (message.sender, message.receiver), "the route")
        require(message.is_pending_after(claim.step), f"m{number} was not in flight")


@verifies(election_claims.PeerSilent)
def verify_peer_silent(claim, facts):
    truth = facts.truth
    earlier = truth.turns_until(claim.node, claim.until_step)

    def check(until):
        turns = earlier[: [id(turn) for turn in earlier].index(id(until)) + 1]
        heard = [turn for turn in turns if isinstance(turn.input, FromPeer) and turn.input.sender == claim.peer]
        require(heard, "the node never heard the peer")
        check_received(claim.message_id, claim.peer, heard[-1], facts)
        require_equal(claim.step, heard[-1].step, "the step of the last message")
        require_equal(claim.silent_us, until.at_us - heard[-1].at_us, "the silence")

    require_any(truth.turns_at(claim.node, claim.until_step), check)
    lost = [message for losses in claim.losses for message in check_losses(losses, facts)]
    pending = [real_message(facts, number) for number in claim.in_flight_ids]
    between = [
        one
        for one in truth.messages.values()
        if {one.sender, one.receiver} == {claim.node, claim.peer} and is_raft(one)
    ]
    period = [one for one in between if claim.step <= one.turn.step <= claim.until_step]
    real_lost = {one.id for one in period if one.lost_step is not None and one.lost_step <= claim.until_step}
    real_pending = {one.id for one in period if one.is_pending_after(claim.until_step)}
    for claimed, real, what in ((lost, real_lost, "lost"), (pending, real_pending, "pending")):
        ids = {message.id for message in claimed}
        require(ids <= real if facts.has_gap() else ids == real, f"the {what} messages are {sorted(real)}")


# ---- nodes -----------------------------------------------------------------------------------------------------------


def operations_of(turn):
    requests = (
        turn.input.requests
        if isinstance(turn.input, ClientBatch)
        else [turn.input]
        if isinstance(turn.input, FromClient)
        else []
    )
    return [
        request.operation.write if isinstance(request.operation, InSession) else request.operation
        for request in requests
    ]


def is_operation(claimed, real):
    fields = {"key": claimed.key, "value": claimed.value}
    return claimed.name == type(real).__name__ and all(
        value in (None, getattr(real, name, None)) for name, value in fields.items()
    )


def check_input(claimed, turn, facts):
    require_equal(isinstance(claimed, claims.StartInput), turn.is_start, "a process start")
    match claimed:
        case claims.MessageInput():
            message = check_received(claimed.message.id, claimed.message.sender, turn, facts)
            check_summary(claimed.message, message)
            rejections = [
                reply for reply in turn.replies if isinstance(reply, AppendEntriesResponse) and not reply.accepted
            ]
            require(rejections or not claimed.rejected, "the node rejected nothing")
            if claimed.duplicate_of:
                original = real_message(facts, claimed.duplicate_of)
                require(original is not message and original.turn is message.turn, "the copies were not sent together")
                require(
                    (original.receiver, original.payload) == (message.receiver, message.payload), "the copies differ"
                )
                require(
                    original.received is not None and original.received.step <= turn.step,
                    "the original had not arrived",
                )
        case claims.TimerInput():
            require(isinstance(turn.input, Tick), "no timer fired")
            require(
                claimed.election == turn.timer_expired or (not claimed.election and facts.has_gap(turn.node)),
                "the wrong timer",
            )
        case claims.DiskInput():
            require(isinstance(turn.input, Persisted), "no write completed")
        case claims.ResumeInput():
            require_equal(ProcessResumed(claimed.paused_us), turn.input, "the input")
        case claims.OperatorInput():
            require_equal(OperatorCommand(claimed.verb, claimed.argument), turn.input, "the input")
        case claims.PeersInput():
            require_equal(NodesDiscovered(claimed.nodes), turn.input, "the input")
        case claims.TuneInput():
            require(isinstance(turn.input, Retune), "no settings were changed")
        case claims.ClientInput():
            operations = operations_of(turn)
            require_equal(claimed.count, len(operations), "the number of requests")
            require(operations and is_operation(claimed.first, operations[0]), "the first request differs")


def truncation_of(turn):
    """Return the range of entries that an AppendEntries replaced, or None."""
    if not isinstance(turn.input, FromPeer) or not isinstance(turn.input.message, AppendEntries):
        return None
    old = turn.before
    first = next(
        (index for index in range(1, old.last_index + 1) if old.term_at(index) != turn.after.term_at(index)), None
    )
    return None if first is None else (first, old.last_index)


def check_vote_cause(cause, turn):
    """Check that the rule which decided a vote really applied to the voter's state."""
    request = turn.input.message
    state = turn.after
    heard_ms = None if turn.before.leader_heard_us is None else (turn.local_us - turn.before.leader_heard_us) // 1_000
    logs = (cause.candidate_log, cause.voter_log) == (
        (request.last_index, request.last_term),
        (state.last_index, state.last_term),
    )
    is_behind = (request.last_term, request.last_index) < (state.last_term, state.last_index)
    applies = {
        VoteRule.LOG_UP_TO_DATE: logs and not is_behind,
        VoteRule.LOG_BEHIND: logs and is_behind,
        VoteRule.ALREADY_VOTED: (cause.node, cause.term) == (state.vote, request.term)
        and state.vote not in (None, turn.input.sender),
        VoteRule.LEADER_KNOWN: (cause.node, cause.term) == (state.leader, request.term) and state.leader is not None,
        VoteRule.TERM_STARTED: request.pre and cause.term == request.term == state.term,
        VoteRule.STALE_TERM: cause.term == state.term > request.term,
        VoteRule.LEADER_LEASE: cause.age_ms == heard_ms and not state.restarted and cause.node == state.leader,
        VoteRule.RESTART_LEASE: cause.age_ms == heard_ms and state.restarted,
        VoteRule.OWN_LEASE: state.role == "leader",
    }
    require(applies[cause.code], f"the rule {cause} did not apply")


def check_role_change(claimed, turn):
    before = turn.before
    after = turn.after
    require_equal(
        claimed and (claimed.before, claimed.after),
        (before.role, after.role) if before.role != after.role else None,
        "the role",
    )
    if claimed is None:
        return
    require(claimed.term == after.term or (claimed.cause is None and not claimed.term), "the term differs")
    if claimed.cause is not None and before.role == "leader":  # the only cause that the text shows
        applies = {
            RoleEvent.HIGHER_TERM: after.term > before.term
            and claimed.cause.nodes == (getattr(turn.input, "sender", None),),
            RoleEvent.QUORUM_LOST: isinstance(turn.input, Tick) and after.term == before.term,
            RoleEvent.STORAGE_STALLED: isinstance(turn.input, Tick) and after.term == before.term,
            RoleEvent.REMOVED: turn.node not in after.config.voters,
        }
        require(applies.get(claimed.cause.code), f"the leader did not step down for {claimed.cause}")


def check_effects(claimed, turn):
    if turn.is_start:
        require_equal(claimed, raft_claims.RaftEffects(), "the effect of a start")
        return
    before = turn.before
    after = turn.after
    check_role_change(claimed.role, turn)
    require_equal(
        claimed.follows, after.leader if after.leader not in (before.leader, turn.node) else None, "the new leader"
    )
    require_equal(claimed.commit, after.commit if after.commit != before.commit else None, "the new commit index")
    require_equal(claimed.truncated, truncation_of(turn), "the truncation")
    is_request = isinstance(turn.input, FromPeer) and isinstance(turn.input.message, RequestVote)
    votes = [
        (turn.input.sender, reply.pre, reply.granted)
        for reply in turn.replies
        if is_request and isinstance(reply, RequestVoteResponse)
    ]
    require_equal([(vote.candidate, vote.pre, vote.granted) for vote in claimed.votes], votes, "the votes")
    for vote in claimed.votes:
        check_vote_cause(vote.cause, turn)


def check_handled(claim, turn, facts):
    check_input(claim.input, turn, facts)
    if claim.effects is None:
        require(facts.has_gap(claim.node, claim.step), "the effects were traced")
    else:
        check_effects(claim.effects, turn)


@verifies(claims.InputHandled)
def verify_handled(claim, facts):
    require_any(facts.truth.turns_at(claim.node, claim.step), lambda turn: check_handled(claim, turn, facts))


@verifies(raft_claims.NodeStatus)
def verify_node_status(claim, facts):
    state = facts.truth.state(claim.node, claim.step)
    require_equal(claim.process_state, facts.truth.process(claim.node, claim.step), "the process state")
    for name in ("role", "term", "vote", "leader", "last_index", "last_term", "durable_index", "commit"):
        require_equal(getattr(claim, name), getattr(state, name), name)


@verifies(claims.WriteSubmitted)
def verify_write_submitted(claim, facts):
    truth = facts.truth

    def check(turn):
        require(claim.token in turn.writes, "the node submitted no such write")
        same_process = [one for one in truth.turns[claim.node] if one.epoch == turn.epoch]
        synced = next(
            (one.step for one in same_process if isinstance(one.input, Persisted) and one.input.token >= claim.token),
            None,
        )
        crashes = [step for step, state in truth.process_changes[claim.node] if state == "down"]
        crashed = crashes[turn.epoch - 1] if synced is None and len(crashes) >= turn.epoch else None
        require_equal((claim.synced_step, claim.crashed_step), (synced, crashed), "the outcome")

    require_any(truth.turns_at(claim.node, claim.step), check)


@verifies(claims.ClientRequested)
def verify_client_requested(claim, facts):
    operations = [
        operation for turn in facts.truth.turns_at(claim.node, claim.step) for operation in operations_of(turn)
    ]
    require(any(is_operation(claim.operation, operation) for operation in operations), "no client sent that")


# ---- elections -------------------------------------------------------------------------------------------------------


@verifies(election_claims.VoteReceived)
def verify_vote_received(claim, facts):
    voter = claim.message.sender

    def check(turn):
        message = check_received(claim.message.id, voter, turn, facts)
        check_summary(claim.message, message)
        require(turn.after.votes.get(voter) is True, "the vote was not counted")
        require_equal(claim.duplicate_of is not None, turn.before.votes.get(voter) is True, "a duplicate vote")
        if claim.duplicate_of:
            first = real_message(facts, claim.duplicate_of).received
            require(
                first is not None and first is not turn and first.node == turn.node and first.step <= turn.step,
                "it came later",
            )
            require(
                first.after.votes.get(voter) and not first.before.votes.get(voter), "that message did not add the vote"
            )
            require(first.after.election_due_us == turn.after.election_due_us, "that vote was for another election")

    require_any(facts.truth.turns_at(claim.message.receiver, claim.step), check)


@verifies(election_claims.VoteRejected)
def verify_vote_rejected(claim, facts):
    def check(turn):
        request = check_received(claim.message_id, claim.candidate, turn, facts).payload
        require(isinstance(request, RequestVote), "the message was no vote request")
        require_equal((claim.term, claim.pre), (request.term, request.pre), "the request")
        require(
            any(isinstance(reply, RequestVoteResponse) and not reply.granted for reply in turn.replies),
            "the node did not reject it",
        )
        check_vote_cause(claim.reason, turn)

    require_any(facts.truth.turns_at(claim.node, claim.step), check)


def timer_changes(facts, node):
    return [turn for turn in facts.truth.turns[node] if turn.before.election_due_us != turn.after.election_due_us]


@verifies(election_claims.TimerReset)
def verify_timer_reset(claim, facts):
    require_equal(claim.step, claim.reset_by.step, "the step of the cause")
    changes = timer_changes(facts, claim.reset_by.node)

    def check(pair):
        reset, expiry = pair
        check_handled(claim.reset_by, reset, facts)
        require(expiry.timer_expired and expiry.step == claim.expired_step, "the timer did not run until then")
        require_equal(claim.waited_us, expiry.at_us - reset.at_us, "the wait")

    require_any([pair for pair in pairwise(changes) if pair[0].step == claim.step], check)


@verifies(election_claims.RepeatedElectionTimeouts)
def verify_timer_expired_before(claim, facts):
    changes = timer_changes(facts, claim.node)
    first = next(
        (position for position, turn in enumerate(changes) if turn.step == claim.step and turn.timer_expired), None
    )
    require(first is not None, "the timer did not expire at that step")
    streak = changes[first : first + claim.count + 1]
    require(
        len(streak) == claim.count + 1 and all(turn.timer_expired for turn in streak), "something else reset the timer"
    )
    require_equal(claim.until_step, streak[-1].step, "the last expiry")
    require(streak[0].after.leader_heard_us == streak[-1].after.leader_heard_us, "the node heard a leader")


# ---- log entries -----------------------------------------------------------------------------------------------------


def check_entry(claim, state, facts):
    """Check that a log holds the claimed entry, and return its real term. A claimed term of 0 means unknown."""
    term = state.term_at(claim.index)
    require(term is not None, "the log has no such entry")
    require(claim.term == term or (claim.term == 0 and facts.has_gap()), f"the entry has term {term}")
    return term


def first_synced(truth, node, index, term, until):
    return next((turn.step for turn in truth.turns_until(node, until) if turn.after.has_synced(index, term)), None)


def newest_configuration(truth, node, step):
    """Return the newest leader whose term `node` has reached, and its last configuration as leader."""
    term = truth.state(node, step).term
    led = [
        (turn.after.term, turn.node == node, turn.step, turn.node, turn.after.config)
        for other in truth.setup.members
        for turn in truth.turns_until(other, step)
        if (turn.after.role == "leader" and turn.after.term <= term)
    ]
    require(led, "there was no leader")
    return max(reversed(led), key=lambda one: one[:3])[3:]


def check_quorum(quorum, leader, config, index, term, step, facts, *, ever):
    truth = facts.truth
    if quorum is None:
        require(facts.has_gap(), "the trace shows the quorum")
        return
    require_equal(quorum.leader, leader, "the leader")
    require_equal(tuple(each.voters for each in quorum.sets), config.voter_sets, "the configuration")
    for each in quorum.sets:
        require_equal(each.needed, len(each.voters) // 2 + 1, "the majority")
        require({*each.synced, *each.unknown} <= {*each.voters}, "a node that is no voter was counted")
        require(len({*each.synced, *each.unknown}) == len(each.synced) + len(each.unknown), "a voter was counted twice")
        for voter in each.voters:
            if voter in each.unknown:
                require(facts.has_gap(), f"the trace shows {voter}")
                continue
            now = step if truth.state(voter, step).has_synced(index, term) else None
            synced = first_synced(truth, voter, index, term, step) if ever else now
            require_equal(voter in each.synced, synced is not None, f"synced by {voter}")
            require(
                synced is None or truth.is_on_disk(voter, index, term, synced), f"the disk of {voter} lacks the entry"
            )


def check_commit_rose(claim, turn, facts):
    require(turn.before.commit < claim.index <= turn.after.commit, "the commit index did not reach the entry")
    return check_entry(claim, turn.after, facts)


@verifies(entry_claims.EntryCommitted)
def verify_entry_committed(claim, facts):
    def check(turn):
        term = check_commit_rose(claim, turn, facts)
        require(turn.commit_config is not None, "the node did not commit as leader")
        check_quorum(claim.quorum, claim.node, turn.commit_config, claim.index, term, claim.step, facts, ever=True)

    require_any(facts.truth.turns_at(claim.node, claim.step), check)


def source_of(turn):
    if turn.is_start:
        return EntrySource.DISK
    if turn.installed_snapshot:
        return EntrySource.SNAPSHOT
    from_leader = isinstance(turn.input, FromPeer) and isinstance(turn.input.message, AppendEntries | InstallSnapshot)
    return EntrySource.LEADER if from_leader else EntrySource.PROPOSAL


@verifies(entry_claims.CommitLearned)
def verify_commit_learned(claim, facts):
    def check(turn):
        if turn.is_start:  # the previous process may have had the same commit index
            require(claim.index <= turn.after.commit, "the snapshot does not include the entry")
            check_entry(claim, turn.after, facts)
        else:
            check_commit_rose(claim, turn, facts)
        require(turn.commit_config is None, "the node committed as leader")
        require_equal(claim.source, source_of(turn), "the source")
        require_equal(claim.leader, getattr(turn.input, "sender", None), "the sender")

    require_any(facts.truth.turns_at(claim.node, claim.step), check)


@verifies(entry_claims.CommitNotTraced)
def verify_commit_not_traced(claim, facts):
    truth = facts.truth
    gap = next(
        (gap for gap in facts.withheld if (gap[0], gap[1], gap[3]) == (claim.node, claim.cause, claim.step)), None
    )
    require(gap is not None, "no such gap ends there")
    state = truth.state(claim.node, claim.step)
    check_entry(claim, state, facts)
    require(
        truth.state(claim.node, gap[2]).commit < claim.index <= state.commit, "the entry was not committed in the gap"
    )


@verifies(entry_claims.EntryNotCommitted)
def verify_entry_not_committed(claim, facts):
    state = facts.truth.state(claim.node, claim.step)
    term = check_entry(claim, state, facts)
    require(claim.commit == state.commit < claim.index, f"the commit index is {state.commit}")
    leader, config = newest_configuration(facts.truth, claim.node, claim.step)
    check_quorum(claim.quorum, leader, config, claim.index, term, claim.step, facts, ever=False)
    reached = claim.quorum is not None and all(len(each.synced) >= each.needed for each in claim.quorum.sets)
    require_equal(claim.obstacle is not None, reached, "a quorum")
    applies = {
        None: True,
        Obstacle.NOT_LEADER: state.role != "leader",
        Obstacle.OLDER_TERM: state.role == "leader" and term < state.term,
        Obstacle.ACKS_PENDING: state.role == "leader" and state.acknowledged_index < claim.index,
    }
    require(applies[claim.obstacle], "that is not the obstacle")


@verifies(entry_claims.EntryRemoved)
def verify_entry_removed(claim, facts):
    def check(turn):
        term = check_entry(claim, turn.before, facts)
        require(turn.after.term_at(claim.index) != term, "the entry stayed")
        removals = {
            EntrySource.DISK: Removal.RESTART,
            EntrySource.SNAPSHOT: Removal.SNAPSHOT,
            EntrySource.LEADER: Removal.TRUNCATED,
        }
        require_equal(claim.removal, removals.get(source_of(turn)), "the removal")
        leader, config = newest_configuration(facts.truth, claim.node, claim.step - 1)
        check_quorum(claim.quorum, leader, config, claim.index, term, claim.step - 1, facts, ever=True)

    require_any(facts.truth.turns_at(claim.node, claim.step), check)


@verifies(entry_claims.EntryAppended)
def verify_entry_appended(claim, facts):
    def check(turn):
        require(
            check_entry(claim, turn.after, facts) != turn.before.term_at(claim.index), "the node already had the entry"
        )
        require_equal(claim.source, source_of(turn), "the source")

    require_any(facts.truth.turns_at(claim.node, claim.step), check)


def check_carries_entry(claim, message):
    append = message.payload
    require_equal(claim.node, message.receiver, "the receiver")
    require(
        isinstance(append, AppendEntries) and 0 < claim.index - append.prev_index <= len(append.entries),
        "the message lacks the entry",
    )
    require_equal(claim.term, append.entries[claim.index - append.prev_index - 1].term, "the term of the entry")


def reception_of_entry(claim, facts):
    """Return the turn that received the claim's message, and the node's reply."""
    message = real_message(facts, claim.message_id)
    check_carries_entry(claim, message)
    require(message.received is not None and message.received.step == claim.step, "the message did not arrive then")
    replies = [reply for reply in message.received.replies if isinstance(reply, AppendEntriesResponse)]
    require(len(replies) == 1, "the node did not reply")
    return message.received, replies[0]


@verifies(entry_claims.EntryReplicated)
def verify_entry_replicated(claim, facts):
    truth = facts.truth
    turn, reply = reception_of_entry(claim, facts)
    require(reply.accepted and turn.after.term_at(claim.index) == claim.term, "the node did not accept the entry")
    require_equal(
        claim.synced_step,
        first_synced(truth, claim.node, claim.index, claim.term, claim.until_step),
        "the step of the sync",
    )
    require(
        claim.synced_step is None or truth.is_on_disk(claim.node, claim.index, claim.term, claim.synced_step),
        "it is not on disk",
    )


@verifies(entry_claims.EntryRejected)
def verify_entry_rejected(claim, facts):
    turn, reply = reception_of_entry(claim, facts)
    append = turn.input.message
    require(not reply.accepted, "the node accepted the message")
    require_equal(claim.prev_index, append.prev_index, "the preceding entry")
    applies = {
        Rejection.STALE_TERM: append.term < turn.before.term,
        Rejection.MISSING_ENTRY: append.term >= turn.before.term and turn.before.term_at(append.prev_index) is None,
        Rejection.CONFLICT: append.term >= turn.before.term
        and turn.before.term_at(append.prev_index) not in (None, append.prev_term),
    }
    require(applies[claim.rejection], "that was not the reason")


@verifies(entry_claims.EntryMessagesLost)
def verify_entry_lost(claim, facts):
    messages = check_losses(claim.losses, facts)
    require_equal(claim.step, min(message.lost_step for message in messages), "the step of the first loss")
    for message in messages:
        check_carries_entry(claim, message)


# ---- faults, invariants and the trace --------------------------------------------------------------------------------


@verifies(claims.FaultStarted)
def verify_fault_started(claim, facts):
    require((claim.step, claim.fault, claim.command) in facts.truth.fault_starts, "no such fault began")
    require(claim.ended_step in (None, facts.truth.fault_ends.get(claim.fault)), "the fault did not end then")


@verifies(claims.FaultActive)
def verify_fault_active(claim, facts):
    truth = facts.truth
    require((claim.step, claim.fault, claim.command) in truth.fault_starts, "no such fault began")
    require(claim.node in truth.fault_targets(claim.fault, claim.until_step), "the fault did not affect the node then")


@verifies(raft_claims.NonVoter)
def verify_non_voter(claim, facts):
    require(claim.role in ("learner", "observer"), "this role votes")
    require_equal(claim.role, facts.truth.state(claim.node, claim.step).role, "the role")


@verifies(claims.FaultStopped)
def verify_fault_stopped(claim, facts):
    require_equal(claim.step, facts.truth.fault_ends.get(claim.fault), "the end of the fault")


@verifies(claims.SettingChanged)
def verify_setting_changed(claim, facts):
    before = facts.truth.places[claim.step - 1]
    after = facts.truth.places[claim.step]
    require(claim.command.startswith(("set ", "rtt ", "clients ")), "the command changes no places")
    older, newer = (after, before) if claim.is_undone else (before, after)
    require_equal(older.with_command(parse(claim.command)), newer, "the places")


@verifies(claims.ClientsCutOff)
def verify_clients_cut_off(claim, facts):
    require_equal(claim.at_us, facts.truth.times[claim.step], "the time")
    zones = {zone for zone, node in facts.truth.cut_off_clients[claim.step] if node == claim.leader}
    require_equal(set(claim.zones), zones, "the zones that are cut off")
    require_equal(facts.truth.state(claim.leader, claim.step).role, "leader", "the role")


@verifies(claims.ProcessStateChanged)
def verify_process_state_changed(claim, facts):
    require((claim.step, claim.state) in facts.truth.process_changes[claim.node], "the process did not change so")
    require(not claim.ending, "only a driver of an application finishes")


@verifies(claims.InvariantViolated)
def verify_invariant_violated(claim, facts):
    violation = facts.truth.violation
    require(violation is not None, "the run has no violation")
    require_equal(
        (claim.step, claim.invariant, claim.evidence),
        (facts.truth.steps, violation.check_name, violation.evidence),
        "the violation",
    )


@verifies(claims.Outage)
def verify_outage(claim, facts):
    truth = facts.truth
    require_equal(claim.at_us, truth.times[claim.step], "the time")
    turns = [turn for node in truth.turns for turn in truth.turns_until(node, claim.step)]
    elections = [turn for turn in turns if turn.after.role == "leader" and turn.before.role != "leader"]
    commits = [turn for turn in turns if turn.commit_config is not None and turn.after.commit > turn.before.commit]
    if claim.is_over:
        endings = elections if claim.lacks is claims.Lack.LEADER else commits
        require(any(turn.step == claim.step for turn in endings), "the outage did not end at that step")
        return
    newest = max(elections, key=lambda turn: turn.after.term, default=None)
    state = newest and truth.state(newest.node, claim.step)
    leads = state and (state.role, state.term) == ("leader", newest.after.term)
    has_fault = any(truth.fault_targets(fault, claim.step) for _, fault, _ in truth.fault_starts)
    if leads and not has_fault and not facts.has_gap():
        require(claim.lacks is claims.Lack.WRITES, "a healthy node leads")
        first_index = newest.after.last_index
        recent = [turn for turn in commits if claim.at_us - turn.at_us < 100_000 and turn.after.commit > first_index]
        require(not recent, "a write was just committed")


@verifies(claims.ProofItem)
def verify_witnessed(claim, facts):
    truth = facts.truth
    require(truth.violation is not None, "the run has no violation")
    if not claim.node:
        require(
            claim.step == truth.steps and claim.observation in truth.violation.witness, "the checker cited no such line"
        )
        return
    times = [
        one.at_us for one in truth.violation.observations if (one.node, one.text) == (claim.node, claim.observation)
    ]
    require(
        claim.step in [sum(at_us <= time for at_us in truth.times) - 1 for time in times],
        "the checker cited no such observation",
    )


@verifies(claims.BugInjected)
def verify_bug_injected(claim, facts):
    policy = facts.truth.policy
    parts = (policy.raft, policy.gossip, policy.detect)
    require(
        claim.step == 0
        and any(getattr(part, claim.name, None) != getattr(type(part)(), claim.name, None) for part in parts),
        "the nodes have no such bug",
    )


@verifies(claims.TraceIncomplete)
def verify_trace_incomplete(claim, facts):
    require(
        (claim.node, claim.cause, claim.after_step, claim.until_step) in facts.withheld, "the trace has no such gap"
    )


@verifies(claims.Omitted)
def verify_omitted(claim, facts):
    require(claim.claims and claim.step == claim.claims[0].step, "the step is not that of the first omitted claim")
    for omitted in claim.claims:
        verify(omitted, facts)
