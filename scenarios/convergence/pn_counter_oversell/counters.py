"""Counters that several replicas change without asking each other, as state-based CRDTs. Pure.

Law 1: every entry of a state is written by one replica alone, and only ever grows. So the merge of two states takes the greater of each
entry, and the order in which states arrive, and how often, makes no difference.
Law 2: replicas that have heard the same are equal. A PN-counter promises no more than that: its value has no lower bound.
Law 3: a bounded counter is never below zero. Each replica takes only what it has rights to, and a right has one owner.

Sources: Shapiro, Preguiça, Baquero, Zawirski, "A comprehensive study of Convergent and Commutative Replicated Data Types" (2011), for the
PN-counter; Balegas et al., "Extending Eventually Consistent Cloud Databases for Enforcing Numeric Invariants" (2015), for the bounded one.
"""

from __future__ import annotations

from typing import Self

import msgspec

Counts = dict[str, int]  # replica -> a number that only grows


class PnCounter(msgspec.Struct, frozen=True):
    """What each replica has added, and what each has taken away."""

    added: Counts = {}
    taken: Counts = {}

    @property
    def value(self) -> int:
        return sum(self.added.values()) - sum(self.taken.values())

    def add(self, replica: str, count: int) -> Self:
        return msgspec.structs.replace(self, added=_with_added_count(self.added, replica, count))

    def take(self, replica: str, count: int = 1) -> Self:
        """Whatever the value is: nobody can know what the other replicas take at the same moment."""
        return msgspec.structs.replace(self, taken=_with_added_count(self.taken, replica, count))

    def merge(self, other: Self) -> Self:
        return msgspec.structs.replace(
            self, added=_maximum_by_replica(self.added, other.added), taken=_maximum_by_replica(self.taken, other.taken)
        )


class BoundedCounter(msgspec.Struct, frozen=True):
    """`rights`: giver -> receiver -> how many rights to take one he was given in all; what a replica gives itself is new stock.

    `taken`: the rights that each replica has used up.
    """

    rights: dict[str, Counts] = {}
    taken: Counts = {}

    @property
    def value(self) -> int:
        return sum(given.get(replica, 0) for replica, given in self.rights.items()) - sum(self.taken.values())

    def rights_of(self, replica: str) -> int:
        """How many it may take without asking anybody. A replica that has not heard of everything knows of fewer than it has."""
        got = sum(given.get(replica, 0) for given in self.rights.values())
        gave = sum(count for receiver, count in self.rights.get(replica, {}).items() if receiver != replica)
        return got - gave - self.taken.get(replica, 0)

    def add(self, replica: str, count: int) -> Self:
        """New stock, and the rights to it."""
        return self._give(replica, replica, count)

    def take(self, replica: str, count: int = 1) -> Self | None:
        """None when it has no rights to so many."""
        if self.rights_of(replica) < count:
            return None
        return msgspec.structs.replace(self, taken=_with_added_count(self.taken, replica, count))

    def transfer(self, giver: str, receiver: str, count: int) -> Self | None:
        """None when the giver does not have so many. The receiver has them as soon as he hears of it."""
        assert giver != receiver
        return self._give(giver, receiver, count) if self.rights_of(giver) >= count else None

    def merge(self, other: Self) -> Self:
        givers = {**self.rights, **other.rights}
        rights = {
            giver: _maximum_by_replica(self.rights.get(giver, {}), other.rights.get(giver, {})) for giver in givers
        }
        return msgspec.structs.replace(self, rights=rights, taken=_maximum_by_replica(self.taken, other.taken))

    def _give(self, giver: str, receiver: str, count: int) -> Self:
        return msgspec.structs.replace(
            self, rights={**self.rights, giver: _with_added_count(self.rights.get(giver, {}), receiver, count)}
        )


def _with_added_count(counts: Counts, replica: str, by: int) -> Counts:
    assert by >= 0
    return {**counts, replica: counts.get(replica, 0) + by}


def _maximum_by_replica(ours: Counts, theirs: Counts) -> Counts:
    """Law 1."""
    return {replica: max(ours.get(replica, 0), theirs.get(replica, 0)) for replica in {**ours, **theirs}}
