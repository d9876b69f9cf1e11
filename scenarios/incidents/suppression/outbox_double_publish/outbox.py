"""The transactional outbox: orders and their events in one SQLite database.

The order service stores each order together with an event in the outbox table. The *relay* publishes these events to
the message bus, and then marks their rows as published. These two steps cannot be made atomic.

A ledger entry is first stored in this database, so that a crash cannot lose it (see `scenarios.kit.ledger_outbox`).

Invariants:
- An order, its event and its ledger entry commit in one transaction.
- Published rows are never deleted, so they can later be compared with what was published.
"""

from pathlib import Path
from typing import Any

import msgspec

from scenarios.kit import ledger_outbox
from scenarios.kit.database import open_db, transaction
from scenarios.kit.ledger import Ledger
from scenarios.kit.ledger_outbox import Entry
from scenarios.kit.process import Process

_SCHEMA = (
    "CREATE TABLE IF NOT EXISTS orders (id TEXT PRIMARY KEY, body TEXT NOT NULL, event TEXT UNIQUE NOT NULL)",
    "CREATE TABLE IF NOT EXISTS outbox"
    " (row INTEGER PRIMARY KEY, event TEXT UNIQUE NOT NULL, body TEXT NOT NULL, published INTEGER)",
    "CREATE INDEX IF NOT EXISTS pending ON outbox (row) WHERE published = 0",
)


class Row(msgspec.Struct, frozen=True):
    """One row of the outbox table: its row ID (`row`), the event's ID (`event`) and the order's payload (`body`)."""

    row: int
    event: str
    body: dict[str, Any]


class Outbox:
    """The database that the order service and the relay share. Each method is one transaction."""

    def __init__(self, path: Path) -> None:
        self._db = open_db(path, ledger_outbox.SCHEMA, *_SCHEMA)

    async def open_ledger(self, process: Process) -> Ledger:
        """Open the process's ledger, and append the entries that a crash left in the database but not in the ledger."""
        return await ledger_outbox.open_ledger(process, self._db)

    def place(self, order: str, body: dict[str, Any], event: str) -> Entry:
        """Store an order and an outbox row for it. `order` and `event` are IDs, and `body` is the order's payload.

        Return the ledger entry, of kind "placed". If the order already exists, store nothing and return an entry of
        kind "known" with the order's original event ID.
        """
        text = msgspec.json.encode(body).decode()
        with transaction(self._db):
            if self._db.execute("INSERT OR IGNORE INTO orders VALUES (?, ?, ?)", (order, text, event)).rowcount:
                self._db.execute("INSERT INTO outbox (event, body, published) VALUES (?, ?, 0)", (event, text))
                return ledger_outbox.insert_entry(self._db, "placed", {"order": order, "event": event, **body})
            existing_event = self._db.execute("SELECT event FROM orders WHERE id = ?", (order,)).fetchone()[0]
            return Entry("known", {"order": order, "event": existing_event})

    def unpublished_rows(self, limit: int) -> list[Row]:
        """Return the oldest unpublished rows, at most `limit`."""
        rows = self._db.execute(
            "SELECT row, event, body FROM outbox WHERE published = 0 ORDER BY row LIMIT ?", (limit,)
        )
        return [Row(row, event, msgspec.json.decode(body)) for row, event, body in rows]

    def mark_published(self, rows: list[Row]) -> None:
        with transaction(self._db):
            self._db.executemany("UPDATE outbox SET published = 1 WHERE row = ?", [(row.row,) for row in rows])

    def close(self) -> None:
        self._db.close()
