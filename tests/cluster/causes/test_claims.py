"""Every claim of a `why` answer is true of the simulator's real state, and the verifiers catch claims that are not."""

from __future__ import annotations

from enum import Enum

import msgspec
import pytest
from msgspec.structs import replace

from cluster.causes import claims
from cluster.causes.lab.protocols import PROTOCOLS
from cluster.causes.patterns import BECOMES, MESSAGE, event_types
from cluster.causes.raft import claims as raft_claims
from cluster.causes.raft import commitment, entries
from cluster.causes.reasons import render_reasons
from cluster.sim.setup import Setup
from tests.cluster.causes.random_questions import Tally, check_run
from tests.cluster.causes.verifiers import VERIFIERS, FalseClaim, verify


def claim_types(base):
    """Yield the public subclasses of a claim type that the product defines."""
    for kind in base.__subclasses__():
        if kind.__module__.startswith("cluster.") and not kind.__name__.startswith("_"):
            yield kind
        yield from claim_types(kind)


CLAIM_TYPES = tuple(claim_types(claims.Claim))
WITH_BUGS = (
    Setup(seed=3, steps=3_000, faults=("crash", "cut"), mistakes=("credit_acks_to_wrong_follower",)),
    Setup(
        seed=13,
        steps=3_000,
        calm=True,
        clients=3,
        mistakes=("serve_reads_locally", "check_quorum"),
        schedule=("at 1 cut leader,followers.1 | rest for 3s",),
    ),
)
# The leader is isolated for so long that it needs a snapshot afterwards.
WITH_SNAPSHOTS = Setup(
    seed=11,
    nodes=3,
    steps=9_000,
    calm=True,
    clients=6,
    think_us=5_000,
    schedule=("at 0.3 isolate leader for 1500ms", "at 1.9 crash followers.1 for 300ms"),
)
SAMPLE = (*(Setup(seed=seed, steps=6_000) for seed in (0, 14, 20)), WITH_SNAPSHOTS, *WITH_BUGS)
HARD_SITUATIONS = {
    "append rejected: conflict",
    "append rejected: missing_entry",
    "append rejected: stale_term",
    "commit learned from leader",
    "commit learned from snapshot",
    "commit without a quorum",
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
    "voter unknown",
}


def check_runs(setups, answers_per_run):
    tally = Tally()
    for setup in setups:
        check_run(setup, answers_per_run, tally)
    return tally


@pytest.fixture(scope="module")
def sample():
    return check_runs(SAMPLE, 200)


@pytest.fixture(scope="module")
def small_sample():
    return check_runs(WITH_BUGS[:1], 20)


def test_every_claim_type_has_a_verifier():
    assert set(VERIFIERS) == set(CLAIM_TYPES)


def test_claim_type_without_a_verifier_is_rejected(small_sample, monkeypatch):
    claim, facts = small_sample.examples[claims.Handled][0]
    monkeypatch.delitem(VERIFIERS, claims.Handled)
    with pytest.raises(FalseClaim, match="no verifier"):
        verify(claim, facts)


def test_sample_has_every_kind_of_claim_and_question_and_survives_json(sample):
    """The only default-tier test that uses `sample`, because each xdist worker that needs it would build it again."""
    assert set(sample.claims) == {kind.__name__ for kind in CLAIM_TYPES}
    assert set(sample.situations) == HARD_SITUATIONS
    assert set(sample.answers) == {
        "here",
        "step",
        "message id",
        "violation",
        "commit index",
        "lost",
        MESSAGE,
        BECOMES,
        *event_types(PROTOCOLS),
    }
    reasons = render_reasons(claim for examples in sample.examples.values() for claim, _ in examples)
    tags = {reason["claim"]["type"] for reason in msgspec.json.decode(msgspec.json.encode(reasons))}
    assert len(tags) == len(CLAIM_TYPES)


@pytest.mark.slow
@pytest.mark.timeout(1_800)
def test_no_false_claim_in_10_000_answers(capsys):
    tally = Tally()
    for seed in range(100):
        check_run(Setup(seed=seed, steps=6_000 if seed % 10 else 25_000), 120, tally)  # snapshots need long runs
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
QUOTED = {(claims.FaultStopped, "reason"), (claims.ProcessStateChanged, "reason")}


def test_false_claim_is_caught(small_sample):
    claim, facts = small_sample.examples[claims.Handled][0]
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
    for claim, facts in [*sample.examples[raft_claims.EntryCommitted], *sample.examples[raft_claims.EntryNotCommitted]]:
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
        return entries.current_configuration(trace, turn.node, trace.last_step)

    monkeypatch.setattr(commitment, "configuration_of_commit", newest_configuration)
    with pytest.raises(FalseClaim, match=r"the configuration is|the leader is"):
        check_runs(SAMPLE, 200)


@pytest.mark.exhaustive
def test_reporting_a_rejected_append_as_accepted_is_caught(monkeypatch):
    def accepted(trace, turn, index, term):
        return raft_claims.EntryReplicated(turn.step, turn.node, index, term, turn.trigger, None, turn.step)

    monkeypatch.setattr(commitment, "_refusal", accepted)
    with pytest.raises(FalseClaim, match="did not accept"):
        check_runs(SAMPLE, 200)
