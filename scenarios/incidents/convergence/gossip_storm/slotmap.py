"""Tracks which node owns each slot, as seen by a node (`SlotMap`) and by a client (`SlotCache`). Does no I/O.

A claim names a range's owner, and its epoch is the sequence number of the move that assigned the range.

Invariants:
- Of two claims to a range, the higher epoch wins, and the greater owner name breaks ties. Nodes that have received the
  same claims have the same map, regardless of order or duplicates.
- Only the rolling restart (`rollout.py`) assigns epochs, and it uses each one once.
- A client trusts any node: a MOVED redirect corrects one slot, and a fetched map replaces the whole cache.
"""

from collections.abc import Iterable

import msgspec

SLOTS_PER_RANGE = 20  # a range always moves as a whole


class Claim(msgspec.Struct, frozen=True, array_like=True, order=True):
    """A claim to own a range. Claims are ordered by epoch, then by owner."""

    epoch: int
    owner: str


class SlotMap:
    """A node's slot map: the newest known claim for each range. Every range has a claim from the start."""

    def __init__(self, claims: Iterable[Claim]) -> None:
        self._claims = list(claims)

    @property
    def claims(self) -> tuple[Claim, ...]:
        return tuple(self._claims)

    @property
    def owners(self) -> tuple[str, ...]:
        """The owner of each range, indexed by range number."""
        return tuple(claim.owner for claim in self._claims)

    def apply_claim(self, range_number: int, claim: Claim) -> bool:
        """Apply a claim and return whether it changed the map. Older claims and unknown ranges are ignored."""
        if not 0 <= range_number < len(self._claims) or claim <= self._claims[range_number]:
            return False
        self._claims[range_number] = claim
        return True

    def owner_of(self, slot: int) -> str:
        return self._claims[slot // SLOTS_PER_RANGE].owner


class SlotCache:
    """A client's routing table: the node to try first for each slot."""

    def __init__(self, range_owners: Iterable[str]) -> None:
        self._nodes: list[str] = []
        self.replace(range_owners)

    def node_for_slot(self, slot: int) -> str:
        return self._nodes[slot]

    def apply_redirect(self, slot: int, owner: str) -> None:
        """Apply a MOVED redirect for one slot."""
        self._nodes[slot] = owner

    def replace(self, range_owners: Iterable[str]) -> None:
        """Replace the cache with a node's map, even if that map is older."""
        self._nodes = [owner for owner in range_owners for _ in range(SLOTS_PER_RANGE)]
