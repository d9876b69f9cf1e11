"""Explains an invariant violation: the checker's evidence, the client requests involved, and the nodes' state."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Protocol

from cluster.causes import claims
from cluster.causes.claims import Claim
from cluster.causes.observations import claim_of_turn, node_status, operation_of, requests_of, summarize_operation
from cluster.causes.questions import describe_nodes, resolve_targets
from cluster.causes.reasons import shorten_chain
from cluster.causes.trace import RunTrace
from cluster.commands.injected_bugs import INJECTED_BUGS
from cluster.core.kv.ops import Cas, Get, Put
from cluster.core.types import Micros, NodeId
from cluster.telemetry.events import LightChanged
from cluster.telemetry.turns import REQUEST
from cluster.telemetry.violations import ViolationDetail


class CitedObservation(Protocol):
    """An observation that a checker cites as evidence (`check.violation.Observation`)."""

    @property
    def node(self) -> NodeId: ...
    @property
    def at_us(self) -> Micros: ...
    @property
    def text(self) -> str: ...


def list_violations(trace: RunTrace) -> list[tuple[int, LightChanged]]:
    """List the violations, each with the step at which a checker reported it."""
    return [(record.step, record.event) for record in trace.events if isinstance(record.event, LightChanged)]


def explain_violation(
    trace: RunTrace, violation: LightChanged, step: int, nodes: Sequence[NodeId], injected_bugs: Sequence[str]
) -> list[Claim]:
    """Explain a violation that has no witness records, from the nodes, key and values that it names."""
    detail = violation.detail or ViolationDetail()
    named = [node for node in nodes if node in detail.nodes]
    leader = [node for node in resolve_targets(trace, ("leader",), nodes, step) if node not in named]
    return [
        claims.InvariantViolated(step, violation.light, violation.evidence),
        *_requests(trace, detail, step),
        *(node_status(trace, node, step) for node in leader if named),
        *shorten_chain([*describe_nodes(trace, named or nodes, step), *_elections_won(trace, named, step)]),
        *(claims.BugInjected(0, name) for name in injected_bugs if name in INJECTED_BUGS),
    ]


def _requests(trace: RunTrace, detail: ViolationDetail, step: int) -> Iterator[Claim]:
    """List the newest write of each value and the newest read at each node that the violation names, newest first."""
    values = set(detail.values)
    readers = set(detail.nodes)
    for turn in reversed([turn for turn in trace.turns if turn.input_kind == REQUEST and turn.step <= step]):
        for operation in map(operation_of, requests_of(turn)):
            if isinstance(operation, Put | Cas) and operation.key == detail.key and operation.value in values:
                values.remove(operation.value)
            elif isinstance(operation, Get) and operation.key == detail.key and turn.node in readers:
                readers.remove(turn.node)
            else:
                continue
            yield claims.ClientRequested(turn.step, turn.node, summarize_operation(operation))


def _elections_won(trace: RunTrace, nodes: Sequence[NodeId], step: int) -> Iterator[Claim]:
    for node in nodes:
        elected = trace.last_change(node, "role", step)
        if elected is not None and trace.value(node, "role", step) == "leader":
            yield claim_of_turn(trace, elected)
