"""Finds the outage that the debugger's `why no leader` or `why no writes` is about, and lists its evidence.

If a question comes when there is no outage, it is about the last one. Clients that send nothing are not an outage.
"""

from itertools import pairwise

from cluster.core.types import Micros
from cluster.debugger.answers.claim_builders import build_turn_or_gap_claim
from cluster.debugger.answers.hindrances import Conditions
from cluster.debugger.answers.silence import gap_claims
from cluster.debugger.blockers import find_blockers
from cluster.debugger.claims import Claim, ClientsCutOff, Lack, Outage
from cluster.debugger.raft.cut_off_clients import find_cut_off_zones
from cluster.debugger.raft.leader_terms import (
    find_newest_term,
    list_candidacies,
    list_voters,
)
from cluster.debugger.raft.missing_leader import find_disabling_blockers, find_own_disk_faults
from cluster.debugger.raft.stalled_writes import (
    LONG_WAIT_STALLS,
    find_stall_min_us,
    is_backlogged,
    is_idle,
    list_write_commits,
)
from cluster.debugger.raft.summaries import build_node_status
from cluster.debugger.traces.trace import RunTrace
from cluster.scripts.expectation import WRITES_STOPPED_US
from cluster.telemetry.events import ENDED_WITH_LAB, FaultEnded, ProcessChanged
from cluster.telemetry.tracing.input_kinds import TRACE_STARTED
from cluster.telemetry.tracing.turns import Turn


def explain_lack(trace: RunTrace, lacks: Lack, step: int, at_us: Micros) -> list[Claim]:
    """Explain an outage. If the cluster works now, but some zones cannot reach its leader, explain that instead."""
    step, at_us = _exclude_shutdown(trace, step, at_us)
    answer = explain_outage(trace, lacks, step, at_us)
    term = find_newest_term(trace, step)
    if lacks is Lack.LEADER or term is None or not trace.places_at(step).zones:
        return answer
    is_present = any(isinstance(claim, Outage) and not claim.is_over and not is_idle(trace, claim) for claim in answer)
    if is_present:
        return answer
    zones = find_cut_off_zones(trace, term.leader, step, at_us)
    return [ClientsCutOff(step, at_us, tuple(zones), term.leader)] if zones else answer


def _exclude_shutdown(trace: RunTrace, step: int, at_us: Micros) -> tuple[int, Micros]:
    """Go back to the moment before a live lab began to stop its nodes, which is no outage of the cluster."""
    for record in trace.events:
        event = record.event
        if record.step <= step and isinstance(event, FaultEnded | ProcessChanged) and ENDED_WITH_LAB in event.reason:
            return record.step - 1, event.at_us - 1
    return step, at_us


def explain_outage(trace: RunTrace, lacks: Lack, step: int, at_us: Micros) -> list[Claim]:
    """List the outage at `step` or else the last one, its start, and the voters' states. Return [] if there is none."""
    outage = _find_outage(trace, lacks, step, at_us)
    return [] if outage is None else _list_evidence(trace, outage)


def explain_missed_expectation(trace: RunTrace, lacks: Lack, step: int, at_us: Micros) -> list[Claim]:
    """Like `explain_outage`, for the outage because of which `expect leader` or `expect writes` has just failed."""
    outage = _find_outage(trace, lacks, step, at_us)
    if outage is not None and not outage.is_over:
        return _list_evidence(trace, outage)
    if lacks is Lack.LEADER:
        return []
    # A gap in the writes is reported when it is long enough, or when it ends. Other past outages do not matter.
    since_us = at_us - WRITES_STOPPED_US
    if outage is None or outage.at_us <= since_us:
        outage = _find_longest_gap(trace, step, since_us)
    return [] if outage is None else _list_evidence(trace, outage)


def _find_longest_gap(trace: RunTrace, step: int, since_us: Micros) -> Outage | None:
    """Return the longest stall that has ended since then. An expectation can be shorter than a long wait."""
    gaps = [(earlier, later) for earlier, later in pairwise(list_write_commits(trace, step)) if later.at_us > since_us]
    if not gaps:
        return None
    earlier, later = max(gaps, key=lambda gap: gap[1].at_us - gap[0].at_us)
    if later.at_us - earlier.at_us < find_stall_min_us(trace, later.step):
        return None
    outage = Outage(later.step, Lack.WRITES, later.at_us, is_over=True)
    return None if is_idle(trace, outage) else outage


def _list_evidence(trace: RunTrace, outage: Outage) -> list[Claim]:
    term = find_newest_term(trace, outage.last_step)
    answer: list[Claim] = [outage]
    voters = list_voters(trace, "" if term is None else term.leader, outage.step)
    answer += [build_node_status(trace, node, outage.step) for node in reversed(voters)]
    turns = [] if term is None else list_candidacies(trace, term.term, outage.step)
    if term is not None and term.end is not None and term.end.step_down is not None:
        turns.insert(0, term.end.step_down)
    if outage.lacks is Lack.WRITES:
        turns = [*list_write_commits(trace, outage.last_step)[-1:], *turns]
    answer += [build_turn_or_gap_claim(trace, turn) for turn in (*turns[:2], *turns[2:][-1:])[::-1]]
    # What the nodes did while there was a leader does not matter.
    if term is None:
        since_step = 0
    else:
        since_step = outage.step if term.end is None else term.end.step
    return list(dict.fromkeys([*answer, *gap_claims(trace, voters, since_step, outage.step)]))


def _find_outage(trace: RunTrace, lacks: Lack, step: int, at_us: Micros) -> Outage | None:
    if not trace.turns or trace.turns[0].step > step:
        return None
    term = find_newest_term(trace, step)
    if term is None or term.end is not None or find_disabling_blockers(trace, term, step, at_us):
        return Outage(step, lacks, at_us, is_over=False)
    if lacks is Lack.LEADER:
        if find_own_disk_faults(trace, term, step, at_us):
            return Outage(step, lacks, at_us, is_over=False)
        elected = term.elected
        return None if elected.input_kind == TRACE_STARTED else Outage(elected.step, lacks, elected.at_us, is_over=True)
    commits = list_write_commits(trace, step)
    present = Outage(step, lacks, at_us, is_over=False)
    is_quiet = not commits or at_us - commits[-1].at_us >= find_stall_min_us(trace, step)
    if (is_quiet and not is_idle(trace, present)) or is_backlogged(trace, step, at_us):
        return present
    for earlier, later in reversed(list(pairwise(commits))):
        past = Outage(later.step, lacks, later.at_us, is_over=True)
        is_long = later.at_us - earlier.at_us >= LONG_WAIT_STALLS * find_stall_min_us(trace, later.step)
        if _is_across_terms(trace, earlier, later) or (is_long and _was_held_up(trace, earlier, later)):
            return past
    return present if is_quiet else None


def _was_held_up(trace: RunTrace, earlier: Turn, later: Turn) -> bool:
    """Check whether a leader was paused, or had an entry to commit, for much of the time between two commits."""
    middle = trace.turns_within(earlier.step - 1, later.step)
    step = [turn for turn in middle if turn.at_us <= later.at_us - find_stall_min_us(trace, later.step)][-1].step
    if trace.int_value(later.node, "last_index", step) > trace.int_value(later.node, "commit", step):
        return True
    conditions = Conditions(trace, earlier.at_us, later.at_us, later.step)
    return bool(find_blockers([conditions.build_wait(conditions.list_stops(later.node))]).causes)


def _is_across_terms(trace: RunTrace, earlier: Turn, later: Turn) -> bool:
    return trace.int_value(earlier.node, "term", earlier.step) != trace.int_value(later.node, "term", later.step)
