"""The clock by which the key-value store's leases and client sessions expire.

All replicas must expire a lease at the same point in the log, so they cannot use their own clocks. Instead, the leader
writes its time, called *lease time*, into each log entry that depends on time. For example, a 10 s lease that is
granted at lease time 5 s expires when an entry with a lease time of 15 s or more is applied. When an expiry is due, the
leader proposes a *timestamp entry*, which holds only the lease time.

Invariant: lease time stops during an election and during a jump of the leader's clock, because no client could renew a
lease in that time.
"""

from typing import Protocol

from cluster.core.kv.ops import Stamped, TimedWrite, encode_command
from cluster.core.types import MS, SECOND, Micros

# A timestamp entry that has not been applied after this long is proposed again. Raft may have rejected it.
PROPOSAL_RETRY_US: Micros = 200 * MS
# A leader reads its clock several times per second. If two consecutive readings are further apart than this, the
# process was paused or its clock was stepped forward.
CLOCK_JUMP_US: Micros = 2 * SECOND


class TimedStore(Protocol):
    """The part of `Store` that the clock reads: the last applied lease time, and the time of the next expiry."""

    time_us: Micros

    def due_us(self) -> Micros | None: ...


class LeaseClock:
    """Computes lease time on the leader, from the node's own clock (`now`).

    A new leader continues from the lease time of the last applied entry.
    """

    def __init__(self) -> None:
        self._offset_us: Micros | None = None
        self._last_read_us: Micros = 0
        self._proposed_us: Micros = 0

    def read(self, now: Micros, store: TimedStore) -> Micros:
        """Return the current lease time. It is never earlier than that of the last applied entry."""
        if self._offset_us is not None and now - self._last_read_us > CLOCK_JUMP_US:
            self._offset_us -= now - self._last_read_us
        self._last_read_us = now
        if self._offset_us is None or now + self._offset_us < store.time_us:
            self._offset_us = store.time_us - now
        return now + self._offset_us

    def encode_with_timestamp(self, write: TimedWrite, now: Micros, store: TimedStore) -> bytes:
        """Encode a time-dependent write and the lease time as the data of a log entry."""
        return encode_command(Stamped(self.read(now, store), write))

    def next_expiry_entry(self, now: Micros, store: TimedStore) -> bytes | None:
        """Return a timestamp entry that expires the due leases and sessions, or None if none needs proposing."""
        at_us = self.read(now, store)
        due_us = store.due_us()
        if due_us is None or due_us > at_us or store.time_us < self._proposed_us > at_us - PROPOSAL_RETRY_US:
            return None
        self._proposed_us = at_us
        return encode_command(Stamped(at_us))

    def restart(self) -> None:
        """Reset the clock. Called when this node gains or loses leadership."""
        self._offset_us = None
        self._proposed_us = 0
