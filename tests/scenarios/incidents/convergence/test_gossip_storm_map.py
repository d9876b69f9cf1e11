"""The gossip-storm slot map: epochs, restarts, client caches and convergence speed, with injected bugs."""

from itertools import permutations, product

import pytest
from hypothesis import given
from hypothesis import strategies as st

from scenarios.incidents.convergence.gossip_storm.member import Member, SavedState
from scenarios.incidents.convergence.gossip_storm.node import node_names
from scenarios.incidents.convergence.gossip_storm.slotmap import SLOTS_PER_RANGE, Claim, SlotCache, SlotMap
from tests.scenarios.incidents.convergence.members import BROKEN, FIXED, MemoryCluster

RANGES = 3
INITIAL_CLAIMS = tuple(Claim(0, f"n{number}") for number in range(1, RANGES + 1))
claim_updates = st.tuples(
    st.integers(0, RANGES - 1), st.builds(Claim, st.integers(0, 5), st.sampled_from(["n1", "n2", "n3"]))
)


def owners_after(updates: list[tuple[int, Claim]], kind: type[SlotMap] = SlotMap) -> tuple[str, ...]:
    slots = kind(INITIAL_CLAIMS)
    for range_, claim in updates:
        slots.apply_claim(range_, claim)
    return slots.owners


@given(st.lists(claim_updates), st.randoms(use_true_random=False))
def test_same_claims_produce_the_same_map(updates: list[tuple[int, Claim]], rng) -> None:
    redelivered = [*updates, *rng.sample(updates, len(updates) // 2)]
    rng.shuffle(redelivered)
    assert owners_after(redelivered) == owners_after(updates)


@given(st.lists(claim_updates))
def test_a_map_never_goes_back(updates: list[tuple[int, Claim]]) -> None:
    slots = SlotMap(INITIAL_CLAIMS)
    for range_, claim in updates:
        before = slots.claims
        assert slots.apply_claim(range_, claim) == (slots.claims != before)
        assert all(new >= old for new, old in zip(slots.claims, before, strict=True))


class LastClaimWins(SlotMap):
    def apply_claim(self, range_number: int, claim: Claim) -> bool:
        self._claims[range_number] = claim
        return True


class FirstOfAnEpochWins(SlotMap):
    def apply_claim(self, range_number: int, claim: Claim) -> bool:
        return claim.epoch > self._claims[range_number].epoch and super().apply_claim(range_number, claim)


@pytest.mark.parametrize("buggy_type", [LastClaimWins, FirstOfAnEpochWins])
def test_buggy_map_depends_on_delivery_order(buggy_type: type[SlotMap]) -> None:
    claims = [Claim(epoch, owner) for epoch, owner in product((1, 2), ("n2", "n3"))]
    assert len({owners_after([(0, claim) for claim in order], buggy_type) for order in permutations(claims)}) > 1
    assert len({owners_after([(0, claim) for claim in order]) for order in permutations(claims)}) == 1


def test_claim_to_unknown_range_is_ignored() -> None:
    slots = SlotMap(INITIAL_CLAIMS)
    assert not slots.apply_claim(RANGES, Claim(9, "n1"))
    assert not slots.apply_claim(-1, Claim(9, "n1"))
    assert slots.claims == INITIAL_CLAIMS


def test_a_client_is_corrected_slot_by_slot_and_by_whole_maps() -> None:
    cache = SlotCache(["n1", "n2"])
    cache.apply_redirect(SLOTS_PER_RANGE, "n1")
    assert [cache.node_for_slot(slot) for slot in (0, SLOTS_PER_RANGE, SLOTS_PER_RANGE + 1)] == ["n1", "n1", "n2"]
    cache.replace(["n2", "n2"])
    assert {cache.node_for_slot(slot) for slot in range(2 * SLOTS_PER_RANGE)} == {"n2"}


# Convergence speed


def rounds(seed: int, **changed: str) -> int:
    """Count the rounds to converge after one range moves in a 50-node cluster whose nodes all restart."""
    cluster = MemoryCluster(50, {**BROKEN, **changed}, seed)
    cluster.run_ms(500)
    cluster.rolling_restart(every_ms=20)
    return cluster.rounds_to_converge(limit=400)


@pytest.mark.exhaustive
def test_payload_matters_more_than_fanout() -> None:
    baseline, high_fanout, full_map, delta = (
        rounds(0, **changed) for changed in ({}, {"fanout": "6"}, {"payload": "50"}, {"payload": "delta"})
    )
    assert baseline > 100
    assert high_fanout > 20, "tripling the fanout mostly resends stale claims"
    assert full_map < 15
    assert delta < 15


def test_restarted_node_keeps_its_state() -> None:
    cluster = MemoryCluster(5, FIXED)
    cluster.move(0, "n3")
    cluster.run_ms(1_000)
    assert cluster.correct_maps == 5
    for name in cluster.names:
        cluster.restart(name)
        assert cluster.correct_maps == 5


INITIAL_CLUSTER_CLAIMS = tuple(Claim(0, name) for name in node_names(5))


class ForgetsMap(Member):
    """Restarts with the cluster's initial map."""

    def state_to_save(self) -> SavedState:
        return SavedState(super().state_to_save().generation, INITIAL_CLUSTER_CLAIMS)


class DoesNotRepublish(Member):
    """Does not republish its ranges after a restart, so nodes that were down never learn of them."""

    def __init__(self, node, nodes, saved, config, rng) -> None:
        super().__init__(node, nodes, SavedState(saved.generation, INITIAL_CLUSTER_CLAIMS), config, rng)
        for range_, claim in enumerate(saved.claims):
            self.slot_map.apply_claim(range_, claim)


@pytest.mark.parametrize("buggy_type", [ForgetsMap, DoesNotRepublish])
def test_buggy_node_is_detected(buggy_type: type[Member]) -> None:
    for factory, converges in ((buggy_type, False), (Member, True)):
        cluster = MemoryCluster(5, FIXED, factory=factory)
        cluster.move(0, "n3")
        cluster.restart("n3")  # before any other node has learned of the move
        assert (cluster.rounds_to_converge(limit=50) < 50) == converges


def test_boost_raises_fanout_temporarily_after_a_change() -> None:
    cluster = MemoryCluster(20, {**FIXED, "boost": "on"})

    def sent_in_a_second() -> int:
        before = cluster.sent
        cluster.run_ms(1_000)
        return cluster.sent - before

    cluster.run_ms(500)
    baseline = sent_in_a_second()
    cluster.move(0, "n3")
    assert sent_in_a_second() > 2 * baseline
    cluster.run_ms(4_000)
    assert sent_in_a_second() < 1.2 * baseline
