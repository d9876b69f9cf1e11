"""Reconstructs the state of a node's failure detector at any step of a traced run, for the debugger.

The detector records a `SubjectSnapshot` for some or all of its subjects whenever it is updated. Its state at a step
consists of the newest snapshot of each subject. A snapshot that predates the last update is extrapolated to the time of
that update: for example, the age of the subject's last heartbeat grows.
"""

import msgspec
from msgspec.structs import replace

from cluster.core.detect.events import SubjectSnapshot
from cluster.core.detect.phi import DETECTORS, phi_tenths
from cluster.core.types import Micros, NodeId
from cluster.debugger.detector.claims import ArrivalStatistics, PhiReading
from cluster.debugger.gossip.updates import updates_since_snapshot
from cluster.debugger.traces.trace import RunTrace
from cluster.telemetry.tracing.gossip_trace import DetectorUpdate


class DetectorView(msgspec.Struct, frozen=True):
    """The state of a node's failure detector after its last recorded update.

    `step` is the step of that update, and `now_us` is its time on the node's clock.
    """

    node: NodeId
    step: int
    now_us: Micros
    subjects: dict[NodeId, SubjectSnapshot]

    def suspects(self, subject: NodeId) -> bool:
        return subject in self.subjects and is_suspected(self.subjects[subject])


def detector_at(trace: RunTrace, node: NodeId, step: int) -> DetectorView | None:
    """Return the state of `node`'s detector as of `step`. Return None if the node is down or has no traced update."""
    updates = updates_since_snapshot(trace, node, step, DetectorUpdate)
    if not updates or trace.process_state(node, step) == "down":
        return None
    last_turn, last = updates[-1]
    newest = {snapshot.subject: (snapshot, update.now_us) for _, update in updates for snapshot in update.subjects}
    subjects = {
        subject: advance_snapshot(snapshot, last.now_us - at_us) for subject, (snapshot, at_us) in newest.items()
    }
    return DetectorView(node, last_turn.step, last.now_us, subjects)


def is_suspected(snapshot: SubjectSnapshot) -> bool:
    """Check whether the detector suspects that the subject is down."""
    # A snapshot has a result for each algorithm (the φ detectors and the fixed timeout). Only the one in effect counts.
    return snapshot.convicted[DETECTORS.index(snapshot.decider)]


def silence_limit_us(snapshot: SubjectSnapshot) -> Micros:
    """Return the silence after which the deciding detector suspects the subject."""
    return max(1, snapshot.silence_limits_us[DETECTORS.index(snapshot.decider)])


def advance_snapshot(snapshot: SubjectSnapshot, elapsed_us: Micros) -> SubjectSnapshot:
    """Advance a snapshot by `elapsed_us`, assuming no heartbeat and no change of suspicion or settings meanwhile."""
    silence_us = snapshot.silence_us - snapshot.grace_us + elapsed_us  # negative during the grace period
    phi = phi_tenths(
        snapshot.decider,
        snapshot.threshold,
        silence_us,
        snapshot.mean_us,
        max(1, snapshot.effective_std_us),
        snapshot.acceptable_pause_us,
        snapshot.silence_limits_us[DETECTORS.index("timeout")],
    )
    return replace(
        snapshot,
        heartbeat_age_us=-1 if snapshot.heartbeat_age_us < 0 else snapshot.heartbeat_age_us + elapsed_us,
        silence_us=max(0, silence_us),
        phi_tenths=-1 if snapshot.phi_tenths < 0 else phi,
        suspended_us=max(0, snapshot.suspended_us - elapsed_us),
        grace_us=max(0, -silence_us),
    )


def describe_snapshot(step: int, node: NodeId, snapshot: SubjectSnapshot) -> tuple[PhiReading, ArrivalStatistics]:
    """Return the debugger's two lines about a subject: its suspicion level (φ) and its heartbeat statistics."""
    reading = PhiReading(
        step,
        node,
        snapshot.subject,
        is_suspected=is_suspected(snapshot),
        detector=snapshot.decider,
        phi=None if snapshot.phi_tenths < 0 else snapshot.phi_tenths / 10,
        threshold=snapshot.threshold,
        silence_us=snapshot.silence_us,
        limit_us=silence_limit_us(snapshot),
        holdoff_remaining_us=snapshot.suspended_us,
        grace_us=snapshot.grace_us,
    )
    window = (snapshot.samples, snapshot.mean_us, snapshot.std_us, snapshot.effective_std_us)
    return reading, ArrivalStatistics(step, node, snapshot.subject, *window, snapshot.acceptable_pause_us)
