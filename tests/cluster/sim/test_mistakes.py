"""Every injectable bug is found at or near a known seed, and its minimized repro reproduces it."""

import msgspec
import pytest

from cluster.commands.settings import bug_settings
from cluster.core.types import MS
from cluster.sim.repros.repro import build_repro, decode_repro, encode_repro, replay
from cluster.sim.run import run
from cluster.sim.setup import Setup
from cluster.sim.sweep.seeds import sweep
from cluster.telemetry.event_types.gossip_invariants import (
    CONVERGENCE,
    DELETED_KEYS,
    DETECTOR_INVARIANTS,
    GOSSIP_INVARIANTS,
    LOCAL_PAUSE,
    MONOTONIC_VERSIONS,
    SILENT_SUSPECTED,
)
from cluster.telemetry.verdict import Verdict
from tests.marks import slow_except

pytestmark = pytest.mark.exhaustive

# A setup that finds each bug quickly. If a change to the core alters the runs, the following seeds are tried, and the
# seed here should be updated.
SETUPS: dict[str, Setup] = {
    "pre_vote": Setup(seed=0, fault_kinds=()),
    "check_quorum": Setup(seed=0, steps=8_000, fault_kinds=("cut",)),
    "forget_vote_on_restart": Setup(seed=0, fault_kinds=("crash",)),
    "ack_before_fsync": Setup(seed=0, steps=5_000, fault_kinds=("crash", "disk")),
    "commit_old_terms_by_counting": Setup(seed=126, steps=17_000, fault_kinds=("cut",), think_us=400 * MS),
    "serve_reads_locally": Setup(seed=6, steps=5_000, fault_kinds=("cut", "pause")),
    "append_without_prev_check": Setup(seed=0, fault_kinds=("loss", "reorder")),
    "credit_acks_to_wrong_follower": Setup(seed=0, steps=3_000, fault_kinds=("crash", "cut")),
    "apply_before_commit": Setup(seed=0, fault_kinds=()),
    "lease_outlives_election": Setup(seed=47, steps=6_000, fault_kinds=("slow",)),
    "overlapping_changes": Setup(seed=0, steps=5_000, fault_kinds=("group",)),
    "retry_without_session": Setup(seed=0, steps=5_000, fault_kinds=("crash", "cut")),
    "reuse_generation": Setup(seed=0, steps=3_000, fault_kinds=("crash",), gossip_checks=True),
    "purge_tombstones_early": Setup(seed=0, steps=5_000, fault_kinds=("cut",), gossip_checks=True),
    "count_stale_heartbeats": Setup(seed=1, steps=12_000, gossip_checks=True),
    "ignore_local_pause": Setup(seed=0, steps=3_000, fault_kinds=("pause",), gossip_checks=True),
}
# The invariants that each bug can violate. A run reports the first violation that it finds.
VIOLATES: dict[str, set[str]] = {
    "pre_vote": {"terms begin with leave"},
    "check_quorum": {"leaders are heard"},
    "forget_vote_on_restart": {"one vote per term", "election safety"},
    "ack_before_fsync": {"leader completeness", "state-machine safety", "reads are fresh"},
    "commit_old_terms_by_counting": {"leader completeness", "state-machine safety", "committed entries stay"},
    "serve_reads_locally": {"reads are fresh", "linearizable"},
    "append_without_prev_check": {"log matching", "state-machine safety", "leader completeness"},
    "credit_acks_to_wrong_follower": {
        "leader completeness",
        "state-machine safety",
        "committed entries stay",
        "reads are fresh",
    },
    "apply_before_commit": {"applied ≤ commit ≤ last"},
    "lease_outlives_election": {"reads are fresh", "linearizable"},
    "overlapping_changes": {"quorums overlap"},
    "retry_without_session": {"linearizable", "reads are fresh"},
    "reuse_generation": {MONOTONIC_VERSIONS},
    "purge_tombstones_early": {DELETED_KEYS, CONVERGENCE},
    "count_stale_heartbeats": {SILENT_SUSPECTED},
    "ignore_local_pause": {LOCAL_PAUSE},
}
TRIES = 120
# CI searches for these, which are cheap to find and need different faults. `test_repro_corpus` replays every bug.
QUICK_BUGS = ("pre_vote", "forget_vote_on_restart", "serve_reads_locally", "overlapping_changes", "reuse_generation")


@pytest.mark.preflight
def test_every_injected_bug_has_a_setup() -> None:
    assert set(SETUPS) == set(VIOLATES) == set(bug_settings())


@pytest.mark.timeout(300)
@pytest.mark.parametrize("mistake", slow_except(SETUPS, QUICK_BUGS))
def test_bug_is_found_minimized_and_reproduced(mistake: str) -> None:
    hunt = msgspec.structs.replace(SETUPS[mistake], injected_bugs=(mistake,))
    (failure,) = sweep(hunt, hunt.seed, hunt.seed + TRIES, stop_after=1, shrink_runs=12).failures
    found, smallest = failure.outcome, failure.minimized
    assert found.violation is not None
    assert smallest.violation is not None
    assert found.violation.check_name == smallest.violation.check_name
    assert found.violation.check_name in VIOLATES[mistake]
    assert (len(smallest.schedule), smallest.at_step) <= (len(found.schedule), found.at_step)
    outcome, same = replay(decode_repro(encode_repro(build_repro(smallest)), "repro"))
    assert same
    assert outcome.violation == smallest.violation


@pytest.mark.parametrize("mistake", slow_except(SETUPS, QUICK_BUGS))
def test_same_seed_passes_without_the_bug(mistake: str) -> None:
    assert run(SETUPS[mistake]).violation is None


@pytest.mark.parametrize("last_seed", [1, pytest.param(60, marks=pytest.mark.slow)])
def test_lease_expires_before_a_successor_writes(last_seed: int) -> None:
    hunt = SETUPS["lease_outlives_election"]
    assert sweep(hunt, 0, last_seed).derive_verdict().kind is Verdict.PASS


@pytest.mark.slow
@pytest.mark.timeout(3_600)
@pytest.mark.parametrize("mistake", SETUPS)
def test_every_bug_is_found_within_2000_seeds(mistake: str) -> None:
    assert sweep(Setup(seed=0, injected_bugs=(mistake,)), 0, 1_999, stop_after=1, shrink_runs=0).violating_seeds == 1


@pytest.mark.slow
@pytest.mark.timeout(3_600)
def test_all_invariants_hold_for_2000_seeds() -> None:
    totals = sweep(Setup(seed=0), 0, 1_999)
    assert totals.derive_verdict().kind is Verdict.PASS
    assert totals.counters.truncations > 0


@pytest.mark.slow
@pytest.mark.timeout(3_600)
def test_all_gossip_invariants_are_exercised_and_hold_for_2000_seeds() -> None:
    totals = sweep(Setup(seed=0, gossip_checks=True), 0, 1_999)
    assert totals.derive_verdict().kind is Verdict.PASS
    assert set(totals.gossip_checks) == {*GOSSIP_INVARIANTS, *DETECTOR_INVARIANTS}
