"""Explains why a Raft leader stepped down, or why its followers stopped hearing from it.

The two lead to each other. Followers may time out because their leader stepped down, and a leader may step down because
followers that timed out began a newer term. Each such step goes back in time, and the last one reaches the faults.
"""

from collections.abc import Mapping, Sequence
from itertools import takewhile
from typing import Final

from cluster.commands import model
from cluster.core.effects import TIMEOUT, FromPeer, OperatorCommand
from cluster.core.raft.descriptions import describe_role_change
from cluster.core.raft.messages import AppendEntries, AppendEntriesResponse, InstallSnapshot, InstallSnapshotResponse
from cluster.core.raft.quorum import majority
from cluster.core.raft.reasons import RoleReason
from cluster.core.raft.roles import RoleEvent
from cluster.core.types import MS, Micros, NodeId
from cluster.debugger.answers.hindrances import Conditions
from cluster.debugger.answers.settings import (
    TIMEOUT_SETTINGS,
    cite_round_trips,
    cite_settings,
    find_policy,
    find_usual_timeout_us,
    list_hasty_nodes,
)
from cluster.debugger.answers.why import find_causing_turn
from cluster.debugger.blockers import (
    CLOCK_GAINS,
    Blocker,
    Cause,
    Findings,
    Hindrance,
    Wait,
    describe_blockers,
    describe_hasteners,
    describe_silence,
    find_blockers,
)
from cluster.debugger.raft.leader_terms import LeaderTerm, TermEnd, find_newest_term, list_candidacies, list_voters
from cluster.debugger.raft.summaries import build_raft_effects, is_election_timeout
from cluster.debugger.traces.fault_periods import FOREVER_US
from cluster.debugger.traces.trace import RunTrace
from cluster.debugger.traces.turn_queries import iter_process_history
from cluster.telemetry.tracing.turns import Turn
from cluster.text.durations import format_duration
from cluster.text.phrases import join_words

_LATE_HEARTBEAT_US: Final[Micros] = 5 * MS  # jitter makes the gap between two heartbeats this much longer
_NEWER_TERM: Final = (RoleEvent.HIGHER_TERM, RoleEvent.LEADER_DISCOVERED)


def explain_lost_leader(trace: RunTrace, term: LeaderTerm, step: int) -> Cause:
    """Say why a term ended or a newer one began, up to `step`. Return an empty cause if neither happened."""
    candidacy = next(iter(list_candidacies(trace, term.term, step)), None)
    if candidacy is None:
        return Cause() if term.end is None else _explain_end(trace, term, term.end, step)
    role = build_raft_effects(candidacy).role
    if role is not None and role.cause is not None and role.cause.code is RoleEvent.LEADERSHIP_TRANSFER:
        return Cause(f"{join_words(role.cause.nodes)} transferred its leadership")
    timeout = find_campaign_timeout(trace, candidacy)
    if timeout is None:
        return Cause()
    if timeout.step < term.elected.step:
        return _explain_overlapping_campaign(trace, term, timeout)
    # With PreVote, a campaign begins a new term only if a majority has lost the leader.
    voters = list_voters(trace, term.leader, candidacy.step)
    followers = [voter for voter in voters if voter != term.leader]
    if timeout is not candidacy:
        cause = _explain_silence(trace, term, timeout, followers, majority(len(voters)))
        if cause.faults:
            return cause
    cause = explain_timeout(trace, term, timeout)
    if timeout is candidacy and cause.text and (term.end is None or term.end.step > candidacy.step):
        setting = cite_settings(trace, [timeout.node], ["pre_vote"], timeout.step)
        cause = cause.within(f"{timeout.node} began a newer term without a pre-vote when it lost {term.leader}: ")
        return cause.then(f". {timeout.node} skips the pre-vote because of ", setting)
    return cause


def _explain_overlapping_campaign(trace: RunTrace, term: LeaderTerm, timeout: Turn) -> Cause:
    """Explain a campaign that began before `term` had its leader, so that no heartbeat of that leader was missed."""
    cause = Cause(f"{timeout.node} had started its own election before {term.leader} won")
    previous = find_newest_term(trace, timeout.step)
    if previous is None:
        return cause
    return cause.then(". The previous leader was lost because ", explain_lost_leader(trace, previous, timeout.step))


