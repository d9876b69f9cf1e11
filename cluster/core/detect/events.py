"""The events and per-node status that the failure detector reports."""

from __future__ import annotations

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


DetectEvent = VerdictChanged | ShadowConvicted
