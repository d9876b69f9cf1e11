"""The events and per-node status that the failure detector reports.

Several algorithms assess each subject, but only the *deciding* one (`DetectPolicy.decider`) takes effect.
"""

import msgspec

from cluster.core.types import Micros, NodeId


class VerdictChanged(msgspec.Struct, frozen=True):
    """The deciding algorithm convicted `subject` or marked it up again, after `silence_us` without a heartbeat."""

    subject: NodeId
    convicted: bool
    phi: float
    detector: str
    silence_us: Micros


class ShadowConvicted(msgspec.Struct, frozen=True):
    """An algorithm that runs only for comparison would have convicted `subject`."""

    subject: NodeId
    detector: str
    silence_us: Micros


class NodeAssessment(msgspec.Struct, frozen=True):
    """The deciding algorithm's current assessment of one node.

    Attributes:
        phi_tenths: φ in tenths (0 to 999), or -1 before the first heartbeat.
        countdown_us: The further silence that would convict the node, or 0 if it is convicted.
    """

    subject: NodeId
    phi_tenths: int
    alive: bool
    countdown_us: Micros


class SubjectSnapshot(msgspec.Struct, frozen=True, array_like=True):
    """The detector's state for one monitored node. All times are durations, so they do not depend on the node's clock.

    Attributes:
        heartbeat_age_us: The time since the last heartbeat arrived, or -1 before the first.
        silence_us: The time without a heartbeat, excluding the detector's own pauses and the startup grace period.
        samples: The number of heartbeat intervals in the sliding window. A new window is seeded with two estimates.
        outliers: The number of intervals that were too long to enter the window.
        mean_us: The mean of the intervals in the window. `std_us` is their standard deviation.
        effective_std_us: The standard deviation that φ uses: `std_us`, or the policy's floor if that is larger.
        phi_tenths: The deciding algorithm's φ in tenths (0 to 999). It is -1 if no heartbeat has arrived yet, unless
            the node is convicted.
        silence_limits_us: The silence at which each algorithm convicts, in the order of `phi.DETECTORS`.
        convicted: Whether each algorithm has convicted the node, in the same order.
        suspended_us: How much longer convictions are suspended because the detector's own process was paused.
        grace_us: What remains of the startup grace period.
    """

    subject: NodeId
    decider: str
    threshold: float
    acceptable_pause_us: Micros
    heartbeat_age_us: Micros
    silence_us: Micros
    samples: int
    outliers: int
    mean_us: Micros
    std_us: Micros
    effective_std_us: Micros
    phi_tenths: int
    silence_limits_us: tuple[Micros, ...]
    convicted: tuple[bool, ...]
    suspended_us: Micros
    grace_us: Micros


DetectEvent = VerdictChanged | ShadowConvicted
