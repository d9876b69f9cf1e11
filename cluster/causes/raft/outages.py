"""Answers the debugger's `why no leader` and `why no writes`, and says why an entry is not committed.

A cluster has no leader if the leader of its highest term has crashed or stepped down, is paused, cannot write to disk,
or is cut off from a majority. If a question comes when there is no outage, it is about the last one.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import pairwise
from typing import Final

from cluster.causes.blockers import (
    Blocker,
    Cause,
    Hindrance,
    Wait,
    capitalize_unless_node,
    describe_blockers,
    find_blockers,
)
from cluster.causes.claim_builders import build_turn_or_gap_claim
from cluster.causes.claims import Claim, Lack, Outage
from cluster.causes.fault_periods import FOREVER_US
from cluster.causes.gossip.rendering import format_duration
from cluster.causes.hindrances import Conditions
from cluster.causes.raft.failed_elections import Elections, describe_no_majority, find_lost_majority
from cluster.causes.raft.leader_loss import ELECTION_TIMEOUT_US, explain_lost_leader, explain_step_down
from cluster.causes.raft.leader_terms import (
    LeaderTerm,
    find_newest_term,
    find_next_role_change,
    list_candidacies,
    list_voters,
)
from cluster.causes.raft.summaries import build_node_status
from cluster.causes.silence import gap_claims
from cluster.causes.trace import RunTrace
from cluster.core.effects import FromPeer
from cluster.core.raft.messages import AppendEntriesResponse
from cluster.core.raft.quorum import majority
from cluster.core.types import MS, Micros, NodeId
from cluster.telemetry.input_kinds import START, TRACE_STARTED
from cluster.telemetry.turns import Turn
from cluster.text.phrases import join_words

# A healthy cluster commits an entry, and a busy one the next, in a small part of this time.
_STALL_MIN_US: Final[Micros] = 100 * MS
_COMMIT_US: Final[Micros] = 5 * MS  # an entry that is left alone for this long is committed


# ---- the evidence ----------------------------------------------------------------------------------------------------


def explain_outage(trace: RunTrace, lacks: Lack, step: int, at_us: Micros) -> list[Claim]:
    """List the outage at `step` or else the last one, its start, and the voters' states. Return [] if there is none."""
    outage = _find_outage(trace, lacks, step, at_us) if trace.turns and trace.turns[0].step <= step else None
    if outage is None:
        return []
    term = find_newest_term(trace, outage.last_step)
    answer: list[Claim] = [outage]
    voters = list_voters(trace, "" if term is None else term.leader, outage.step)
    answer += [build_node_status(trace, node, outage.step) for node in reversed(voters)]
    turns = [] if term is None else list_candidacies(trace, term.term, outage.step)
    if term is not None and term.end is not None and term.end.step_down is not None:
        turns.insert(0, term.end.step_down)
    if lacks is Lack.WRITES:
        turns = [*_list_write_commits(trace, outage.last_step)[-1:], *turns]
    answer += [build_turn_or_gap_claim(trace, turn) for turn in (*turns[:2], *turns[2:][-1:])[::-1]]
    since_step = 0 if term is None else term.elected.step
    return list(dict.fromkeys([*answer, *gap_claims(trace, voters, since_step, outage.step)]))


def _find_outage(trace: RunTrace, lacks: Lack, step: int, at_us: Micros) -> Outage | None:
    term = find_newest_term(trace, step)
    if term is None or term.end is not None or _find_disabling_blockers(trace, term, step, at_us):
        return Outage(step, lacks, at_us, is_over=False)
    if lacks is Lack.LEADER:
        elected = term.elected
        return None if elected.input_kind == TRACE_STARTED else Outage(elected.step, lacks, elected.at_us, is_over=True)
    commits = _list_write_commits(trace, step)
    if not commits or at_us - commits[-1].at_us >= _STALL_MIN_US:
        return Outage(step, lacks, at_us, is_over=False)
    for earlier, later in reversed(list(pairwise(commits))):
        if later.at_us - earlier.at_us >= ELECTION_TIMEOUT_US or _is_across_terms(trace, earlier, later):
            return Outage(later.step, lacks, later.at_us, is_over=True)
    return None


def _is_across_terms(trace: RunTrace, earlier: Turn, later: Turn) -> bool:
    return trace.int_value(earlier.node, "term", earlier.step) != trace.int_value(later.node, "term", later.step)


