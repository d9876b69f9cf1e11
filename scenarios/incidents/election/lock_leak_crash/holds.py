"""Stock reservations (holds) in Redis: one key per unit, whose value is a token that identifies the owner.

The caller chooses how safe each operation is:
- Given `ttl_ms`, `acquire` sets the key and its TTL in one command (`SET NX PX`). A caller can instead set the TTL
  afterwards with `extend`, but a crash between the two calls leaves a hold that never expires.
- Given `owner`, `extend` and `release` change the hold only if it has that owner. With None, they change any worker's
  hold.

A worker can also keep a lease, a separate key with a TTL that shows that its process is running (see `reaper.py`).
"""

from scenarios.kit.redis_keys import EXTEND, RELEASE, OwnedRedisKeys

HOLD_PREFIX = "hold:"
_LEASE_PREFIX = "alive:"

_ACQUIRE = "if redis.call('set', KEYS[1], ARGV[1], 'NX') then return 1 end return 0"
_ACQUIRE_WITH_TTL = "if redis.call('set', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2]) then return 1 end return 0"
_RENEW_LEASE = "redis.call('set', KEYS[1], '1', 'PX', ARGV[1]) return 1"
_EXPIRE = "return redis.call('pexpire', KEYS[1], ARGV[1])"
_DELETE = "return redis.call('del', KEYS[1])"


class Holds(OwnedRedisKeys):
    """Operations on holds and worker leases. Units have names such as "sku3.u1"."""

    async def acquire(self, unit: str, owner: str, ttl_ms: int | None) -> bool:
        """Acquire a hold. Return False if the unit is already held. Without `ttl_ms`, the hold never expires."""
        if ttl_ms is None:
            return bool(await self._client.script(_ACQUIRE, (self._key(unit),), owner))
        return bool(await self._client.script(_ACQUIRE_WITH_TTL, (self._key(unit),), owner, ttl_ms))

    async def extend(self, unit: str, ttl_ms: int, owner: str | None) -> bool:
        """Reset the hold's TTL. Return False if there is no matching hold."""
        script, owner_args = (_EXPIRE, ()) if owner is None else (EXTEND, (owner,))
        return bool(await self._client.script(script, (self._key(unit),), *owner_args, ttl_ms))

    async def release(self, unit: str, owner: str | None) -> bool:
        """Release a hold. Return False if there is no matching hold."""
        script, owner_args = (_DELETE, ()) if owner is None else (RELEASE, (owner,))
        return bool(await self._client.script(script, (self._key(unit),), *owner_args))

    async def owner_of(self, unit: str) -> str | None:
        """Return the owner token of a unit's hold, or None if the unit is not held."""
        return await self._client.get(self._key(unit))

    async def held_units(self) -> list[str]:
        """Return all units that are currently held."""
        prefix_length = len(self._key(""))
        return [key[prefix_length:] for key in await self._client.keys(self._key(""))]

    async def renew_lease(self, worker_id: str, ttl_ms: int) -> None:
        """Renew a worker's lease for `ttl_ms`. `worker_id` identifies the worker process, as in "w1/4711"."""
        await self._client.script(_RENEW_LEASE, (f"{self._prefix}{_LEASE_PREFIX}{worker_id}",), ttl_ms)

    async def has_lease(self, worker_id: str) -> bool:
        """Return whether the worker process has a lease that has not expired."""
        return await self._client.get(f"{self._prefix}{_LEASE_PREFIX}{worker_id}") is not None

    def _key(self, unit: str) -> str:
        return f"{self._prefix}{HOLD_PREFIX}{unit}"
