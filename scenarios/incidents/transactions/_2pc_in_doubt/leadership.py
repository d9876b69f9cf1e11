"""Leader election among coordinators, with a lease key in the replicated store.

Invariants:
- The leader keeps rewriting the key. A standby that sees the key unchanged for a full lease period (`lease_ms`), by its
  own clock, takes over with compare-and-set. Clocks are never compared, and the server keeps no TTL.
- A leader that cannot rewrite the key for a full lease period steps down on its own.
- Leadership only avoids duplicate work. Two coordinators may briefly both act as leader, so each commit or abort
  decision is also written with compare-and-set.

Source: the lease lock in the Kubernetes client library.
"""

import asyncio
import secrets
from collections.abc import Callable
from typing import Protocol

from cluster.core.errors import OutcomeUnknown
from scenarios.backends.etcd.interface import Compare, Kv, Put, Refused
from scenarios.record_writer import now_ns


class Leadership(Protocol):
    """The interface through which a coordinator checks whether it is the leader."""

    @property
    def held(self) -> bool:
        """Whether this coordinator currently considers itself the leader."""


class SoleLeadership:
    """The leadership of a single coordinator, which always leads."""

    held = True


class LeaseLeadership:
    """Lease-based leadership. Run `contend` as a task. `on_elected` is called each time this process takes over."""

    def __init__(
        self, kv: Kv, key: str, lease_ms: float, on_elected: Callable[[], None], clock_ns: Callable[[], int] = now_ns
    ) -> None:
        self._kv = kv
        self._key = key
        self._lease_ns = lease_ms * 1e6
        self._on_elected = on_elected
        self._clock_ns = clock_ns
        self._candidate_id = secrets.token_hex(8)  # random, so that a restarted process is a different candidate
        self._renewals = 0
        self._seen_revision = 0  # the key's last observed revision
        self._revision_seen_ns = clock_ns()  # when that revision was first observed
        self._renewed_ns: int | None = None

    @property
    def held(self) -> bool:
        return self._renewed_ns is not None and self._clock_ns() - self._renewed_ns < self._lease_ns

    async def contend(self) -> None:
        """Try to acquire or renew the lease eight times per lease period, forever."""
        while True:
            await self.try_acquire_or_renew()
            await asyncio.sleep(self._lease_ns / 8e9)

    async def try_acquire_or_renew(self) -> None:
        """Read the lease once. Renew it if this process holds it, or acquire it if it is free or has expired."""
        start_ns = self._clock_ns()
        try:
            entry = await self._kv.get(self._key)
            revision = entry.mod_revision if entry else 0
            is_own_lease = entry is not None and entry.value.partition("/")[0] == self._candidate_id
            if revision != self._seen_revision:
                self._seen_revision = revision
                self._revision_seen_ns = self._clock_ns()
            if is_own_lease or not entry or self._clock_ns() - self._revision_seen_ns >= self._lease_ns:
                await self._write_lease(revision, start_ns)
            elif not is_own_lease:
                self._renewed_ns = None
        except Refused, OutcomeUnknown:
            return  # leadership lapses on its own if renewals keep failing

    async def _write_lease(self, expected_revision: int, attempt_start_ns: int) -> None:
        """Write the lease key unless it has changed since it was read. The new lease counts from `attempt_start_ns`."""
        self._renewals += 1
        unchanged = Compare(self._key, "mod", "=", expected_revision)
        if (await self._kv.txn((unchanged,), (Put(self._key, f"{self._candidate_id}/{self._renewals}"),))).succeeded:
            # Count the lease from before the request, since standbys count it from after the write.
            was_held = self.held
            self._renewed_ns = attempt_start_ns
            if not was_held:
                self._on_elected()
