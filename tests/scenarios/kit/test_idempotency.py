"""Tests of each idempotency store's guarantees, and of the responses to duplicate requests."""

import asyncio
import sqlite3
from pathlib import Path
from typing import Any

import pytest

from scenarios.backends.redis.client import RedisClient
from scenarios.kit.idempotency import (
    SCHEMA,
    IdempotencyGuard,
    KeyAlreadyUsed,
    MemoryStore,
    SqlStore,
    StatusAndBody,
    Store,
    StoredResult,
    StoreResultCallback,
    fingerprint,
)
from scenarios.kit.redis_idempotency import RedisStore
from scenarios.kit.rpc import CONFLICT, MISMATCH, OK, STALE

RENT, UTILITIES = {"cents": 90_000, "recipient": "landlord"}, {"cents": 6_000, "recipient": "city"}
DAY_MS = 86_400_000.0


def database(path: Path | str = ":memory:") -> sqlite3.Connection:
    db = sqlite3.connect(path, isolation_level=None)
    db.execute(SCHEMA)
    db.execute("CREATE TABLE IF NOT EXISTS charges (id INTEGER PRIMARY KEY)")
    return db


class Effects:
    """Charges, each in its own transaction. If `gate` is set, a charge waits for it first."""

    def __init__(self, db: sqlite3.Connection, status: int = OK) -> None:
        self._db = db
        self._status = status
        self.gate: asyncio.Event | None = None

    async def __call__(self, keep: StoreResultCallback) -> StatusAndBody:
        if self.gate is not None:
            await self.gate.wait()
        self._db.execute("BEGIN IMMEDIATE")
        row = self._db.execute("INSERT INTO charges DEFAULT VALUES").lastrowid
        answered = (self._status, {"receipt": row})
        try:
            keep(answered)
        except KeyAlreadyUsed:
            self._db.execute("ROLLBACK")
            raise
        self._db.execute("COMMIT")
        return answered

    @property
    def count(self) -> int:
        found: int = self._db.execute("SELECT count(*) FROM charges").fetchone()[0]
        return found


def once_of(
    store: Store, *, within: bool = False, locks: bool = False, compares: bool = False, ttl_ms: float = DAY_MS
) -> IdempotencyGuard:
    keep = store.keep_in_transaction if within and isinstance(store, SqlStore) else None
    return IdempotencyGuard(
        store,
        store_in_transaction=keep,
        locks=locks,
        compares_fingerprints=lambda: compares,
        ttl_ms=ttl_ms,
        retry_after_ms=300.0,
    )


@pytest.mark.parametrize("kind", ["memory", "separate", "same_txn"])
async def test_duplicate_request_gets_the_stored_response(kind: str) -> None:
    db = database()
    once = once_of(MemoryStore() if kind == "memory" else SqlStore(db), within=kind == "same_txn")
    effects = Effects(db)
    assert await once.serve("k", RENT, effects) == ("done", (OK, {"receipt": 1}))
    assert await once.serve("k", RENT, effects) == ("replayed", (OK, {"receipt": 1, "replayed": True}))
    assert await once.serve("k2", RENT, effects) == ("done", (OK, {"receipt": 2}))
    assert effects.count == 2


@pytest.mark.processes
async def test_redis_store_replays_the_response(port: RedisClient) -> None:
    db = database()
    effects = Effects(db)
    first, second = (once_of(RedisStore(port, "run:", DAY_MS)) for _ in range(2))
    assert (await first.serve("k", RENT, effects))[0] == "done"
    assert await second.serve("k", RENT, effects) == ("replayed", (OK, {"receipt": 1, "replayed": True}))
    assert await port.keys("run:") == ["run:idem:k"]


async def test_result_commits_atomically_with_the_effect(tmp_path: Path) -> None:
    """Neither the effect nor its result is visible before the commit or after a rollback."""
    db, other = database(tmp_path / "db"), database(tmp_path / "db")
    once = once_of(SqlStore(db), within=True)

    async def dies_before_its_commit(keep: StoreResultCallback) -> StatusAndBody:
        db.execute("BEGIN IMMEDIATE")
        db.execute("INSERT INTO charges DEFAULT VALUES")
        keep((OK, {}))
        assert await SqlStore(other).find("k") is None
        db.execute("ROLLBACK")
        raise ZeroDivisionError

    with pytest.raises(ZeroDivisionError):
        await once.serve("k", RENT, dies_before_its_commit)
    assert await SqlStore(other).find("k") is None
    assert (await once.serve("k", RENT, Effects(db)))[0] == "done"