def _list_write_commits(trace: RunTrace, until_step: int) -> list[Turn]:
    """Return the turns in which a leader committed an entry of its own term, other than the empty first one."""
    commits = []
    for turn in trace.changes_on_all_nodes("commit"):
        if turn.step > until_step or turn.input_kind in (START, TRACE_STARTED):
            continue
        elected = trace.last_change(turn.node, "role", turn.step)
        if elected is None or trace.value(turn.node, "role", turn.step) != "leader":
            continue
        if trace.int_value(turn.node, "commit", turn.step) > _find_first_index(trace, elected):
            commits.append(turn)
    return sorted(commits, key=lambda turn: turn.step)


def _find_first_index(trace: RunTrace, elected: Turn) -> int:
    """Return the index of the empty entry with which a leader began its term, or 0 if the trace began later."""
    appended = None if elected.input_kind == TRACE_STARTED else elected.change("last_index")
    return 0 if appended is None else int(appended.before or 0) + 1


# ---- no leader -------------------------------------------------------------------------------------------------------


def conclude_outage(trace: RunTrace, outage: Outage) -> Cause:
    """State how long an outage has lasted, and its causes."""
    step = outage.last_step
    if outage.lacks is Lack.WRITES:
        return _conclude_stalled_writes(trace, outage, step)
    term = find_newest_term(trace, step)
    cause = _explain_missing_leader(trace, term, outage)
    lack = _name_lack(term)
    start_us = _find_outage_start_us(trace, term, step, outage.at_us)
    duration = "" if start_us is None else format_duration(outage.at_us - start_us)
    if outage.is_over:
        newest = find_newest_term(trace, outage.step)
        assert newest is not None, "the outage ended with an election"
        before = f"Before that, there was {lack} for {duration}" if duration else "It was elected"
        return cause.within(f"{newest.leader} is the leader of term {newest.term}. {before}")
    return cause.within(f"there has been {lack} for {duration}" if duration else f"there is {lack}")


def _name_lack(term: LeaderTerm | None) -> str:
    return "no working leader" if term is not None and term.end is None else "no leader"


def _explain_missing_leader(trace: RunTrace, term: LeaderTerm | None, outage: Outage) -> Cause:
    """Return the end of a sentence about a missing leader, from ` because` on, and the sentences after it."""
    step = outage.last_step
    at_us = outage.at_us
    voters = list_voters(trace, "" if term is None else term.leader, step)
    # A leader keeps its role while only the disks of its followers hang.
    own_disk = [] if term is None else Conditions(trace, at_us, at_us, step).list_disk_faults(term.leader, 0)
    counts_disks = outage.lacks is Lack.WRITES or any(each.is_total and each.end_us > at_us for each in own_disk)
    if blockers := find_lost_majority(trace, voters, step, at_us, counts_disks=counts_disks):
        return describe_no_majority(blockers).within(" because ")
    return explain_campaign(trace, term, step, at_us, shows_progress=not outage.is_over)


def explain_campaign(
    trace: RunTrace, term: LeaderTerm | None, step: int, at_us: Micros, *, shows_progress: bool = False
) -> Cause:
    """Return the end of a sentence about elections that are under way, with what has held them up first."""
    loss = explain_leader_change(trace, term, step, at_us)
    elections = list_elections(trace, term, step, at_us)
    delay = Cause() if elections is None else elections.explain_delay(loss.faults)
    if delay.text and loss.faults and loss.faults <= delay.faults:
        return delay.within(" because ")
    if delay.text:
        return delay.within(" because ").then(". The outage began because ", loss)
    progress = elections.describe_progress() if elections is not None and shows_progress else ""
    return _give_as_cause(loss).then(". ", Cause(capitalize_unless_node(progress)))


def explain_election(trace: RunTrace, won: Turn) -> Cause:
    """Return the end of a sentence about an election that was won, with the loss of the last leader first."""
    term = find_newest_term(trace, won.step - 1)
    loss = explain_leader_change(trace, term, won.step, won.at_us)
    elections = list_elections(trace, term, won.step, won.at_us)
    delay = Cause() if elections is None else elections.explain_delay(loss.faults, is_won=True)
    if delay.faults and delay.faults <= loss.faults:
        return _give_as_cause(loss).within("", ". That also held up the election")
    return _give_as_cause(loss).then(". Then ", delay)


def _give_as_cause(cause: Cause) -> Cause:
    return cause.within(" because ") if cause.text else Cause("; the trace does not show why")


def explain_leader_change(trace: RunTrace, term: LeaderTerm | None, step: int, at_us: Micros) -> Cause:
    """Say why the leader of `term` no longer leads at `step`. Return an empty cause if the trace does not show it."""
    if term is None:
        is_whole = not any(trace.find_gap(node, 0, step) for node in trace.nodes)
        return Cause("the cluster had just started") if is_whole else Cause()
    if trace.find_gap(term.leader, term.elected.step, step if term.end is None else term.end.step):
        return Cause()
    if (cause := explain_lost_leader(trace, term, step)).text:
        return cause
    blockers = [each.blocker for each in _find_disabling_blockers(trace, term, step, at_us)]
    return describe_blockers(blockers, f"{term.leader}'s traffic with a majority")


