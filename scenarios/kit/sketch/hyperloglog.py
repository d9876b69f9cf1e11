"""HyperLogLog: estimates the number of distinct items in a few kilobytes, with merging and serialization.

An item's hash selects one of 2^precision registers. The item's rank is the position of the lowest set bit in the rest
of the hash. Each register keeps the highest rank that it has seen.

Invariants:
- Merging is valid only for sketches with the same hash seed and precision. `merge_sketches` rejects different seeds,
  and first reduces (folds) all sketches to the lowest precision, which only costs accuracy. `merge_unchecked` checks
  nothing, and incidents use it as an injected bug.
- An item's register and rank depend only on its bytes and the seed, never on Python's salted `hash()`, so they are the
  same in every process.
- The serialized form is Redis's dense encoding. Precision and seed are in three header bytes that Redis leaves zero
  and ignores.

Sources: Flajolet, Fusy, Gandouet and Meunier, "HyperLogLog: the analysis of a near-optimal cardinality estimation
algorithm" (2007). The estimator, which Redis also uses, is from Ertl, "New cardinality estimation algorithms for
HyperLogLog sketches" (2017).
"""

import hashlib
import math
from collections import Counter
from collections.abc import Sequence

from cluster.core.errors import FaultlineError

HASH_BITS = 64
MAGIC = b"HYLL"  # the first bytes of a serialized sketch
DENSE = 0  # the header's encoding byte for the dense encoding
HEADER_BYTES = 16
REGISTER_BITS = 6
COUNT_STALE = 1 << 63  # marks the header's cached cardinality as invalid, so that readers recompute it
PRECISION_MIN = 4
PRECISION_MAX = 16
REDIS_PRECISION = 14  # the only precision that Redis supports
SEEDS = 1 << 16  # the number of valid hash seeds; the header stores the seed in two bytes


class Incompatible(FaultlineError):
    """Sketches cannot be merged, or bytes are not a valid sketch."""


