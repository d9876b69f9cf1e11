"""Generates the incident spec of the lab drill.

With a generated spec, scoring and the debrief can treat the lab drill like any other incident.
"""

from collections.abc import Iterator
from typing import Literal

from cluster.core.types import NodeId
from cluster.text.phrases import join_words
from scenarios.drill.lab import causes
from scenarios.drill.lab.faults import NODES, LabFault, pick_fault
from scenarios.drill.lab.observer import CLIENTS, NODE_SERVICE
from scenarios.drill.lab.operations import build_operation_settings
from scenarios.drill.model.plan import LAB
from scenarios.spec.diagnoses import Diagnosis
from scenarios.spec.drill import Component, DrillSpec, ImpactUnit, ServiceOverview
from scenarios.spec.evidence import DetailQuestion
from scenarios.spec.model import IncidentSpec, OriginalReport, ScenarioInfo, VerdictRule
from scenarios.spec.processes import ProcessSpec

INVESTIGATION_HINT = (
    "Compare the nodes: gaps in logging, replication lag, disk latency, peer RTT and suspicion by peers."
)


def describe_cluster(nodes: tuple[NodeId, ...]) -> ServiceOverview:
    """Return the service overview of a lab cluster with these nodes."""
    return ServiceOverview(
        name="Key-value store",
        summary="The nodes replicate every write with Raft. A write commits once a majority has stored it on disk.",
        components=(
            Component(name=CLIENTS, processes=(), role="send reads and writes to the leader", calls=(NODE_SERVICE,)),
            Component(name=NODE_SERVICE, processes=nodes, role="a leader and its followers, which exchange heartbeats"),
        ),
    )


def build_spec(seed: int) -> IncidentSpec:
    """Build the spec for the fault that `seed` selects."""
    fault = pick_fault(seed)
    template = fault.template
    symptom = fault.cause.symptom
    return IncidentSpec(
        scenario=ScenarioInfo(LAB, 0, fault.description, "Lab cluster", "agreement", 600.0, ""),
        report=OriginalReport(
            "", "", "A five-node cluster serves low-latency writes for four clients", "", "", (), (), ()
        ),
        processes=tuple(ProcessSpec(node, "cluster.node") for node in NODES),
        settings=build_operation_settings(),
        verdict=VerdictRule("each second in which an alert is firing", 1),
        drill=DrillSpec(
            alert_descriptions=(),
            diagnoses=tuple(_build_diagnoses(fault)),
            fixing_actions=template.fixing_actions,
            key_evidence=symptom,
            hints=(
                INVESTIGATION_HINT,
                f"{symptom[:1].upper()}{symptom[1:]}.",
                f"Look at {join_words(fault.nodes)}.",
            ),
            evidence_logs=tuple(f"trace/{node}" for node in fault.nodes),
            lesson=fault.lesson,
            reference="",
            target_ack_s=20.0,
            target_recover_s=25.0,
            service=describe_cluster(NODES),
            trigger=f"During normal operation, {fault.event}.",
            severity=_rate_severity(fault),
            impact=ImpactUnit(one="second of degraded service", many="seconds of degraded service"),
            detail=DetailQuestion(question="Which nodes are faulty, or isolated from the majority?"),
            action_items=template.action_items,
        ).with_both_diagnosis_forms(),
    )


def _rate_severity(fault: LabFault) -> Literal[1, 2, 3]:
    """Return 1 for an outage, 2 for slow requests, and 3 for lost redundancy."""
    if fault.loses_quorum:
        return 1
    return 2 if fault.cause == causes.SLOW_LEADER else 3


def _build_diagnoses(fault: LabFault) -> Iterator[Diagnosis]:
    """Yield a spec entry for every root cause that the trainee or a script can choose."""
    yield Diagnosis(id=fault.cause.id, text=fault.description, right=True)
    for cause in causes.CAUSES:
        if cause != fault.cause:
            # A wrong diagnosis is explained by the symptom that the trainee would have seen if it were true.
            yield Diagnosis(id=cause.id, text=cause.text, why_not=cause.symptom)
