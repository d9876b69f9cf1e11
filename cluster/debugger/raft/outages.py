"""Finds the outage that the debugger's `why no leader` or `why no writes` is about, and lists its evidence.

If a question comes when there is no outage, it is about the last one. Clients that send nothing are not an outage.
"""

from itertools import pairwise
from typing import Final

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
from cluster.debugger.raft.stalled_writes import find_stall_min_us, is_idle, list_write_commits
from cluster.debugger.raft.summaries import build_node_status
from cluster.debugger.traces.trace import RunTrace
from cluster.telemetry.events import ENDED_WITH_LAB, FaultEnded, ProcessChanged
from cluster.telemetry.tracing.input_kinds import TRACE_STARTED
from cluster.telemetry.tracing.turns import Turn

_GAP_STALLS: Final = 3  # a past gap between two commits is worth an answer from this many shortest stalls on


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
        turns = [*list_write_commits(trace, outage.last_step)[-1:], *turns]
    answer += [build_turn_or_gap_claim(trace, turn) for turn in (*turns[:2], *turns[2:][-1:])[::-1]]
    # What the nodes did while there was a leader does not matter.
    if term is None:
        since_step = 0
    else:
        since_step = outage.step if term.end is None else term.end.step
    return list(dict.fromkeys([*answer, *gap_claims(trace, voters, since_step, outage.step)]))


def _find_outage(trace: RunTrace, lacks: Lack, step: int, at_us: Micros) -> Outage | None:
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
    if is_quiet and not is_idle(trace, present):
        return present
    for earlier, later in reversed(list(pairwise(commits))):
        past = Outage(later.step, lacks, later.at_us, is_over=True)
        is_long = later.at_us - earlier.at_us >= _GAP_STALLS * find_stall_min_us(trace, later.step)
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
