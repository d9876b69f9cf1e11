"""Classifies a failure detector's suspicion as correct or a false positive, and measures its detection latency.

When n1 suspects n3, n1 is the *observer* and n3 is the *subject*. The suspicion is compared only with the ground truth:
the process states and blocked links known to the supervisor, which runs the nodes and injects the faults. Suspecting a
subject that cannot reach the observer is correct, even if the subject is otherwise healthy.
"""

from __future__ import annotations

from cluster.core.types import Micros, NodeId
from cluster.telemetry.events import SuspicionChanged
from cluster.telemetry.freeze import lab_us
from cluster.telemetry.view import ClassifiedSuspicion, ClusterView, SuspicionOutcome


def classify_suspicion(view: ClusterView, event: SuspicionChanged) -> ClassifiedSuspicion:
    """Check a new suspicion against the truth in `view`. If `event` ends a suspicion, the outcome is `CLEARED`."""
    detection_us = 0
    if not event.is_suspected:
        outcome = SuspicionOutcome.CLEARED
    elif (failed_us := _failing_since(view, event.subject, event.node)) is None:
        outcome = SuspicionOutcome.FALSE_POSITIVE
    else:
        outcome = SuspicionOutcome.CORRECT
        detection_us = _lab_duration_us(view, failed_us, event.at_us)
    return ClassifiedSuspicion(
        at_us=event.at_us,
        observer=event.node,
        subject=event.subject,
        is_suspected=event.is_suspected,
        phi_tenths=event.phi_tenths,
        detector=event.detector,
        outcome=outcome,
        detection_us=detection_us,
    )


def _failing_since(view: ClusterView, subject: NodeId, observer: NodeId) -> Micros | None:
    """Return when the subject stopped running or became unreachable, or None if it is healthy."""
    node = view.nodes.get(subject)
    if node is not None and node.process != "up":
        return node.since_us
    return _unreachable_since(view, subject, observer)


def _lab_duration_us(view: ClusterView, since_us: Micros, at_us: Micros) -> Micros:
    """Return the elapsed time on the cluster's clock, so that freezing or slowing the cluster adds no latency."""
    return max(0, lab_us(view, at_us) - lab_us(view, since_us))


def _unreachable_since(view: ClusterView, subject: NodeId, observer: NodeId) -> int | None:
    """Return when the partition that separates the subject from the observer started, or None if there is none.

    Other nodes relay gossip, so one blocked link is not enough. The subject is unreachable only if it is on another
    side of a partition, if all its outgoing links are blocked, or if all the observer's incoming links are blocked.
    """
    nodes = view.nodes
    links = view.plan.links
    if subject not in nodes or observer not in nodes:
        return None
    # `blamed` holds the IDs of the responsible faults.
    if nodes[subject].side != nodes[observer].side:
        # Halving 50 nodes blocks 1,250 links and causes as many suspicions, so stop at the first link of each fault.
        blamed = {number for number in view.faults if any(link.cut and link.fault_id == number for link in links)}
    else:
        out = {link.target: link.fault_id for link in links if link.cut and link.source == subject}
        into = {link.source: link.fault_id for link in links if link.cut and link.target == observer}
        others = len(nodes) - 1
        if len(out.keys() & nodes.keys()) < others and len(into.keys() & nodes.keys()) < others:
            return None
        blamed = {*out.values(), *into.values()}
    began = [fault.fault.at_us for number, fault in view.faults.items() if number in blamed]
    return max(began, default=view.now_us)
