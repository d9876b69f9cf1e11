"""Classifies a failure detector's suspicion as correct or a false positive, and measures its detection latency.

Here a *verdict* is not the result of a run. It is the decision of one node (the *observer*) to suspect (convict) or
clear a peer (the *subject*).

A verdict is compared only with the supervisor's ground truth: process states and blocked links. Suspecting a node that
cannot reach the observer is correct, even if that node is otherwise healthy.
"""

from __future__ import annotations

from cluster.core.types import Micros, NodeId
from cluster.telemetry.events import SuspicionChanged
from cluster.telemetry.freeze import lab_us
from cluster.telemetry.view import ClusterView, VerdictView


def classify_verdict(view: ClusterView, event: SuspicionChanged) -> VerdictView:
    """Compare a verdict with the ground truth in `view`."""
    truth, late_us = ("cleared", 0) if not event.convicted else _compare_with_ground_truth(view, event)
    return VerdictView(
        at_us=event.at_us,
        observer=event.node,
        subject=event.subject,
        convicted=event.convicted,
        phi_tenths=event.phi_tenths,
        detector=event.detector,
        truth=truth,
        detection_us=late_us,
    )


def _compare_with_ground_truth(view: ClusterView, event: SuspicionChanged) -> tuple[str, int]:
    """Return "true" and the detection latency for a correct conviction, or "false" and 0 for a false positive."""
    subject = view.nodes.get(event.subject)
    if subject is not None and subject.process != "up":
        return "true", _lab_duration_us(view, subject.since_us, event.at_us)
    since_us = _unreachable_since(view, event.subject, event.node)
    if since_us is not None:
        return "true", _lab_duration_us(view, since_us, event.at_us)
    return "false", 0


def _lab_duration_us(view: ClusterView, since_us: Micros, at_us: Micros) -> Micros:
    """Return the elapsed lab time, so that freezes and slow motion do not count as detection latency."""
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
    # `blamed` holds the IDs of the responsible faults. A link's `lease` is the ID of the fault that blocks it.
    if nodes[subject].side != nodes[observer].side:
        # Halving 50 nodes blocks 1,250 links and causes as many verdicts, so stop at the first link of each fault.
        blamed = {number for number in view.faults if any(link.cut and link.lease == number for link in links)}
    else:
        out = {link.target: link.lease for link in links if link.cut and link.source == subject}
        into = {link.source: link.lease for link in links if link.cut and link.target == observer}
        others = len(nodes) - 1
        if len(out.keys() & nodes.keys()) < others and len(into.keys() & nodes.keys()) < others:
            return None
        blamed = {*out.values(), *into.values()}
    began = [fault.fault.at_us for number, fault in view.faults.items() if number in blamed]
    return max(began, default=view.now_us)
