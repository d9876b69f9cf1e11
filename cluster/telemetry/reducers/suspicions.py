"""Classifies a failure detector's suspicion by its real cause, and measures its detection latency.

The suspicion is compared only with the `ground_truth`: the process states and blocked links known to the supervisor.
Screens show the `SuspicionCause`. The coarser `SuspicionOutcome`, in which any outage counts as correct, is for JSON
reports.
"""

from collections.abc import Mapping

from msgspec.structs import replace

from cluster.core.detect.phi import DETECTORS
from cluster.core.types import Micros
from cluster.telemetry.events import ShadowSuspicion, SuspicionChanged
from cluster.telemetry.queries.ground_truth import find_present_truth, find_truth_during, find_truth_since
from cluster.telemetry.queries.own_clock import find_true_start_us
from cluster.telemetry.reducers.freeze import lab_duration_us, lab_us
from cluster.telemetry.view import ClassifiedSuspicion, ClusterView, SuspicionCause, SuspicionOutcome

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
    pair = (event.node, event.subject)
    truth = find_present_truth(view, *pair)
    if not truth.outages and event.previous_probe_us:  # a server's suspicion may have begun at any time since then
        truth = find_truth_since(view, *pair, event.previous_probe_us)
    if not truth.outages:  # a node that has just returned can be suspected before its next heartbeat arrives
        end_us = lab_us(view, event.at_us)
        start_us = find_true_start_us(view, event.node, end_us, event.silence_us)
        truth = find_truth_during(view, *pair, start_us, end_us)
    if truth.outages:
        return truth.cause, truth.began_us
    if view.servers and (faulty_us := _disk_faulty_since(view, event)) is not None:
        return SuspicionCause.DISK, faulty_us
    return SuspicionCause.FALSE, event.at_us


def _disk_faulty_since(view: ClusterView, event: SuspicionChanged) -> Micros | None:
    """Return the start of the subject's newest disk fault that was active since the previous probe, or None."""
    faults = [active.fault for active in view.faults.values()]
    faults += [past.fault for past in view.past_faults if past.ended_us >= (event.previous_probe_us or event.at_us)]
    return max((each.at_us for each in faults if each.kind == "disk" and event.subject in each.targets), default=None)
