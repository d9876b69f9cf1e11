"""Helpers for a service's private SQLite database, with durable commits and explicit transactions."""

import sqlite3
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path


def open_db(path: Path | str, *schema: str) -> sqlite3.Connection:
    """Open a database in WAL mode with full fsync, and execute the `schema` statements.

    The connection is in autocommit mode: a statement outside `transaction` commits on its own.
    """
    db = sqlite3.connect(path, isolation_level=None)
    for statement in ("PRAGMA journal_mode=WAL", "PRAGMA synchronous=FULL", *schema):
        db.execute(statement)
    return db


@contextmanager
def transaction(db: sqlite3.Connection) -> Iterator[None]:
    """Run the body in a write transaction: commit on success, roll back on any exception."""
    db.execute("BEGIN IMMEDIATE")
    try:
        yield
    except BaseException:
        db.execute("ROLLBACK")
        raise
    db.execute("COMMIT")
