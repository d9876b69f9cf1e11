"""Classifies a failure detector's suspicion by its real cause, and measures its detection latency.

The suspicion is compared only with the ground truth: the process states and blocked links known to the supervisor.
Screens show the `SuspicionCause`. The coarser `SuspicionOutcome`, in which any outage counts as correct, is for JSON
reports.
"""

from __future__ import annotations

from collections.abc import Mapping

from msgspec.structs import replace

from cluster.core.detect.phi import DETECTORS
from cluster.core.types import Micros
from cluster.telemetry.events import ShadowSuspicion, SuspicionChanged
from cluster.telemetry.freeze import lab_duration_us
from cluster.telemetry.outages import partitioned_since, peer_outages, process_outages
from cluster.telemetry.view import ClassifiedSuspicion, ClusterView, SuspicionCause, SuspicionOutcome

# By `Outage.kind`.
CAUSE_BY_OUTAGE = {
    "down": SuspicionCause.CRASHED,
    "partitioned": SuspicionCause.PARTITIONED,
    "paused": SuspicionCause.PAUSED,
}
_CAUSE_LABELS: dict[str, str] = {SuspicionCause.PAUSED: "paused (alive)", SuspicionCause.DISK: "disk fault"}


def display_cause(cause: str | None) -> str:
    return _CAUSE_LABELS.get(cause, cause) if cause else "unclassified"


def describe_cause_counts(counts: Mapping[str, int]) -> str:
    """Return text such as `4 crashed, 1 false`. Causes that did not occur are omitted."""
    return ", ".join(f"{counts[cause]} {display_cause(cause)}" for cause in SuspicionCause if counts.get(cause))


def classify_suspicion(view: ClusterView, event: SuspicionChanged) -> ClassifiedSuspicion:
    """Check a new suspicion against the truth in `view`. If `event` ends a suspicion, the outcome is `CLEARED`."""
    cause = None
    outcome = SuspicionOutcome.CLEARED
    detection_us = 0
    if event.is_suspected:
        cause, failed_us = _find_cause(view, event)
        outcome = SuspicionOutcome.FALSE_POSITIVE if cause is SuspicionCause.FALSE else SuspicionOutcome.CORRECT
        detection_us = lab_duration_us(view, failed_us, event.at_us)
    return ClassifiedSuspicion(
        at_us=event.at_us,
        observer=event.node,
        subject=event.subject,
        is_suspected=event.is_suspected,
        phi_tenths=event.phi_tenths,
        detector=event.detector,
        outcome=outcome,
        detection_us=detection_us,
        cause=cause,
        silence_us=event.silence_us,
        state=event.state,
        previous_probe_us=event.previous_probe_us,
    )


def with_alarm(view: ClusterView, detector: str, cause: SuspicionCause) -> ClusterView:
    """Count a suspicion by one of the built-in detectors."""
    if detector not in DETECTORS:
        return view
    counts = dict(view.alarm_counts.get(detector, {}))
    counts[cause] = counts.get(cause, 0) + 1
    return replace(view, alarm_counts={**view.alarm_counts, detector: counts})


def with_shadow_alarm(view: ClusterView, event: ShadowSuspicion) -> ClusterView:
    """Count a shadow detector's suspicion, classified by the same rules as a real one."""
    suspicion = SuspicionChanged(
        event.node,
        event.at_us,
        event.subject,
        is_suspected=True,
        phi_tenths=-1,
        detector=event.detector,
        silence_us=event.silence_us,
    )
    cause, _ = _find_cause(view, suspicion)
    return with_alarm(view, event.detector, cause)


def _find_cause(view: ClusterView, event: SuspicionChanged) -> tuple[SuspicionCause, Micros]:
    """Return why the subject was silent, and since when. A false suspicion has the time of the event."""
    node = view.nodes.get(event.subject)
    if view.servers and node is not None and node.process == "starting":  # a restart can take seconds
        outages = process_outages(view, event.subject)
        return SuspicionCause.CRASHED, outages[-1].began_us if outages else node.since_us
    if node is not None and node.process != "up":
        return SuspicionCause.PAUSED if node.process == "paused" else SuspicionCause.CRASHED, node.since_us
    if (unreachable_us := partitioned_since(view, event.node, event.subject)) is not None:
        return SuspicionCause.PARTITIONED, unreachable_us
    outages = peer_outages(view, event.node, event.subject)
    if event.previous_probe_us:  # a server's suspicion may have begun at any time since that probe
        for outage in reversed(outages):
            if outage.ended_us >= event.previous_probe_us:
                return CAUSE_BY_OUTAGE[outage.kind], outage.began_us
    # A node that has just resumed or been reconnected can be suspected before its next heartbeat arrives.
    for outage in reversed(outages):
        since_end_us = lab_duration_us(view, outage.ended_us, event.at_us)
        stopped_us = min(lab_duration_us(view, outage.began_us, event.at_us), event.silence_us) - since_end_us
        if 2 * stopped_us > event.silence_us:
            return CAUSE_BY_OUTAGE[outage.kind], outage.began_us
    if view.servers and (faulty_us := _disk_faulty_since(view, event)) is not None:
        return SuspicionCause.DISK, faulty_us
    return SuspicionCause.FALSE, event.at_us


def _disk_faulty_since(view: ClusterView, event: SuspicionChanged) -> Micros | None:
    """Return the start of the subject's newest disk fault that was active since the previous probe, or None."""
    faults = [active.fault for active in view.faults.values()]
    faults += [past.fault for past in view.past_faults if past.ended_us >= (event.previous_probe_us or event.at_us)]
    return max((each.at_us for each in faults if each.kind == "disk" and event.subject in each.targets), default=None)
