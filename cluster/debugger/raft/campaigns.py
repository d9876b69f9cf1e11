"""Explains why a Raft node that campaigns is not elected: which voters reject it, and which it cannot reach.

A *campaign* lasts from the election timeout of a follower until that node is a follower again, or the leader.
"""

from collections.abc import Mapping, Sequence
from itertools import takewhile
from typing import Final, NamedTuple

from cluster.core.raft.descriptions import summarize_rejection
from cluster.core.raft.quorum import majority
from cluster.core.raft.ready import VoteDecided
from cluster.core.raft.reasons import VoteReason, VoteRule
from cluster.core.types import NodeId, sorted_by_number
from cluster.debugger.answers.hindrances import Conditions
from cluster.debugger.answers.settings import find_usual_timeout_us
from cluster.debugger.blockers import Blocker, Cause, describe_blockers, find_blockers
from cluster.debugger.claims import Claim, InputHandled
from cluster.debugger.raft.claims import NodeStatus, RaftEffects
from cluster.debugger.raft.leader_terms import find_next_role_change, list_voters
from cluster.debugger.raft.summaries import build_node_status
from cluster.debugger.raft.vote_rejections import build_rejection_claim
from cluster.debugger.traces.trace import RunTrace
from cluster.debugger.traces.turn_queries import reports_of
from cluster.telemetry.tracing.input_kinds import START
from cluster.telemetry.tracing.turns import Turn
from cluster.text.phrases import join_words

CAMPAIGNING: Final = ("precandidate", "candidate")
_CLAUSES_MAX: Final = 2  # the evidence lists every voter, and a longer sentence would not be read


class Rejection(NamedTuple):
    """A voter's newest rejection of a candidate, and how many in a row have had its reason."""

    turn: Turn
    vote: VoteDecided
    reason: VoteReason
    total: int


def list_campaign_outcome(trace: RunTrace, event: Claim, step: int) -> list[Claim]:
    """If `event` made a node campaign in vain, list the node's state at `step` or at the end, and its rejections."""
    role = event.effects.role if isinstance(event, InputHandled) and isinstance(event.effects, RaftEffects) else None
    if not isinstance(event, InputHandled) or role is None or role.after not in CAMPAIGNING:
        return []
    began = trace.last_change(event.node, "role", event.step)
    assert began is not None, "the event is a change of the role"
    ended = find_next_role_change(trace, began, step)
    if ended is not None:
        if ended.input_kind == START or trace.value(ended.node, "role", ended.step) != "follower":
            return []
        step = ended.step
    status = build_node_status(trace, event.node, step)
    if step == event.step or not isinstance(status, NodeStatus) or not explain_defeat(trace, status).text:
        return []
    rejections = find_rejections(trace, event.node, step).values()
    return [status, *(build_rejection_claim(trace, each.turn, each.vote) for each in rejections)]


def explain_defeat(trace: RunTrace, status: NodeStatus) -> Cause:
    """Return the sentence about a node that is campaigning or has just given up, or none if nothing is in its way."""
    node = status.node
    step = status.step
    began = find_campaign_start(trace, node, step)
    if began is None:
        return Cause()
    voters = list_voters(trace, node, step)
    rejections = find_rejections(trace, node, step)
    conditions = Conditions(trace, began.at_us, trace.last_turn_until(step).at_us, step)
    patience_us = min(conditions.end_us - conditions.start_us, find_usual_timeout_us(trace))
    own = [*conditions.list_stops(node), *conditions.list_disk_faults(node, patience_us)]
    waits = {}
    for voter in voters:
        if voter == node:
            continue
        hindrances = conditions.list_round_trip(node, voter)
        if voter in rejections:
            later = [each for each in hindrances if each.start_us > rejections[voter].turn.at_us]
            if not any(each.is_total and each.start_us <= conditions.end_us < each.end_us for each in later):
                continue
            del rejections[voter]  # it has been cut off since, and might now grant its vote
        hindrances += own
        if _has_deferred_answer(trace, voter, began, step):
            hindrances += conditions.list_disk_faults(voter, patience_us)
        waits[voter] = conditions.build_wait(hindrances)
    missing_count = len(voters) - majority(len(voters)) + 1 - len(rejections)
    blockers = find_blockers([*waits.values()], missing_count).causes

    def name_traffic(network_faults: set[Blocker]) -> str:
        cut_off = [voter for voter, wait in waits.items() if not network_faults.isdisjoint(wait.list_blockers())]
        return f"{node}'s traffic with {join_words(cut_off)}"

    cause = Cause(describe_rejections(node, rejections)).then(", and ", describe_blockers(blockers, name_traffic))
    verb = "has not been" if status.role in CAMPAIGNING else "was not"
    cause = cause.introduced_by(f"{node} {verb} elected: ")
    if not cause.text or status.role not in CAMPAIGNING:
        return cause
    named = {blocker.node for blocker in blockers}
    unnamed = [voter for voter in waits if voter not in named]
    return cause.then(". ", Cause(_describe_stopped_voters(trace, unnamed, step)))


