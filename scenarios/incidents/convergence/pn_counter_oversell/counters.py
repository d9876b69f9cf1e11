"""State-based CRDT counters, without I/O: a PN-counter, which can oversell, and a bounded counter, which fixes that.

A right is the permission to decrement a bounded counter by one, that is, to sell one unit.

Invariants:
- A counter consists of per-replica counts. Each count is written by one replica and only grows. Merging takes the
  maximum of each count, so it tolerates reordering and duplicates.
- Replicas that have received the same updates are equal. A PN-counter guarantees nothing more: it has no lower bound.
- A bounded counter never goes below zero. Each decrement consumes a right that the replica holds, and each right has
  one owner.

Sources: Shapiro, Preguiça, Baquero, Zawirski, "A comprehensive study of Convergent and Commutative Replicated Data
Types" (2011), for the PN-counter; Balegas et al., "Extending Eventually Consistent Cloud Databases for Enforcing
Numeric Invariants" (2015), for the bounded counter.
"""

from typing import Self

import msgspec

Counts = dict[str, int]  # replica -> grow-only count


class PnCounter(msgspec.Struct, frozen=True):
    """A positive-negative counter: its value is all replicas' increments minus all their decrements."""

    increments: Counts = msgspec.field(default_factory=dict, name="added")
    decrements: Counts = msgspec.field(default_factory=dict, name="taken")

    @property
    def value(self) -> int:
        return sum(self.increments.values()) - sum(self.decrements.values())

    def increment(self, replica: str, count: int) -> Self:
        return msgspec.structs.replace(self, increments=_add_count(self.increments, replica, count))

    def decrement(self, replica: str, count: int = 1) -> Self:
        """Decrement unconditionally: a replica cannot know about concurrent decrements elsewhere."""
        return msgspec.structs.replace(self, decrements=_add_count(self.decrements, replica, count))

    def merge(self, other: Self) -> Self:
        return msgspec.structs.replace(
            self,
            increments=_merge_counts(self.increments, other.increments),
            decrements=_merge_counts(self.decrements, other.decrements),
        )


class BoundedCounter(msgspec.Struct, frozen=True):
    """A counter that stays non-negative by dividing the rights to decrement it among the replicas.

    Attributes:
        rights: `rights[giver][receiver]` is the total number of rights that one replica has transferred to another.
            `rights[replica][replica]` is the stock that the replica has added.
        decrements: The rights that each replica has consumed.
    """

    rights: dict[str, Counts] = {}
    decrements: Counts = msgspec.field(default_factory=dict, name="taken")

    @property
    def value(self) -> int:
        return sum(given.get(replica, 0) for replica, given in self.rights.items()) - sum(self.decrements.values())

    def available_rights(self, replica: str) -> int:
        """Return how much a replica may decrement without coordination.

        For the local replica, the result can be too low if a transfer has not been merged yet, but never too high.
        """
        received = sum(given.get(replica, 0) for given in self.rights.values())
        transferred = sum(count for receiver, count in self.rights.get(replica, {}).items() if receiver != replica)
        return received - transferred - self.decrements.get(replica, 0)

    def increment(self, replica: str, count: int) -> Self:
        """Add stock and give the replica the rights to it."""
        return self._add_rights(replica, replica, count)

    def decrement(self, replica: str, count: int = 1) -> Self | None:
        """Decrement the counter. Return None if the replica has too few rights."""
        if self.available_rights(replica) < count:
            return None
        return msgspec.structs.replace(self, decrements=_add_count(self.decrements, replica, count))

    def transfer_rights(self, giver: str, receiver: str, count: int) -> Self | None:
        """Transfer rights, usable once the receiver merges this state. Return None if the giver has too few."""
        assert giver != receiver
        return self._add_rights(giver, receiver, count) if self.available_rights(giver) >= count else None

    def merge(self, other: Self) -> Self:
        givers = {**self.rights, **other.rights}
        rights = {giver: _merge_counts(self.rights.get(giver, {}), other.rights.get(giver, {})) for giver in givers}
        return msgspec.structs.replace(self, rights=rights, decrements=_merge_counts(self.decrements, other.decrements))

    def _add_rights(self, giver: str, receiver: str, count: int) -> Self:
        return msgspec.structs.replace(
            self, rights={**self.rights, giver: _add_count(self.rights.get(giver, {}), receiver, count)}
        )


def _add_count(counts: Counts, replica: str, amount: int) -> Counts:
    assert amount >= 0
    return {**counts, replica: counts.get(replica, 0) + amount}


def _merge_counts(local: Counts, remote: Counts) -> Counts:
    return {replica: max(local.get(replica, 0), remote.get(replica, 0)) for replica in {**local, **remote}}
