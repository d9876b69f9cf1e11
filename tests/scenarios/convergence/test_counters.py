"""Replicated counters, whatever is delivered when; and the known mistakes, each of which the same tests find."""

from __future__ import annotations

from typing import Any

import hypothesis
import hypothesis.strategies as st
import pytest
from msgspec.structs import replace

from scenarios.convergence.pn_counter_oversell.counters import BoundedCounter, PnCounter
from tests.scenarios.convergence.shop_plays import DUETS, PLAYS, REPLICAS, Step, broken_laws, merged, states

# Any counterexample will do: making it small takes a hundred times as long as finding it.
FOUND = hypothesis.settings(database=None, derandomize=True, max_examples=5_000, phases=[hypothesis.Phase.generate])


@pytest.mark.parametrize("kind", [PnCounter, BoundedCounter])
@hypothesis.given(play=PLAYS)
def test_the_order_in_which_states_arrive_and_how_often_makes_no_difference(kind: Any, play: list[Step]) -> None:
    assert broken_laws(list(states(kind(), play))) == set()


@pytest.mark.parametrize("kind", [PnCounter, BoundedCounter])
@hypothesis.given(play=PLAYS, dice=st.randoms(use_true_random=False))
def test_replicas_that_have_heard_the_same_are_equal_and_nothing_is_lost(
    kind: Any, play: list[Step], dice: Any
) -> None:
    found = list(states(kind(), play))
    again = [*found, *dice.choices(found, k=5)]
    dice.shuffle(again)
    assert merged(found) == merged(again)
    taken = sum(max(state.taken.get(replica, 0) for state in found) for replica in REPLICAS)
    assert sum(merged(found).taken.values()) == taken


@hypothesis.given(play=PLAYS)
def test_a_bounded_counter_is_never_below_zero_whoever_has_heard_what(play: list[Step]) -> None:
    assert not overdrawn(BoundedCounter(), play)


@hypothesis.given(play=PLAYS)
def test_rights_are_neither_made_nor_lost_on_their_way(play: list[Step]) -> None:
    whole = merged(list(states(BoundedCounter(), play)))
    assert sum(map(whole.rights_of, REPLICAS)) == whole.value


def overdrawn(first: Any, play: list[Step]) -> bool:
    """Whether any replica's own state is below zero, or more was taken in all than there ever was, by the word of the play."""
    found = list(states(first, play))
    there = first.value + sum(step.count for step in play if step.do == "add")
    return any(state.value < 0 for state in found) or sum(merged(found).taken.values()) > there


def test_a_pn_counter_has_no_bound_and_no_replica_sees_it_coming() -> None:
    both = PnCounter().add("europe", 20)
    europe, america = both.take("europe", 20), both.take("america", 15)
    assert (europe.value, america.value, europe.merge(america).value) == (0, 5, -15)


def test_rights_are_spent_by_their_owner_and_can_be_passed_on() -> None:
    both = BoundedCounter().add("europe", 10).add("america", 10)
    europe = both.take("europe", 10)
    assert europe is not None
    assert (europe.value, europe.take("europe")) == (10, None)
    america = both.transfer("america", "europe", 4)
    assert america is not None
    assert (america.rights_of("america"), america.transfer("america", "europe", 7)) == (6, None)
    europe = europe.merge(america)
    assert (europe.rights_of("europe"), europe.rights_of("america"), europe.value) == (4, 6, 10)


# ------------------------------------------------------------------------------------------------------- known mistakes


class Adds(PnCounter, frozen=True):
    """Takes what it hears for news, each time."""

    def merge(self, other: PnCounter) -> Any:
        return replace(
            self,
            taken={name: self.taken.get(name, 0) + other.taken.get(name, 0) for name in {**self.taken, **other.taken}},
        )


class LastWins(PnCounter, frozen=True):
    """Keeps the state that came last."""

    def merge(self, other: PnCounter) -> Any:
        return replace(self, added=other.added, taken=other.taken)


@pytest.mark.parametrize(("mistake", "law"), [(Adds, "idempotent"), (LastWins, "commutative")])
def test_a_merge_with_a_mistake_breaks_a_law(mistake: Any, law: str) -> None:
    hypothesis.find(DUETS, lambda play: law in broken_laws(list(states(mistake(), play))), settings=FOUND)


class TakesWhatIsLeft(BoundedCounter, frozen=True):
    """Looks at the value, and not at whose it is."""

    def take(self, replica: str, count: int = 1) -> Any:
        return (
            replace(self, taken={**self.taken, replica: self.taken.get(replica, 0) + count})
            if self.value >= count
            else None
        )


class KeepsWhatItGives(BoundedCounter, frozen=True):
    """Lends its rights, and goes on spending them."""

    def rights_of(self, replica: str) -> int:
        return super().rights_of(replica) + sum(
            count for to, count in self.rights.get(replica, {}).items() if to != replica
        )


class WritesForOthers(BoundedCounter, frozen=True):
    """Enters what it gives as the receiver's own, who may be writing there at the same moment."""

    def transfer(self, giver: str, receiver: str, count: int) -> Any:
        if self.rights_of(giver) < count:
            return None
        less = {giver: {**self.rights[giver], giver: self.rights[giver].get(giver, 0) - count}}
        return replace(self, rights={**self.rights, **less}).add(receiver, count)


@pytest.mark.parametrize("mistake", [PnCounter, TakesWhatIsLeft, KeepsWhatItGives, WritesForOthers])
def test_a_bound_that_is_not_kept_by_rights_is_broken(mistake: Any) -> None:
    hypothesis.find(DUETS, lambda play: overdrawn(mistake().add("ann", 1), play), settings=FOUND)
