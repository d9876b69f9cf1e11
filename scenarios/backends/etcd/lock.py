"""An etcd-style distributed lock: a key that is attached to a lease and created only if it does not exist.

The lock is lost when its lease expires. Each acquisition returns a *fencing token*, a number with which storage can
reject writes from an earlier holder.

Invariants:
- The fencing token is the key's creation revision. Revisions increase with every write, also across failovers, so a
  later holder always has a higher token.
- If the outcome of an acquisition is unknown, its lease is revoked, after which the key can no longer be created.
"""

from cluster.core.errors import OutcomeUnknown
from scenarios.backends.etcd.interface import Compare, Kv, Put, PutResult, Refused


class KvLock:
    """Named locks in the etcd-style store `kv`. Keys start with `prefix`, so that several runs can share a server.

    An owner may hold only one lock at a time, because leases are tracked by owner. `extend` and `release` therefore
    ignore `name`.

    Methods propagate `Refused` and `OutcomeUnknown` from the store, except as described in `acquire`.
    """

    def __init__(self, kv: Kv, prefix: str) -> None:
        self._kv = kv
        self._prefix = prefix
        self._leases: dict[str, int] = {}  # owner -> the lease of its acquisition

    async def acquire(self, name: str, owner: str, ttl_ms: int) -> int | None:
        """Try once to acquire the lock. Return its fencing token, or None if it was not acquired.

        An attempt reads the key, grants a lease and then creates the key. Raise `Refused` if the store rejects the read
        or the grant. Return None in these cases:
        - Another holder has the lock.
        - The outcome of the grant is unknown.
        - The creation of the key is rejected or has an unknown outcome.
        """
        if await self.holder(name) is not None:
            return None  # this read is cheap; granting and revoking an unused lease costs two writes
        try:
            lease = await self._kv.grant(ttl_ms)
        except OutcomeUnknown:
            return None  # if the lease was granted, it has no keys and will expire
        token = await self._create_lock_key(self._key(name), owner, lease)
        if token is None:
            await self._revoke_lease(lease)
        else:
            self._leases[owner] = lease
        return token

    async def _create_lock_key(self, key: str, owner: str, lease: int) -> int | None:
        try:
            result = await self._kv.txn((Compare(key, "create", "=", 0),), (Put(key, owner, lease),))
        except OutcomeUnknown, Refused:
            return None
        if not result.succeeded:
            return None
        (put_result,) = result.steps
        assert isinstance(put_result, PutResult)
        return put_result.revision

    async def _revoke_lease(self, lease: int) -> None:
        try:
            await self._kv.revoke(lease)
        except OutcomeUnknown, Refused:
            pass  # the lease is not renewed, so it will expire

    async def extend(self, name: str, owner: str, ttl_ms: int) -> bool:
        """Renew the owner's lease for its original TTL; `ttl_ms` is ignored. Return False if the lock was lost."""
        return owner in self._leases and await self._kv.keep_alive(self._leases[owner])

    async def release(self, name: str, owner: str) -> bool:
        """Release the lock by revoking the owner's lease. Return False if `owner` no longer held it."""
        return owner in self._leases and await self._kv.revoke(self._leases.pop(owner))

    async def holder(self, name: str) -> str | None:
        """Return the lock's current owner, or None if it is free."""
        entry = await self._kv.get(self._key(name))
        return None if entry is None else entry.value

    def _key(self, name: str) -> str:
        return f"{self._prefix}lock:{name}"