class HyperLogLog:
    """A sketch of 2^precision registers, each holding the highest rank among the items hashed to it.

    `precision` ranges from 4 to 16, and `seed` from 0 to 65,535.
    """

    def __init__(self, precision: int, seed: int = 0) -> None:
        assert PRECISION_MIN <= precision <= PRECISION_MAX
        assert 0 <= seed < SEEDS
        self.precision = precision
        self.seed = seed
        self.registers = bytearray(1 << precision)

    def add(self, item: str) -> None:
        bits = hash_item(item, self.seed)
        index = bits & (len(self.registers) - 1)
        rest = bits >> self.precision
        self.registers[index] = max(self.registers[index], _rank(rest, HASH_BITS - self.precision))

    @property
    def estimate(self) -> int:
        """The estimated number of distinct items added."""
        size = len(self.registers)
        ranks = Counter(self.registers)
        highest = HASH_BITS - self.precision
        total = size * _large_range_correction(1 - ranks[highest + 1] / size)
        for rank in range(highest, 0, -1):
            total = (total + ranks[rank]) / 2
        total += size * _small_range_correction(ranks[0] / size)
        return round(size * size / (2 * math.log(2) * total)) if math.isfinite(total) else 0

    @property
    def error(self) -> float:
        """The relative standard error of the estimate: 1.04/√m for m registers."""
        return 1.04 / math.sqrt(len(self.registers))

    def fold(self, precision: int) -> HyperLogLog:
        """Return the equivalent sketch at a lower or equal precision.

        The hash bits that are no longer needed to select a register are used to compute the rank instead.
        """
        assert precision <= self.precision
        folded = HyperLogLog(precision, self.seed)
        dropped_bits = self.precision - precision
        for index, rank in enumerate(self.registers):
            if rank:
                folded_index = index & (len(folded.registers) - 1)
                rest = index >> precision
                folded.registers[folded_index] = max(
                    folded.registers[folded_index], _rank(rest, dropped_bits) if rest else dropped_bits + rank
                )
        return folded

    def to_bytes(self) -> bytes:
        """Serialize the sketch in Redis's dense encoding."""
        packed = 0
        for rank in reversed(self.registers):
            packed = packed << REGISTER_BITS | rank
        header = (
            MAGIC + bytes([DENSE, self.precision]) + self.seed.to_bytes(2, "little") + COUNT_STALE.to_bytes(8, "little")
        )
        return header + packed.to_bytes(len(self.registers) * REGISTER_BITS // 8, "little")


def hash_item(item: str, seed: int) -> int:
    """Return the seeded 64-bit hash of an item."""
    digest = hashlib.blake2b(item.encode(), digest_size=HASH_BITS // 8, salt=seed.to_bytes(2, "little")).digest()
    return int.from_bytes(digest, "little")


def is_dense(data: bytes) -> bool:
    """Return whether `data` starts with the header of the dense encoding."""
    return len(data) > HEADER_BYTES and data.startswith(MAGIC + bytes([DENSE]))


def from_bytes(data: bytes) -> HyperLogLog:
    """Decode a dense sketch written by `to_bytes` or by Redis. Raise `Incompatible` for any other data."""
    precision = (data[5] or REDIS_PRECISION) if is_dense(data) else 0
    if not PRECISION_MIN <= precision <= PRECISION_MAX or len(data) != HEADER_BYTES + (REGISTER_BITS << precision) // 8:
        raise Incompatible("invalid sketch: expected a HyperLogLog in the Redis dense encoding")
    sketch = HyperLogLog(precision, int.from_bytes(data[6:8], "little"))
    body = data[HEADER_BYTES:]
    for index in range(0, len(sketch.registers), 4):  # four registers are three bytes
        group = int.from_bytes(body[index * 3 // 4 : index * 3 // 4 + 3], "little")
        sketch.registers[index : index + 4] = bytes(group >> REGISTER_BITS * i & 63 for i in range(4))
    return sketch


def merge_sketches(sketches: Sequence[HyperLogLog], *, check_seeds: bool = True) -> HyperLogLog:
    """Return the union of one or more sketches, at their lowest precision.

    Raise `Incompatible` if their hash seeds differ, unless `check_seeds` is false.
    """
    seeds = sorted({sketch.seed for sketch in sketches})
    if check_seeds and len(seeds) > 1:
        raise Incompatible(f"cannot merge sketches with {len(seeds)} different hash seeds")
    lowest = min(sketch.precision for sketch in sketches)
    return merge_unchecked([sketch.fold(lowest) for sketch in sketches])


def merge_unchecked(sketches: Sequence[HyperLogLog]) -> HyperLogLog:
    """Return the register-wise maximum, truncated to the smallest sketch.

    The result is correct only if all sketches have the same precision and seed, which is not checked.
    """
    shortest = min(sketches, key=lambda sketch: sketch.precision)
    merged = HyperLogLog(shortest.precision, shortest.seed)
    merged.registers[:] = bytes(map(max, zip(*(sketch.registers for sketch in sketches), strict=False)))
    return merged


def _rank(hash_bits: int, bit_count: int) -> int:
    """Return the 1-based position of the lowest set bit, or `bit_count + 1` if no bit is set."""
    return (hash_bits & -hash_bits).bit_length() if hash_bits else bit_count + 1


def _small_range_correction(empty_fraction: float) -> float:
    """Compute Ertl's function sigma, which corrects the estimate for empty registers."""
    if empty_fraction == 1:
        return math.inf
    power = empty_fraction
    total = empty_fraction
    weight = 1.0
    while True:
        power *= power
        before = total
        total = total + power * weight
        weight = weight * 2
        if total == before:
            return total


def _large_range_correction(unsaturated_fraction: float) -> float:
    """Compute Ertl's function tau, which corrects the estimate for registers that hold the highest possible rank."""
    if unsaturated_fraction in (0, 1):
        return 0.0
    total = 1 - unsaturated_fraction
    weight = 1.0
    while True:
        unsaturated_fraction = math.sqrt(unsaturated_fraction)
        weight /= 2
        before = total
        total = total - (1 - unsaturated_fraction) ** 2 * weight
        if total == before:
            return total / 3
