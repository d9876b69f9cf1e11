"""Answers the debugger command `why PATTERN` by explaining the pattern's newest match.

For example, `why role leader` at step 900 lists the causes of the last election that was won up to step 900. Each
`Claim` is one line of the answer, and `nodes` is always the list of all nodes in the run.
"""

from collections.abc import Iterator, Sequence

from cluster.core.effects import FORGET, OperatorCommand
from cluster.core.types import NodeId
from cluster.debugger import claims
from cluster.debugger.answers.claim_builders import (
    build_external_event_claim,
    build_node_status_claims,
    build_turn_or_gap_claim,
)
from cluster.debugger.answers.reasons import remove_repeats
from cluster.debugger.answers.silence import faults_on, gap_claims, relevant_fault_claims
from cluster.debugger.answers.why import explain_message, explain_step, explain_turn
from cluster.debugger.claims import Claim
from cluster.debugger.search.patterns import (
    ROLE_OR_LEADER_CHANGE,
    Match,
    Pattern,
    find_matches,
    find_matching_turn,
    resolve_targets,
)
from cluster.debugger.traces.trace import RunTrace


def explain_newest_match(trace: RunTrace, pattern: Pattern, nodes: Sequence[NodeId], step: int) -> list[Claim]:
    """Explain the newest match of `pattern` up to `step`. Return an empty list if there is no match.

    The answer lists, in this order:

    - The causes of the match. For `why n1` while n1 is down, the end of its process replaces them.
    - What has come of it by `step`.
    - If the pattern is only a node name (`why n1`), what affects that node at `step`, such as active faults.
    - Any missing parts of the trace that could hide a newer match.
    """
    for explainer in trace.protocols.explainers:
        if (own_answer := explainer.explain_pattern(trace, pattern, nodes, step)) is not None:
            return remove_repeats(own_answer)
    concerned = resolve_targets(trace, pattern.at_nodes, nodes, step) if pattern.at_nodes else list(nodes)
    answer = _find_causes_of_newest_match(trace, pattern, step)
    gaps = gap_claims(trace, concerned, answer[0].step, step) if answer else []  # a gap may hide a newer match
    for explainer in trace.protocols.explainers if answer else ():
        answer += explainer.list_outcome(trace, answer[0], step)
    if pattern.event == ROLE_OR_LEADER_CHANGE:
        node = pattern.at_nodes[0]
        if trace.process_state(node, step) == "down" and not trace.protocols.has_user_nodes:
            answer = _explain_down_node(trace, node, step)
        answer += _describe_node_condition(trace, node, nodes, step)
    return list(dict.fromkeys([*answer, *gaps]))


def _explain_down_node(trace: RunTrace, node: NodeId, step: int) -> list[Claim]:
    """Describe the end of a node's process, the crash that caused it, and a later `forget` command."""
    stop = trace.last_process_change(node, step)
    if stop is None:  # it is older than the trace
        return build_node_status_claims(trace, node, step)
    answer = [build_external_event_claim(stop)]
    answer += relevant_fault_claims(trace, (node,), stop.step, step, kinds=("crash",))
    forget = OperatorCommand(FORGET, node)
    if turn := next((turn for turn in trace.turns if stop.step <= turn.step <= step and turn.input == forget), None):
        answer.append(build_turn_or_gap_claim(trace, turn))
    return answer


def _describe_node_condition(trace: RunTrace, node: NodeId, nodes: Sequence[NodeId], step: int) -> Iterator[Claim]:
    """Describe what affects a node at `step`: anything unusual in each protocol, then the active faults."""
    for explainer in trace.protocols.explainers:
        yield from explainer.diagnose_node(trace, node, nodes, step)
    for began_step, fault in faults_on(trace, (node,), step, step):
        yield claims.FaultActive(began_step, node, fault.id, fault.text, step)


def _find_causes_of_newest_match(trace: RunTrace, pattern: Pattern, step: int) -> list[Claim]:
    newest: Match | None = None
    for match in find_matches(trace, pattern, 0):
        if match.step > step:
            break
        newest = match
    if newest is None:
        return []
    if newest.message_id and trace.handling_turn(newest.message_id) is None:  # it was lost
        return explain_message(trace, newest.message_id)
    turn = find_matching_turn(trace, pattern, newest)
    if turn is None:
        return [build_external_event_claim(each) for each in trace.events_at(newest.step)]
    return explain_turn(trace, turn)


def explain_match(trace: RunTrace, match: Match) -> list[Claim]:
    """Explain a match that the caller has already found."""
    return explain_message(trace, match.message_id) if match.message_id else explain_step(trace, match.step)
