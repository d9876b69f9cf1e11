"""Lists the invariant violations in a run's trace, and explains one of them for the debugger's `why violation`.

A *checker* reports a violation with a one-line summary. It may also cite *observations* that prove the violation, such
as "n1 became leader in term 3". The trace's events are numbered as *steps*.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Protocol

import msgspec

from cluster.causes import claims
from cluster.causes.claims import Claim
from cluster.causes.explainer import ViolationSubject
from cluster.causes.trace import RunTrace
from cluster.causes.why import explain_step
from cluster.commands.injected_bugs import INJECTED_BUGS
from cluster.core.types import Micros, NodeId
from cluster.telemetry.events import CheckStatusChanged
from cluster.telemetry.violations import ViolationDetail


class CitedObservation(Protocol):
    """An observation: what a checker saw, at which node and when. `check.violation.Observation` implements this."""

    @property
    def node(self) -> NodeId: ...
    @property
    def at_us(self) -> Micros: ...
    @property
    def text(self) -> str: ...


class RecordedViolation(msgspec.Struct, frozen=True):
    """The first violation that a checker reported in a run.

    Attributes:
        evidence: The checker's one-line summary.
        observations: The observations that the checker cites.
        witness: A proof as plain lines of text, which is shown if there are no `observations`.
    """

    check_name: str
    evidence: str
    at_us: Micros
    witness: tuple[str, ...] = ()
    observations: tuple[CitedObservation, ...] = ()


def list_violations(trace: RunTrace) -> list[tuple[int, CheckStatusChanged]]:
    """List the violations, each with the step at which a checker reported it."""
    return [(record.step, record.event) for record in trace.events if isinstance(record.event, CheckStatusChanged)]


def explain_violation(
    trace: RunTrace,
    violation: CheckStatusChanged,
    step: int,
    nodes: Sequence[NodeId],
    injected_bugs: Sequence[str],
    witnesses: Sequence[claims.Witnessed] = (),
) -> list[Claim]:
    """Return the claims (the lines of the answer) that explain a violation reported at `step`.

    They are, in order:
    - The checker's summary.
    - `witnesses`, which are the checker's observations converted to claims.
    - The causes, according to the protocol (such as Raft) whose invariant was violated, or else the causes of the step.
    - The run's injected bugs, if there are no `witnesses`.
    """
    explainer = trace.protocols.explainer_of_invariant(violation.check_name)
    cited_nodes = [node for node in nodes if any(witness.node == node for witness in witnesses)]
    subject = ViolationSubject(
        step, violation.check_name, violation.detail or ViolationDetail(), tuple(cited_nodes) if witnesses else None
    )
    causes = explainer.explain_violation(trace, subject, nodes)
    bugs = [claims.BugInjected(0, name) for name in injected_bugs if name in INJECTED_BUGS]
    return [
        claims.InvariantViolated(step, violation.check_name, violation.evidence),
        *witnesses,
        *(explain_step(trace, step) if causes is None else causes),
        *(() if witnesses else bugs),
    ]
