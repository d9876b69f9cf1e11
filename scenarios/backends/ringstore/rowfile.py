"""The SQLite file of one node of the ring store.

The file holds the node's rows, its hints and changes to the ring's membership.

Invariants:
- Each `write` is one transaction, and is durable when it returns.
- Cells merge by last-write-wins, as in memory, so the order of writes does not matter.
"""

import sqlite3
from collections.abc import Iterable
from contextlib import closing
from pathlib import Path

import msgspec

from cluster.core.ringstore.cells import Cell, Row
from cluster.core.ringstore.effects import Hint, Persist
from cluster.core.ringstore.ring import RingEntry
from cluster.lab.workload.run_clock import now_us

# The table `rows` has one record per `Cell`: `name` is the cell's column name and `stamp` its timestamp. `over` is the
# timestamp of the earlier cell that the client had read before it wrote this one, or 0.
_SCHEMA = """
CREATE TABLE IF NOT EXISTS rows (
    key TEXT, name TEXT, stamp INTEGER, value TEXT, over INTEGER, PRIMARY KEY (key, name)
) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS hints (number INTEGER PRIMARY KEY, hint BLOB);
CREATE TABLE IF NOT EXISTS ring (node TEXT PRIMARY KEY, member BLOB);
CREATE TABLE IF NOT EXISTS removals (node TEXT, epoch INTEGER, at_us INTEGER);
"""
_MERGE = """
INSERT INTO rows VALUES (?, ?, ?, ?, ?)
ON CONFLICT DO UPDATE SET stamp = excluded.stamp, value = excluded.value, over = excluded.over
WHERE (excluded.stamp, excluded.value IS NULL, ifnull(excluded.value, ''))
    > (rows.stamp, rows.value IS NULL, ifnull(rows.value, ''))
"""


class RowFile:
    """A node's open database, which is created if it does not exist."""

    def __init__(self, path: str) -> None:
        self._connection = sqlite3.connect(path, isolation_level=None)
        self._connection.execute("PRAGMA journal_mode = WAL")
        self._connection.execute("PRAGMA synchronous = FULL")
        self._connection.executescript(_SCHEMA)

    def rows(self) -> Iterable[tuple[str, Row]]:
        """Return all stored rows as (key, row) pairs."""
        return _select_rows(self._connection)

    def hints(self) -> dict[int, Hint]:
        """Return the stored hints, keyed by the ID number under which each was written."""
        stored = self._connection.execute("SELECT number, hint FROM hints ORDER BY number")
        return {number: msgspec.msgpack.decode(hint, type=Hint) for number, hint in stored}

    def ring(self) -> dict[str, RingEntry]:
        """Return the ring entries that have changed since bootstrap, including this node's own."""
        found = self._connection.execute("SELECT node, member FROM ring")
        return {node: msgspec.msgpack.decode(member, type=RingEntry) for node, member in found}

    def write(self, effects: Iterable[Persist]) -> None:
        """Commit changes to the rows, hints and ring in one durable transaction."""
        run = self._connection.execute
        run("BEGIN IMMEDIATE")
        for effect in effects:
            if effect.wipe:
                run("DELETE FROM rows")
                run("DELETE FROM hints")
            for node, epoch in effect.removed:
                run("INSERT INTO removals VALUES (?, ?, ?)", (node, epoch, now_us()))
            for node, member in effect.ring:
                run("INSERT OR REPLACE INTO ring VALUES (?, ?)", (node, msgspec.msgpack.encode(member)))
            for key, cells in effect.rows:
                for name, cell in cells.items():
                    run(_MERGE, (key, name, cell.stamp, cell.value, cell.over))
            for number, hint in effect.hints:
                run("INSERT OR REPLACE INTO hints VALUES (?, ?)", (number, msgspec.msgpack.encode(hint)))
            for number in effect.deleted_hints:
                run("DELETE FROM hints WHERE number = ?", (number,))
            for key, name, stamp in effect.purged_tombstones:
                run("DELETE FROM rows WHERE key = ? AND name = ? AND stamp = ? AND value IS NULL", (key, name, stamp))
        run("COMMIT")

    def close(self) -> None:
        self._connection.close()


def read_rows(path: Path) -> dict[str, Row]:
    """Return the rows in a node's database by key. The node does not have to be running."""
    with closing(sqlite3.connect(path)) as connection:
        return dict(_select_rows(connection))


def read_removals(path: Path) -> list[tuple[str, int, int]]:
    """Return the ring removals that a node performed, as `(removed node, epoch, monotonic time in microseconds)`.

    The epoch identifies one membership of the removed node: a node that rejoins the ring gets the next epoch.
    """
    with closing(sqlite3.connect(path)) as connection:
        return [
            (node, epoch, at_us) for node, epoch, at_us in connection.execute("SELECT node, epoch, at_us FROM removals")
        ]


def _select_rows(connection: sqlite3.Connection) -> Iterable[tuple[str, Row]]:
    rows: dict[str, dict[str, Cell]] = {}
    for key, name, stamp, value, over in connection.execute("SELECT key, name, stamp, value, over FROM rows"):
        rows.setdefault(key, {})[name] = Cell(stamp, value, over)
    return rows.items()
