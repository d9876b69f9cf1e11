"""Explains why a Raft cluster commits no writes: it has no leader, or the leader lacks a majority or any requests."""

from itertools import takewhile
from typing import Final

from cluster.core.effects import OperatorCommand
from cluster.core.kv.ops import Get
from cluster.core.types import MS, Micros, NodeId
from cluster.debugger.answers.hindrances import Conditions
from cluster.debugger.blockers import (
    Cause,
    describe_blockers,
    find_blockers,
)
from cluster.debugger.claims import Outage
from cluster.debugger.raft.acknowledgements import explain_missing_acks
from cluster.debugger.raft.cut_off_clients import describe_cut_off_zones, find_cut_off_zones
from cluster.debugger.raft.leader_terms import (
    LeaderTerm,
    find_newest_term,
)
from cluster.debugger.raft.missing_leader import (
    explain_election,
    explain_leader_change,
    explain_missing_leader,
    find_disabling_blockers,
    name_lack,
)
from cluster.debugger.raft.summaries import client_requests
from cluster.debugger.traces.trace import RunTrace
from cluster.telemetry.tracing.input_kinds import START, TRACE_STARTED
from cluster.telemetry.tracing.turns import Turn
from cluster.text.durations import format_duration

# A healthy cluster commits an entry, and a busy one the next, in a small part of this time.
_STALL_MIN_US: Final[Micros] = 100 * MS
LONG_WAIT_STALLS: Final = (
    3  # unless writes are missing now, a wait is worth an answer from this many shortest stalls on
)


def find_stall_min_us(trace: RunTrace, step: int) -> Micros:
    """Return the shortest wait for a write that neither chance nor distance explains."""
    return _STALL_MIN_US + trace.places_at(step).zones.longest_round_trip_us


def conclude_stalled_writes(trace: RunTrace, outage: Outage) -> Cause:
    """State how long no write has been committed, and why."""
    last = _find_last_commit(trace, outage)
    duration = format_duration(outage.at_us - (last or trace.turns[0]).at_us)
    if last is None and any(trace.find_gap(node, 0, outage.step) for node in trace.nodes):
        duration = f"at least {duration}"
    cause = _explain_stalled_writes(trace, outage)
    if not cause.text:
        cause = Cause(" because no client has sent one to the leader")
    if outage.is_over:
        return cause.within(f"writes have resumed after a gap of {duration}")
    is_committing = last is not None and outage.at_us - last.at_us < find_stall_min_us(trace, outage.step)
    if is_committing and is_backlogged(trace, outage.step, outage.at_us):
        return cause.within("writes are committed only after a long wait")
    return cause.within(f"no write has been committed for {duration}")


def is_backlogged(trace: RunTrace, step: int, at_us: Micros) -> bool:
    """Check whether the leader's oldest entry has waited so long that its client has probably given up."""
    term = find_newest_term(trace, step)
    if term is None or term.end is not None:
        return False
    _, appended = _find_oldest_entry(trace, term, step)
    return appended is not None and at_us - appended.at_us >= LONG_WAIT_STALLS * find_stall_min_us(trace, step)


def is_idle(trace: RunTrace, outage: Outage) -> bool:
    """Check whether writes are missing only because no client has sent any."""
    return not _explain_stalled_writes(trace, outage).text


def _find_last_commit(trace: RunTrace, outage: Outage) -> Turn | None:
    return next(reversed(list_write_commits(trace, outage.last_step)), None)


def _explain_stalled_writes(trace: RunTrace, outage: Outage) -> Cause:
    """Return the end of the sentence about missing writes and those after it, or nothing if the cluster is idle."""
    step = outage.last_step
    at_us = outage.at_us
    tense = "was" if outage.is_over else "is"
    start = _find_last_commit(trace, outage) or trace.turns[0]
    term = find_newest_term(trace, step)
    if term is None:
        return explain_missing_leader(trace, term, outage).within(f". There {tense} no leader")
    if term.end is not None or find_disabling_blockers(trace, term, step, at_us):
        cause = explain_missing_leader(trace, term, outage).within(f". There {tense} {name_lack(term)}")
    else:
        cause = _explain_oldest_entry(trace, term, start.at_us, step, at_us)
    if term.elected.step <= start.step or term.elected.input_kind == TRACE_STARTED:
        return cause if cause.text else _explain_empty_log(trace, term.leader, start, step, at_us)
    election = explain_election(trace, term.elected)
    if not election.faults < cause.faults:
        cause = election.within(f". {term.leader} became leader in that time").then("", cause)
    is_idle_now = term.end is None and not _list_write_requests(trace, term.leader, term.elected.step, step)
    if is_idle_now and not outage.is_over and at_us - term.elected.at_us >= find_stall_min_us(trace, step):
        cause = cause.within("", f". No write has reached {term.leader} since its election")
        cut_off = find_cut_off_zones(trace, term.leader, step, at_us)
        cause = cause.then(": ", describe_cut_off_zones(cut_off, term.leader))
    # There may have been several leaders since the last write.
    first = find_newest_term(trace, start.step)
    loss = Cause() if first is None else explain_leader_change(trace, first, step, at_us)
    return (
        cause if loss.faults <= cause.faults else cause.then(". The first leader in that time was lost because ", loss)
    )


