"""Answers the debugger's `why rejected`: which rule made a node reject a vote request, and why the rule applied.

For example, if the node had already voted, the answer includes the message or timer that caused the earlier vote.
"""

from typing import Final

from cluster.core.raft.ready import VoteDecided
from cluster.core.raft.reasons import VoteRule
from cluster.core.types import NodeId
from cluster.debugger.answers.claim_builders import build_gap_claim, build_turn_or_gap_claim
from cluster.debugger.claims import Claim
from cluster.debugger.raft.election_claims import VoteRejected
from cluster.debugger.traces.trace import Gap, RunTrace
from cluster.telemetry.tracing.turns import Turn

# Maps each rule for rejecting a vote to the traced node field that the rule tests. The answer cites the last change of
# that field.
FIELD_BY_RULE: Final[dict[VoteRule, str]] = {
    VoteRule.LOG_BEHIND: "last_index",
    VoteRule.ALREADY_VOTED: "vote",
    VoteRule.LEADER_KNOWN: "leader",
    VoteRule.TERM_STARTED: "term",
    VoteRule.STALE_TERM: "term",
    VoteRule.LEADER_LEASE: "leader_heard_us",
    VoteRule.RESTART_LEASE: "leader_heard_us",
    VoteRule.OWN_LEASE: "role",
}


def explain_newest_rejection(trace: RunTrace, nodes: tuple[NodeId, ...], step: int) -> list[Claim]:
    """Explain the last vote rejection by one of `nodes`, if any, at or before position `step` in the trace.

    If `nodes` is empty, consider all nodes.
    """
    for turn in reversed(trace.turns):
        if turn.step > step or (nodes and turn.node not in nodes):
            continue
        for report in turn.reports:
            if isinstance(report, VoteDecided) and not report.granted:
                return _explain_rejection(trace, turn, report)
    return []


def build_rejection_claim(trace: RunTrace, turn: Turn, report: VoteDecided) -> VoteRejected:
    message = turn.trigger if trace.find_message(turn.trigger) is not None else 0
    return VoteRejected(turn.step, turn.node, report.candidate, report.term, report.is_pre_vote, message, report.cause)


def _explain_rejection(trace: RunTrace, turn: Turn, report: VoteDecided) -> list[Claim]:
    rejected = build_rejection_claim(trace, turn, report)
    field = None if report.cause is None else FIELD_BY_RULE.get(report.cause.code)
    changed = None if field is None else trace.change_before(turn, field)
    if changed is None:
        return [rejected]
    return [
        rejected,
        build_gap_claim(changed, turn.step) if isinstance(changed, Gap) else build_turn_or_gap_claim(trace, changed),
    ]
