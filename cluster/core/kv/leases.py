"""The key-value store's leases.

All times are lease time (see `lease_clock`).

Invariants (`lease_clock` enforces the first two):
- Replicas expire leases by the timestamps in the log, never by their own clocks.
- A lease never expires early. As in etcd, time without a leader does not count against it.
- Leases expire in order of deadline, then of ID.
"""

import msgspec

from cluster.core.types import Micros

# Every lease uses memory on every replica for as long as it is renewed.
LEASES_MAX = 4_096


class Lease(msgspec.Struct):
    """A lease and its attached keys. `keys` is used as an ordered set."""

    ttl_us: Micros
    deadline_us: Micros
    keys: dict[str, None] = msgspec.field(default_factory=dict)


class Leases:
    """All leases, by id. The caller must check that a lease exists before it attaches a key."""

    __slots__ = ("_earliest_us", "_leases")

    def __init__(self) -> None:
        self._leases: dict[int, Lease] = {}
        self._earliest_us: Micros | None = None  # a lower bound on the earliest deadline

    def __contains__(self, lease_id: int) -> bool:
        return lease_id in self._leases

    def __len__(self) -> int:
        return len(self._leases)

    def items(self) -> list[tuple[int, Lease]]:
        """Return all leases, sorted by id."""
        return sorted(self._leases.items())

    def find(self, lease_id: int) -> Lease | None:
        return self._leases.get(lease_id)

    def add(self, lease_id: int, ttl_us: Micros, deadline_us: Micros) -> Lease:
        """Create the lease with the ID `lease_id`, without keys, and return it."""
        self._leases[lease_id] = granted = Lease(ttl_us, deadline_us)
        self._earliest_us = min(self._earliest_us or deadline_us, deadline_us)
        return granted

    def renew(self, lease_id: int, now_us: Micros) -> Lease | None:
        """Reset a lease to its full TTL and return it, or return None if it does not exist."""
        record = self._leases.get(lease_id)
        if record is not None:
            record.deadline_us = now_us + record.ttl_us
        return record

    def remove(self, lease_id: int) -> list[str]:
        """Remove a lease and return its keys, sorted, for the caller to delete."""
        return sorted(self._leases.pop(lease_id).keys)

    def attach(self, lease_id: int, key: str) -> None:
        self._leases[lease_id].keys[key] = None

    def detach(self, lease_id: int, key: str) -> None:
        """Detach a key that was overwritten or deleted. The lease may already have been removed."""
        if record := self._leases.get(lease_id):
            record.keys.pop(key, None)

    def expired_ids(self, now_us: Micros) -> list[int]:
        """Return the ids of the expired leases, sorted by deadline and then by id."""
        if self._earliest_us is None or now_us < self._earliest_us:
            return []
        expired = sorted(
            (record.deadline_us, lease_id) for lease_id, record in self._leases.items() if record.deadline_us <= now_us
        )
        return [lease_id for _, lease_id in expired]

    def next_expiry_us(self, now_us: Micros) -> Micros | None:
        """Return a time that is no later than the earliest lease deadline, or None if no lease can expire.

        The result is cached, and may be too early after a renewal. It is recomputed once `now_us` reaches it.
        """
        if self._earliest_us is not None and self._earliest_us <= now_us:
            self._earliest_us = min((record.deadline_us for record in self._leases.values()), default=None)
        return self._earliest_us