async def test_separate_store_loses_the_result_in_a_crash() -> None:
    db = database()
    effects = Effects(db)

    async def dies_behind_its_commit(keep: StoreResultCallback) -> StatusAndBody:
        await effects(keep)
        raise ZeroDivisionError

    for within, kept in ((False, None), (True, {"receipt": 2})):
        with pytest.raises(ZeroDivisionError):
            await once_of(SqlStore(db), within=within).serve("k", RENT, dies_behind_its_commit)
        found = await SqlStore(db).find("k")
        assert (found.body if found else None) == kept


async def two_at_once(once: IdempotencyGuard, effects: Effects) -> list[tuple[str, StatusAndBody]]:
    """Send the second request while the first is in progress."""
    effects.gate = asyncio.Event()
    first = asyncio.ensure_future(once.serve("k", RENT, effects))
    await asyncio.sleep(0)
    second = asyncio.ensure_future(once.serve("k", RENT, effects))
    await asyncio.sleep(0)
    effects.gate.set()
    return [await first, await second]


async def test_check_then_write_runs_a_concurrent_effect_twice() -> None:
    effects = Effects(database())
    outcomes = await two_at_once(once_of(MemoryStore()), effects)
    assert [how for how, _ in outcomes] == ["done", "done"]
    assert effects.count == 2


@pytest.mark.parametrize(("within", "count", "how"), [(True, 1, "replayed"), (False, 2, "replayed")])
async def test_unique_key_rolls_back_the_second_writer(within: bool, count: int, how: str) -> None:
    db = database()
    effects = Effects(db)
    outcomes = await two_at_once(once_of(SqlStore(db, unique=True), within=within), effects)
    assert [how for how, _ in outcomes] == ["done", how]
    assert outcomes[1][1] == (OK, {"receipt": 1, "replayed": True})
    assert effects.count == count


async def test_concurrent_request_gets_retry_after_with_a_lock() -> None:
    effects = Effects(database())
    once = once_of(MemoryStore(), locks=True)
    outcomes = await two_at_once(once, effects)
    assert outcomes[1] == ("busy", (CONFLICT, {"retry_after_ms": 300.0}))
    assert (await once.serve("k", RENT, effects))[0] == "replayed"
    assert effects.count == 1


async def test_lock_is_always_released() -> None:
    once = once_of(MemoryStore(), locks=True)

    async def fails(_keep: StoreResultCallback) -> StatusAndBody:
        raise ZeroDivisionError

    with pytest.raises(ZeroDivisionError):
        await once.serve("k", RENT, fails)
    assert (await once.serve("k", RENT, Effects(database())))[0] == "done"


@pytest.mark.parametrize(
    ("compares", "how", "answered"),
    [
        (True, "mismatch", (MISMATCH, {"why": "this idempotency key was already used for a different request"})),
        (False, "replayed", (OK, {"receipt": 1, "replayed": True})),
    ],
)
async def test_reused_key_is_rejected_or_replayed(compares: bool, how: str, answered: StatusAndBody) -> None:
    effects = Effects(database())
    once = once_of(MemoryStore(), compares=compares)
    await once.serve("k", RENT, effects)
    assert await once.serve("k", UTILITIES, effects) == (how, answered)
    assert effects.count == 1


async def test_key_expires_after_its_ttl() -> None:
    db = database()
    effects = Effects(db)
    for store in (MemoryStore(), SqlStore(db), SqlStore(db, unique=True)):
        once = once_of(store, within=True, ttl_ms=0.0)
        assert [(await once.serve("k", RENT, effects))[0] for _ in range(2)] == ["done", "done"]


@pytest.mark.parametrize("within", [True, False])
async def test_rejected_request_is_not_stored(within: bool) -> None:
    db = database()
    once = once_of(SqlStore(db), within=within)
    assert await once.serve("k", RENT, Effects(db, STALE)) == ("done", (STALE, {"receipt": 1}))
    assert await SqlStore(db).find("k") is None


@pytest.mark.parametrize(
    ("other", "same"),
    [({"recipient": "landlord", "cents": 90_000}, True), (UTILITIES, False), ({**RENT, "x": 1}, False)],
)
def test_fingerprint_ignores_request_formatting(other: dict[str, Any], same: bool) -> None:
    assert (fingerprint(RENT) == fingerprint(other)) is same


async def test_stored_response_round_trips() -> None:
    kept = StoredResult("f", OK, {"receipt": "charged-1"}, 7)
    for store in (MemoryStore(), SqlStore(database())):
        await store.keep("k", kept)
        assert await store.find("k") == kept
        assert await store.find("k2") is None
