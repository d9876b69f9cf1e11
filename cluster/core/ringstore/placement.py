"""Maps each key of the ring store to the nodes that store it, its *replicas*.

Each node owns some tokens, and a key's token is its hash. With a replication factor of 3, for example, a key's replicas
are the first three nodes that follow its token on the ring. If the factor is set per data centre, nodes in distinct
racks are preferred.

All keys in a range have the same replicas. The current replicas of a range are its *natural replicas*. While nodes join
or leave, a node that may gain the range is a *pending replica*. It receives the range's writes, but never substitutes
for a natural replica.
"""

import hashlib
from bisect import bisect_left
from collections.abc import Iterable, Mapping
from functools import lru_cache

import msgspec

from cluster.core.ringstore.ring import MemberStatus, Ring, RingEntry
from cluster.core.types import NodeId

# The statuses of nodes that serve reads, and of nodes that are still joining. STREAMED is in both: such a node has
# copied its rows and serves reads, but the previous owners of its ranges still receive writes.
_READ_STATUSES = (MemberStatus.STREAMED, MemberStatus.NORMAL, MemberStatus.LEAVING, MemberStatus.REMOVING)
_JOINING_STATUSES = (MemberStatus.JOINING, MemberStatus.STREAMED)
# The data centre name that matches all nodes and ignores racks, like Cassandra's SimpleStrategy.
ANYWHERE = ""


@lru_cache(maxsize=200_000)
def token_of(key: str) -> int:
    """Hash a key to its 64-bit token. CRC-32 would not do: it is linear, and maps similar keys to few ranges."""
    return int.from_bytes(hashlib.blake2b(key.encode(), digest_size=8).digest(), "big")


class Replicas(msgspec.Struct, frozen=True):
    """The replicas of one range, in ring order."""

    natural: tuple[NodeId, ...]
    pending: tuple[NodeId, ...] = ()


class Placement:
    """The token ranges of a ring, numbered from 0, and their replicas.

    `factors` maps each data centre to its replication factor. `{"": 3}` places three replicas regardless of location.
    """

    def __init__(self, ring: Ring, factors: Mapping[str, int]) -> None:
        self.ring = ring
        self._factors = dict(factors)
        present = {node: member for node, member in ring.items() if member.standing is not MemberStatus.LEFT}
        # Split ranges at the tokens of current and future members, so that all keys in a range have the same replicas.
        self._ends = sorted({token for member in present.values() for token in member.tokens})
        current = _RingWalk(node for node in present.items() if node[1].standing in _READ_STATUSES)
        # If several ring changes are in progress, a node is a pending replica of every range that it could gain,
        # whichever change finishes first. Adding a node never gives another node a range, so the smallest possible
        # future rings cover every gain.
        staying = [(node, member) for node, member in present.items() if member.standing is MemberStatus.NORMAL]
        joining = [(node, member) for node, member in present.items() if member.standing in _JOINING_STATUSES]
        future_rings = [_RingWalk(staying), *(_RingWalk([*staying, node]) for node in joining)]
        self._replicas = [self._replicas_of_range(current, future_rings, end) for end in self._ends]

    @property
    def ranges(self) -> range:
        return range(len(self._ends))

    def range_of(self, key: str) -> int:
        """Return the number of the range that contains the token of `key`."""
        return bisect_left(self._ends, token_of(key)) % len(self._ends) if self._ends else 0

    def span(self, number: int) -> tuple[int, int]:
        """Return the bounds `(after, end)` of a range. The range excludes the token `after` and includes `end`."""
        return self._ends[number - 1], self._ends[number]

    def range_with_span(self, after: int, end: int) -> int | None:
        """Return the number of the range with exactly these bounds, or None if this ring has no such range."""
        number = bisect_left(self._ends, end)
        return number if number < len(self._ends) and self.span(number) == (after, end) else None

    def replicas(self, number: int) -> Replicas:
        return self._replicas[number] if self._replicas else Replicas(())

    def of(self, key: str) -> Replicas:
        return self.replicas(self.range_of(key))

    def dc_of(self, node: NodeId) -> str:
        return self.ring[node].dc

    def _replicas_of_range(self, current: _RingWalk, future_rings: Iterable[_RingWalk], end: int) -> Replicas:
        natural = current.replicas_from(end, self._factors)
        future = dict.fromkeys(node for ring in future_rings for node in ring.replicas_from(end, self._factors))
        return Replicas(natural, tuple(node for node in future if node not in natural))


class _RingWalk:
    """Selects replicas by walking the tokens of a fixed set of members."""

    def __init__(self, members: Iterable[tuple[NodeId, RingEntry]]) -> None:
        self._ring = dict(members)
        self._tokens = sorted((token, node) for node, member in self._ring.items() for token in member.tokens)

    def replicas_from(self, token: int, factors: Mapping[str, int]) -> tuple[NodeId, ...]:
        at = bisect_left(self._tokens, (token, ""))
        order = tuple(dict.fromkeys(node for _, node in (*self._tokens[at:], *self._tokens[:at])))
        chosen = {node for dc, factor in factors.items() for node in self._replicas_in_data_centre(dc, order, factor)}
        return tuple(node for node in order if node in chosen)

    def _replicas_in_data_centre(self, dc: str, order: Iterable[NodeId], factor: int) -> list[NodeId]:
        candidates = [node for node in order if dc in (ANYWHERE, self._ring[node].dc)]
        racks: dict[str, NodeId] = {}
        for node in candidates:
            racks.setdefault(_rack(self._ring[node]), node)
        one_per_rack = [*racks.values()] if dc != ANYWHERE else []
        return [*one_per_rack, *(node for node in candidates if node not in one_per_rack)][:factor]


def _rack(member: RingEntry) -> str:
    return f"{member.dc}/{member.rack}"
