"""Property tests of the CRDT counters under arbitrary delivery, and checks that they catch injected bugs."""

from __future__ import annotations

from typing import Any

import hypothesis
import hypothesis.strategies as st
import pytest
from msgspec.structs import replace

from scenarios.convergence.pn_counter_oversell.counters import BoundedCounter, PnCounter
from tests.scenarios.convergence.counter_traces import (
    REPLICAS,
    TRACES,
    TWO_REPLICA_TRACES,
    Step,
    merged,
    states,
    violated_properties,
)

# Skip shrinking: any counterexample will do, and shrinking takes a hundred times longer than finding one.
FOUND = hypothesis.settings(database=None, derandomize=True, max_examples=5_000, phases=[hypothesis.Phase.generate])


@pytest.mark.parametrize("kind", [PnCounter, BoundedCounter])
@hypothesis.given(play=TRACES)
def test_merge_tolerates_reordering_and_duplicates(kind: Any, play: list[Step]) -> None:
    assert violated_properties(list(states(kind(), play))) == set()


@pytest.mark.parametrize("kind", [PnCounter, BoundedCounter])
@hypothesis.given(play=TRACES, rng=st.randoms(use_true_random=False))
def test_replicas_converge_without_losing_updates(kind: Any, play: list[Step], rng: Any) -> None:
    found = list(states(kind(), play))
    again = [*found, *rng.choices(found, k=5)]
    rng.shuffle(again)
    assert merged(found) == merged(again)
    taken = sum(max(state.taken.get(replica, 0) for state in found) for replica in REPLICAS)
    assert sum(merged(found).taken.values()) == taken


@hypothesis.given(play=TRACES)
def test_bounded_counter_never_goes_below_zero(play: list[Step]) -> None:
    assert not overdrawn(BoundedCounter(), play)


@hypothesis.given(play=TRACES)
def test_transfers_conserve_rights(play: list[Step]) -> None:
    whole = merged(list(states(BoundedCounter(), play)))
    assert sum(map(whole.rights_of, REPLICAS)) == whole.value


def overdrawn(first: Any, play: list[Step]) -> bool:
    """Return whether any replica went below zero, or the trace took more than it added."""
    found = list(states(first, play))
    there = first.value + sum(step.count for step in play if step.do == "add")
    return any(state.value < 0 for state in found) or sum(merged(found).taken.values()) > there


def test_pn_counter_goes_negative_only_after_the_merge() -> None:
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


# Injected bugs


class Adds(PnCounter, frozen=True):
    """Adds each received state instead of taking the maximum."""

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
def test_buggy_merge_violates_a_property(mistake: Any, law: str) -> None:
    hypothesis.find(
        TWO_REPLICA_TRACES, lambda play: law in violated_properties(list(states(mistake(), play))), settings=FOUND
    )


class TakesWhatIsLeft(BoundedCounter, frozen=True):
    """Checks the total value instead of its own rights."""

    def take(self, replica: str, count: int = 1) -> Any:
        return (
            replace(self, taken={**self.taken, replica: self.taken.get(replica, 0) + count})
            if self.value >= count
            else None
        )


class KeepsWhatItGives(BoundedCounter, frozen=True):
    """Keeps spending the rights that it has transferred."""

    def rights_of(self, replica: str) -> int:
        return super().rights_of(replica) + sum(
            count for to, count in self.rights.get(replica, {}).items() if to != replica
        )


class WritesForOthers(BoundedCounter, frozen=True):
    """Records a transfer in the receiver's entry, which the receiver may be updating concurrently."""

    def transfer(self, giver: str, receiver: str, count: int) -> Any:
        if self.rights_of(giver) < count:
            return None
        less = {giver: {**self.rights[giver], giver: self.rights[giver].get(giver, 0) - count}}
        return replace(self, rights={**self.rights, **less}).add(receiver, count)


@pytest.mark.parametrize("mistake", [PnCounter, TakesWhatIsLeft, KeepsWhatItGives, WritesForOthers])
def test_buggy_rights_accounting_violates_the_bound(mistake: Any) -> None:
    hypothesis.find(TWO_REPLICA_TRACES, lambda play: overdrawn(mistake().add("ann", 1), play), settings=FOUND)