def _describe_stopped_voters(trace: RunTrace, voters: Sequence[NodeId], step: int) -> str:
    """Account for the voters that cannot answer, although the campaign would fail without them too."""
    clauses = []
    for state in ("paused", "down"):
        if stopped := [voter for voter in voters if trace.process_state(voter, step) == state]:
            verb = "is" if len(stopped) == 1 else "are"
            clauses.append(f"{join_words(stopped)} {verb} {state} and cannot vote")
    return "; ".join(clauses)


def _has_deferred_answer(trace: RunTrace, voter: NodeId, began: Turn, step: int) -> bool:
    """Check whether one of a voter's answers in a campaign had to wait for a disk write, as every real vote does."""
    for turn in takewhile(lambda turn: turn.step > began.step, trace.turns_back_from(voter, step)):
        if not turn.sent and any(vote.candidate == began.node for vote in reports_of(turn, VoteDecided)):
            return True
    return False


def find_rejections(trace: RunTrace, candidate: NodeId, step: int) -> dict[NodeId, Rejection]:
    """Find the voters whose last answer in a node's newest campaign is a rejection."""
    began = find_campaign_start(trace, candidate, step)
    if began is None:
        return {}
    rejections: dict[NodeId, Rejection] = {}
    for turn in trace.turns_within(began.step, step):
        for vote in reports_of(turn, VoteDecided):
            if vote.candidate != candidate:
                continue
            previous = rejections.pop(turn.node, None)
            if vote.granted or vote.cause is None:
                continue
            total = 1
            if previous is not None and (previous.reason.code, previous.reason.node) == (
                vote.cause.code,
                vote.cause.node,
            ):
                total += previous.total
            rejections[turn.node] = Rejection(turn, vote, vote.cause, total)
    return {voter: rejections[voter] for voter in sorted_by_number(rejections)}


def find_campaign_start(trace: RunTrace, node: NodeId, step: int) -> Turn | None:
    """Return the last turn in which `node` ceased to be a follower, unless a gap in the trace may hide a later one."""
    for turn in reversed(trace.changes_of(node, "role", step)):
        if trace.value_before(turn, "role") == "follower":
            return None if trace.find_gap(node, turn.step - 1, step) else turn
    return None


def describe_rejections(candidate: NodeId, rejections: Mapping[NodeId, Rejection]) -> str:
    """Return a clause such as `n3 rejected n2, whose log ends at 28 instead of 58`, or "" if there is no rejection."""
    groups: dict[str, list[NodeId]] = {}
    for voter, rejection in rejections.items():
        groups.setdefault(_word_rejection(candidate, [rejection], is_counted=False), []).append(voter)
    largest = sorted(groups.values(), key=len, reverse=True)[:_CLAUSES_MAX]
    clauses = []
    for voters in largest:
        alike = [rejections[voter] for voter in voters]
        is_counted = len({each.total for each in alike}) == 1 and alike[0].total > 1
        clauses.append(f"{join_words(voters)} rejected {_word_rejection(candidate, alike, is_counted=is_counted)}")
    return "; ".join(clauses)


def _word_rejection(candidate: NodeId, alike: Sequence[Rejection], *, is_counted: bool) -> str:
    reason = alike[0].reason
    if reason.code is VoteRule.LOG_BEHIND:
        own_index, own_term = reason.candidate_log
        index, term = reason.voter_log
        if own_term == term:
            return f"{candidate}, whose log ends at {own_index} instead of {index}"
        return f"{candidate}, whose log ends in term {own_term} instead of {term}"
    request = f"{candidate}'s {'pre-vote' if alike[0].vote.is_pre_vote else 'vote request'}"
    if is_counted:
        request += f" {alike[0].total} times"
    if reason.code is VoteRule.LEADER_LEASE and reason.node:
        return f"{request}, because {'it' if len(alike) == 1 else 'they'} still received {reason.node}'s heartbeats"
    if reason.code is VoteRule.OWN_LEASE:
        return f"{request}, because it was still the leader"
    return f"{request}: “{summarize_rejection(reason, candidate)}”"
