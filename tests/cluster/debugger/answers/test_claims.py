"""Every claim of a `why` answer is true of the simulator's real state, and the verifiers catch claims that are not."""

from enum import Enum
from pathlib import Path

import msgspec
import pytest
from msgspec.structs import replace

from cluster.commands.zone_options import parse_zones
from cluster.core.detect.phi import DETECTORS
from cluster.debugger import claims
from cluster.debugger.answers.reasons import render_reasons
from cluster.debugger.built_in.protocols import PROTOCOLS
from cluster.debugger.detector import suspicions
from cluster.debugger.gossip import heartbeats
from cluster.debugger.raft import commitment, configurations, entry_claims, replication
from cluster.debugger.search.patterns import MESSAGE, ROLE_OR_LEADER_CHANGE, event_types
from cluster.debugger.user_systems import claims as own_claims
from cluster.sim.setup import Setup
from tests.cluster.debugger.random_questions import Tally, check_run, simulate
from tests.cluster.debugger.verifiers import VERIFIERS, FalseClaim, verify
from tui.cli.debug.repro_files import load_repro


def claim_types(base):
    """Yield the public subclasses of a claim type that the product defines."""
    for kind in base.__subclasses__():
        if kind.__module__.startswith("cluster.") and not kind.__name__.startswith("_"):
            yield kind
        yield from claim_types(kind)


# Only user-supplied nodes give rise to these claims, so the simulator cannot verify them. See the tests in own/.
OWN_CLAIM_TYPES = (
    claims.ChainCutOff,
    *(kind for kind in claim_types(claims.Claim) if kind.__module__ == own_claims.__name__),
)
# Subclasses are listed in import order, which differs between the workers.
CLAIM_TYPES = sorted(set(claim_types(claims.Claim)) - set(OWN_CLAIM_TYPES), key=lambda kind: kind.__name__)
WITH_BUGS = (
    Setup(seed=3, steps=3_000, fault_kinds=("crash", "cut"), injected_bugs=("credit_acks_to_wrong_follower",)),
    Setup(
        seed=13,
        steps=3_000,
        uniform_environment=True,
        clients=3,
        injected_bugs=("serve_reads_locally", "check_quorum"),
        schedule=("at 1 cut leader,followers.1 | rest for 3s",),
    ),
)
# The leader is isolated for so long that it needs a snapshot afterwards.
WITH_SNAPSHOTS = Setup(
    seed=11,
    nodes=3,
    steps=9_000,
    uniform_environment=True,
    clients=6,
    think_us=5_000,
    schedule=("at 0.3 isolate leader for 1500ms", "at 1.9 crash followers.1 for 300ms"),
)
# Suspicions under each detector, with the settings changed in the middle of silences.
WITH_TUNING = Setup(
    seed=52,
    nodes=7,
    steps=7_000,
    uniform_environment=True,
    clients=1,
    fault_kinds=(),
    schedule=(
        "at 0.5 pause n3 for 1500ms",
        "at 0.5 isolate n7 for 1s",
        "at 0.6 rumour tea",
        "at 1.2 tune threshold 3 acceptable-pause 20ms",
        "at 1.5 loss all 40% for 2s",
        "at 2.1 tune detector normal fanout 1",
        "at 2.2 crash n6 for 900ms",
        "at 2.5 rumour coffee",
        "at 3 tune detector cassandra threshold 1 interval 50ms",
        "at 3.1 pause n1,n2 for 600ms",
        "at 3.6 tune detector timeout timeout 300ms",
        "at 3.7 latency n5 all 400ms for 1s",
    ),
)
WITH_ZONES = Setup(
    seed=4,
    steps=1,
    uniform_environment=True,
    fault_kinds=(),
    zones=parse_zones("three-zones"),
    script=(
        "at 0.1 transfer n1",
        *(f"at 0.{number} set election-timeout {number}00ms at n5" for number in range(2, 9)),
        "at 0.5 isolate zone:az2 for 2s",
    ),
)
GOSSIP_BUGS = ("reuse_generation", "purge_tombstones_early", "count_stale_heartbeats", "ignore_local_pause")
WITH_GOSSIP_BUGS = tuple(
    load_repro(str(Path(__file__).parents[2] / "sim" / "repros" / f"{bug}.json")).setup for bug in GOSSIP_BUGS
)
SAMPLE = (*(Setup(seed=seed, steps=6_000) for seed in (0, 14, 20)), WITH_SNAPSHOTS, *WITH_BUGS, WITH_TUNING, WITH_ZONES)
HARD_SITUATIONS = {
    "append rejected: conflict",
    "append rejected: missing_entry",
    "append rejected: stale_term",
    "commit learned from leader",
    "commit learned from snapshot",
    "commit without a quorum",
    "convictions suspended",
    "duplicate message",
    "duplicate vote",
    "entry removed: restart",
    "entry removed: snapshot",
    "entry removed: truncated",
    "gap: before_trace",
    "gap: dropped",
    "joint configuration",
    "membership changed since the commit",
    "quorum but no commit: acks_pending",
    "quorum but no commit: not_leader",
    "quorum but no commit: older_term",
    "relayed heartbeat",
    "rumor still spreading",
    *(f"suspected by {detector}" for detector in DETECTORS),
    "voter unknown",
}


