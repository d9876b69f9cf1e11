"""Validates a `LabSpec` (the options of a lab), and derives its nodes, voters and `Policy`.

A *profile* is a named set of protocol timings, such as the heartbeat interval and the election timeout.

Invariants:
- An election timeout is at least ten round trips, and at least three heartbeat intervals.
- Each node's periodic work decreases as the lab grows, so that 50 nodes fit on two cores.
"""

from __future__ import annotations

import msgspec

from cluster.commands.settings import check_bug_names, with_bugs
from cluster.commands.tuning import Tuning, check_interval_fits_timeout, with_tuning
from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from cluster.core.policy import DetectPolicy, GossipPolicy, Policy, RaftPolicy
from cluster.core.types import MS, NODES_MAX, Micros, NodeId
from cluster.telemetry.report_interval import SMALL_LAB_NODES_MAX, report_interval_us
from cluster.telemetry.specs import SEED_MAX, LabSpec

DEFAULT_NODES = 5
USER_NODE_CLIENTS_MAX = 1_000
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


def check_spec(spec: LabSpec) -> None:
    """Raise `UsageError` if the spec is invalid."""
    if not 1 <= spec.nodes <= NODES_MAX:
        raise UsageError(f"a lab must have 1 to {NODES_MAX} nodes, not {spec.nodes}")
    if not 0 <= spec.voters <= spec.nodes:
        raise UsageError(f"invalid voter count {spec.voters} for a lab of {spec.nodes} nodes")
    if spec.seed is not None and not 0 <= spec.seed <= SEED_MAX:
        raise UsageError(f"the seed must be a number from 0 to {SEED_MAX}, not {spec.seed}")
    if spec.profile not in PROFILES:
        raise UsageError(f"unknown profile {spec.profile!r}{did_you_mean(spec.profile, PROFILES)}")
    if not 0 <= spec.workload_rate <= 100_000:
        raise UsageError(f"the workload rate must be 0 to 100000 operations per second, not {spec.workload_rate:g}")
    clients_max = 32 if spec.user_nodes is None else USER_NODE_CLIENTS_MAX
    if not 1 <= spec.clients <= clients_max:
        raise UsageError(f"the workload must have 1 to {clients_max} clients, not {spec.clients}")
    check_bug_names(spec.injected_bugs)
    untuned = policy_of(msgspec.structs.replace(spec, tuning=()))
    check_interval_fits_timeout(Tuning.from_policy(untuned), Tuning.from_policy(policy_of(spec)))


def nodes_of(spec: LabSpec) -> tuple[NodeId, ...]:
    return spec.node_names or tuple(f"n{number}" for number in range(1, spec.nodes + 1))


def voters_of(spec: LabSpec) -> tuple[NodeId, ...]:
    """Return the initial voters. By default these are the first five nodes."""
    return spec.initial_voters or nodes_of(spec)[: spec.voters or min(spec.nodes, 5)]


def policy_of(spec: LabSpec) -> Policy:
    """Return the lab's protocol settings: the profile adjusted for cluster size, plus `--set` and injected bugs."""
    policy = spec.policy or _slow_down_for_large_lab(PROFILES[spec.profile], spec.nodes)
    return with_bugs(with_tuning(policy, spec.tuning), spec.injected_bugs)


def with_quick_first_election(policy: Policy, position: int) -> Policy:
    """Stagger the first election timeouts, so that a new cluster elects a leader quickly.

    `position` is the voter's position in an order that depends on the seed. The first voter campaigns at once, and each
    of the others one heartbeat interval after the previous one.
    """
    raft = policy.raft
    first_us = MS + raft.heartbeat_us * position
    return msgspec.structs.replace(policy, raft=msgspec.structs.replace(raft, first_election_us=first_us))


def _slow_down_for_large_lab(policy: Policy, node_count: int) -> Policy:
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


def state_report_interval_us(spec: LabSpec) -> Micros:
    """Return the interval at which each node reports its state. It depends on the number of nodes."""
    return report_interval_us(spec.nodes)
