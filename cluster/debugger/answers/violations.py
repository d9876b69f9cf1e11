"""Lists the invariant violations in a run's trace, and explains one of them for the debugger's `why violation`.

A checker reports a violation with a one-line summary. It may add a *proof*: a list of items such as "n1 became leader
in term 3" and "n2 became leader in term 3".
"""

from collections.abc import Sequence
from typing import Protocol

import msgspec

from cluster.commands.injected_bugs import INJECTED_BUGS
from cluster.core.types import Micros, NodeId
from cluster.debugger import claims
from cluster.debugger.answers.rendering import format_violation
from cluster.debugger.answers.why import explain_step
from cluster.debugger.claims import Claim
from cluster.debugger.explainer import ViolationQuery
from cluster.debugger.traces.trace import RunTrace
from cluster.telemetry.event_types.violations import ViolationDetail
from cluster.telemetry.events import CheckStatusChanged


class CitedObservation(Protocol):
    """One item of a proof: what a checker saw, at which node and when."""

    @property
    def node(self) -> NodeId: ...
    @property
    def at_us(self) -> Micros: ...
    @property
    def text(self) -> str: ...


class RecordedViolation(msgspec.Struct, frozen=True):
    """A violation in a live or recorded lab, in the form that the debugger's `ReportedViolation` interface requires.

    Attributes:
        evidence: The checker's one-line summary.
        witness: The proof as lines of text. Always empty, because a lab's events carry no proof.
        observations: The proof as data. Always empty too.
    """

    check_name: str
    evidence: str
    at_us: Micros
    witness: tuple[str, ...] = ()
    observations: tuple[CitedObservation, ...] = ()


def list_violations(trace: RunTrace) -> list[tuple[int, CheckStatusChanged]]:
    """List the violations, each with the step at which a checker reported it."""
    return [(record.step, record.event) for record in trace.events if isinstance(record.event, CheckStatusChanged)]


class CheckFailure(Protocol):
    @property
    def check_name(self) -> str: ...
    @property
    def evidence(self) -> str: ...


def describe_violation(violation: CheckFailure) -> str:
    return format_violation(violation.check_name, violation.evidence)


def explain_violation(
    trace: RunTrace,
    violation: CheckStatusChanged,
    step: int,
    nodes: Sequence[NodeId],
    injected_bugs: Sequence[str],
    proof: Sequence[claims.ProofItem] = (),
) -> list[Claim]:
    """Explain a violation that a checker reported at `step`.

    The answer lists, in order:
    - The checker's summary.
    - The items of `proof`.
    - The causes, as found by the protocol that defines the invariant.
    - The run's injected bugs, if there is no proof.
    """
    cited_nodes = [node for node in nodes if any(claim.node == node for claim in proof)]
    detail = violation.detail or ViolationDetail()
    explainer = trace.protocols.explainer_of_invariant(detail.expected or violation.check_name)
    proof_steps = tuple(sorted(claim.step for claim in proof))
    cited = tuple(cited_nodes) if proof else None
    query = ViolationQuery(step, violation.check_name, detail, cited, proof_steps, violation.at_us)
    causes = explainer.explain_violation(trace, query, nodes)
    bugs = [claims.BugInjected(0, name) for name in injected_bugs if name in INJECTED_BUGS]
    return [
        claims.InvariantViolated(step, violation.check_name, violation.evidence),
        *proof,
        *(explain_step(trace, step) if causes is None else causes),
        *(() if proof else bugs),
    ]
