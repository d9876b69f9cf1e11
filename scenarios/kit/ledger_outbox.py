"""Keeps a service's ledger (`scenarios.kit.ledger`) consistent with its SQLite database, with a transactional outbox.

The outbox is the table `entries`. Insert an entry in the transaction of each side effect, and append it to the ledger
right after the commit. Do not await anything in between, so that entries reach the ledger in row order.

Invariants:
- An entry commits or rolls back together with its effect.
- Entries that a crash kept out of the ledger are appended exactly once when the ledger is reopened.
"""

from __future__ import annotations

import sqlite3
from pathlib import Path
from typing import Any

import msgspec

from scenarios.kit.ledger import Ledger
from scenarios.kit.process import Process

SCHEMA = (
    "CREATE TABLE IF NOT EXISTS entries (id INTEGER PRIMARY KEY, kind TEXT NOT NULL, about TEXT, line BLOB NOT NULL)"
)


class Entry(msgspec.Struct, frozen=True):
    """A ledger record that has yet to be appended. `line` holds its fields.

    `row` is its ID in the `entries` table, or 0 if the database was not changed and there is nothing to recover.
    """

    kind: str
    line: dict[str, Any]
    row: int = 0

    async def append_to(self, ledger: Ledger) -> None:
        """Append this entry to `ledger`, and wait until it is durable."""
        await ledger.append(self.kind, **self.line, row=self.row)


def insert_entry(db: sqlite3.Connection, kind: str, line: dict[str, Any], lookup_key: str | None = None) -> Entry:
    """Insert an entry; call this inside the effect's transaction.

    `lookup_key`, such as an order ID, is stored in the column `about`, so that the service can query its entries.
    """
    values = (kind, lookup_key, msgspec.json.encode(line))
    return Entry(
        kind, line, db.execute("INSERT INTO entries (kind, about, line) VALUES (?, ?, ?)", values).lastrowid or 0
    )


async def open_ledger(process: Process, db: sqlite3.Connection) -> Ledger:
    """Open the process's ledger, and append any committed entries that it lacks. `db` must contain `SCHEMA`."""
    ledger = Ledger.open(process.ledger_path, process.tasks)
    await _write_missing_lines(db, process.ledger_path, ledger)
    return ledger


async def _write_missing_lines(db: sqlite3.Connection, path: Path, ledger: Ledger) -> None:
    """Append the entries after the highest row in the ledger. Rows are appended in order, so there are no gaps."""
    for row, kind, line in db.execute(
        "SELECT id, kind, line FROM entries WHERE id > ? ORDER BY id", (_last_row_in_ledger(path),)
    ).fetchall():
        await Entry(kind, msgspec.json.decode(line), row).append_to(ledger)


def _last_row_in_ledger(path: Path) -> int:
    return max((msgspec.json.decode(line).get("row", 0) for line in path.read_bytes().splitlines()), default=0)
