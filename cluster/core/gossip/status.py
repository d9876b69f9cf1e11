"""The gossip state and settings that a node reports periodically to the invariant monitors.

*Workload keys* are keys that the nodes set and delete only to test deletion (see `key_workload`).

Recordings store the fields of these structs by position, so append new fields and give them defaults.
"""

import msgspec

from cluster.core.policy import DetectPolicy, GossipPolicy
from cluster.core.types import Micros, NodeId


class DetectorSettings(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """The settings from which the monitors compute how long failure detection may take.

    `interval_us` is the gossip interval. The other fields are copied from `DetectPolicy`, which documents them.
    """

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
    """The reporting node's copy of one node's workload keys.

    Attributes:
        node: The owner of the keys.
        gc_version: The version up to which tombstones have been purged.
        keys: The keys that are not deleted in this copy.
    """

    node: NodeId
    gc_version: int
    keys: tuple[str, ...]


class GossipStatus(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """One periodic report of a node.

    Attributes:
        generation: The number that distinguishes this start of the node from earlier ones.
        heartbeat: The node's heartbeat counter.
        version: The version of the node's latest change to its own keys.
        workload_keys: One item per known node that has workload keys or purged tombstones, including this node.
    """

    generation: int
    heartbeat: int
    version: int
    settings: DetectorSettings
    workload_keys: tuple[WorkloadKeys, ...] = ()
