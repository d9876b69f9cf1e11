"""Answers the debugger command `why PATTERN`, and describes the events and node states of one step.

A run's *trace* lists its events, which are numbered as *steps*. A *pattern* is a search expression such as
`role leader`, and a `Hit` is one match of a pattern in the trace (see `patterns`).

An answer is a list of *claims* (checkable statements). It covers the run up to the step at which the question is asked.
A parameter named `nodes` lists all nodes of the run.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from cluster.causes import claims
from cluster.causes.claims import Claim
from cluster.causes.observations import claim_of_external_event, claim_of_turn, gap_claim, sent_claims
from cluster.causes.patterns import ROLE_OR_LEADER_CHANGE, Hit, Pattern, find_hits, matching_turn
from cluster.causes.silence import faults_on, gap_claims
from cluster.causes.trace import RunTrace
from cluster.causes.why import describe_message_outcome, explain_message, explain_step, explain_turn
from cluster.core.raft.ready import Persisted
from cluster.core.types import NodeId
from cluster.telemetry.events import ProcessChanged
from cluster.telemetry.turns import ExternalEvent, Turn


def explain_newest_match(trace: RunTrace, pattern: Pattern, nodes: Sequence[NodeId], step: int) -> list[Claim]:
    """Explain the newest match of `pattern` up to `step`. Return an empty list if there is no match."""
    for explainer in trace.protocols.explainers:
        if (own_answer := explainer.explain_pattern(trace, pattern, nodes, step)) is not None:
            return list(dict.fromkeys(own_answer))
    concerned = resolve_targets(trace, pattern.at_nodes, nodes, step) if pattern.at_nodes else list(nodes)
    answer = _explain_newest_hit(trace, pattern, step)
    gaps = gap_claims(trace, concerned, answer[0].step, step) if answer else []  # a gap may hide a newer match
    if pattern.event == ROLE_OR_LEADER_CHANGE:
        answer += _describe_node_condition(trace, pattern.at_nodes[0], nodes, step)
    return list(dict.fromkeys([*answer, *gaps]))


def _describe_node_condition(trace: RunTrace, node: NodeId, nodes: Sequence[NodeId], step: int) -> Iterator[Claim]:
    """Describe what affects a node at `step`: anything unusual in each protocol, then the active faults."""
    for explainer in trace.protocols.explainers:
        yield from explainer.diagnose_node(trace, node, nodes, step)
    for began_step, fault in faults_on(trace, (node,), step, step):
        yield claims.FaultActive(began_step, node, fault.id, fault.text, step)


def _explain_newest_hit(trace: RunTrace, pattern: Pattern, step: int) -> list[Claim]:
    """Build the core of `explain_newest_match`'s answer: the causes of the match, without any further context."""
    newest: Hit | None = None
    for hit in find_hits(trace, pattern, 0):
        if hit.step > step:
            break
        newest = hit
    if newest is None:
        return []
    if newest.message and trace.handling_turn(newest.message) is None:  # it was lost
        return explain_message(trace, newest.message)
    turn = matching_turn(trace, pattern, newest)
    if turn is None:
        return [claim_of_external_event(external_event) for external_event in trace.events_at(newest.step)]
    return explain_turn(trace, turn)


def explain_hit(trace: RunTrace, hit: Hit) -> list[Claim]:
    """Explain one match of a pattern."""
    return explain_message(trace, hit.message) if hit.message else explain_step(trace, hit.step)


def claims_at_step(trace: RunTrace, step: int) -> list[Claim]:
    """List everything that the trace contains for one step."""
    events = [claim_of_external_event(record) for record in trace.events_at(step)]
    for turn in trace.turns_at(step):
        events += [claim_of_turn(trace, turn), *trace.protocols.event_claims(turn), *sent_claims(trace.protocols, turn)]
    return [
        *events,
        *(
            describe_message_outcome(trace, record.number)
            for record in trace.losses
            if record.step == step and trace.find_message(record.number)
        ),
    ]


def writes_submitted_at(trace: RunTrace, step: int) -> list[Claim]:
    """List the disk writes submitted at `step`, each with the step at which it completed or was lost in a crash.

    This shows whether a node acknowledged data before it was durable.
    """
    return [_write_outcome(trace, turn) for turn in trace.turns_at(step) if turn.writes]


def _write_outcome(trace: RunTrace, turn: Turn) -> Claim:
    """Describe whether a turn (one node's handling of one input) had its last disk write completed or lost."""
    token = turn.writes[-1]
    stops = (record for record in trace.events if record.step >= turn.step and isinstance(record.event, ProcessChanged))
    crashed = next((record.step for record in stops if _is_crash_after(trace, record, turn)), None)
    later = trace.turns_of(turn.node, trace.last_step if crashed is None else crashed)[trace.turn_index(turn) + 1 :]
    # Writes complete in order, and one completion covers all earlier tokens of the same process.
    synced = next(
        (record.step for record in later if isinstance(record.input, Persisted) and record.input.token >= token), None
    )
    gap = trace.find_gap(turn.node, turn.step, synced or crashed or trace.last_step)
    if gap is not None:
        return gap_claim(gap, trace.last_step)
    return claims.WriteSubmitted(turn.step, turn.node, token, synced, crashed if synced is None else None)


def _is_crash_after(trace: RunTrace, external_event: ExternalEvent, turn: Turn) -> bool:
    event = external_event.event
    if not isinstance(event, ProcessChanged) or event.node != turn.node or event.state != "down":
        return False
    return external_event.step > turn.step or trace.process_state(turn.node, turn.step) == "down"


def resolve_targets(trace: RunTrace, targets: Sequence[str], nodes: Sequence[NodeId], step: int) -> list[NodeId]:
    """Convert node names and the roles `leader` and `followers` to the nodes that they mean at `step`.

    `leader` is the leader with the highest term, and `followers` are all other nodes.
    """
    leading = [
        (trace.int_value(node, "term", step), node) for node in nodes if trace.value(node, "role", step) == "leader"
    ]
    leader = max(leading, key=lambda record: record[0])[1] if leading else ""
    names = {"leader": [leader], "followers": [node for node in nodes if node != leader]}
    return [node for target in targets for node in names.get(target, [target]) if node]
