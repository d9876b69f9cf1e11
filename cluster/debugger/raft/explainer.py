"""The debugger's plug-in for Raft, which handles commands such as `to role leader`, `why commit 21` and `show n1 log`.

The base class `Explainer` documents the attributes.
"""

from collections.abc import Callable, Hashable, Sequence
from typing import ClassVar, cast

from cluster.core.errors import UsageError
from cluster.core.raft.messages import AppendEntriesResponse, RaftMessage, RequestVoteResponse
from cluster.core.types import Micros, NodeId
from cluster.debugger.answers.silence import gap_claims
from cluster.debugger.blockers import Cause
from cluster.debugger.claims import Claim, InputHandled, Lack, MessageSummary
from cluster.debugger.explainer import Causes, Explainer, StateListing, SuggestedStep, ViolationQuery
from cluster.debugger.raft import rendering  # noqa: F401 - registers the text of the claims
from cluster.debugger.raft.campaigns import list_campaign_outcome
from cluster.debugger.raft.claims import NonVoter
from cluster.debugger.raft.commitment import explain_commit
from cluster.debugger.raft.conclusions import conclude_raft
from cluster.debugger.raft.configurations import last_configuration_report
from cluster.debugger.raft.elections import explain_role_change, find_turn_that_deferred
from cluster.debugger.raft.entries import first_step_with_entry
from cluster.debugger.raft.log_replay import LogReplay
from cluster.debugger.raft.nodes import explain_raft_violation, silent_peers_of_leader
from cluster.debugger.raft.outages import explain_lack, explain_missed_expectation
from cluster.debugger.raft.patterns import RAFT_EVENTS, RAFT_MESSAGES
from cluster.debugger.raft.recorded_log import describe_recorded_log
from cluster.debugger.raft.summaries import (
    add_raft_details,
    build_node_status,
    carried_entry_range,
    summarize_raft_message,
)
from cluster.debugger.raft.vote_rejections import explain_newest_rejection
from cluster.debugger.search.patterns import Pattern, resolve_targets
from cluster.debugger.traces.trace import RunTrace
from cluster.telemetry.event_types.violations import EXPECTED_LEADER, EXPECTED_WRITES
from cluster.telemetry.tracing.input_kinds import MESSAGE_FIELDS
from cluster.telemetry.tracing.turns import FIELDS, INITIAL_FIELD_VALUES, SentMessage, TraceReport, Turn


