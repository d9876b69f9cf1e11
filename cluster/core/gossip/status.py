"""The gossip state and settings that a node reports periodically to the invariant monitors.

Recordings store these records by position, so append new fields and give them defaults.
"""

from __future__ import annotations

import msgspec

from cluster.core.policy import DetectPolicy, GossipPolicy
from cluster.core.types import Micros, NodeId


class DetectorSettings(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """The policy fields from which the monitors derive their time bounds."""

    interval_us: Micros
    decider: str
    threshold: float
    first_estimate_us: Micros
    std_floor_us: Micros
    acceptable_pause_us: Micros
    timeout_us: Micros
    local_pause_us: Micros

    @classmethod
    def from_policies(cls, gossip: GossipPolicy, detect: DetectPolicy) -> DetectorSettings:
        return cls(
            gossip.interval_us,
            detect.decider,
            detect.threshold,
            detect.first_estimate_us,
            detect.std_floor_us,
            detect.acceptable_pause_us,
            detect.timeout_us,
            detect.local_pause_us,
        )


class WorkloadKeys(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """The undeleted workload keys (see `key_workload`) that the reporting node holds for `node`.

    Tombstones up to `gc_version` have been purged.
    """

    node: NodeId
    gc_version: int
    keys: tuple[str, ...]


class GossipStatus(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """A node's own generation, heartbeat and key version, and its settings.

    Attributes:
        workload_keys: One item per known node that has workload keys or purged tombstones, including this node.
    """

    generation: int
    heartbeat: int
    version: int
    settings: DetectorSettings
    workload_keys: tuple[WorkloadKeys, ...] = ()
