"""The ring store's data model and its last-write-wins conflict resolution.

Invariants:
- Merging is commutative, associative and idempotent, so replicas that received the same cells in any order are equal.
- A cell keeps its original timestamp when hinted handoff, repair or streaming copies it to another replica.
"""

import hashlib
from collections.abc import Iterable, Mapping

import msgspec


class Cell(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """A timestamped column value.

    Attributes:
        stamp: The write timestamp. The cell with the higher timestamp wins.
        value: The value, or None for a tombstone.
        over: The timestamp of the cell that the writer had read and meant to overwrite, or 0. It never affects which
            cell wins. Replicas use it to detect concurrent writes, which last-write-wins would otherwise hide.
    """

    stamp: int
    value: str | None
    over: int = 0


# Maps columns to cells. A row is immutable once shared: merging creates a new one.
Row = Mapping[str, Cell]
EMPTY_ROW: Row = {}


def supersedes(cell: Cell, other: Cell) -> bool:
    """Return whether `cell` supersedes `other`. As in Cassandra, ties go to a tombstone, then to the greater value."""
    if cell.stamp != other.stamp:
        return cell.stamp > other.stamp
    if (cell.value is None) is not (other.value is None):
        return cell.value is None
    return (cell.value or "") > (other.value or "")


def newer_cells(row: Row, cells: Row) -> dict[str, Cell]:
    """Return those of `cells` that are missing from `row` or supersede its cells."""
    return {column: cell for column, cell in cells.items() if column not in row or supersedes(cell, row[column])}


def merge_rows(rows: Iterable[Row]) -> Row:
    """Merge rows, keeping the winning cell of each column."""
    result: dict[str, Cell] = {}
    for row in rows:
        result.update(newer_cells(result, row))
    return result


def newest_stamp(row: Row) -> int:
    """Return the highest timestamp in `row`, or 0 if it is empty."""
    return max((cell.stamp for cell in row.values()), default=0)


def digest(row: Row) -> int:
    """Return a 64-bit hash of `row`. An empty row hashes to 0, so it does not affect an XOR of digests."""
    if not row:
        return 0
    content = msgspec.msgpack.encode([(column, cell.stamp, cell.value) for column, cell in sorted(row.items())])
    return int.from_bytes(hashlib.blake2b(content, digest_size=8).digest(), "big")
