"""Random schedules: a correct policy keeps every invariant, and each injected bug trips a checker."""

import msgspec
import pytest

from cluster.core.policy import RaftPolicy
from tests.cluster.core.raft.chaos import USUAL, Chances, Chaos, Exercised, first_violation

pytestmark = pytest.mark.exhaustive

STEPS = 450

NOTHING = Chances(**dict.fromkeys(Chances.__struct_fields__, 0.0))
REIGNS = msgspec.structs.replace(NOTHING, reign=1)
# Elections, crashes and quick restarts, and hardly anything else.
RESTARTS = Chances(tick=30, persist=60, propose=1, read=0, crash=6, restart=20, transfer=0)
# Reads from isolated leaders.
LEASES = Chances(heal=4, usurp=6, crash=0, transfer=0, change=0)
# Elections that PreVote and CheckQuorum would have prevented.
NAIVE = {"pre_vote": False, "check_quorum": False}


@pytest.mark.parametrize("seeds", [50, pytest.param(250, marks=pytest.mark.slow)])
def test_correct_cluster_keeps_all_invariants(seeds: int) -> None:
    total = Exercised()
    for seed in range(seeds):
        done = Chaos(seed, RaftPolicy()).run(STEPS)
        for field in Exercised.__struct_fields__:
            setattr(total, field, getattr(total, field) + getattr(done, field))
    # A run that exercised nothing proves nothing.
    assert total.acked > 5 * seeds
    assert total.reads > 2 * seeds
    assert total.leaders > seeds
    assert total.crashes > seeds
    assert total.truncations > seeds // 25
    assert total.snapshots > seeds
    assert total.installs > seeds * 2 // 25
    assert total.changes > seeds
    assert total.is_joint > seeds // 10


@pytest.mark.parametrize("chances", [USUAL, RESTARTS, REIGNS], ids=["usual", "restarts", "reigns"])
@pytest.mark.parametrize("seeds", [10, pytest.param(60, marks=pytest.mark.slow)])
def test_safety_holds_without_pre_vote_and_check_quorum(chances: Chances, seeds: int) -> None:
    assert first_violation(RaftPolicy(**NAIVE), range(seeds), 40 if chances is REIGNS else STEPS, chances) is None


@pytest.mark.parametrize(
    ("policy", "chances", "steps", "law"),
    [
        (RaftPolicy(forget_vote_on_restart=True, **NAIVE), RESTARTS, 400, "one vote per term"),
        (RaftPolicy(ack_before_fsync=True), USUAL, STEPS, "acknowledged entries are durable"),
        # Takes over 200 seeds to find. The transcript figure-8-mistake covers this bug in the default tier.
        pytest.param(
            RaftPolicy(commit_old_terms_by_counting=True, **NAIVE),
            REIGNS,
            40,
            "leader completeness",
            marks=pytest.mark.slow,
        ),
        (RaftPolicy(serve_reads_locally=True), USUAL, STEPS, "reads are fresh"),
        (RaftPolicy(append_without_prev_check=True), USUAL, STEPS, "log matching|state machine safety|durable"),
        (RaftPolicy(credit_acks_to_wrong_follower=True, **NAIVE), REIGNS, 40, "leader completeness"),
        (RaftPolicy(lease_outlives_election=True), LEASES, STEPS, "reads are fresh"),
        (RaftPolicy(overlapping_changes=True), USUAL, STEPS, "quorums overlap"),
        (RaftPolicy(apply_before_commit=True), USUAL, STEPS, "state machine safety"),
    ],
    ids=lambda value: "" if not isinstance(value, RaftPolicy) else mistakes(value),
)
def test_each_injected_bug_violates_an_invariant(policy: RaftPolicy, chances: Chances, steps: int, law: str) -> None:
    found = first_violation(policy, range(300), steps, chances)
    assert found is not None, "the mistake went unnoticed"
    assert any(name in found[1] for name in law.split("|")), found


def mistakes(policy: RaftPolicy) -> str:
    default = RaftPolicy()
    names = [name for name in policy.__struct_fields__ if getattr(policy, name) != getattr(default, name)]
    return "+".join(name for name in names if name not in NAIVE)
