"""Property tests of the CRDT counters under arbitrary delivery, and checks that they catch injected bugs."""

from typing import Any

import hypothesis
import hypothesis.strategies as st
import pytest
from msgspec.structs import replace

from scenarios.incidents.convergence.pn_counter_oversell.counters import BoundedCounter, PnCounter
from tests.scenarios.incidents.convergence.counter_traces import (
    REPLICAS,
    TRACES,
    TWO_REPLICA_TRACES,
    Step,
    merged,
    states,
    violated_properties,
)

pytestmark = pytest.mark.exhaustive

# Skip shrinking: any counterexample will do, and shrinking takes a hundred times longer than finding one.
SEARCH_SETTINGS = hypothesis.settings(
    database=None, derandomize=True, max_examples=5_000, phases=[hypothesis.Phase.generate]
)


@pytest.mark.parametrize("counter_type", [PnCounter, BoundedCounter])
@hypothesis.given(trace=TRACES)
def test_merge_tolerates_reordering_and_duplicates(counter_type: Any, trace: list[Step]) -> None:
    assert violated_properties(list(states(counter_type(), trace))) == set()


@pytest.mark.parametrize("counter_type", [PnCounter, BoundedCounter])
@hypothesis.given(trace=TRACES, rng=st.randoms(use_true_random=False))
def test_replicas_converge_without_losing_updates(counter_type: Any, trace: list[Step], rng: Any) -> None:
    all_states = list(states(counter_type(), trace))
    redelivered = [*all_states, *rng.choices(all_states, k=5)]
    rng.shuffle(redelivered)
    assert merged(all_states) == merged(redelivered)
    taken = sum(max(state.decrements.get(replica, 0) for state in all_states) for replica in REPLICAS)
    assert sum(merged(all_states).decrements.values()) == taken


@hypothesis.given(trace=TRACES)
def test_bounded_counter_never_goes_below_zero(trace: list[Step]) -> None:
    assert not is_overdrawn(BoundedCounter(), trace)


@hypothesis.given(trace=TRACES)
def test_transfers_conserve_rights(trace: list[Step]) -> None:
    merged_state = merged(list(states(BoundedCounter(), trace)))
    assert sum(map(merged_state.available_rights, REPLICAS)) == merged_state.value


def is_overdrawn(initial: Any, trace: list[Step]) -> bool:
    """Return whether any replica went below zero, or the trace took more than it added."""
    all_states = list(states(initial, trace))
    total_added = initial.value + sum(step.count for step in trace if step.action == "add")
    return any(state.value < 0 for state in all_states) or sum(merged(all_states).decrements.values()) > total_added


def test_pn_counter_goes_negative_only_after_the_merge() -> None:
    both = PnCounter().increment("europe", 20)
    europe, america = both.decrement("europe", 20), both.decrement("america", 15)
    assert (europe.value, america.value, europe.merge(america).value) == (0, 5, -15)


def test_rights_are_spent_by_their_owner_and_can_be_passed_on() -> None:
    both = BoundedCounter().increment("europe", 10).increment("america", 10)
    europe = both.decrement("europe", 10)
    assert europe is not None
    assert (europe.value, europe.decrement("europe")) == (10, None)
    america = both.transfer_rights("america", "europe", 4)
    assert america is not None
    assert (america.available_rights("america"), america.transfer_rights("america", "europe", 7)) == (6, None)
    europe = europe.merge(america)
    assert (europe.available_rights("europe"), europe.available_rights("america"), europe.value) == (4, 6, 10)


# Injected bugs


class AddsOnMerge(PnCounter, frozen=True):
    """Adds each received state instead of taking the maximum."""

    def merge(self, other: PnCounter) -> Any:
        return replace(
            self,
            decrements={
                name: self.decrements.get(name, 0) + other.decrements.get(name, 0)
                for name in {**self.decrements, **other.decrements}
            },
        )


class LastWins(PnCounter, frozen=True):
    """Keeps the state that came last."""

    def merge(self, other: PnCounter) -> Any:
        return replace(self, increments=other.increments, decrements=other.decrements)


@pytest.mark.parametrize(
    ("buggy_counter", "violated_property"), [(AddsOnMerge, "idempotent"), (LastWins, "commutative")]
)
def test_buggy_merge_violates_a_property(buggy_counter: Any, violated_property: str) -> None:
    hypothesis.find(
        TWO_REPLICA_TRACES,
        lambda trace: violated_property in violated_properties(list(states(buggy_counter(), trace))),
        settings=SEARCH_SETTINGS,
    )


class ChecksTotalValue(BoundedCounter, frozen=True):
    """Checks the total value instead of its own rights."""

    def decrement(self, replica: str, count: int = 1) -> Any:
        return (
            replace(self, decrements={**self.decrements, replica: self.decrements.get(replica, 0) + count})
            if self.value >= count
            else None
        )


class SpendsTransferredRights(BoundedCounter, frozen=True):
    """Keeps spending the rights that it has transferred."""

    def available_rights(self, replica: str) -> int:
        return super().available_rights(replica) + sum(
            count for to, count in self.rights.get(replica, {}).items() if to != replica
        )


class WritesForOthers(BoundedCounter, frozen=True):
    """Records a transfer in the receiver's entry, which the receiver may be updating concurrently."""

    def transfer_rights(self, giver: str, receiver: str, count: int) -> Any:
        if self.available_rights(giver) < count:
            return None
        less = {giver: {**self.rights[giver], giver: self.rights[giver].get(giver, 0) - count}}
        return replace(self, rights={**self.rights, **less}).increment(receiver, count)


@pytest.mark.parametrize("buggy_counter", [PnCounter, ChecksTotalValue, SpendsTransferredRights, WritesForOthers])
def test_buggy_rights_accounting_violates_the_bound(buggy_counter: Any) -> None:
    hypothesis.find(
        TWO_REPLICA_TRACES,
        lambda trace: is_overdrawn(buggy_counter().increment("ann", 1), trace),
        settings=SEARCH_SETTINGS,
    )
