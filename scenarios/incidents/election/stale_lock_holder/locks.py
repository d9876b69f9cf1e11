"""A common interface for locks with a TTL, and a factory for the Redis, Redlock and Raft implementations.

Invariants:
- If a lock provides fencing tokens, the token increases with every acquisition of the same name, so a resource can
  reject earlier holders.
- `extend` and `release` compare the owner atomically, so they never affect another owner's lock.
"""

from typing import Protocol

from cluster.core.errors import UsageError
from scenarios.backends.etcd.lock import KvLock
from scenarios.kit.kv import open_kv
from scenarios.kit.process import Process
lazy from scenarios.incidents.election.stale_lock_holder.redlock import Redlock
lazy from scenarios.kit.redis_lock import RedisLock


class Lock(Protocol):
    """A named lock with a TTL. `owner` must be unique to one acquisition."""

    async def acquire(self, name: str, owner: str, ttl_ms: int) -> int | None:
        """Try to acquire the lock. Return the fencing token (0 if unsupported), or None if the lock is held."""

    async def extend(self, name: str, owner: str, ttl_ms: int) -> bool:
        """Reset the TTL. Return False if `owner` no longer holds the lock."""

    async def release(self, name: str, owner: str) -> bool:
        """Release the lock. Return False if `owner` no longer held it."""

    async def holder(self, name: str) -> str | None:
        """Return the current owner. The result may be outdated by the time it is used."""


async def open_lock(kind: str, process: Process) -> Lock:
    """Connect to the lock service of the given kind: "redis", "redlock5" or "raft"."""
    if kind == "redis":
        return await RedisLock.open(process.backends["redis"][0], process.key_prefix)
    if kind == "redlock5":
        return await Redlock.open(process.backends["redlock"], process.key_prefix)
    if kind == "raft":
        return KvLock(await open_kv(process, "kv"), process.key_prefix)
    raise UsageError(f"unknown lock type {kind!r} (choose from redis, redlock5, raft)")
