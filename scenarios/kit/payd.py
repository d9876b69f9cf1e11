"""A payment service process: charges and refunds in SQLite, with a ledger, optional fencing and idempotency keys.

The *ledger* is an append-only file with one record per charge or refund. It is checked for violations after the run.

Process arguments, which all configure idempotency keys and are optional:
    remembers: The name of the setting that turns the keys on and off, such as "idempotency". Without it, they are off.
    store: Where the result for each key is stored. Required with `remembers`.
        - "same_txn": In SQLite, in the transaction of the charge or refund.
        - "separate": In SQLite, in a later transaction.
        - "memory", "redis": In this process's memory, or in Redis.
    concurrent: How two concurrent requests with the same key are handled.
        - "check_then_insert": Both run.
        - "unique_key": Both run, but the second fails to store its result. With "same_txn", it is rolled back.
        - "lock": The second gets status 409.
    retry_after_ms: The retry delay sent with a 409 response (default 0).
    key_ttl_ms: How long a key is remembered (default one day).
    logs_results: Whether to log each result that is stored. Expired and conflicting keys are always logged.

Settings, read on every request:
    fencing: "on" rejects a request with a stale fencing token (see `fence.py`).
    fingerprint: "on" rejects a request that reuses the key of a different request (see `idempotency.py`).

Faults can be injected at two failpoints: `payd.in_flight` (before the transaction) and `payd.committed` (before the
response).

Invariants:
- Every request is executed, including duplicates, unless fencing or an idempotency key prevents it.
- The fencing check runs in the same transaction as the charge or refund.
- The ledger record is durable before the response is sent. Records that a crash left unwritten are added on restart.
"""

import sqlite3
from functools import partial
from typing import Any, Literal, NamedTuple

from scenarios.kit import fence, idempotency, ledger_outbox
from scenarios.kit.database import open_db, transaction
from scenarios.kit.idempotency import IdempotencyGuard, MemoryStore, SqlStore, StatusAndBody, StoreResultCallback
from scenarios.kit.ledger import Ledger
from scenarios.kit.process import Process
from scenarios.kit.rpc import OK, STALE, serve
lazy from scenarios.kit.redis_idempotency import RedisStore

DAY_MS = 86_400_000.0
# Excluded from the request fingerprint, because they can differ between attempts at the same operation.
REQUEST_METADATA = ("key", "caller", "request")

OperationKind = Literal["charged", "refunded"]  # the kind of an operation's ledger record


class TransactionResult(NamedTuple):
    row: int  # the ID of the inserted row, or 0 if the operation was rejected
    newer_token: int | None  # the fencing token that caused the rejection


async def main(process: Process) -> None:
    payd = await open_payd(process)
    await serve(
        process.socket_path(process.name),
        {"charge": payd.charge, "refund": payd.refund, "status": payd.status},
        process.tasks,
    )
    await process.serve_forever()


async def open_payd(process: Process) -> Payd:
    """Open the service's database and ledger, recovering any state from before a restart."""
    db = open_db(process.work_dir / f"{process.name}.sqlite", ledger_outbox.SCHEMA, fence.SCHEMA, idempotency.SCHEMA)
    ledger = await ledger_outbox.open_ledger(process, db)
    return Payd(db, ledger, process, await _build_idempotency_guard(process, db))


async def _build_idempotency_guard(process: Process, db: sqlite3.Connection) -> IdempotencyGuard | None:
    """Build the guard from the process arguments. Return None if the service does not support idempotency keys."""
    args = process.args
    if "remembers" not in args:
        return None
    sql = SqlStore(db, unique=args.get("concurrent") == "unique_key")
    ttl_ms = args.get("key_ttl_ms", DAY_MS)
    if args["store"] == "redis":
        store: idempotency.Store = await RedisStore.open(process.backends["redis"][0], process.key_prefix, ttl_ms)
    else:
        store = MemoryStore() if args["store"] == "memory" else sql

    def log(event: str, fields: dict[str, Any]) -> None:
        if event != "stored" or args.get("logs_results"):
            shown = {name: value for name, value in fields.items() if name != "kind"}
            process.trace(f"idempotency.{event}", store=args["store"], **shown)

    return IdempotencyGuard(
        store,
        store_in_transaction=sql.keep_in_transaction if args["store"] == "same_txn" else None,
        locks=args.get("concurrent") == "lock",
        compares_fingerprints=lambda: process.setting("fingerprint", "off") == "on",
        ttl_ms=ttl_ms,
        retry_after_ms=args.get("retry_after_ms", 0.0),
        log=log,
    )


