"""A shop's SQLite database: its confirmed orders, and its replica of the counter (a CRDT) that tracks the stock.

Invariants:
- An order and its counter decrement commit in one transaction before the customer gets a response. Otherwise the shop
  could sell the same units again after a crash.
- Confirming an order is idempotent.
"""

from pathlib import Path

from scenarios.kit.database import open_db, transaction

_SCHEMA = (
    "CREATE TABLE IF NOT EXISTS counter (one INTEGER PRIMARY KEY CHECK (one = 1), state BLOB NOT NULL)",
    "CREATE TABLE IF NOT EXISTS orders"
    " (number INTEGER PRIMARY KEY, id TEXT NOT NULL UNIQUE, sent INTEGER NOT NULL DEFAULT 0)",
)


class ShopDatabase:
    """The persistent state of one shop."""

    def __init__(self, path: Path | str) -> None:
        self._db = open_db(path, *_SCHEMA)

    def load_counter(self) -> bytes | None:
        """Return the saved counter state, or None on the first start."""
        row = self._db.execute("SELECT state FROM counter").fetchone()
        return None if row is None else row[0]

    def save_counter(self, counter_json: bytes) -> None:
        self._db.execute("INSERT OR REPLACE INTO counter VALUES (1, ?)", (counter_json,))

    def confirm_order(self, order: str, counter_json: bytes | None = None) -> None:
        """Record an order and the new counter state atomically. Without `counter_json`, only the order is recorded."""
        with transaction(self._db):
            self._db.execute("INSERT OR IGNORE INTO orders (id) VALUES (?)", (order,))
            if counter_json is not None:
                self.save_counter(counter_json)

    def has_order(self, order: str) -> bool:
        """Return whether an order is already confirmed."""
        return self._db.execute("SELECT 1 FROM orders WHERE id = ?", (order,)).fetchone() is not None

    def unsent_orders(self) -> list[str]:
        """Return the orders that the warehouse has not acknowledged, oldest first."""
        return [order for (order,) in self._db.execute("SELECT id FROM orders WHERE NOT sent ORDER BY number")]

    def mark_sent(self, order: str) -> None:
        """Record that the warehouse has acknowledged an order."""
        self._db.execute("UPDATE orders SET sent = 1 WHERE id = ?", (order,))

    def close(self) -> None:
        self._db.close()
