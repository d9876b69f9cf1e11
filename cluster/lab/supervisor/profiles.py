"""Validates a `LabSpec` (the options of a lab), and derives its nodes, voters and `Policy`."""

import msgspec

from cluster.commands.settings import check_bug_names, with_bugs
from cluster.commands.tuning import Tuning, check_interval_fits_timeout, with_tuning
from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from cluster.core.policy import Policy
from cluster.core.types import MS, NODES_MAX, Micros, NodeId
from cluster.telemetry.profiles import PROFILES as PROFILES
from cluster.telemetry.profiles import slow_down_for_large_lab
from cluster.telemetry.report_interval import report_interval_us
from cluster.telemetry.specs import SEED_MAX, LabSpec

DEFAULT_NODES = 5
USER_NODE_CLIENTS_MAX = 1_000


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
    policy = spec.policy or slow_down_for_large_lab(PROFILES[spec.profile], spec.nodes)
    return with_bugs(with_tuning(policy, spec.tuning), spec.injected_bugs)


def with_quick_first_election(policy: Policy, position: int) -> Policy:
    """Stagger the first election timeouts, so that a new cluster elects a leader quickly.

    `position` is the voter's position in an order that depends on the seed. The first voter campaigns at once, and each
    of the others one heartbeat interval after the previous one.
    """
    raft = policy.raft
    first_us = MS + raft.heartbeat_us * position
    return msgspec.structs.replace(policy, raft=msgspec.structs.replace(raft, first_election_us=first_us))


def state_report_interval_us(spec: LabSpec) -> Micros:
    """Return the interval at which each node reports its state. It depends on the number of nodes."""
    return report_interval_us(spec.nodes)
