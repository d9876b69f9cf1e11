"""Keeps a service's ledger (`scenarios.kit.ledger`) consistent with its SQLite database, with a transactional outbox.

A service commits a side effect, such as a charge, to its database, and then appends a record of it to the ledger file.
A crash between the two steps would lose the record. The record is therefore first saved as an entry in the table
`entries` (the outbox), in the effect's own transaction.

Call `insert_entry` inside the transaction, and `Entry.append_to` right after the commit. Do not await anything in
between, so that entries reach the ledger in row order.

Invariants:
- An entry commits or rolls back together with its effect.
- Entries that a crash kept out of the ledger are appended exactly once when the ledger is reopened.
"""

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
    """A ledger record that has yet to be appended.

    Attributes:
        kind: The record's kind, such as "charged".
        line: The record's other fields.
        row: Its ID in the `entries` table. It is 0 for a record that bypasses the outbox because it describes no
            database change, such as the record of an ignored duplicate request.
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
    await _append_missing_entries(db, process.ledger_path, ledger)
    return ledger


async def _append_missing_entries(db: sqlite3.Connection, path: Path, ledger: Ledger) -> None:
    """Append the entries after the highest row in the ledger. Rows are appended in order, so there are no gaps."""
    for row, kind, line in db.execute(
        "SELECT id, kind, line FROM entries WHERE id > ? ORDER BY id", (_last_row_in_ledger(path),)
    ).fetchall():
        await Entry(kind, msgspec.json.decode(line), row).append_to(ledger)


def _last_row_in_ledger(path: Path) -> int:
    """Return the highest entry ID that the ledger file contains, or 0."""
    return max((msgspec.json.decode(line).get("row", 0) for line in path.read_bytes().splitlines()), default=0)
