"""The schedulers' leader lock and job log, which share one store: Redis (broken variant) or Raft (fixed variant).

Every method raises `FaultlineError` if the store does not respond. The operation, including an acquisition, may still
have taken effect.
"""

from typing import Protocol

from scenarios.backends.etcd.interface import Kv
from scenarios.backends.etcd.lock import KvLock
from scenarios.kit.kv import open_kv
from scenarios.kit.process import Process
lazy from scenarios.incidents.election.split_brain_scheduler.redis_leader_store import RedisLeaderStore

LOCK_NAME = "duty"
# Timeout for a request to the store.
TIMEOUT_MS = 1_000.0


class LeaderStore(Protocol):
    """A leader lock with a TTL, and a log of completed jobs. `owner` is unique to one leader term."""

    async def acquire(self, owner: str, ttl_ms: int) -> int | None:
        """Try to acquire the lock. Return the fencing token, or None if the lock is held."""

    async def extend(self, owner: str, ttl_ms: int) -> bool:
        """Reset the lock's TTL. Return False if the renewal did not succeed."""

    async def release(self, owner: str) -> bool:
        """Release the lock. Return False if `owner` no longer held it."""

    async def holder(self) -> str | None:
        """Return the lock's current owner, or None."""

    async def record(self, entry: str) -> None:
        """Add a completed job to the job log. `entry` is the job's ID, such as "tick@4"."""

    async def recorded(self) -> set[str]:
        """Return the IDs of all completed jobs in the job log."""


class KvLeaderStore:
    """The leader lock and job log in the Raft key-value store."""

    def __init__(self, kv: Kv, prefix: str) -> None:
        self._kv = kv
        self._lock = KvLock(kv, prefix)
        self._log_prefix = f"{prefix}done:"

    async def acquire(self, owner: str, ttl_ms: int) -> int | None:
        return await self._lock.acquire(LOCK_NAME, owner, ttl_ms)

    async def extend(self, owner: str, ttl_ms: int) -> bool:
        return await self._lock.extend(LOCK_NAME, owner, ttl_ms)

    async def release(self, owner: str) -> bool:
        return await self._lock.release(LOCK_NAME, owner)

    async def holder(self) -> str | None:
        return await self._lock.holder(LOCK_NAME)

    async def record(self, entry: str) -> None:
        await self._kv.put(f"{self._log_prefix}{entry}", "1")

    async def recorded(self) -> set[str]:
        return {entry.key.removeprefix(self._log_prefix) for entry in await self._kv.prefix(self._log_prefix)}


async def open_leader_store(process: Process, lock: str, *, replicated: bool) -> LeaderStore:
    """Open the store that `lock` names: "redis" or "raft".

    With `replicated`, a Redis write counts only once a replica has it.
    """
    if lock == "raft":
        return KvLeaderStore(await open_kv(process, "kv", timeout_ms=TIMEOUT_MS), process.key_prefix)
    return RedisLeaderStore(
        process.backends["redis"],
        process.key_prefix,
        LOCK_NAME,
        replicated=replicated,
        on_grant=lambda position: process.record_for_picture("lock.granted", server=f"redis{position + 1}"),
    )