def find_campaign_timeout(trace: RunTrace, turn: Turn) -> Turn | None:
    """Return the timeout that led to a turn of a campaigning node, which may be that turn itself."""
    history = iter_process_history(trace, turn)
    return next((each for each in history if is_election_timeout(each) or _is_forced_timeout(each)), None)


def find_first_timeout(trace: RunTrace, term: LeaderTerm, turn: Turn) -> Turn:
    """Return the first timeout of a turn's node since it last heard from the leader of `term`, or else the turn."""
    contact = _find_contact(trace, term, turn.node, turn.step)
    since = takewhile(lambda each: each.step > contact.step, iter_process_history(trace, turn))
    return min(filter(is_election_timeout, since), key=lambda each: each.step, default=turn)


def _is_forced_timeout(turn: Turn) -> bool:
    return isinstance(turn.input, OperatorCommand) and turn.input.verb == TIMEOUT


def explain_timeout(trace: RunTrace, term: LeaderTerm, timeout: Turn) -> Cause:
    """Say why the election timer of one node expired during or after `term`."""
    if _is_forced_timeout(timeout):
        return Cause(f"the command 'timeout' made {timeout.node}'s election timer expire")
    if timeout.node != term.leader:
        return _explain_silence(trace, term, timeout, [timeout.node], 1)
    return Cause() if term.end is None else _explain_end(trace, term, term.end, timeout.step)


def measure_timeout_us(trace: RunTrace, turn: Turn) -> Micros:
    """Return the election timeout that expired in a turn, by the node's own clock."""
    role = build_raft_effects(turn).role
    if role is None or role.cause is None or role.cause.duration_ms <= 0:
        return find_policy(trace, turn.node, turn.step).raft.election_max_us
    return role.cause.duration_ms * MS


# ---- the followers' side ---------------------------------------------------------------------------------------------


def _explain_silence(trace: RunTrace, term: LeaderTerm, timeout: Turn, nodes: Sequence[NodeId], count: int) -> Cause:
    """Say why `count` of the `nodes` had not heard from the leader when one of them timed out."""
    contacts = {node: _find_contact(trace, term, node, timeout.step) for node in nodes}
    if len(nodes) < count or trace.find_gap(timeout.node, contacts.get(timeout.node, timeout).step, timeout.step):
        return Cause()
    limit_us = measure_timeout_us(trace, timeout)
    end = term.end if term.end is not None and term.end.step <= timeout.step else None
    if end is not None and timeout.at_us > end.at_us + find_usual_timeout_us(trace):
        return _explain_end(trace, term, end, timeout.step)  # whatever came later only delayed the election
    waits = []
    for node, contact in contacts.items():
        heard_us = contact.at_us if contact is term.elected else (trace.sending_turn(contact.trigger) or contact).at_us
        start_us = max(heard_us, timeout.at_us - limit_us - (contact.at_us - heard_us))
        conditions = Conditions(trace, start_us, timeout.at_us, timeout.step)
        hindrances = conditions.list_one_way(term.leader, node, heard_us)
        if end is not None:
            hindrances += _list_lasting_silence(conditions, term, end)
        waits.append(conditions.build_timed_wait(node, hindrances, limit_us))
    findings = find_blockers(waits, count)
    if end is not None and (not findings.causes or any(_is_end(term, blocker) for blocker in findings.causes)):
        is_still_down = end.step_down is None and trace.process_state(term.leader, timeout.step) == "down"
        if not (is_still_down and findings.causes):
            return _explain_end(trace, term, end, timeout.step)
    silence_us = sorted(timeout.at_us - contact.at_us for contact in contacts.values())[-count]
    setting = _blame_settings(trace, term.leader, timeout, silence_us)
    interval_us = find_policy(trace, term.leader, timeout.step).raft.heartbeat_us
    shortest_us = find_policy(trace, timeout.node, timeout.step).raft.election_min_us  # unless its clock has a fault
    is_early = shortest_us <= silence_us <= interval_us + _LATE_HEARTBEAT_US
    if setting.text and is_early and end is None and not _is_any_missing(trace, term, contacts, timeout):
        findings = Findings()  # the next heartbeat was not even due
    cause = describe_silence(findings.causes, term.leader, format_duration(silence_us), setting)
    return cause.then(". ", describe_hasteners(findings.hasteners, f"{term.leader}'s heartbeats"))


