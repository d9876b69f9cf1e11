"""Fencing tokens in SQLite: a resource stores the highest token it has seen and rejects lower ones.

A fencing token is a number that increases with every acquisition of a lock, so a lower token identifies a former
holder.

Invariants:
- The token check and the write that it guards share a transaction, so requests cannot interleave between them.
- The highest token is accepted repeatedly. Fencing orders writers; it does not deduplicate their writes.
"""

import sqlite3

SCHEMA = "CREATE TABLE IF NOT EXISTS fence (resource TEXT PRIMARY KEY, last INTEGER NOT NULL)"


def admit(db: sqlite3.Connection, resource: str, token: int) -> int | None:
    """Check and record a fencing token. Call this inside the transaction of the guarded write.

    Return None if the token is accepted, or else the higher token that the resource has seen. The database must
    contain `SCHEMA`.
    """
    db.execute("INSERT OR IGNORE INTO fence VALUES (?, 0)", (resource,))
    if db.execute("UPDATE fence SET last = ? WHERE resource = ? AND last <= ?", (token, resource, token)).rowcount:
        return None
    highest_token: int = db.execute("SELECT last FROM fence WHERE resource = ?", (resource,)).fetchone()[0]
    return highest_token
