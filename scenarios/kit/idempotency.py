"""Server-side idempotency keys, which keep a retried request from being executed twice.

For example, a client sends a charge with the key "k1", times out, and sends it again. `IdempotencyGuard` runs the
charge once and saves the response in a `Store`. The retry gets the saved response, and the customer pays once.

The operation that a request performs, here the charge, is its effect. The saved response is its result. A result also
holds the request's fingerprint, a hash of its fields, so that the guard can tell a retry from a different request that
reuses the key.

An incident can turn off each of the guard's three protections:
- Storing the result in the effect's transaction. Without it, a retry after a crash can repeat the effect.
- Locking the key. Without it, two concurrent requests can both find no result, and both run the effect.
- Comparing fingerprints. Without it, a different request that reuses a key gets the first request's result.

Sources: Stripe's idempotent requests (API v1), and the IETF draft on the Idempotency-Key header.
"""

import hashlib
import sqlite3
from collections.abc import Awaitable, Callable
from typing import Any, Literal, Protocol

import msgspec

from cluster.core.errors import FaultlineError
from scenarios.kit.rpc import CONFLICT, MISMATCH, OK
from scenarios.record_writer import now_ns

SCHEMA = "CREATE TABLE IF NOT EXISTS idempotency (key TEXT PRIMARY KEY, kept BLOB NOT NULL)"
_INSERT = "INSERT INTO idempotency VALUES (?, ?)"
_UPSERT = "INSERT OR REPLACE INTO idempotency VALUES (?, ?)"
KEYS_MAX = 100_000  # the capacity of a `MemoryStore`
ServeOutcome = Literal["done", "replayed", "busy", "mismatch"]  # see `IdempotencyGuard.serve`
StatusAndBody = tuple[int, dict[str, Any]]  # an RPC response: an HTTP-style status and its body
_sorted_keys_encoder = msgspec.json.Encoder(order="deterministic")


class KeyAlreadyUsed(FaultlineError):
    """Another request stored a result for this key first. The enclosing transaction must roll back."""


class StoredResult(msgspec.Struct, frozen=True):
    """The response stored for an idempotency key. `at_ns` is the monotonic time at which it was stored."""

    fingerprint: str
    status: int
    body: dict[str, Any]
    at_ns: int


_encode = msgspec.json.Encoder().encode
_decode = msgspec.json.Decoder(StoredResult).decode
StoreResultCallback = Callable[[StatusAndBody], None]  # called inside the effect's transaction
Effect = Callable[[StoreResultCallback], Awaitable[StatusAndBody]]


def fingerprint(request: dict[str, Any]) -> str:
    """Return the SHA-256 hex digest of a request, ignoring field order.

    Use integer cents for amounts: 60 and 60.0 have different fingerprints.
    """
    return hashlib.sha256(_sorted_keys_encoder.encode(request)).hexdigest()


class Store(Protocol):
    """Storage for results by idempotency key."""

    async def find(self, key: str) -> StoredResult | None:
        """Return the result stored for `key`, or None."""

    async def keep(self, key: str, kept: StoredResult) -> None:
        """Store the result `kept` for `key`, outside the effect's transaction.

        If the key already has a result, the store either overwrites it or raises `KeyAlreadyUsed`.
        """

    async def forget(self, key: str) -> None:
        """Delete the result of an expired key."""


class MemoryStore:
    """An in-memory `Store` for up to `KEYS_MAX` keys. Its results are lost when the process exits."""

    def __init__(self) -> None:
        self._results: dict[str, StoredResult] = {}

    async def find(self, key: str) -> StoredResult | None:
        return self._results.get(key)

    async def keep(self, key: str, kept: StoredResult) -> None:
        assert len(self._results) < KEYS_MAX
        self._results[key] = kept

    async def forget(self, key: str) -> None:
        self._results.pop(key, None)


class SqlStore:
    """A `Store` in the service's own SQLite database, which must contain `SCHEMA`.

    `keep_in_transaction` joins the caller's transaction; `keep` commits separately. With `unique`, storing an existing
    key raises `KeyAlreadyUsed` instead of overwriting it.
    """

    def __init__(self, db: sqlite3.Connection, *, unique: bool = False) -> None:
        self._db = db
        self._insert = _INSERT if unique else _UPSERT

    async def find(self, key: str) -> StoredResult | None:
        row = self._db.execute("SELECT kept FROM idempotency WHERE key = ?", (key,)).fetchone()
        return None if row is None else _decode(row[0])

    async def keep(self, key: str, kept: StoredResult) -> None:
        self.keep_in_transaction(key, kept)  # autocommit: a transaction of its own

    def keep_in_transaction(self, key: str, kept: StoredResult) -> None:
        """Store a result in the caller's open transaction. With `unique`, a duplicate key raises `KeyAlreadyUsed`."""
        try:
            self._db.execute(self._insert, (key, _encode(kept)))
        except sqlite3.IntegrityError:
            raise KeyAlreadyUsed(key) from None

    async def forget(self, key: str) -> None:
        self._db.execute("DELETE FROM idempotency WHERE key = ?", (key,))


