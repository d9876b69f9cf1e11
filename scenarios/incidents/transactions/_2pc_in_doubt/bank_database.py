"""A bank's SQLite database: balances, prepared transfers and their locks, and a log of all changes.

In 2PC, a bank prepares its part by locking the account and voting yes. It later resolves the part with the
coordinator's decision, commit or abort. In a saga, each part is a separate step that commits at once.

Invariants:
- A prepared transfer and its lock are durable before the vote is sent, and survive a restart.
- A transfer's first outcome is final, even if it arrives before the prepare request.
- Each log entry commits in the same transaction as its change, so the log has exactly one entry per change.
"""

from collections.abc import Mapping
from typing import Any, Literal

import msgspec

from scenarios.kit.database import open_db, transaction
from scenarios.record_writer import now_ns

TABLE_LOCK = "*"  # the lock name for table-level locking
Outcome = Literal["commit", "abort"]
_STATE_BY_OUTCOME: dict[Outcome, str] = {"commit": "committed", "abort": "aborted"}
_SCHEMA = """
CREATE TABLE IF NOT EXISTS accounts (name TEXT PRIMARY KEY, cents INTEGER NOT NULL CHECK (cents >= 0));
CREATE TABLE IF NOT EXISTS transfers (
    id TEXT PRIMARY KEY, account TEXT NOT NULL, cents INTEGER NOT NULL, state TEXT NOT NULL
);
CREATE TABLE IF NOT EXISTS steps (id TEXT, step TEXT, done INTEGER NOT NULL, PRIMARY KEY (id, step));
CREATE TABLE IF NOT EXISTS locks (name TEXT PRIMARY KEY, holder TEXT NOT NULL UNIQUE);
CREATE TABLE IF NOT EXISTS log (seq INTEGER PRIMARY KEY, kind TEXT NOT NULL, fields TEXT NOT NULL);
"""


class Entry(msgspec.Struct, frozen=True):
    """One entry of the database's log. `kind` names the change, such as "prepared". `fields["at_ns"]` is its time."""

    kind: str
    fields: dict[str, Any]


class TransferPart(msgspec.Struct, frozen=True):
    """This bank's part of the transfer `id`: a credit of `cents` to `account`, or a debit if `cents` is negative."""

    id: str
    account: str
    cents: int