def _is_any_missing(trace: RunTrace, term: LeaderTerm, contacts: Mapping[NodeId, Turn], timeout: Turn) -> bool:
    """Check whether a follower should have received a message of the leader since its last contact, given distance."""
    zones = trace.places_at(timeout.step).zones
    for node, contact in contacts.items():
        heard = trace.sending_turn(contact.trigger) or contact
        sent_by_us = timeout.at_us - zones.one_way_us(term.leader, node) - _LATE_HEARTBEAT_US
        for turn in trace.turns_within(heard.step, timeout.step):
            is_sent = any(sent.receiver == node and isinstance(sent.message, AppendEntries) for sent in turn.sent)
            if is_sent and turn.node == term.leader and turn.at_us < sent_by_us:
                return True
    return False


def _blame_settings(trace: RunTrace, leader: NodeId, timeout: Turn, silence_us: Micros) -> Cause:
    """Return a clause about the command without which a follower would have sat out this silence, if there is one."""
    node = timeout.node
    step = timeout.step
    usual = trace.start_policy.raft
    if silence_us < usual.election_min_us and list_hasty_nodes(trace, [node], step):
        commands = cite_settings(trace, [node], TIMEOUT_SETTINGS, step)
        return commands.introduced_by(f"{node}'s election timeout is that short because of ")
    added_us = find_policy(trace, leader, step).raft.heartbeat_us - usual.heartbeat_us
    if added_us > 0 and silence_us - added_us < usual.election_min_us:
        commands = cite_settings(trace, [leader], ["heartbeat_us"], step)
        return commands.introduced_by(f"{leader} sends heartbeats so rarely because of ")
    distance_us = trace.places_at(step).zones.one_way_us(leader, node)
    commands = cite_round_trips(trace, leader, [node], step, since_us=timeout.at_us - silence_us - distance_us)
    return commands.introduced_by("the next one had farther to go because of ")


def _is_end(term: LeaderTerm, blocker: Blocker) -> bool:
    return blocker.node == term.leader and blocker.cause in ("down", "stepped_down")


def _find_contact(trace: RunTrace, term: LeaderTerm, node: NodeId, until_step: int) -> Turn:
    """Return the last turn in which `node` heard from the leader in its term, or else the leader's election."""
    for turn in trace.turns_back_from(node, until_step):
        if turn.step <= term.elected.step:
            break
        message = turn.input.message if isinstance(turn.input, FromPeer) else None
        if isinstance(message, AppendEntries | InstallSnapshot) and message.term == term.term:
            return turn
    return term.elected


def _list_lasting_silence(conditions: Conditions, term: LeaderTerm, end: TermEnd) -> list[Hindrance]:
    """A node that has stepped down or restarted is a follower, so its heartbeats stop for good."""
    if end.step_down is not None:
        return [Hindrance(Blocker("stepped_down", term.leader), end.at_us, FOREVER_US, is_total=True)]
    return [stop._replace(end_us=FOREVER_US) for stop in _list_crashes(conditions, term.leader, end)]


def _list_crashes(conditions: Conditions, leader: NodeId, end: TermEnd) -> list[Hindrance]:
    stops = conditions.list_stops(leader)
    return [stop for stop in stops if stop.blocker.cause == "down" and stop.start_us <= end.at_us <= stop.end_us]


def _explain_end(trace: RunTrace, term: LeaderTerm, end: TermEnd, step: int) -> Cause:
    """Say how the leader crashed or why it stepped down, as seen from `step`."""
    if end.step_down is not None:
        return explain_step_down(trace, end.step_down)
    crashes = _list_crashes(Conditions(trace, end.at_us, end.at_us, end.step), term.leader, end)
    crash = crashes[0].blocker if crashes else Blocker("down", term.leader)
    is_down = trace.process_state(term.leader, step) == "down"
    return describe_blockers([crash if is_down else crash._replace(cause="restarted")], "")


