"""The timing profiles of a lab.

A *profile* is a named set of protocol timings, such as the heartbeat interval and the election timeout.

Invariants:
- An election timeout is at least ten round trips, and at least three heartbeat intervals.
- Each node's periodic work decreases as the lab grows, so that 50 nodes fit on two cores.
"""

import msgspec

from cluster.core.policy import DetectPolicy, GossipPolicy, Policy, RaftPolicy
from cluster.core.types import MS, Micros
from cluster.telemetry.report_interval import SMALL_LAB_NODES_MAX

_LARGE_LAB_GOSSIP_INTERVAL_MIN_US: Micros = 250 * MS  # for more than 20 nodes

PROFILES: dict[str, Policy] = {
    # The timeouts of the Raft paper: failover is fast enough for a live demo.
    "demo": Policy(),
    # etcd's defaults for a single data center.
    "lan": Policy(
        raft=RaftPolicy(
            heartbeat_us=100 * MS,
            election_min_us=1_000 * MS,
            election_max_us=2_000 * MS,
            storage_stall_us=3_000 * MS,
            transfer_timeout_us=1_500 * MS,
        ),
        freeze_gap_us=300 * MS,
    ),
    # Between continents.
    "wan": Policy(
        raft=RaftPolicy(
            heartbeat_us=500 * MS,
            election_min_us=5_000 * MS,
            election_max_us=10_000 * MS,
            storage_stall_us=12_000 * MS,
            transfer_timeout_us=6_000 * MS,
        ),
        gossip=GossipPolicy(interval_us=500 * MS),
        detect=DetectPolicy(
            std_floor_us=150 * MS, acceptable_pause_us=1_500 * MS, first_estimate_us=500 * MS, timeout_us=5_000 * MS
        ),
        freeze_gap_us=1_000 * MS,
    ),
}


def slow_down_for_large_lab(policy: Policy, node_count: int) -> Policy:
    """Slow down gossip above 20 nodes, and scale the failure detector's timings to match."""
    if node_count <= SMALL_LAB_NODES_MAX or policy.gossip.interval_us >= _LARGE_LAB_GOSSIP_INTERVAL_MIN_US:
        return policy
    factor = _LARGE_LAB_GOSSIP_INTERVAL_MIN_US / policy.gossip.interval_us
    detect = policy.detect
    return msgspec.structs.replace(
        policy,
        gossip=msgspec.structs.replace(policy.gossip, interval_us=_LARGE_LAB_GOSSIP_INTERVAL_MIN_US),
        detect=msgspec.structs.replace(
            detect,
            std_floor_us=round(detect.std_floor_us * factor),
            acceptable_pause_us=round(detect.acceptable_pause_us * factor),
            first_estimate_us=round(detect.first_estimate_us * factor),
            timeout_us=round(detect.timeout_us * factor),
        ),
        # With many processes on few cores, scheduling delays are longer and must not be mistaken for a pause.
        freeze_gap_us=policy.freeze_gap_us * 3,
    )