class BankDatabase:
    """The database of one bank.

    `accounts` gives the initial balances in cents for a new database. With `one_lock`, a transfer locks the whole bank
    instead of one account.

    Each method that writes to the database returns the log entry that it added, or None if it had nothing to write. No
    method waits for a lock: callers check `lock_holder` first.
    """

    def __init__(self, path: str, accounts: Mapping[str, int], *, one_lock: bool = False) -> None:
        self._uses_table_lock = one_lock
        self._db = open_db(path)
        self._db.executescript(_SCHEMA)
        if not self.read_log(0):
            with transaction(self._db):
                self._db.executemany("INSERT INTO accounts VALUES (?, ?)", accounts.items())
                self._append_log_entry("opened", accounts=dict(accounts))

    def close(self) -> None:
        self._db.close()

    # Two-phase commit

    def prepare(self, part: TransferPart) -> Entry:
        """Vote on a transfer. Return a "prepared" entry, or a "refused" entry with the reason."""
        with transaction(self._db):
            if reason := self._rejection_reason(part.account, part.cents):
                return self._record_no_vote(part, reason)
            self._db.execute("INSERT INTO transfers VALUES (?, ?, ?, 'prepared')", (part.id, part.account, part.cents))
            self._db.execute("INSERT INTO locks VALUES (?, ?)", (self._lock_name(part.account), part.id))
            scope = {"lock": "table"} if self._uses_table_lock else {}
            return self._append_log_entry("prepared", txn=part.id, account=part.account, cents=part.cents, **scope)

    def vote_no(self, part: TransferPart, reason: str, **fields: Any) -> Entry:
        """Vote no, for a reason that the caller supplies."""
        with transaction(self._db):
            return self._record_no_vote(part, reason, **fields)

    def resolve(self, txn: str, outcome: Outcome, by: str) -> Entry | None:
        """Commit or abort a transfer, and release its lock. `by` names the process or rule that decided.

        A transfer that this bank has never seen is recorded as aborted, whatever `outcome` is. Return None if the
        transfer already has an outcome.
        """
        with transaction(self._db):
            if (state := self.transfer_state(txn)) not in ("", "prepared"):
                return None
            part = self._load_part(txn) if state else TransferPart(txn, "", 0)
            if state and outcome == "commit":
                self._db.execute("UPDATE accounts SET cents = cents + ? WHERE name = ?", (part.cents, part.account))
            self._db.execute("DELETE FROM locks WHERE holder = ?", (txn,))
            kind = _STATE_BY_OUTCOME[outcome if state else "abort"]
            self._db.execute(
                "INSERT OR REPLACE INTO transfers VALUES (?, ?, ?, ?)", (txn, part.account, part.cents, kind)
            )
            return self._append_log_entry(kind, txn=txn, account=part.account, cents=part.cents, by=by)

    def in_doubt_parts(self) -> list[TransferPart]:
        """Return the transfers that are prepared but not yet resolved."""
        rows = self._db.execute("SELECT id, account, cents FROM transfers WHERE state = 'prepared' ORDER BY id")
        return [TransferPart(*row) for row in rows]

    def transfer_state(self, txn: str) -> str:
        """Return "prepared", "committed", "aborted" or "refused", or "" for an unknown transfer."""
        row = self._db.execute("SELECT state FROM transfers WHERE id = ?", (txn,)).fetchone()
        return row[0] if row else ""

    # Local transactions

    def transfer_locally(self, txn: str, source: str, target: str, cents: int) -> Entry:
        """Transfer money between two accounts of this bank. Return a "moved" or "refused" entry."""
        with transaction(self._db):
            if reason := self._rejection_reason(source, -cents) or self._rejection_reason(target, cents):
                return self._append_log_entry("refused", txn=txn, account=source, cents=-cents, reason=reason)
            for account, change in ((source, -cents), (target, cents)):
                self._db.execute("UPDATE accounts SET cents = cents + ? WHERE name = ?", (change, account))
            return self._append_log_entry("moved", txn=txn, source=source, target=target, cents=cents)

    def apply_saga_step(self, part: TransferPart, step: str) -> Entry | None:
        """Commit one saga step. Return a "stepped" or "refused" entry, or None if the step was already attempted."""
        with transaction(self._db):
            if self.was_step_applied(part.id, step) is not None:
                return None
            reason = self._rejection_reason(part.account, part.cents)
            self._db.execute("INSERT INTO steps VALUES (?, ?, ?)", (part.id, step, not reason))
            if reason:
                return self._append_log_entry(
                    "refused", txn=part.id, account=part.account, cents=part.cents, reason=reason, step=step
                )
            self._db.execute("UPDATE accounts SET cents = cents + ? WHERE name = ?", (part.cents, part.account))
            return self._append_log_entry("stepped", txn=part.id, account=part.account, cents=part.cents, step=step)

    def was_step_applied(self, txn: str, step: str) -> bool | None:
        """Return whether a saga step was applied, or None if it was never attempted."""
        row = self._db.execute("SELECT done FROM steps WHERE id = ? AND step = ?", (txn, step)).fetchone()
        return bool(row[0]) if row else None

    def log_lock_timeout(self, txn: str, account: str, holder: str) -> Entry:
        """Log that a request timed out waiting for the lock held by the transfer `holder`."""
        with transaction(self._db):
            return self._append_log_entry("blocked", txn=txn, account=account, holder=holder)

    # Queries

    def balance(self, account: str) -> int | None:
        row = self._db.execute("SELECT cents FROM accounts WHERE name = ?", (account,)).fetchone()
        return int(row[0]) if row else None

    def lock_holder(self, *accounts: str) -> str | None:
        """Return the prepared transfer that locks any of the accounts, or None."""
        for account in accounts:
            row = self._db.execute("SELECT holder FROM locks WHERE name = ?", (self._lock_name(account),)).fetchone()
            if row:
                return str(row[0])
        return None

    def read_log(self, first: int) -> list[Entry]:
        """Return the log entries from index `first` onwards. The oldest has index 0."""
        rows = self._db.execute("SELECT kind, fields FROM log ORDER BY seq LIMIT -1 OFFSET ?", (first,))
        return [Entry(kind, msgspec.json.decode(fields)) for kind, fields in rows]

    # Helpers that run inside a transaction

    def _rejection_reason(self, account: str, change_cents: int) -> str:
        """Return why the account's balance cannot change by this amount, or "" if it can."""
        balance = self.balance(account)
        if balance is None:
            return "no such account"
        return "not enough money" if balance + change_cents < 0 else ""

    def _record_no_vote(self, part: TransferPart, reason: str, **fields: Any) -> Entry:
        self._db.execute(
            "INSERT OR IGNORE INTO transfers VALUES (?, ?, ?, 'refused')", (part.id, part.account, part.cents)
        )
        return self._append_log_entry(
            "refused", txn=part.id, account=part.account, cents=part.cents, reason=reason, **fields
        )

    def _load_part(self, txn: str) -> TransferPart:
        return TransferPart(
            *self._db.execute("SELECT id, account, cents FROM transfers WHERE id = ?", (txn,)).fetchone()
        )

    def _lock_name(self, account: str) -> str:
        return TABLE_LOCK if self._uses_table_lock else account

    def _append_log_entry(self, kind: str, **fields: Any) -> Entry:
        entry = Entry(kind, {**fields, "at_ns": now_ns()})
        self._db.execute(
            "INSERT INTO log (kind, fields) VALUES (?, ?)", (kind, msgspec.json.encode(entry.fields).decode())
        )
        return entry
