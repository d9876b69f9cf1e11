"""The claims about the failure detector. Each is one checkable line of a `why` answer.

`node` is the observer, and `subject` the node that it monitors. Durations are measured on the observer's clock.
The subject's *heartbeat* is a counter that it increments and spreads by gossip. The *silence* is the time since the
observer last received a heartbeat. The observer suspects the subject when φ, a suspicion level that grows with the
silence, reaches a threshold.
"""

from __future__ import annotations

from cluster.causes.claims import Claim
from cluster.core.types import Micros, NodeId


class _PairClaim(Claim, frozen=True):
    node: NodeId
    subject: NodeId

    @property
    def subject_node(self) -> NodeId:
        return self.subject


class SuspicionStarted(_PairClaim, frozen=True):
    """`node` began to suspect `subject`, after `silence_us` without a heartbeat."""

    silence_us: Micros


class SuspicionEnded(_PairClaim, frozen=True):
    """`node` stopped suspecting `subject`, because a heartbeat arrived after a silence of `silence_us`."""

    silence_us: Micros


class PhiReading(_PairClaim, frozen=True):
    """The observer's φ for `subject`, as of the last gossip message or timer that the observer handled.

    Attributes:
        detector: The detector algorithm in effect at that time.
        phi: None before the first heartbeat.
        silence_us: The silence at that time.
        limit_us: The silence at which φ reaches `threshold`.
        suspended_us: After the observer has been paused, it starts no suspicion for a while. This is the time left.
        grace_us: What remains of the startup grace period.
    """

    is_suspected: bool
    detector: str
    phi: float | None
    threshold: float
    silence_us: Micros
    limit_us: Micros
    suspended_us: Micros
    grace_us: Micros


class ArrivalStatistics(_PairClaim, frozen=True):
    """The window of heartbeat intervals from which φ is computed.

    Attributes:
        samples: The number of intervals in the window, including the two estimates with which the window starts.
        effective_std_us: The deviation that φ uses: `std_us`, or the configured minimum if that is larger.
    """

    samples: int
    mean_us: Micros
    std_us: Micros
    effective_std_us: Micros
    acceptable_pause_us: Micros


class StaleHeartbeatCounted(_PairClaim, frozen=True):
    """A message from `sender` had no newer heartbeat of `subject`, but the detector counted it as a heartbeat."""

    sender: NodeId
    message: int

    @property
    def selected_message(self) -> int:
        return self.message


class SuspectedBy(Claim, frozen=True):
    """The running nodes that suspect `subject` (`observers`).

    The nodes in `earlier` suspected it before but no longer do. For those in `unknown`, the trace lacks the state.
    """

    subject: NodeId
    observers: tuple[NodeId, ...]
    earlier: tuple[NodeId, ...]
    unknown: tuple[NodeId, ...]


class Suspects(Claim, frozen=True):
    """`node` suspects exactly these nodes."""

    node: NodeId
    subjects: tuple[NodeId, ...]
