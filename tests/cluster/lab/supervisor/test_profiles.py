"""Timing constraints of the profiles, injected bugs, and validation of lab specs."""

from itertools import pairwise

import msgspec
import pytest

from cluster.commands.settings import bug_settings, bugs_in
from cluster.core.errors import UsageError
from cluster.core.policy import Policy, RaftPolicy
from cluster.lab.supervisor.profiles import (
    PROFILES,
    check_spec,
    nodes_of,
    policy_of,
    state_report_interval_us,
    voters_of,
    with_quick_first_election,
)
from cluster.supervisor_main.process import with_seed
from cluster.telemetry.specs import LabSpec


@pytest.mark.parametrize("profile", PROFILES)
@pytest.mark.parametrize("nodes", [1, 5, 20, 21, 50, 100])
def test_heartbeat_is_at_most_a_third_of_the_election_timeout(profile: str, nodes: int) -> None:
    raft = policy_of(LabSpec(profile=profile, nodes=nodes)).raft
    assert raft.heartbeat_us * 3 <= raft.election_min_us < raft.election_max_us
    assert raft.storage_stall_us > raft.election_max_us
    assert raft.transfer_timeout_us >= raft.election_min_us


@pytest.mark.parametrize("profile", PROFILES)
def test_large_clusters_use_longer_intervals_and_timeouts(profile: str) -> None:
    few, many = policy_of(LabSpec(profile=profile, nodes=20)), policy_of(LabSpec(profile=profile, nodes=21))
    assert (few.gossip, few.detect) == (PROFILES[profile].gossip, PROFILES[profile].detect)
    assert many.gossip.interval_us == max(few.gossip.interval_us, 250_000)
    slower = many.gossip.interval_us / few.gossip.interval_us
    for field in ("std_floor_us", "acceptable_pause_us", "first_estimate_us", "timeout_us"):
        assert getattr(many.detect, field) == round(getattr(few.detect, field) * slower)
    assert state_report_interval_us(LabSpec(nodes=21)) > state_report_interval_us(LabSpec(nodes=20))


@pytest.mark.parametrize("profile", PROFILES)
def test_first_election_timeouts_are_staggered_by_one_heartbeat(profile: str) -> None:
    policy = policy_of(LabSpec(profile=profile))
    waits = [with_quick_first_election(policy, place).raft.first_election_us for place in range(3)]
    assert 0 < waits[0] < policy.raft.heartbeat_us / 10
    assert [later - earlier for earlier, later in pairwise(waits)] == [policy.raft.heartbeat_us] * 2


def test_seed_zero_is_kept_and_a_missing_seed_is_random() -> None:
    check_spec(LabSpec(seed=0))
    assert with_seed(LabSpec(seed=0)).seed == 0
    assert 1 <= (with_seed(LabSpec()).seed or 0) <= 0xFFFF


def test_no_profile_has_an_injected_bug() -> None:
    assert all(bugs_in(policy) == () for policy in PROFILES.values())


def _boolean_fields(policy: Policy) -> dict[tuple[str, str], bool]:
    """Return every boolean policy field by section and name, because two sections may share a name."""
    parts = {name: getattr(policy, name) for name in policy.__struct_fields__}
    return {
        (name, field): getattr(part, field)
        for name, part in parts.items()
        if isinstance(part, msgspec.Struct)
        for field in part.__struct_fields__
        if isinstance(getattr(part, field), bool)
    }


@pytest.mark.parametrize("mistake", bug_settings())
def test_each_injected_bug_changes_exactly_its_field(mistake: str) -> None:
    policy = policy_of(LabSpec(injected_bugs=(mistake,)))
    assert bugs_in(policy) == (mistake,)
    changed = {
        where[1] for where, value in _boolean_fields(policy).items() if value != _boolean_fields(Policy())[where]
    }
    assert changed == {mistake}


def test_every_boolean_raft_field_is_an_injectable_bug() -> None:
    booleans = {field for field in RaftPolicy.__struct_fields__ if isinstance(getattr(RaftPolicy(), field), bool)}
    assert booleans - set(bug_settings()) == {"election_timers"}  # it only lets a talk choose the candidates
    assert set(bugs_in(policy_of(LabSpec(injected_bugs=tuple(bug_settings()))))) == set(bug_settings())


def test_explicit_policy_is_used_unchanged() -> None:
    own = Policy(raft=RaftPolicy(heartbeat_us=7_000))
    assert policy_of(LabSpec(policy=own, nodes=50)) == own


@pytest.mark.parametrize(
    ("nodes", "voters", "named"), [(1, 0, 1), (4, 0, 4), (5, 0, 5), (50, 0, 5), (50, 7, 7), (3, 3, 3)]
)
def test_voters_are_the_first_nodes(nodes: int, voters: int, named: int) -> None:
    spec = LabSpec(nodes=nodes, voters=voters)
    assert len(nodes_of(spec)) == nodes
    assert voters_of(spec) == tuple(f"n{number}" for number in range(1, named + 1))


@pytest.mark.parametrize(
    ("change", "reason"),
    [
        ({"nodes": 0}, "a lab must have 1 to 100 nodes, not 0"),
        ({"nodes": 101}, "a lab must have 1 to 100 nodes, not 101"),
        ({"nodes": 3, "voters": 4}, "invalid voter count 4 for a lab of 3 nodes"),
        ({"voters": -1}, "invalid voter count -1 for a lab of 5 nodes"),
        ({"profile": "lam"}, "unknown profile 'lam' (did you mean 'lan'?)"),
        ({"workload_rate": -1.0}, "the workload rate must be 0 to 100000 operations per second, not -1"),
        ({"workload_rate": float("nan")}, "the workload rate must be 0 to 100000 operations per second, not nan"),
        ({"clients": 0}, "the workload must have 1 to 32 clients, not 0"),
        ({"injected_bugs": ("prevote",)}, "unknown bug 'prevote' (did you mean 'pre_vote'?)"),
        ({"injected_bugs": ("inflight_max",)}, "unknown bug 'inflight_max'"),
    ],
)
def test_invalid_spec_is_rejected_with_a_reason(change: dict[str, object], reason: str) -> None:
    check_spec(LabSpec())
    with pytest.raises(UsageError) as refused:
        check_spec(msgspec.structs.replace(LabSpec(), **change))
    assert str(refused.value).split("; choose from ")[0] == reason
