"""Fixed-size and scalable Bloom filters: compact set membership tests whose false positive rate grows as they fill.

Invariants:
- There are no false negatives, however full a filter is.
- Bit positions depend only on the item's bytes and the filter's `Shape`, never on Python's salted `hash()`, so they are
  the same in every process.
- The current error rate is computed from the fraction of set bits, not from the number of `add` calls, because a false
  positive sets no bit.

Sources: Bloom, "Space/Time Trade-offs in Hash Coding with Allowable Errors" (1970). Double hashing: Kirsch and
Mitzenmacher, "Less Hashing, Same Performance" (2006). Scalable filters: Almeida, Baquero, Preguiça and Hutchison,
"Scalable Bloom Filters" (2007).
"""

import hashlib
import math
from typing import Protocol

import msgspec

BITS_MAX = 1 << 27
GROWTH = 2  # in a `ScalableBloom`, each new filter has this many times the previous one's capacity
TIGHTENING = 0.5  # in a `ScalableBloom`, each new filter has this fraction of the previous one's error rate


class Shape(msgspec.Struct, frozen=True):
    """The dimensions of a filter: m bits and k hash functions."""

    bits: int
    hashes: int


def shape_for(expected: int, error_rate: float) -> Shape:
    """Return the smallest shape that has the false positive rate `error_rate` once it holds `expected` items.

    For n items and the rate p (between 0 and 1), the filter needs m = -n ln p / (ln 2)² bits and k = (m / n) ln 2 hash
    functions. m must not exceed `BITS_MAX`.
    """
    assert expected > 0
    assert 0 < error_rate < 1
    bits = math.ceil(-expected * math.log(error_rate) / math.log(2) ** 2)
    assert bits <= BITS_MAX
    return Shape(bits, max(1, round(bits / expected * math.log(2))))


def expected_error_rate(shape: Shape, items: int) -> float:
    """Return the expected false positive rate after adding `items` distinct items: (1 - e^(-kn/m))^k."""
    return (1 - math.exp(-shape.hashes * items / shape.bits)) ** shape.hashes


class SeenFilter(Protocol):
    """A filter that reports whether an item may have been added before: `Bloom` or `ScalableBloom`."""

    @property
    def fill(self) -> float:
        """The fraction of bits that are set."""

    @property
    def error(self) -> float:
        """The current false positive rate, estimated from the fill."""

    @property
    def bits(self) -> int:
        """The size of the filter in bits."""

    def add(self, item: str) -> bool:
        """Add an item. Return True if it was definitely new, or False, changing nothing, if it may be present."""

    def __contains__(self, item: str) -> bool: ...


class Bloom:
    """A fixed-size Bloom filter."""

    def __init__(self, shape: Shape) -> None:
        self.shape = shape
        self.added = 0  # items that set a bit
        self._bytes = bytearray(-(-shape.bits // 8))
        self._bits_set = 0

    @property
    def bits(self) -> int:
        return self.shape.bits

    @property
    def fill(self) -> float:
        return self._bits_set / self.shape.bits

    @property
    def error(self) -> float:
        return self.fill**self.shape.hashes

    def add(self, item: str) -> bool:
        before = self._bits_set
        for position in positions(item, self.shape):
            byte = position >> 3
            bit = 1 << (position & 7)
            if not self._bytes[byte] & bit:
                self._bytes[byte] |= bit
                self._bits_set += 1
        self.added += self._bits_set > before
        return self._bits_set > before

    def __contains__(self, item: str) -> bool:
        return all(self._bytes[position >> 3] & 1 << (position & 7) for position in positions(item, self.shape))


def positions(item: str, shape: Shape) -> list[int]:
    """Return the positions of the item's bits, one per hash function.

    Position i is (h1 + i·h2) modulo the number of bits, where h1 and h2 are the halves of one digest (double hashing).
    h2 is made odd, so it is never 0.
    """
    digest = hashlib.blake2b(item.encode(), digest_size=16).digest()
    start = int.from_bytes(digest[:8], "little")
    step = int.from_bytes(digest[8:], "little") | 1
    return [(start + i * step) % shape.bits for i in range(shape.hashes)]


class ScalableBloom:
    """A series of Bloom filters that adds a larger, stricter filter whenever the last one reaches its capacity.

    `expected` is the capacity of the first filter. The error rates of all filters sum to at most `error_rate`.
    """

    def __init__(self, expected: int, error_rate: float) -> None:
        self._filters: list[Bloom] = []
        self._items_per_filter = expected // GROWTH
        self._error_rate = error_rate
        self._grow()

    @property
    def bits(self) -> int:
        return sum(bloom.bits for bloom in self._filters)

    @property
    def fill(self) -> float:
        return sum(bloom.fill * bloom.bits for bloom in self._filters) / self.bits

    @property
    def error(self) -> float:
        return 1 - math.prod(1 - bloom.error for bloom in self._filters)

    def add(self, item: str) -> bool:
        if item in self:
            return False
        if self._filters[-1].added == self._items_per_filter:
            self._grow()
        return self._filters[-1].add(item)

    def __contains__(self, item: str) -> bool:
        return any(item in bloom for bloom in reversed(self._filters))

    def _grow(self) -> None:
        """Append a filter with twice the capacity and half the error rate of the previous one."""
        self._items_per_filter *= GROWTH
        self._error_rate *= TIGHTENING
        self._filters.append(Bloom(shape_for(self._items_per_filter, self._error_rate)))
