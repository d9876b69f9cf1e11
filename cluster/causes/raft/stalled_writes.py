"""Explains why a Raft cluster commits no writes: it has no leader, or the leader lacks a majority or any requests."""

from __future__ import annotations

from typing import Final

from cluster.causes.blockers import (
    Cause,
    describe_blockers,
    find_blockers,
)
from cluster.causes.claims import Outage
from cluster.causes.gossip.rendering import format_duration
from cluster.causes.hindrances import Conditions
from cluster.causes.raft.acknowledgements import explain_missing_acks
from cluster.causes.raft.leader_terms import (
    LeaderTerm,
    find_newest_term,
)
from cluster.causes.raft.missing_leader import (
    explain_election,
    explain_missing_leader,
    find_disabling_blockers,
    name_lack,
)
from cluster.causes.trace import RunTrace
from cluster.core.types import MS, Micros, NodeId
from cluster.telemetry.input_kinds import START, TRACE_STARTED
from cluster.telemetry.turns import Turn

# A healthy cluster commits an entry, and a busy one the next, in a small part of this time.
STALL_MIN_US: Final[Micros] = 100 * MS


def conclude_stalled_writes(trace: RunTrace, outage: Outage) -> Cause:
    """State how long no write has been committed, and why."""
    step = outage.last_step
    commits = list_write_commits(trace, step)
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
        return explain_missing_leader(trace, term, outage).within(f". There {tense} no leader")
    leader = term.leader
    if term.end is not None or find_disabling_blockers(trace, term, step, at_us):
        cause = explain_missing_leader(trace, term, outage)
        cause = cause.within(f". There {tense} {name_lack(term)}")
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
    if appended is None or at_us - appended.at_us < min(STALL_MIN_US, (at_us - start_us) // 2):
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
    early = [stop for stop in stops if stop.start_us <= start_us + STALL_MIN_US and stop.end_us > start_us]
    blockers = describe_blockers([stop.blocker for stop in early], "")
    return cause.then(". Clients may have been waiting for another node: ", blockers)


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
