"""The gossip-storm slot map: epochs, restarts, client caches and convergence speed, with injected bugs."""

from __future__ import annotations

from itertools import permutations, product
from statistics import median

import pytest
from hypothesis import given
from hypothesis import strategies as st

from scenarios.convergence.gossip_storm.member import Member, SavedState
from scenarios.convergence.gossip_storm.node import node_names
from scenarios.convergence.gossip_storm.slotmap import SLOTS_PER_RANGE, Claim, SlotCache, SlotMap
from tests.marks import exhaustive_except
from tests.scenarios.convergence.members import BROKEN, CANONICAL, Members

RANGES = 3
FIRST = tuple(Claim(0, f"n{number}") for number in range(1, RANGES + 1))
heard = st.tuples(st.integers(0, RANGES - 1), st.builds(Claim, st.integers(0, 5), st.sampled_from(["n1", "n2", "n3"])))


def after(news: list[tuple[int, Claim]], kind: type[SlotMap] = SlotMap) -> tuple[str, ...]:
    slots = kind(FIRST)
    for range_, claim in news:
        slots.apply_claim(range_, claim)
    return slots.owners


@given(st.lists(heard), st.randoms(use_true_random=False))
def test_same_claims_produce_the_same_map(news: list[tuple[int, Claim]], rng) -> None:
    again = [*news, *rng.sample(news, len(news) // 2)]
    rng.shuffle(again)
    assert after(again) == after(news)


@given(st.lists(heard))
def test_a_map_never_goes_back(news: list[tuple[int, Claim]]) -> None:
    slots = SlotMap(FIRST)
    for range_, claim in news:
        before = slots.claims
        assert slots.apply_claim(range_, claim) == (slots.claims != before)
        assert all(new >= old for new, old in zip(slots.claims, before, strict=True))


class LastHeardWins(SlotMap):
    def apply_claim(self, range_: int, claim: Claim) -> bool:
        self._claims[range_] = claim
        return True


class FirstOfAnEpochWins(SlotMap):
    def apply_claim(self, range_: int, claim: Claim) -> bool:
        return claim.epoch > self._claims[range_].epoch and super().apply_claim(range_, claim)


@pytest.mark.parametrize("mistake", [LastHeardWins, FirstOfAnEpochWins])
def test_buggy_map_depends_on_delivery_order(mistake: type[SlotMap]) -> None:
    claims = [Claim(epoch, owner) for epoch, owner in product((1, 2), ("n2", "n3"))]
    assert len({after([(0, claim) for claim in order], mistake) for order in permutations(claims)}) > 1
    assert len({after([(0, claim) for claim in order]) for order in permutations(claims)}) == 1


def test_claim_to_unknown_range_is_ignored() -> None:
    slots = SlotMap(FIRST)
    assert not slots.apply_claim(RANGES, Claim(9, "n1"))
    assert not slots.apply_claim(-1, Claim(9, "n1"))
    assert slots.claims == FIRST


def test_a_client_is_corrected_slot_by_slot_and_by_whole_maps() -> None:
    cache = SlotCache(["n1", "n2"])
    cache.moved(SLOTS_PER_RANGE, "n1")
    assert [cache.node_of(slot) for slot in (0, SLOTS_PER_RANGE, SLOTS_PER_RANGE + 1)] == ["n1", "n1", "n2"]
    cache.replace(["n2", "n2"])
    assert {cache.node_of(slot) for slot in range(2 * SLOTS_PER_RANGE)} == {"n2"}


# Convergence speed


def rounds(seed: int, **changed: str) -> int:
    """Count the rounds to converge after one range moves in a 50-node cluster whose nodes all restart."""
    members = Members(50, {**BROKEN, **changed}, seed)
    members.run_ms(500)
    members.roll(every_ms=20)
    return members.rounds_until_all_know(limit=400)


@pytest.mark.parametrize("seeds", exhaustive_except((1, 3), (1,)))
def test_payload_matters_more_than_fanout(seeds: int) -> None:
    few, six, all_of_them, lacking = (
        median(rounds(seed, **changed) for seed in range(seeds))
        for changed in ({}, {"fanout": "6"}, {"payload": "50"}, {"payload": "delta"})
    )
    assert few > 100
    assert six > 20, "tripling the fanout mostly resends stale claims"
    assert all_of_them < 15
    assert lacking < 15


def test_restarted_node_keeps_its_state() -> None:
    members = Members(5, CANONICAL)
    members.move(0, "n3")
    members.run_ms(1_000)
    assert members.right == 5
    for name in members.names:
        members.restart(name)
        assert members.right == 5


FOUNDED = tuple(Claim(0, name) for name in node_names(5))


class Forgets(Member):
    """Restarts with the cluster's initial map."""

    def saved(self) -> SavedState:
        return SavedState(super().saved().life, FOUNDED)


class Silent(Member):
    """Does not republish its ranges after a restart, so nodes that were down never learn of them."""

    def __init__(self, node, nodes, saved, spread, rng) -> None:
        super().__init__(node, nodes, SavedState(saved.life, FOUNDED), spread, rng)
        for range_, claim in enumerate(saved.claims):
            self.slots.apply_claim(range_, claim)


@pytest.mark.parametrize("mistake", [Forgets, Silent])
def test_buggy_node_is_detected(mistake: type[Member]) -> None:
    for make, agree in ((mistake, False), (Member, True)):
        members = Members(5, CANONICAL, make=make)
        members.move(0, "n3")
        members.restart("n3")  # before any other node has learned of the move
        assert (members.rounds_until_all_know(limit=50) < 50) == agree


def test_boost_raises_fanout_temporarily_after_a_change() -> None:
    members = Members(20, {**CANONICAL, "boost": "on"})

    def sent_in_a_second() -> int:
        before = members.sent
        members.run_ms(1_000)
        return members.sent - before

    members.run_ms(500)
    quiet = sent_in_a_second()
    members.move(0, "n3")
    assert sent_in_a_second() > 2 * quiet
    members.run_ms(4_000)
    assert sent_in_a_second() < 1.2 * quiet
