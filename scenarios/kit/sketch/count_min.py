"""The Count-Min sketch: approximate per-item counts in a fixed-size table.

Each cell of the table is a counter, and an item hashes to one cell in each row. Adding the item increments those cells,
and its estimate is the lowest of their values.

Invariants:
- An estimate is never below the true count, because collisions only add to it.
- An item is hashed once, and each row uses a different part of that digest. Two items that collide in one row are
  therefore unlikely to collide in the others.
- Cell positions depend only on the item's bytes and the table's dimensions, never on Python's salted `hash()`, so they
  are the same in every process.

Sources: Cormode and Muthukrishnan, "An Improved Data Stream Summary: The Count-Min Sketch and its Applications" (2005).
With width w = e/ε, depth d = ln 1/δ and total count N, an estimate exceeds the true count by more than εN with
probability at most δ. Conservative update: Estan and Varghese, "New Directions in Traffic Measurement and Accounting"
(2002).
"""

import hashlib
import math
from array import array
from functools import lru_cache

import msgspec

HASH_BYTES = 8  # the bytes of the digest that each row uses
DEPTH_MAX = 64 // HASH_BYTES  # a BLAKE2b digest has at most 64 bytes


class Shape(msgspec.Struct, frozen=True):
    """The dimensions of a sketch: `depth` rows (at most `DEPTH_MAX`) of `width` cells."""

    width: int
    depth: int


class CountMin:
    """A Count-Min sketch. With `conservative`, adding an item raises only the cells below its new estimate."""

    def __init__(self, shape: Shape, *, conservative: bool = False) -> None:
        assert shape.width > 0
        assert 0 < shape.depth <= DEPTH_MAX
        self.shape = shape
        self.total = 0  # N, the total count of all items
        self.rows = tuple(array("L", bytes(array("L").itemsize * shape.width)) for _ in range(shape.depth))
        self._conservative = conservative

    @property
    def fill(self) -> float:
        """The fraction of cells that are nonzero."""
        return sum(self.shape.width - row.count(0) for row in self.rows) / (self.shape.width * self.shape.depth)

    @property
    def error_bound(self) -> float:
        """The error bound (e / width) * total count. A larger error has probability at most e^-depth."""
        return math.e * self.total / self.shape.width

    def add(self, item: str) -> int:
        """Count one occurrence of `item`, and return its new estimate."""
        self.total += 1
        cells = positions(item, self.shape)
        estimate = min(row[at] for row, at in zip(self.rows, cells, strict=True)) + 1
        for row, at in zip(self.rows, cells, strict=True):
            row[at] = max(row[at], estimate) if self._conservative else row[at] + 1
        return estimate

    def estimate(self, item: str) -> int:
        return min(row[at] for row, at in zip(self.rows, positions(item, self.shape), strict=True))


@lru_cache(maxsize=10_000)
def positions(item: str, shape: Shape) -> tuple[int, ...]:
    """Return the index of the item's cell in each row."""
    digest = hashlib.blake2b(item.encode(), digest_size=HASH_BYTES * shape.depth).digest()
    hashes = (digest[at : at + HASH_BYTES] for at in range(0, len(digest), HASH_BYTES))
    return tuple(int.from_bytes(part, "little") % shape.width for part in hashes)