class RaftExplainer(Explainer):
    """Explains elections, replication and commitment, and any violation that no other protocol's explainer handles."""

    message_kinds = RAFT_MESSAGES
    message_fields = MESSAGE_FIELDS
    events = RAFT_EVENTS
    state_fields: ClassVar = dict(zip(FIELDS, INITIAL_FIELD_VALUES, strict=True))
    notable_fields = ("role", "term", "vote", "leader")
    durable_fields = ("term",)
    listing_names = ("log", "progress", "store")
    indexes = (LogReplay,)

    def summarize(self, summary: MessageSummary, payload: object) -> MessageSummary:
        """Add the term and the other important fields of a Raft message to `summary`."""
        return summarize_raft_message(summary, cast(RaftMessage, payload))

    def grouping_key(self, sent: SentMessage) -> Hashable:
        """Return (term, is a rejection, entry range). Messages with equal keys can share a sequence diagram row."""
        return sent.term, _is_rejection(sent), carried_entry_range(sent)

    def add_turn_details(self, claim: InputHandled, turn: Turn) -> InputHandled:
        """Add the turn's Raft effects, such as a vote or a new role, to `claim`."""
        return add_raft_details(claim, turn)

    def explain_turn(self, trace: RunTrace, turn: Turn) -> Causes | None:
        """Find the causes of a won election, a step-down or an election timeout. Return None for other turns."""
        return explain_role_change(trace, turn)

    def find_deciding_turn(self, trace: RunTrace, sent: SentMessage, sending_turn: Turn) -> Turn | None:
        """Return the earlier turn in which the node decided to send `sent`, if it had to delay the message."""
        return find_turn_that_deferred(trace, sent, sending_turn)

    def explain_pattern(
        self, trace: RunTrace, pattern: Pattern, nodes: Sequence[NodeId], step: int
    ) -> list[Claim] | None:
        """Answer `why commit N` or `why rejected`. Return None to leave the answer to the debugger's default."""
        if pattern.event == "commit" and pattern.argument:
            # Default to the leader, which decides what is committed.
            targets = resolve_targets(trace, pattern.at_nodes or ("leader",), nodes, step)
            answer = [claim for node in targets for claim in explain_commit(trace, node, int(pattern.argument), step)]
            return answer if answer or pattern.at_nodes else None
        if pattern.event == "rejected":
            voters = resolve_targets(trace, pattern.at_nodes, nodes, step) if pattern.at_nodes else nodes
            answer = explain_newest_rejection(trace, tuple(voters), step) if voters else []
            return answer and [*answer, *gap_claims(trace, voters, answer[0].step, step)]
        return None

    def suggest_step(
        self, trace: RunTrace, pattern: Pattern, nodes: Sequence[NodeId], step: int, extend_trace: Callable[[], bool]
    ) -> SuggestedStep | None:
        """If `why commit N` is asked before entry N exists, suggest the step that appends it."""
        targets = resolve_targets(trace, pattern.at_nodes or ("leader",), nodes, step)
        if pattern.event != "commit" or not pattern.argument or not targets:
            return None
        can_extend = True
        while (appended := first_step_with_entry(trace, targets[0], int(pattern.argument))) is None and can_extend:
            can_extend = extend_trace()
        return None if appended is None else SuggestedStep(appended, f"{targets[0]} appends entry {pattern.argument}")

    def explain_violation(
        self, trace: RunTrace, violation: ViolationQuery, nodes: Sequence[NodeId]
    ) -> list[Claim] | None:
        """List the outage behind a missed expectation, or the requests, states and faults behind a violation."""
        if violation.detail.expected in (EXPECTED_LEADER, EXPECTED_WRITES):
            lacks = Lack(violation.detail.expected)
            if outage := explain_missed_expectation(trace, lacks, violation.step, violation.at_us):
                return outage
        return explain_raft_violation(trace, violation, nodes)

    def explain_outage(self, trace: RunTrace, lacks: Lack, step: int, at_us: Micros) -> Sequence[Claim]:
        return explain_lack(trace, lacks, step, at_us)

    def describe_status(self, trace: RunTrace, node: NodeId, step: int) -> Sequence[Claim]:
        """Describe a node's role, term and log position, for `show NODE`."""
        return [build_node_status(trace, node, step)]

    def list_outcome(self, trace: RunTrace, event: Claim, step: int) -> Sequence[Claim]:
        return list_campaign_outcome(trace, event, step)

    def diagnose_node(self, trace: RunTrace, node: NodeId, nodes: Sequence[NodeId], step: int) -> Sequence[Claim]:
        """Report Raft-specific problems of a node.

        For a learner or observer, report that it does not vote. For a leader, report the peers that are silent.
        """
        role = trace.value(node, "role", step)
        if role in ("learner", "observer") and trace.gap_at(node, step) is None:
            return [NonVoter(step, node, str(role))]
        return silent_peers_of_leader(trace, node, step)

    def conclude(self, trace: RunTrace, chain: Sequence[Claim]) -> Cause:
        return conclude_raft(trace, chain)

    def build_listing(self, trace: RunTrace, node: NodeId, name: str, step: int) -> StateListing:
        """List the log for `show NODE log`. Raise `UsageError` for "progress" and "store", which need a simulation."""
        if name != "log":
            raise UsageError(f"'{name}' is available only in a simulated run; use 'show NODE log' instead")
        return StateListing(describe_recorded_log(trace, node, step))

    def snapshot_state(self, trace: RunTrace, node: NodeId, step: int) -> Sequence[TraceReport]:
        """Return a leader's cluster configuration, which is the part of its state that `state_fields` do not cover."""
        report = last_configuration_report(trace, node, step)
        return () if report is None else (report,)


def _is_rejection(sent: SentMessage) -> bool:
    match sent.message:
        case RequestVoteResponse(granted=granted):
            return not granted
        case AppendEntriesResponse(accepted=accepted):
            return not accepted
    return False
