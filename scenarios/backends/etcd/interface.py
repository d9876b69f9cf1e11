"""The client interface of the key-value backend: the subset of etcd's API that incidents use.

It is implemented for the built-in Raft group and, through aetcd, for real etcd.

Invariants:
- `Refused` means that the operation had no effect and never will. `OutcomeUnknown` means that it may have taken effect,
  or still may.
- Reads are linearizable by default and have no effect, so a read without a response raises `Refused`.
- An operation is retried automatically only if it definitely had no effect.
"""

from typing import Protocol

import msgspec

from cluster.core.errors import FaultlineError
from cluster.core.kv.ops import (
    LINEARIZABLE,
    SERIALIZABLE,
    Compare,
    Delete,
    Deleted,
    DeleteRange,
    KeyValue,
    Page,
    Put,
    Range,
    TxnStep,
)

__all__ = [
    "LINEARIZABLE",
    "SERIALIZABLE",
    "Compare",
    "Delete",
    "DeleteRange",
    "Deleted",
    "KeyValue",
    "Kv",
    "Page",
    "Put",
    "PutResult",
    "Range",
    "Refused",
    "TxnResult",
    "TxnStep",
]


class Refused(FaultlineError):
    """The operation definitely had no effect. The message gives the reason."""


class PutResult(msgspec.Struct, frozen=True):
    """The result of a `Put` in a transaction: the revision that it created."""

    revision: int


class TxnResult(msgspec.Struct, frozen=True):
    """The result of a transaction.

    Attributes:
        succeeded: Whether all comparisons were true.
        steps: The result of each step in the branch that ran, in order.
    """

    succeeded: bool
    steps: tuple[PutResult | Deleted | Page, ...]


class Kv(Protocol):
    """A client for string keys and values. Operations may raise `Refused`, and writes also `OutcomeUnknown`."""

    async def get(self, key: str, mode: str = LINEARIZABLE) -> KeyValue | None:
        """Return the entry for `key`, or None. A `SERIALIZABLE` read uses one node's local state and may be stale."""

    async def range(self, first: str, end: str | None, limit: int = 1_000) -> tuple[KeyValue, ...]:
        """Return up to `limit` entries with keys in `[first, end)`, in key order. `end=None` means no upper bound."""

    async def prefix(self, prefix: str, limit: int = 1_000) -> tuple[KeyValue, ...]:
        """Return up to `limit` entries whose keys start with `prefix`, in key order."""

    async def put(self, key: str, value: str, lease: int = 0) -> int:
        """Write a key, and return the new revision. With a `lease` ID, the key is deleted when the lease ends."""

    async def delete(self, key: str) -> bool:
        """Delete a key, and return whether it existed."""

    async def txn(
        self, compares: tuple[Compare, ...], then: tuple[TxnStep, ...], otherwise: tuple[TxnStep, ...] = ()
    ) -> TxnResult:
        """Run `then` if all `compares` are true, or else `otherwise`, atomically and in one revision."""

    async def grant(self, ttl_ms: float) -> int:
        """Grant a lease of at least `ttl_ms`, and return its ID. etcd rounds up to seconds and has a minimum TTL."""

    async def keep_alive(self, lease: int) -> bool:
        """Renew a lease. Return False if it no longer exists."""

    async def revoke(self, lease: int) -> bool:
        """End a lease and delete its keys. Return False if it no longer exists."""

    async def close(self) -> None: ...