class IdempotencyGuard:
    """Runs the effect of the first request with each key, and replays its result for later requests.

    Args:
        store_in_transaction: Stores a result inside the effect's transaction, such as `SqlStore.keep_in_transaction`.
            If None, the result is stored with `store.keep` after the effect.
        locks: Whether to reject a request while another one with the same key is in progress (status 409).
        compares_fingerprints: Returns whether fingerprints are currently compared.
        ttl_ms: How long a stored result stays valid.
        retry_after_ms: The retry delay to send with a 409 response.
        log: Receives the events "stored", "conflict" and "expired", with the fields of the request and its key.
    """

    def __init__(
        self,
        store: Store,
        *,
        store_in_transaction: Callable[[str, StoredResult], None] | None,
        locks: bool,
        compares_fingerprints: Callable[[], bool],
        ttl_ms: float,
        retry_after_ms: float = 0.0,
        log: Callable[[str, dict[str, Any]], None] = lambda event, fields: None,
    ) -> None:
        self._store = store
        self._store_in_transaction = store_in_transaction
        self._locks_keys = locks
        self._compares_fingerprints = compares_fingerprints
        self._ttl_ns = ttl_ms * 1e6
        self._retry_after_ms = retry_after_ms
        self._log = log
        # The key locks. Keeping them only in memory is safe, because a crash also ends the requests that held them.
        self._keys_in_progress: set[str] = set()

    async def serve(
        self, key: str, request: dict[str, Any], effect: Effect, metadata: dict[str, Any] | None = None
    ) -> tuple[ServeOutcome, StatusAndBody]:
        """Run `effect`, or replay the result stored for `key`. Only results with the status `OK` are stored.

        `effect` receives a callback, which it must call with its `(status, body)` inside its transaction. If the
        callback raises `KeyAlreadyUsed`, the effect must roll back and propagate it. `metadata`, such as the ID of
        this attempt, is logged with the request but is not part of its fingerprint.

        Return `(outcome, (status, body))`, with one of these outcomes:
        - "done": The effect ran.
        - "replayed": The response is the stored one, with `replayed: True` added to its body.
        - "busy": Another request with this key is in progress (409).
        - "mismatch": The key was already used for a different request (422).
        """
        if self._locks_keys:
            if key in self._keys_in_progress:
                return "busy", (CONFLICT, {"retry_after_ms": self._retry_after_ms})
            self._keys_in_progress.add(key)
        try:
            return await self._replay_or_run_effect(key, request, effect, metadata or {})
        finally:
            self._keys_in_progress.discard(key)

    async def _replay_or_run_effect(
        self, key: str, request: dict[str, Any], effect: Effect, metadata: dict[str, Any]
    ) -> tuple[ServeOutcome, StatusAndBody]:
        request_fingerprint = fingerprint(request)
        fields = {**request, **metadata, "key": key}
        stored = await self._store.find(key)
        if stored is not None:
            if now_ns() - stored.at_ns < self._ttl_ns:
                return self._replay_or_mismatch(stored, request_fingerprint)
            self._log("expired", {**fields, "age_ms": round((now_ns() - stored.at_ns) / 1e6)})
            await self._store.forget(key)

        def store_result(response: StatusAndBody) -> None:
            if self._store_in_transaction is not None and response[0] == OK:
                self._store_in_transaction(key, StoredResult(request_fingerprint, *response, now_ns()))
                self._log("stored", fields)

        try:
            response = await effect(store_result)
            if self._store_in_transaction is None and response[0] == OK:
                await self._store.keep(key, StoredResult(request_fingerprint, *response, now_ns()))
                self._log("stored", fields)
        except KeyAlreadyUsed:
            self._log("conflict", fields)
            # Keys are not locked, and a concurrent request stored its result first in a store with unique keys. If
            # results are stored in the effect's transaction, this request's effect has been rolled back.
            first = await self._store.find(key)
            assert first is not None, key
            return self._replay_or_mismatch(first, request_fingerprint)
        return "done", response

    def _replay_or_mismatch(self, stored: StoredResult, request_fingerprint: str) -> tuple[ServeOutcome, StatusAndBody]:
        if self._compares_fingerprints() and stored.fingerprint != request_fingerprint:
            return "mismatch", (MISMATCH, {"why": "this idempotency key was already used for a different request"})
        return "replayed", (stored.status, {**stored.body, "replayed": True})