def check_runs(setups, answers_per_run, tally=None):
    tally = tally or Tally()
    for setup in setups:
        check_run(setup, answers_per_run, tally)
    return tally


@pytest.fixture(scope="module", autouse=True)
def _free_runs():
    yield
    simulate.cache_clear()


@pytest.fixture(scope="module")
def sample():
    return check_runs(WITH_GOSSIP_BUGS, 20, check_runs(SAMPLE, 240))


@pytest.fixture(scope="module")
def small_sample():
    return check_runs(WITH_BUGS[:1], 20)


@pytest.mark.preflight
def test_every_claim_type_has_a_verifier():
    assert set(VERIFIERS) == set(CLAIM_TYPES)


def test_claim_type_without_a_verifier_is_rejected(small_sample, monkeypatch):
    claim, facts = small_sample.examples[claims.InputHandled][0]
    monkeypatch.delitem(VERIFIERS, claims.InputHandled)
    with pytest.raises(FalseClaim, match="no verifier"):
        verify(claim, facts)


def json_tags(tally):
    """Return the type tags of the example claims after a round trip through JSON."""
    reasons = render_reasons(claim for examples in tally.examples.values() for claim, _ in examples)
    return {reason["claim"]["type"] for reason in msgspec.json.decode(msgspec.json.encode(reasons))}


@pytest.mark.slow
def test_claims_about_raft_and_gossip_are_true_and_survive_json():
    tally = check_runs([WITH_BUGS[1], WITH_TUNING], 80)
    assert {"commit index", "violation", "suspected"} <= set(tally.answers)
    assert len(json_tags(tally)) == len(tally.claims) > len(CLAIM_TYPES) / 2


@pytest.mark.exhaustive
def test_sample_has_every_kind_of_claim_and_question_and_survives_json(sample):
    assert set(sample.claims) == {kind.__name__ for kind in CLAIM_TYPES}
    assert set(sample.situations) == HARD_SITUATIONS
    assert set(sample.answers) == {
        "here",
        "step",
        "message id",
        "violation",
        "commit index",
        "lost",
        "no leader",
        "no writes",
        "show phi",
        "show gossip",
        MESSAGE,
        ROLE_OR_LEADER_CHANGE,
        *event_types(PROTOCOLS),
    }
    assert len(json_tags(sample)) == len(CLAIM_TYPES)


@pytest.mark.slow
@pytest.mark.timeout(1_800)
def test_no_false_claim_in_10_000_answers(capsys):
    tally = check_runs([WITH_SNAPSHOTS], 240)  # random faults rarely make a snapshot discard an entry
    for seed in range(100):
        check_run(Setup(seed=seed, steps=6_000 if seed % 10 else 25_000), 120, tally)  # snapshots need long runs
        if seed % 4 == 0:
            check_run(Setup(seed=seed, steps=6_000, gossip_checks=True), 120, tally)
            check_run(replace(WITH_TUNING, seed=seed, uniform_environment=False), 120, tally)
        tally.examples.clear()  # they keep their runs in memory
    with capsys.disabled():
        print(  # noqa: T201
            f"\n{tally.answers.total():,} answers, {tally.claims.total():,} claims, none false; "
            f"{dict(tally.situations)}"
        )
    assert tally.answers.total() >= 10_000
    assert set(tally.situations) == HARD_SITUATIONS - {"commit without a quorum"}


# ---- planted false claims --------------------------------------------------------------------------------------------


