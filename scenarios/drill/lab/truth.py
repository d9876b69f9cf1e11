"""Builds the ground truth and the rubric against which a lab drill is scored.

- Each batch has a `GroundTruth`: its customer impact, and its *evidence*, the log lines that show the fault.
- The whole drill has one `Rubric`, which lists the operations that can fix the fault.
"""

import re

from msgspec.structs import replace

from cluster.core.types import MS
from scenarios.drill.lab import observer
from scenarios.drill.lab.alerts import HIGH_LATENCY_US
from scenarios.drill.lab.causes import (
    CRASHED_PROCESS,
    HUNG_PROCESS,
    LOST_REGION,
    PARTITION,
    SLOW_LEADER,
    SLOW_REGION,
    STALLED_DISK,
)
from scenarios.drill.lab.faults import NODES, LabFault, pick_fault
from scenarios.drill.lab.operations import REPAIR
from scenarios.drill.lab.spec import build_spec
from scenarios.drill.model.ground_truth import EvidenceExample, GroundTruth, InjectedFault
from scenarios.drill.model.log import Rubric
from scenarios.drill.model.log_lines import ObservedLine
from scenarios.drill.scoring.rubric import build_rubric
from scenarios.drill.trainee.observations import BatchObservation

# A log line that reports a metric is evidence if the value reaches its threshold, which a healthy cluster never does.
ABNORMAL_LAG_MIN = 20  # replication lag, in Raft log entries
ABNORMAL_DISK_LATENCY_MIN_MS = 250
ABNORMAL_RTT_MIN_MS = 50  # above the longest round trip between regions, if there are any


def build_ground_truth(
    fault: LabFault, observation: BatchObservation, alerting_s: int, fault_offset_s: float | None
) -> GroundTruth:
    """Build the ground truth of a batch that ended after `fault` was injected.

    Args:
        observation: Holds the batch's log lines.
        alerting_s: How long alerts fired during the batch. This is the customer impact.
        fault_offset_s: The seconds from the start of the batch to the injection; None if that was in an earlier batch.
    """
    evidence: dict[str, list[int]] = {}
    examples: dict[str, EvidenceExample] = {}
    for line in observation.lines if alerting_s or fault_offset_s is not None else ():
        if shows := _explain_evidence(fault, line):
            evidence.setdefault(line.file, []).append(line.number)
            examples.setdefault(shows, EvidenceExample(line.file, line.number, shows))
        elif alerting_s and line.kind == "status" and _status_shows_fault(fault, line):
            evidence.setdefault(line.file, []).append(line.number)
    return GroundTruth(
        evidence={file: tuple(numbers) for file, numbers in evidence.items()},
        details=fault.details,
        impact=alerting_s,
        faults=() if fault_offset_s is None else (InjectedFault(fault_offset_s, fault.event),),
        examples=tuple(examples.values()),
    )


def _explain_evidence(fault: LabFault, line: ObservedLine) -> str:
    """Return what a line shows about the fault, or "" if it is not evidence."""
    is_faulty = line.process in fault.nodes
    value = line.value or 0
    distance_ms = fault.zones.longest_round_trip_us / MS
    match line.kind:
        case "DOWN" if is_faulty and fault.cause == CRASHED_PROCESS:
            return "the process exited"
        case "SUSPECT" if fault.cause != STALLED_DISK and _is_suspicion_across_fault(fault, line):
            return "a peer stopped receiving heartbeats"
        case "STALL" if is_faulty and fault.cause == STALLED_DISK:
            return "a write did not complete"
        case observer.DISK_LATENCY if (
            is_faulty and fault.cause == STALLED_DISK and value >= ABNORMAL_DISK_LATENCY_MIN_MS
        ):
            return "the oldest pending write keeps getting older"
        case observer.PEER_RTT if is_faulty and fault.cause == SLOW_LEADER and value >= ABNORMAL_RTT_MIN_MS:
            return "the leader's round trips are slow"
        case observer.PEER_RTT if (
            is_faulty and fault.cause == SLOW_REGION and value >= distance_ms + ABNORMAL_RTT_MIN_MS
        ):
            return "the region's round trips are slow"
        case observer.REGION_DEGRADED if fault.zones:
            return "a region's clients are not served in time"
        case observer.REPLICATION_LAG if is_faulty and fault.cause != SLOW_REGION and value >= ABNORMAL_LAG_MIN:
            return "the node is behind the leader"
        case observer.CLIENT_LATENCY if value >= (HIGH_LATENCY_US + fault.zones.request_allowance_us) / MS:
            return "client requests are slow"
        case "ELECT" | "RESIGN" if _was_logged_without_quorum(fault, line):
            return "the node cannot reach a quorum"
    return ""


def _is_suspicion_across_fault(fault: LabFault, line: ObservedLine) -> bool:
    """Return whether the line shows a healthy node suspecting that a faulty node is down, or the reverse."""
    named = set(re.findall(r"\bn[0-9]+\b", line.text)) - {line.process}
    return any((node in fault.nodes) != (line.process in fault.nodes) for node in named)


def _was_logged_without_quorum(fault: LabFault, line: ObservedLine) -> bool:
    """Return whether the fault keeps the node that logged `line` from reaching a quorum."""
    return fault.loses_quorum or (fault.cause in (PARTITION, LOST_REGION) and line.process in fault.nodes)


def _status_shows_fault(fault: LabFault, line: ObservedLine) -> bool:
    """Return whether a node's Raft status shows a log that has stopped growing."""
    return _was_logged_without_quorum(fault, line) or (fault.cause == STALLED_DISK and line.process in fault.nodes)


def build_lab_rubric(seed: int, level: int, cause_option: str = "") -> Rubric:
    """Build the rubric for the fault that `seed` selects, at the difficulty `level`.

    The `repair` operation fixes every fault. Restarts, node replacements and leadership transfers fix only some.
    """
    fault = pick_fault(seed, cause_option)
    fixes: list[tuple[str, ...]] = [(REPAIR,)]
    if not fault.loses_quorum and not fault.zones:  # a membership change needs a quorum
        fixes.append(tuple(f"replace={node}" for node in fault.nodes))
    if fault.cause in (HUNG_PROCESS, CRASHED_PROCESS, SLOW_LEADER):
        fixes.append(tuple(f"restart={node}" for node in fault.nodes))
    transfers = [f"transfer={node}" for node in NODES if node not in fault.nodes]
    if fault.cause == SLOW_LEADER:
        fixes += [(transfer,) for transfer in transfers]
    helpful = [change for fix in fixes for change in fix]
    if fault.cause == SLOW_REGION:  # the other regions recover
        helpful += transfers
    return replace(build_rubric(build_spec(seed, cause_option), level), fixes=tuple(fixes), helpful=tuple(helpful))
