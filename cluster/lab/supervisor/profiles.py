"""Validates a `LabSpec` (the options of a lab), and derives its nodes, voters and `Policy`."""

import msgspec

from cluster.commands.settings import check_bug_names, with_bugs
from cluster.commands.tunable_parameters import find_parameter
from cluster.commands.tuning import Tuning, TuningChange, check_interval_fits_timeout, separate_bugs, with_tuning
from cluster.commands.words import did_you_mean
from cluster.commands.zone_options import check_zones
from cluster.commands.zones import NO_ZONES, Zones
from cluster.core.errors import UsageError
from cluster.core.policy import Policy
from cluster.core.types import MS, NODES_MAX, Micros, NodeId
from cluster.telemetry.profiles import PROFILES as PROFILES
from cluster.telemetry.profiles import slow_down_for_large_lab
from cluster.telemetry.report_interval import report_interval_us
from cluster.telemetry.specs import SEED_MAX, LabSpec

DEFAULT_NODES = 5
USER_NODE_CLIENTS_MAX = 1_000
# A client waits for each reply. At the default rate, this many have 450 ms for each, which covers the slowest request
# in three regions. It is also more than `clients in` can list, and divides evenly among two or three zones.
ZONED_CLIENT_COUNT = 18


def check_spec(spec: LabSpec) -> None:
    """Raise `UsageError` if the spec is invalid."""
    if not 1 <= spec.nodes <= NODES_MAX:
        raise UsageError(f"a lab must have 1 to {NODES_MAX} nodes, not {spec.nodes}")
    if not 0 <= spec.voters <= spec.nodes:
        raise UsageError(f"invalid voter count {spec.voters} for a lab of {spec.nodes} nodes")
    if spec.seed is not None and not 0 <= spec.seed <= SEED_MAX:
        raise UsageError(f"the seed must be a number from 0 to {SEED_MAX}, not {spec.seed}")
    if profile_of(spec) not in PROFILES:
        raise UsageError(f"unknown profile {spec.profile!r}{did_you_mean(spec.profile, PROFILES)}")
    if not 0 <= spec.workload_rate <= 100_000:
        raise UsageError(f"the workload rate must be 0 to 100000 operations per second, not {spec.workload_rate:g}")
    clients_max = 32 if spec.user_nodes is None else USER_NODE_CLIENTS_MAX
    if not 1 <= spec.clients <= clients_max:
        raise UsageError(f"the workload must have 1 to {clients_max} clients, not {spec.clients}")
    check_zones(spec.zones)
    if spec.zones and set(spec.zones.nodes) != set(nodes_of(spec)):
        raise UsageError(f"the zones must have exactly the lab's nodes: {', '.join(nodes_of(spec))}")
    check_bug_names(spec.injected_bugs)
    untuned = policy_of(msgspec.structs.replace(spec, tuning=()))
    check_interval_fits_timeout(Tuning.from_policy(untuned), Tuning.from_policy(policy_of(spec)))


def profile_of(spec: LabSpec) -> str:
    return spec.profile or spec.zones.default_profile


def count_clients(spec: LabSpec) -> int:
    return max(spec.clients, ZONED_CLIENT_COUNT) if spec.zones else spec.clients


def nodes_of(spec: LabSpec) -> tuple[NodeId, ...]:
    return spec.node_names or tuple(f"n{number}" for number in range(1, spec.nodes + 1))


def voters_of(spec: LabSpec) -> tuple[NodeId, ...]:
    """Return the initial voters. By default these are the first five nodes."""
    return spec.initial_voters or nodes_of(spec)[: spec.voters or min(spec.nodes, 5)]


def policy_of(spec: LabSpec) -> Policy:
    """Return the lab's protocol settings: the profile adjusted for cluster size, plus `--set` and injected bugs."""
    policy = spec.policy or slow_down_for_large_lab(PROFILES[profile_of(spec)], spec.nodes)
    bugs, tuning = separate_bugs(spec.injected_bugs, spec.tuning)
    return with_bugs(with_tuning(policy, tuning), bugs)


def list_other_settings(spec: LabSpec) -> tuple[TuningChange, ...]:
    """Return the values of `--set` that are neither injected bugs nor parameters of `tune`."""
    _, tuning = separate_bugs((), spec.tuning)
    return tuple((name, value) for name, value in tuning if find_parameter(name) is None)


def with_quick_first_election(policy: Policy, position: int, zones: Zones = NO_ZONES) -> Policy:
    """Stagger the first election timeouts, so that a new cluster elects a leader quickly.

    `position` is the voter's position in an order that depends on the seed. The first voter campaigns at once, and each
    of the others one heartbeat interval after the previous one, plus the round trips of a pre-vote and a vote.
    """
    raft = policy.raft
    first_us = MS + (raft.heartbeat_us + 2 * zones.longest_round_trip_us) * position
    return msgspec.structs.replace(policy, raft=msgspec.structs.replace(raft, first_election_us=first_us))


def state_report_interval_us(spec: LabSpec) -> Micros:
    """Return the interval at which each node reports its state. It depends on the number of nodes."""
    return report_interval_us(spec.nodes)