def list_elections(trace: RunTrace, term: LeaderTerm | None, step: int, at_us: Micros) -> Elections | None:
    """Return the elections since the leader of `term` was lost, or None if the trace does not show when that was."""
    start_us = _find_outage_start_us(trace, term, step, at_us)
    candidacies = [] if term is None else list_candidacies(trace, term.term, step)
    starts_us = [turn.at_us for turn in candidacies[:1]] + ([] if start_us is None else [start_us])
    if not starts_us:
        return None
    voters = list_voters(trace, "" if term is None else term.leader, step)
    return Elections(trace, voters, 0 if term is None else term.term, min(starts_us), step, at_us)


def _find_outage_start_us(trace: RunTrace, term: LeaderTerm | None, step: int, at_us: Micros) -> Micros | None:
    """Return when the leader of `term` became unable to lead, or None if it never did, or the trace began later."""
    if term is None:
        is_whole = not any(trace.find_gap(node, 0, step) for node in trace.nodes)
        return trace.turns[0].at_us if is_whole else None
    end_step, end_us = (step, at_us) if term.end is None else (term.end.step, term.end.at_us)
    # A leader that has been paused steps down just after it resumes.
    starts_us = [each.start_us for each in _find_disabling_blockers(trace, term, end_step, end_us, margin_us=MS)]
    if not starts_us:
        return None if term.end is None else end_us
    return max(term.elected.at_us, *starts_us)


def _find_disabling_blockers(
    trace: RunTrace, term: LeaderTerm, step: int, at_us: Micros, margin_us: Micros = 0
) -> list[Hindrance]:
    """Find what entirely keeps a leader from working at a time, or did until `margin_us` before it."""
    conditions = Conditions(trace, at_us, at_us + 1, step)

    def keep_total(hindrances: Sequence[Hindrance]) -> list[Hindrance]:
        return [each for each in hindrances if each.is_total and each.start_us <= at_us < each.end_us + margin_us]

    own = keep_total([*conditions.list_stops(term.leader), *conditions.list_disk_faults(term.leader, 0)])
    voters = list_voters(trace, term.leader, step)
    peers = [voter for voter in voters if voter != term.leader]
    routes = []
    for peer in peers:
        hindrances = conditions.list_losses([(term.leader, peer), (peer, term.leader)])
        hindrances += [*conditions.list_stops(peer), *conditions.list_disk_faults(peer, 0)]
        routes.append([*own, *keep_total(hindrances)])
    if not peers:
        return own
    waits = [Wait(at_us, at_us + 1, [each._replace(end_us=at_us + 1) for each in route]) for route in routes]
    causes = find_blockers(waits, len(peers) - majority(len(voters)) + 1 + (term.leader in voters)).causes
    return list({each.blocker: each for route in routes for each in route if each.blocker in causes}.values())


# ---- no writes -------------------------------------------------------------------------------------------------------


def _conclude_stalled_writes(trace: RunTrace, outage: Outage, step: int) -> Cause:
    commits = _list_write_commits(trace, step)
    start_us = commits[-1].at_us if commits else trace.turns[0].at_us
    duration = format_duration(outage.at_us - start_us)
    if not commits and any(trace.find_gap(node, 0, step) for node in trace.nodes):
        duration = f"at least {duration}"
    cause = _explain_stalled_writes(trace, start_us, step, outage)
    if outage.is_over:
        return cause.within(f"writes are being committed again. Before that, none was for {duration}")
    return cause.within(f"no write has been committed for {duration}")


def _explain_stalled_writes(trace: RunTrace, start_us: Micros, step: int, outage: Outage) -> Cause:
    at_us = outage.at_us
    tense = "was" if outage.is_over else "is"
    term = find_newest_term(trace, step)
    if term is None:
        return _explain_missing_leader(trace, term, outage).within(f". There {tense} no leader")
    leader = term.leader
    if term.end is not None or _find_disabling_blockers(trace, term, step, at_us):
        cause = _explain_missing_leader(trace, term, outage)
        cause = cause.within(f". There {tense} {_name_lack(term)}")
    else:
        cause = _explain_oldest_entry(trace, term, start_us, step, at_us)
    is_new = term.elected.at_us > start_us and term.elected.input_kind != TRACE_STARTED
    if is_new and not (election := explain_election(trace, term.elected)).faults < cause.faults:
        age = format_duration(at_us - term.elected.at_us)
        event = f"{leader} became leader in that time" if outage.is_over else f"{leader} became leader {age} ago"
        return election.within(f". {event}").then("", cause)
    return cause if cause.text else _explain_idle_leader(trace, leader, start_us, step, at_us)


