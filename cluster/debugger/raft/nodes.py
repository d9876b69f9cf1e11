"""Describes the state of Raft nodes for the debugger, in particular to answer `why violation`.

For example, a stale read is explained by the writes and reads of that key, and by the state of the nodes involved.

States are as of `step`.
"""

from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import Final

from cluster.core.kv.ops import Cas, Get, Put
from cluster.core.types import NodeId
from cluster.debugger.answers.claim_builders import build_external_event_claim, build_turn_or_gap_claim
from cluster.debugger.answers.reasons import shorten_chain
from cluster.debugger.answers.silence import relevant_fault_claims
from cluster.debugger.answers.why import follow_causes
from cluster.debugger.claims import Claim, ClientRequested
from cluster.debugger.explainer import ViolationQuery
from cluster.debugger.raft.silence import explain_silent_peers
from cluster.debugger.raft.summaries import build_node_status, client_requests, summarize_operation, unwrap_operation
from cluster.debugger.search.patterns import resolve_targets
from cluster.debugger.traces.trace import RunTrace
from cluster.telemetry.event_types.violations import ViolationDetail
from cluster.telemetry.tracing.input_kinds import REQUEST, START

_LEADER_COMPLETENESS: Final = "leader completeness"
_STORED_FIELDS: Final = ("term", "vote", "last_index")


def explain_raft_violation(trace: RunTrace, violation: ViolationQuery, nodes: Sequence[NodeId]) -> list[Claim]:
    """List the client requests, node states and faults that explain a violation."""
    step = violation.step
    named = violation.cited_nodes or [node for node in nodes if node in violation.detail.nodes]
    if violation.cited_nodes:
        # The checker has already cited its proof. A run stops at its first violation, so the last input caused it.
        turns = trace.turns_at(step)
        answer = list(follow_causes(trace, turns[-1])) if turns else describe_nodes(trace, named, step)
        evidence_steps = violation.proof_steps
        if violation.invariant == _LEADER_COMPLETENESS:
            # The followers that were unreachable when the entry was committed cannot have had it.
            answer += [claim for node in named for claim in silent_peers_of_leader(trace, node, evidence_steps[0])]
    else:
        requests = list(_relevant_requests(trace, violation.detail, step))
        leader = [node for node in resolve_targets(trace, ("leader",), nodes, step) if node not in named]
        answer = [
            *requests,
            *(build_node_status(trace, node, step) for node in leader if named),
            *describe_nodes(trace, named or nodes, step),
            *_elections_won(trace, named, step),
        ]
        evidence_steps = tuple(sorted(request.step for request in requests))
    # The oldest item of evidence is a correct state, such as a vote. Until the next item, only its loss matters.
    since = min(evidence_steps[1:], default=step) - 1
    answer += relevant_fault_claims(trace, named, since, step)
    for node in nodes if evidence_steps else named:
        answer += _explain_lost_state(trace, node, min(evidence_steps, default=0), step)
    return shorten_chain(answer)


def _explain_lost_state(trace: RunTrace, node: NodeId, since_step: int, until_step: int) -> list[Claim]:
    """List the faults behind the newest restart between two steps at which `node` lost its term, vote or entries."""
    for earlier, start in reversed(list(pairwise(trace.turns_of(node, until_step)))):
        if start.step < since_step:
            break
        if start.input_kind == START and any(
            trace.value(node, field, earlier.step) != trace.value(node, field, start.step) for field in _STORED_FIELDS
        ):
            return list(relevant_fault_claims(trace, (node,), earlier.step, start.step))
    return []


def describe_nodes(trace: RunTrace, nodes: Sequence[NodeId], step: int) -> list[Claim]:
    """Describe the state of these nodes and, for each leader among them, its unresponsive peers."""
    answer: list[Claim] = [build_node_status(trace, node, step) for node in nodes]
    for node in nodes:
        answer += silent_peers_of_leader(trace, node, step)
    for node in nodes:
        process = trace.last_process_change(node, step)
        if process is not None and trace.process_state(node, step) != "up":
            answer.append(build_external_event_claim(process))
    return shorten_chain(answer)


def silent_peers_of_leader(trace: RunTrace, node: NodeId, step: int) -> list[Claim]:
    """If `node` is a leader at `step`, list the peers from which it has received nothing for a long time."""
    turns = trace.turns_of(node, step)
    is_leader = trace.value(node, "role", step) == "leader" and trace.process_state(node, step) != "down"
    if not turns or not is_leader or trace.gap_at(node, step) is not None:
        return []
    return list(explain_silent_peers(trace, turns[-1], trace.last_change(node, "role", step)))


def _relevant_requests(trace: RunTrace, detail: ViolationDetail, step: int) -> Iterator[ClientRequested]:
    """List the client requests behind a violation on a key, newest first.

    `detail` names some values and nodes. List the writes of those values, including retries, and the last read at each
    of those nodes.
    """
    values = set(detail.values)
    readers = set(detail.nodes)
    for turn in reversed([turn for turn in trace.turns if turn.input_kind == REQUEST and turn.step <= step]):
        for operation in map(unwrap_operation, client_requests(turn)):
            if isinstance(operation, Get) and operation.key == detail.key and turn.node in readers:
                readers.remove(turn.node)
            elif not (isinstance(operation, Put | Cas) and operation.key == detail.key and operation.value in values):
                continue
            yield ClientRequested(turn.step, turn.node, summarize_operation(operation))


def _elections_won(trace: RunTrace, nodes: Sequence[NodeId], step: int) -> Iterator[Claim]:
    for node in nodes:
        elected = trace.last_change(node, "role", step)
        if elected is not None and trace.value(node, "role", step) == "leader":
            yield build_turn_or_gap_claim(trace, elected)
