"""A node's rows in memory, with the hashes that replicas compare to find the rows that differ.

`Placement` numbers the ranges. A leaf's hash is the XOR of the digests of its rows.
"""

from cluster.core.ringstore.cells import EMPTY_ROW, Cell, Row, digest, merge_rows, newer_cells
from cluster.core.ringstore.placement import Placement, token_of

LEAVES_PER_RANGE = 16


class Rows:
    """The rows by key. Every change also updates the digests and the leaf hashes."""

    def __init__(self, placement: Placement) -> None:
        self._rows: dict[str, Row] = {}
        self._digests: dict[str, int] = {}
        self.rebuild_leaf_hashes(placement)

    def __len__(self) -> int:
        return len(self._rows)

    def get(self, key: str) -> Row:
        return self._rows.get(key, EMPTY_ROW)

    def keys(self) -> list[str]:
        return list(self._rows)

    def digest(self, key: str) -> int:
        return self._digests.get(key, 0)

    def merge(self, key: str, cells: Row) -> dict[str, Cell]:
        """Merge `cells` into a row, and return those that were newer than the stored ones."""
        before = self.get(key)
        new = newer_cells(before, cells)
        if new:
            after = merge_rows((before, new))
            old_digest = self._digests.get(key, 0)
            new_digest = digest(after)
            self._rows[key] = after
            self._digests[key] = new_digest
            self._leaves[self._placement.range_of(key)][leaf_of(key)] ^= old_digest ^ new_digest
        return new

    def keys_in_range(self, start_token: int, end_token: int) -> list[str]:
        """Return the keys whose tokens are in `(start_token, end_token]`, which need not be a numbered range."""
        if start_token < end_token:
            return [key for key in self._rows if start_token < token_of(key) <= end_token]
        return [key for key in self._rows if token_of(key) > start_token or token_of(key) <= end_token]

    def clear(self) -> None:
        self._rows.clear()
        self._digests.clear()
        self.rebuild_leaf_hashes(self._placement)

    def purge(self, key: str, column: str, stamp: int) -> None:
        """Remove the tombstone with the timestamp `stamp`, unless it has since been overwritten."""
        before = self.get(key)
        cell = before.get(column)
        if cell is None or cell.value is not None or cell.stamp != stamp:
            return
        after = {name: kept for name, kept in before.items() if name != column}
        old_digest = self._digests.pop(key, 0)
        self._rows.pop(key)
        if after:
            self._rows[key] = after
            self._digests[key] = digest(after)
        self._leaves[self._placement.range_of(key)][leaf_of(key)] ^= old_digest ^ self._digests.get(key, 0)

    def tombstones(self, before: int) -> tuple[tuple[str, str, int], ...]:
        """Return (key, column, timestamp) for every tombstone older than `before`."""
        cells = ((key, column, cell) for key, row in self._rows.items() for column, cell in row.items())
        return tuple(
            (key, column, cell.stamp) for key, column, cell in cells if cell.value is None and cell.stamp < before
        )

    def leaf_hashes(self, range_index: int) -> tuple[int, ...]:
        return tuple(self._leaves[range_index])

    def rows_in_leaves(self, range_index: int, leaves: tuple[int, ...]) -> dict[str, dict[str, Cell]]:
        """Return the rows of a range that are in the leaves with the indexes `leaves`."""
        return {
            key: dict(row)
            for key, row in self._rows.items()
            if leaf_of(key) in leaves and self._placement.range_of(key) == range_index
        }

    def rebuild_leaf_hashes(self, placement: Placement) -> None:
        """Rebuild the leaf hashes after the ring's ranges have changed to those of `placement`."""
        self._placement = placement
        self._leaves = [[0] * LEAVES_PER_RANGE for _ in placement.ranges]
        for key, value in self._digests.items():
            self._leaves[placement.range_of(key)][leaf_of(key)] ^= value


def leaf_of(key: str) -> int:
    """Return the index of the leaf that holds `key` within its range."""
    return token_of(key) % LEAVES_PER_RANGE