def _explain_oldest_entry(trace: RunTrace, term: LeaderTerm, start_us: Micros, step: int, at_us: Micros) -> Cause:
    """Say what holds up the leader's oldest uncommitted entry, if it has one that has waited for long."""
    leader = term.leader
    index = max(trace.int_value(leader, "commit", step) + 1, _find_first_index(trace, term.elected))
    appends = (turn for turn in trace.changes_of(leader, "last_index", step) if turn.step >= term.elected.step)
    appended = next((turn for turn in appends if trace.int_value(leader, "last_index", turn.step) >= index), None)
    if appended is None or at_us - appended.at_us < min(_STALL_MIN_US, (at_us - start_us) // 2):
        return Cause()
    waiting = Cause(f". Leader {leader} had to wait for a majority to store entry {index}")
    return waiting.then(": ", explain_missing_acks(trace, appended, index, step, at_us))


def _explain_idle_leader(trace: RunTrace, leader: NodeId, start_us: Micros, step: int, at_us: Micros) -> Cause:
    conditions = Conditions(trace, start_us, at_us, step)
    if pauses := find_blockers([conditions.build_wait(conditions.list_stops(leader))]).causes:
        return describe_blockers(pauses, "").within(" because ")
    cause = Cause(f" because leader {leader} had none to commit")
    # The trace has no clients. One that has sent its request to a paused node waits for it, and sends no other.
    stops = [stop for node in trace.nodes for stop in conditions.list_stops(node) if stop.blocker.cause == "paused"]
    early = [stop for stop in stops if stop.start_us <= start_us + _STALL_MIN_US and stop.end_us > start_us]
    blockers = describe_blockers([stop.blocker for stop in early], "")
    return cause.then(". Clients may have been waiting for another node: ", blockers)


# ---- uncommitted entries ---------------------------------------------------------------------------------------------


def explain_missing_acks(trace: RunTrace, appended: Turn, index: int, step: int, at_us: Micros) -> Cause:
    """Say what has kept a majority from acknowledging an entry to the leader that appended it, if that is known."""
    leader = appended.node
    conditions = Conditions(trace, appended.at_us, at_us, step)
    voters = list_voters(trace, leader, step)
    acknowledged = _list_acknowledging_voters(trace, leader, index, appended, step)
    own = conditions.list_stops(leader)
    step_down = find_next_role_change(trace, appended, step)
    if step_down is not None and step_down.input_kind == START:
        own = [stop._replace(end_us=FOREVER_US) if stop.blocker.cause == "down" else stop for stop in own]
    elif step_down is not None:
        own.append(Hindrance(Blocker("stepped down", leader), step_down.at_us, FOREVER_US))
    waits = {}
    for voter in voters:
        hindrances = list(own)
        if voter not in acknowledged:
            hindrances += conditions.list_disk_faults(voter, at_us - appended.at_us)
            hindrances += conditions.list_round_trip(leader, voter) if voter != leader else ()
        if voter == leader or voter not in acknowledged:
            waits[voter] = conditions.build_wait(hindrances)
    blockers = find_blockers([*waits.values()], len(voters) - majority(len(voters)) + 1, _COMMIT_US).causes
    links = {blocker for blocker in blockers if not blocker.node}
    cut_off = [voter for voter, wait in waits.items() if not links.isdisjoint(wait.list_blockers())]
    others = [blocker for blocker in blockers if blocker.cause != "stepped down"]
    cause = describe_blockers(others, f"{leader}'s traffic with {join_words(cut_off)}")
    if step_down is None or len(others) == len(blockers):
        return cause
    resignation = explain_step_down(trace, step_down)
    return resignation if cause.faults <= resignation.faults else cause.then(", and ", resignation)


def _list_acknowledging_voters(trace: RunTrace, leader: NodeId, index: int, appended: Turn, step: int) -> set[NodeId]:
    voters = {leader} if trace.int_value(leader, "durable_index", step) >= index else set()
    for turn in trace.turns_of(leader, step)[trace.turn_index(appended) :]:
        response = turn.input.message if isinstance(turn.input, FromPeer) else None
        if isinstance(response, AppendEntriesResponse) and response.accepted and response.match_index >= index:
            voters.add(turn.sender)
    return voters