# ---- the leader's side -----------------------------------------------------------------------------------------------


def explain_step_down(trace: RunTrace, step_down: Turn, link_word: str = "when") -> Cause:
    """Return a clause such as `n1 stepped down when no majority responded for 300 ms: …`."""
    event = f"{step_down.node} stepped down"
    role = build_raft_effects(step_down).role
    elected = trace.change_before(step_down, "role")
    if role is None or role.cause is None:
        return Cause(f"{event}; the trace does not show why")
    reason = role.cause
    if reason.code in _NEWER_TERM:
        cause = Cause(f"{event} {link_word} it saw the newer term {reason.term} at {join_words(reason.nodes)}")
        term = find_newest_term(trace, elected.step) if isinstance(elected, Turn) else None
        if term is None or term.leader != step_down.node:
            return cause
        return cause.then(". That was because ", explain_lost_leader(trace, term, step_down.step - 1))
    if reason.code is RoleEvent.QUORUM_LOST:
        cause = _explain_lost_quorum(trace, step_down, reason)
    elif reason.code is RoleEvent.STORAGE_STALLED:
        cause = _explain_stalled_write(trace, step_down, reason)
    else:
        return Cause(f"{event} ({describe_role_change(reason)})")
    if isinstance(elected, Turn):
        promotion = _explain_untimely_election(trace, elected, cause.faults)
        cause = cause.then(f". {step_down.node} had been elected during that fault, because ", promotion)
    return cause.within(f"{event} {link_word} ")


def _explain_untimely_election(trace: RunTrace, elected: Turn, faults: frozenset[int]) -> Cause:
    """Say why a node was elected, if the faults that then deposed it struck its clock or disk as a follower."""
    previous = find_newest_term(trace, elected.step - 1)
    if previous is None or not faults:
        return Cause()
    periods = Conditions(trace, elected.at_us, elected.at_us, elected.step).faults
    earlier = [
        fault
        for fault in periods
        if isinstance(fault.command, model.Disk | model.Skew | model.Drift)
        and elected.node in fault.nodes
        and previous.leader not in fault.nodes
    ]
    if not faults <= {fault.id for fault in earlier}:
        return Cause()
    cause = explain_lost_leader(trace, previous, elected.step)
    return cause if cause.faults else Cause()


def _explain_lost_quorum(trace: RunTrace, step_down: Turn, reason: RoleReason) -> Cause:
    leader = step_down.node
    elected = trace.change_before(step_down, "role")
    voters = list_voters(trace, leader, step_down.step)
    count = len(voters) - majority(len(voters)) + 1
    latest = {peer: _find_response(trace, step_down, peer) or elected for peer in voters if peer != leader}
    responses = {peer: turn for peer, turn in latest.items() if isinstance(turn, Turn)}
    if len(responses) < max(count, len(latest)):
        return Cause(f"no majority had responded for {reason.duration_ms} ms by its clock")
    silence_us = sorted(step_down.at_us - turn.at_us for turn in responses.values())[-count]
    # A clock jump can put the reported time far above the leader's limit.
    limit_us = min(
        reason.duration_ms * MS, max(silence_us, find_policy(trace, leader, step_down.step).raft.election_max_us)
    )
    waits = [_build_response_wait(trace, step_down, peer, turn, limit_us) for peer, turn in responses.items()]
    findings = find_blockers(waits, count)
    cause = _describe_wait(findings, "no majority had responded", silence_us, reason, leader)
    step = step_down.step
    if silence_us < find_usual_timeout_us(trace):
        commands = cite_settings(trace, [leader], TIMEOUT_SETTINGS, step)
        cause = cause.then(f". {leader} waits no longer because of ", commands)
    if findings.causes:
        return cause
    commands = cite_settings(trace, [leader], ["heartbeat_us"], step)
    cause = cause.then(f". {leader} sends heartbeats so rarely because of ", commands)
    trip_us = trace.places_at(step).zones.predict_commit_us(leader, voters)
    if 2 * trip_us < silence_us:
        return cause
    cause = cause.within("", f". A round trip to a majority takes {format_duration(trip_us)}")
    return cause.then(" since ", cite_round_trips(trace, leader, voters, step))


