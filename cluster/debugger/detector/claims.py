"""The claims that the debugger's `why` command can make about the failure detector.

An example is "n1 began to suspect n3". There, n1 is the observer (the field `node`), and n3 is the `subject`.

All durations are measured on the observer's clock.
"""

import msgspec

from cluster.core.types import Micros, NodeId
from cluster.debugger.claims import Claim


class _PairClaim(Claim, frozen=True):
    """A claim about one observer (`node`) and one subject."""

    node: NodeId
    subject: NodeId

    @property
    def subject_node(self) -> NodeId:
        """The subject. A debugger search such as `n3 suspected` matches the claims whose subject is n3."""
        return self.subject


class SuspicionStarted(_PairClaim, frozen=True):
    """`node` began to suspect `subject`, after `silence_us` without a heartbeat."""

    silence_us: Micros


class SuspicionEnded(_PairClaim, frozen=True):
    """`node` stopped suspecting `subject`, because a heartbeat arrived after a silence of `silence_us`."""

    silence_us: Micros


class PhiReading(_PairClaim, frozen=True):
    """The observer's φ for `subject` when it last handled a gossip message or a timer.

    Attributes:
        detector: The name of the algorithm that computed φ.
        phi: None before the first heartbeat.
        limit_us: The silence at which φ reaches `threshold`.
        holdoff_remaining_us: After its own process was paused, the observer waits before it suspects any node. This is
            the rest of that wait.
        grace_us: The remaining time of the startup grace period.
    """

    is_suspected: bool
    detector: str
    phi: float | None
    threshold: float
    silence_us: Micros
    limit_us: Micros
    holdoff_remaining_us: Micros = msgspec.field(name="suspended_us")
    grace_us: Micros


class ArrivalStatistics(_PairClaim, frozen=True):
    """Statistics of the recent intervals between heartbeats, from which φ is computed.

    Attributes:
        samples: The number of intervals. The detector starts with two estimated intervals, which are counted too.
        effective_std_us: The standard deviation that φ uses: `std_us`, raised to a configured minimum.
    """

    samples: int
    mean_us: Micros
    std_us: Micros
    effective_std_us: Micros
    acceptable_pause_us: Micros


class StaleHeartbeatCounted(_PairClaim, frozen=True):
    """A message from `sender` had no new heartbeat of `subject`, but the detector wrongly counted it as one."""

    sender: NodeId
    message_id: int = msgspec.field(name="message")

    @property
    def selected_message_id(self) -> int:
        return self.message_id


class SuspectedBy(Claim, frozen=True):
    """Lists the nodes that suspect or have suspected `subject`.

    Attributes:
        observers: The running nodes that suspect it now.
        earlier: The nodes that suspected it before, but no longer do.
        unknown: The nodes whose detector state is missing from the trace.
    """

    subject: NodeId
    observers: tuple[NodeId, ...]
    earlier: tuple[NodeId, ...]
    unknown: tuple[NodeId, ...]


class Suspects(Claim, frozen=True):
    """`node` suspects exactly these nodes."""

    node: NodeId
    subjects: tuple[NodeId, ...]
