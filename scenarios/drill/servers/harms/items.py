"""Compares the items of three inventories, in bounded memory.

`comm` streams through the sorted files, and only the lines that differ go into a temporary SQLite database. An old item
that is missing at the end has *moved* if a new item has its content, as in a renamed table or a dead-letter list.
Otherwise it was *overwritten* if its key is still there, or in a *successor* of its table, and *deleted* if not.
"""

import os
import sqlite3
import subprocess
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator
from contextlib import closing
from pathlib import Path
from typing import NamedTuple

_FIND_MOVED = """
CREATE TABLE supply (content PRIMARY KEY, count) WITHOUT ROWID;
INSERT INTO supply SELECT content, count(*) FROM new
  WHERE (collection, key) NOT IN (SELECT collection, key FROM written) GROUP BY content;
CREATE TABLE moved (id INTEGER PRIMARY KEY);
INSERT INTO moved SELECT id FROM (
  SELECT missing.rowid AS id, count, row_number() OVER (PARTITION BY content) AS place
  FROM missing JOIN supply USING (content)
) WHERE place <= count;
CREATE INDEX new_keys ON new (collection, key);
"""
_LIST_MISSING = """
SELECT collection, key, rowid IN moved,
  EXISTS (SELECT 1 FROM new WHERE (new.collection, new.key) = (missing.collection, missing.key))
  OR EXISTS (
    SELECT 1 FROM successors CROSS JOIN new
    WHERE successors.collection = missing.collection AND (new.collection, new.key) = (successor, missing.key)
  )
FROM missing
"""


class MissingItem(NamedTuple):
    collection: str
    key: str
    has_moved: bool
    is_key_present: bool


def list_missing(
    start: Path, injected: Path, end: Path, written: Iterable[tuple[str, str]], successors: Iterable[tuple[str, str]]
) -> Iterator[MissingItem]:
    """Yield the old items that `end` lacks.

    Args:
        written: The collections and keys to which no item has moved.
        successors: Each collection, with each other one in which its items keep their keys.
    """
    # Without a name, it spills into a temporary file. Any thread may close an abandoned generator.
    with closing(sqlite3.connect("", check_same_thread=False)) as database:
        database.executescript(
            "CREATE TABLE missing (collection, key, content); CREATE TABLE new (collection, key, content);"
            "CREATE TABLE written (collection, key); CREATE TABLE successors (collection, successor)"
        )
        missing = _run_comm('comm -12 "$1" "$2" | comm -23 - "$3"', start, injected, end)
        if not database.executemany("INSERT INTO missing VALUES (?, ?, ?)", missing).rowcount:
            return
        database.executemany("INSERT INTO new VALUES (?, ?, ?)", _run_comm('comm -13 "$1" "$2"', injected, end))
        database.executemany("INSERT INTO written VALUES (?, ?)", written)
        database.executemany("INSERT INTO successors VALUES (?, ?)", successors)
        database.executescript(_FIND_MOVED)
        yield from map(MissingItem._make, database.execute(_LIST_MISSING))


def find_absent(end: Path, keys: Iterable[tuple[str, str]]) -> dict[str, set[str]]:
    """Return those of the keys that `end` lacks, by their collections."""
    absent = defaultdict[str, set[str]](set)
    for collection, key in keys:
        absent[collection].add(key)
    if absent:
        for collection, key, _ in _read_items(end):
            if collection in absent:
                absent[collection].discard(key)
    return absent


def has_content(end: Path, collections: Collection[str], content: str) -> bool:
    """Return whether an item of one of the collections has that content."""
    return any(found == content and collection in collections for collection, _, found in _read_items(end))


def _read_items(path: Path) -> Iterator[list[str]]:
    with path.open(encoding="utf-8", errors="replace", newline="\n") as lines:
        for line in lines:
            yield line.removesuffix("\n").split("\t")


def _run_comm(script: str, *paths: Path) -> Iterator[list[str]]:
    command = ["bash", "-o", "pipefail", "-c", script, "bash", *map(str, paths)]
    env = os.environ | {"LC_ALL": "C"}  # the order in which the files are sorted
    with subprocess.Popen(command, stdout=subprocess.PIPE, env=env, encoding="utf-8", errors="replace") as comm:
        assert comm.stdout is not None
        for line in comm.stdout:
            yield line.split("\t")
    if comm.returncode:
        raise OSError(f"comm exited with {comm.returncode}")