def _find_response(trace: RunTrace, step_down: Turn, peer: NodeId) -> Turn | None:
    """Return the last turn before a step-down in which the leader received a response from `peer`."""
    for turn in trace.turns_before(step_down):
        if turn.change("role") is not None:
            break
        message = turn.input.message if isinstance(turn.input, FromPeer) else None
        if turn.sender == peer and isinstance(message, AppendEntriesResponse | InstallSnapshotResponse):
            return turn
    return None


def _build_response_wait(trace: RunTrace, step_down: Turn, peer: NodeId, since: Turn, limit_us: Micros) -> Wait:
    """Return a leader's wait for `peer` since the turn in which it last responded, or since the election."""
    leader = step_down.node
    is_election = since.change("role") is not None
    handled = None if is_election else find_causing_turn(trace, since)
    request = None if handled is None else trace.sending_turn(handled.trigger)
    asked_us = (request or since).at_us
    start_us = max(asked_us, step_down.at_us - limit_us - (since.at_us - asked_us))
    conditions = Conditions(trace, start_us, step_down.at_us, step_down.step)
    hindrances = conditions.list_round_trip(leader, peer, None if is_election else asked_us)
    hindrances += conditions.list_stops(leader, is_total=False)
    # A follower answers heartbeats at once, unless it has yet to store the leader's term.
    if _is_storing_term(trace, peer, step_down.step):
        hindrances += conditions.list_disk_faults(peer, limit_us)
    # Only a jump since the last response counts, because the leader measures the silence from there.
    own_clock = Conditions(trace, max(start_us, since.at_us), step_down.at_us, step_down.step)
    return Wait(start_us, step_down.at_us, hindrances, limit_us, own_clock.list_clock_gains(leader))


def _is_storing_term(trace: RunTrace, node: NodeId, step: int) -> bool:
    """Check whether `node` has sent no Raft message since its term changed, as while the write is pending."""
    changed = trace.last_change(node, "term", step)
    if changed is None or not changed.writes:
        return False
    turns = trace.turns_of(node, step)[trace.turn_index(changed) :]
    return not any(isinstance(sent.message, AppendEntriesResponse) for turn in turns for sent in turn.sent)


def _explain_stalled_write(trace: RunTrace, step_down: Turn, reason: RoleReason) -> Cause:
    leader = step_down.node
    measured_us = reason.duration_ms * MS
    writes = (turn for turn in iter_process_history(trace, step_down) if turn.writes)
    submitted = next((turn for turn in writes if _measure_own_time_us(turn, step_down) >= measured_us), None)
    if submitted is None:
        return Cause(f"a disk write had not completed for {reason.duration_ms} ms by its clock")
    conditions = Conditions(trace, submitted.at_us, step_down.at_us, step_down.step)
    pending_us = step_down.at_us - submitted.at_us
    limit_us = min(measured_us, max(pending_us, find_policy(trace, leader, step_down.step).raft.storage_stall_us))
    # A write may have to wait for the one before it.
    wait = conditions.build_timed_wait(leader, conditions.list_disk_faults(leader, limit_us / 2), limit_us)
    return _describe_wait(find_blockers([wait]), "a disk write had not completed", pending_us, reason, leader)


def _measure_own_time_us(first: Turn, last: Turn) -> Micros:
    """Return the time between two turns of a node, by its own clock."""
    return last.at_us + last.clock_offset_us - first.at_us - first.clock_offset_us


def _describe_wait(findings: Findings, event: str, true_us: Micros, reason: RoleReason, leader: NodeId) -> Cause:
    """Describe a wait that made a leader step down, in true time, and in its own if its clock is a cause."""
    messages = f"{leader}'s traffic"
    cause = describe_blockers(findings.causes, messages)
    if any(blocker.cause in CLOCK_GAINS for blocker in findings.causes):
        own = format_duration(reason.duration_ms * MS)
        cause = cause.within(f"{event} for {own} by its clock, but really for {format_duration(true_us)}: ")
    else:
        cause = Cause(f"{event} for {format_duration(true_us)}").then(": ", cause)
    return cause.then(". ", describe_hasteners(findings.hasteners, messages))