def altered(value):
    """Return different values of the same type. For a struct or a tuple, each differs in one place."""
    match value:
        case bool():
            return [not value]
        case Enum():
            return [other for other in type(value) if other is not value]
        case int():
            return [value + 1, value + 2_000]
        case float():
            return [value + 0.2, value + 3]
        case str():
            return ["n2" if value == "n1" else "n1"]
        case msgspec.Struct():
            return [other for name in value.__struct_fields__ for other in with_altered_field(value, name)]
        case tuple() if value:
            return [(other, *value[1:]) for other in altered(value[0])]
    return []


def with_altered_field(struct, name):
    return [replace(struct, **{name: other}) for other in altered(getattr(struct, name))]


def is_caught(claim, facts):
    try:
        verify(claim, facts)
    except FalseClaim:
        return True
    return False


# Text that the lab wrote about its own action. The simulator has no state to compare it with.
QUOTED = {(claims.FaultStopped, "reason"), (claims.FaultStopped, "no_effect"), (claims.ProcessStateChanged, "reason")}


def test_false_claim_is_caught(small_sample):
    claim, facts = small_sample.examples[claims.InputHandled][0]
    assert not is_caught(claim, facts)
    assert any(is_caught(false, facts) for false in altered(claim))


@pytest.mark.exhaustive
@pytest.mark.parametrize("kind", CLAIM_TYPES, ids=lambda kind: kind.__name__)
def test_false_value_in_each_field_is_caught(sample, kind):
    """An altered claim can be true by chance, so each field must be caught in at least one example."""
    unchecked = []
    for name in kind.__struct_fields__:
        planted = (
            (false, facts) for claim, facts in sample.examples[kind] for false in with_altered_field(claim, name)
        )
        if (kind, name) not in QUOTED and not any(is_caught(claim, facts) for claim, facts in planted):
            unchecked.append(name)
    assert unchecked == []


@pytest.mark.exhaustive
def test_every_false_quorum_count_is_caught(sample):
    planted = []
    for claim, facts in [
        *sample.examples[entry_claims.EntryCommitted],
        *sample.examples[entry_claims.EntryNotCommitted],
    ]:
        if claim.quorum is not None:
            first, *others = claim.quorum.sets
            for voter in set(first.voters) - set(first.unknown):
                wrong = replace(first, synced=tuple(sorted(set(first.synced) ^ {voter})))
                planted.append(is_caught(replace(claim, quorum=replace(claim.quorum, sets=(wrong, *others))), facts))
    assert len(planted) > 100
    assert all(planted)


@pytest.mark.exhaustive
def test_counting_in_the_newest_configuration_is_caught(monkeypatch):
    def newest_configuration(trace, turn):
        return configurations.current_configuration(trace, turn.node, trace.last_step)

    monkeypatch.setattr(commitment, "configuration_of_commit", newest_configuration)
    with pytest.raises(FalseClaim, match=r"the configuration is|the leader is"):
        check_runs(SAMPLE, 200)


@pytest.mark.exhaustive
def test_reporting_a_rejected_append_as_accepted_is_caught(monkeypatch):
    def accepted(trace, turn, index, term):
        return entry_claims.EntryReplicated(turn.step, turn.node, index, term, turn.trigger, None, turn.step)

    monkeypatch.setattr(replication, "_describe_rejection", accepted)
    with pytest.raises(FalseClaim, match="did not accept"):
        check_runs(SAMPLE, 200)


@pytest.mark.exhaustive
def test_reporting_the_initial_threshold_after_tuning_is_caught(monkeypatch):
    describe_snapshot = suspicions.describe_snapshot

    def with_initial_threshold(step, node, snapshot):
        return describe_snapshot(step, node, replace(snapshot, threshold=8.0))

    monkeypatch.setattr(suspicions, "describe_snapshot", with_initial_threshold)
    with pytest.raises(FalseClaim, match="the settings is"):
        check_runs([WITH_TUNING], 100)


@pytest.mark.exhaustive
def test_skipping_a_hop_of_the_relay_path_is_caught(monkeypatch):
    def first_and_last_hop(trace, arrival, subject):
        path = list(heartbeats.trace_relay_path(trace, arrival, subject))
        return [path[0], path[-1]]

    monkeypatch.setattr(suspicions, "trace_relay_path", first_and_last_hop)
    with pytest.raises(FalseClaim, match="the relay path is"):
        check_runs([WITH_TUNING], 200)