class Payd:
    """The payment service's RPC handlers. Each takes the call's arguments and returns `(status, body)`."""

    def __init__(
        self, db: sqlite3.Connection, ledger: Ledger, process: Process, guard: IdempotencyGuard | None
    ) -> None:
        self._db = db
        self._ledger = ledger
        self._process = process
        self._idempotency_guard = guard

    async def status(self, args: dict[str, Any]) -> StatusAndBody:
        """Report whether `args["order"]` has been charged, as the body `{"charged": bool}`.

        With fencing on, register the optional `args["token"]`. Otherwise a former lock holder could charge the order
        between this read and the caller's own charge.
        """
        if "token" in args and self._process.setting("fencing", "off") == "on":
            with transaction(self._db):
                fence.admit(self._db, args["order"], args["token"])
        row = self._db.execute(
            "SELECT count(*) FROM entries WHERE kind = 'charged' AND about = ?", (args["order"],)
        ).fetchone()
        return OK, {"charged": row[0] > 0}

    async def charge(self, args: dict[str, Any]) -> StatusAndBody:
        """Record a charge, and respond with its `receipt`. `args["key"]` is the optional idempotency key.

        With fencing on, `args` must have `order` and `token`. A stale token gets 412 with the newer token as `seen`.
        """
        return await self._serve_request("charged", args)

    async def refund(self, args: dict[str, Any]) -> StatusAndBody:
        """Record a refund. The arguments and responses are those of `charge`."""
        return await self._serve_request("refunded", args)

    async def _serve_request(self, kind: OperationKind, args: dict[str, Any]) -> StatusAndBody:
        """Execute a charge or refund, through the idempotency guard if keys are enabled and the request has one."""
        key = args.get("key")
        if (
            self._idempotency_guard is None
            or not key
            or self._process.setting(self._process.args["remembers"]) == "off"
        ):
            return await self._execute_operation(kind, args, lambda _response: None)
        request = {"kind": kind, **{name: value for name, value in args.items() if name not in REQUEST_METADATA}}
        operation = partial(self._execute_operation, kind, args)
        metadata = {name: args[name] for name in REQUEST_METADATA if name in args}
        outcome, response = await self._idempotency_guard.serve(key, request, operation, metadata)
        if outcome != "done":
            await self._ledger.append(outcome, **args, receipt=response[1].get("receipt", ""))
        return response

    async def _execute_operation(
        self, kind: OperationKind, args: dict[str, Any], store_result: StoreResultCallback
    ) -> StatusAndBody:
        """Commit a charge or refund and append it to the ledger, or reject it if its fencing token is stale."""
        await self._process.failpoint("payd.in_flight", **args)
        row, newer_token = self.transact(kind, args, store_result)
        if newer_token is not None:
            await self._ledger.append("rejected", **args, seen=newer_token)
            return STALE, {"seen": newer_token}
        await self._ledger.append(kind, **args, row=row)
        await self._process.failpoint("payd.committed", **args)
        return OK, {"receipt": _format_receipt_id(kind, row)}

    def transact(
        self, kind: OperationKind, args: dict[str, Any], store_result: StoreResultCallback
    ) -> TransactionResult:
        """Check the fencing token and record the operation in one transaction.

        `store_result` is called inside the transaction, to store the response under the idempotency key.
        """
        with transaction(self._db):
            return self._check_token_and_insert(kind, args, store_result)

    def _check_token_and_insert(
        self, kind: OperationKind, args: dict[str, Any], store_result: StoreResultCallback
    ) -> TransactionResult:
        newer_token = None
        if self._process.setting("fencing", "off") == "on":
            newer_token = fence.admit(self._db, args["order"], args["token"])
        row = 0
        if newer_token is None:
            row = ledger_outbox.insert_entry(self._db, kind, args, args.get("order")).row
            store_result((OK, {"receipt": _format_receipt_id(kind, row)}))
        return TransactionResult(row, newer_token)


def _format_receipt_id(kind: OperationKind, row: int) -> str:
    return f"{kind}-{row}"
