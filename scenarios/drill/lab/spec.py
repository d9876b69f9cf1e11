"""Generates the incident spec of the lab drill.

With a generated spec, scoring and the debrief can treat the lab drill like any other incident.
"""

from collections.abc import Iterator
from typing import Literal

from cluster.commands.zones import NO_ZONES, Zones
from cluster.core.types import MS, NodeId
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


def describe_cluster(nodes: tuple[NodeId, ...], zones: Zones = NO_ZONES) -> ServiceOverview:
    """Return the service overview of a lab cluster with these nodes."""
    summary = "The nodes replicate every write with Raft. A write commits once a majority has stored it on disk."
    if zones:
        places = "; ".join(f"{zone.name}: {', '.join(zone.nodes)}" for zone in zones.zones)
        trips = ", ".join(f"{trip.first}–{trip.second} {trip.duration_us // MS}" for trip in zones.round_trips)
        summary = f"Raft in three regions, each with clients ({places}). Normal RTT: {trips} ms."
    return ServiceOverview(
        name="Key-value store",
        summary=summary,
        components=(
            Component(name=CLIENTS, processes=(), role="send reads and writes to the leader", calls=(NODE_SERVICE,)),
            Component(name=NODE_SERVICE, processes=nodes, role="a leader and its followers, which exchange heartbeats"),
        ),
    )


def build_spec(seed: int, cause_option: str = "") -> IncidentSpec:
    """Build the spec for the fault that `seed` selects."""
    fault = pick_fault(seed, cause_option)
    template = fault.template
    symptom = fault.cause.symptom
    normal_service = "A five-node cluster serves low-latency writes for four clients"
    question = "Which nodes are faulty, or isolated from the majority?"
    if fault.zones:
        normal_service = "A five-node cluster serves the clients of three regions"
        question = "Which region, or which nodes, are faulty?"
    return IncidentSpec(
        scenario=ScenarioInfo(LAB, 0, fault.description, "Lab cluster", "agreement", 600.0, ""),
        report=OriginalReport("", "", normal_service, "", "", (), (), ()),
        processes=tuple(ProcessSpec(node, "cluster.node") for node in NODES),
        settings=build_operation_settings(has_regions=bool(fault.zones)),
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
            service=describe_cluster(NODES, fault.zones),
            cause_name=cause_option,
            trigger=f"During normal operation, {fault.event}.",
            severity=_rate_severity(fault),
            # Not "degraded service": the loss of one follower fires an alert, but no client notices it.
            impact=ImpactUnit(one="second with an alert firing", many="seconds with an alert firing"),
            detail=DetailQuestion(question=question),
            action_items=template.action_items,
        ).with_both_diagnosis_forms(),
    )


def _rate_severity(fault: LabFault) -> Literal[1, 2, 3]:
    """Return 1 for an outage, 2 for slow requests or a lost region, and 3 for lost redundancy."""
    if fault.loses_quorum:
        return 1
    return 2 if fault.cause == causes.SLOW_LEADER or fault.zones else 3


def _build_diagnoses(fault: LabFault) -> Iterator[Diagnosis]:
    """Yield a spec entry for every root cause that the trainee or a script can choose."""
    yield Diagnosis(id=fault.cause.id, text=fault.description, right=True)
    for cause in fault.menu:
        if cause != fault.cause:
            # A wrong diagnosis is explained by the symptom that the trainee would have seen if it were true.
            yield Diagnosis(id=cause.id, text=cause.text, why_not=cause.symptom)