def _explain_oldest_entry(trace: RunTrace, term: LeaderTerm, start_us: Micros, step: int, at_us: Micros) -> Cause:
    """Say what holds up the leader's oldest uncommitted entry, if it has one that has waited for long."""
    leader = term.leader
    index, appended = _find_oldest_entry(trace, term, step)
    if appended is None or at_us - appended.at_us < min(find_stall_min_us(trace, step), (at_us - start_us) // 2):
        return Cause()
    waiting = Cause(f". Leader {leader} had to wait for a majority to store entry {index}")
    return waiting.then(": ", explain_missing_acks(trace, appended, index, step, at_us))


def _find_oldest_entry(trace: RunTrace, term: LeaderTerm, step: int) -> tuple[int, Turn | None]:
    """Return the index that the leader must commit next, and the turn that appended that entry, if any has."""
    leader = term.leader
    index = max(trace.int_value(leader, "commit", step) + 1, _find_first_index(trace, term.elected))
    appends = (turn for turn in trace.changes_of(leader, "last_index", step) if turn.step >= term.elected.step)
    return index, next((turn for turn in appends if trace.int_value(leader, "last_index", turn.step) >= index), None)


def _explain_empty_log(trace: RunTrace, leader: NodeId, start: Turn, step: int, at_us: Micros) -> Cause:
    """Say why a leader has appended no write since the turn `start`, unless it is simply that none was sent."""
    conditions = Conditions(trace, start.at_us, at_us, step)
    if pauses := find_blockers([conditions.build_wait(conditions.list_stops(leader))]).causes:
        return describe_blockers(pauses, "").within(" because ")
    for turn in takewhile(lambda turn: turn.at_us >= start.at_us, trace.turns_back_from(leader, step)):
        if isinstance(turn.input, OperatorCommand) and turn.input.verb == "transfer":
            target = turn.input.argument
            since = Conditions(trace, turn.at_us, at_us, step)
            blockers = find_blockers([since.build_wait(since.list_round_trip(leader, target))]).causes
            cause = Cause(f" because {leader} accepts none while it transfers its leadership to {target}")
            return cause.then(", and ", describe_blockers(blockers, "their traffic"))
    cut_off = find_cut_off_zones(trace, leader, step, at_us)
    if cut_off and len(cut_off) == len(trace.places_at(step).zones.client_zones):
        cause = describe_cut_off_zones(cut_off, leader)
        return cause.within(" because ", ". The cluster itself could commit")
    if any(
        at_us - turn.at_us >= find_stall_min_us(trace, step)
        for turn in _list_write_requests(trace, leader, start.step, step)
    ):
        return Cause(f"; the trace does not show why {leader} appended none of those that it received")
    # The trace has no clients. One that has sent its request to a paused node waits for it, and sends no other.
    stops = [stop for node in trace.nodes for stop in conditions.list_stops(node) if stop.blocker.cause == "paused"]
    early = [
        stop
        for stop in stops
        if stop.start_us <= start.at_us + find_stall_min_us(trace, step) and stop.end_us > start.at_us
    ]
    if not early:
        return _explain_hindered_clients(trace, conditions, leader, step)
    cause = describe_blockers([stop.blocker for stop in early], "")
    return cause.within(f" because none reached leader {leader}. Clients may have been waiting for another node: ")


def _explain_hindered_clients(trace: RunTrace, conditions: Conditions, leader: NodeId, step: int) -> Cause:
    """With zones, clients share the links between nodes, and so their loss and latency."""
    zones = trace.places_at(step).zones
    waits = []
    for zone in zones.client_zones:
        if leader not in zones.nodes_in(zone):
            links = [link for node in zones.nodes_in(zone)[:1] for link in ((node, leader), (leader, node))]
            faults = [*conditions.list_losses(links), *conditions.list_delays(links, None)]
            waits.append(conditions.build_wait(faults))
    cause = describe_blockers(find_blockers(waits).causes, "traffic from other zones")
    return cause.introduced_by(f" because none reached leader {leader}. Clients may have been waiting: ")


def _list_write_requests(trace: RunTrace, node: NodeId, after_step: int, until_step: int) -> list[Turn]:
    turns = takewhile(lambda turn: turn.step > after_step, trace.turns_back_from(node, until_step))
    return [turn for turn in turns if any(not isinstance(each.operation, Get) for each in client_requests(turn))]


def list_write_commits(trace: RunTrace, until_step: int) -> list[Turn]:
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
