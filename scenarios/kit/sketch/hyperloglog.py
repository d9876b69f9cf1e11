"""HyperLogLog: how many different things there were, in a few kilobytes, whatever their number; and what becomes of several merged.

Law 1: a sketch is registers, a hash and a precision, and merging is defined only where they belong together: `merged` refuses another hash,
and brings all to the lowest precision (`fold`), which costs accuracy and nothing else. `zipped` asks for nothing: it is a mistake.
Law 2: a thing's register and rank depend on its bytes and the seed alone, the same in every process: never on Python's salted `hash()`.
Law 3: as bytes it is Redis' dense encoding. Three bytes that Redis leaves zero hold precision and seed: Redis does not look at them.

Sources: Flajolet, Fusy, Gandouet and Meunier, "HyperLogLog: the analysis of a near-optimal cardinality estimation algorithm" (2007);
the estimator is Ertl's, "New cardinality estimation algorithms for HyperLogLog sketches" (2017), which Redis has as well.
"""

from __future__ import annotations

import hashlib
import math
from collections import Counter
from collections.abc import Sequence

from cluster.core.errors import FaultlineError

HASH_BITS = 64
MAGIC = b"HYLL"
DENSE = 0
HEADER_BYTES = 16
REGISTER_BITS = 6
COUNT_STALE = 1 << 63  # in the place of a count: whoever reads the string counts anew
PRECISION_LEAST = 4
PRECISION_MOST = 16
REDIS_PRECISION = 14
SEEDS = 1 << 16


class Incompatible(FaultlineError):
    """These sketches have no common meaning; the text says why."""


class HyperLogLog:
    """2^p registers. Each has the highest rank that any thing of its own had."""

    def __init__(self, precision: int, seed: int = 0) -> None:
        assert PRECISION_LEAST <= precision <= PRECISION_MOST
        assert 0 <= seed < SEEDS
        self.precision = precision
        self.seed = seed
        self.registers = bytearray(1 << precision)

    def add(self, item: str) -> None:
        bits = hash_of(item, self.seed)
        at = bits & (len(self.registers) - 1)
        rest = bits >> self.precision
        self.registers[at] = max(self.registers[at], _rank(rest, HASH_BITS - self.precision))

    @property
    def estimate(self) -> int:
        """How many different things were added, give or take `error`."""
        size = len(self.registers)
        ranks = Counter(self.registers)
        highest = HASH_BITS - self.precision
        total = size * _tau(1 - ranks[highest + 1] / size)
        for rank in range(highest, 0, -1):
            total = (total + ranks[rank]) / 2
        total += size * _sigma(ranks[0] / size)
        return round(size * size / (2 * math.log(2) * total)) if math.isfinite(total) else 0

    @property
    def error(self) -> float:
        """The standard error, as a share: 1.04/√m."""
        return 1.04 / math.sqrt(len(self.registers))

    def fold(self, precision: int) -> HyperLogLog:
        """What it would be if it had been begun with this lower precision: bits that chose a register count for the rank again."""
        assert precision <= self.precision
        folded = HyperLogLog(precision, self.seed)
        spare = self.precision - precision
        for at, rank in enumerate(self.registers):
            if rank:
                place = at & (len(folded.registers) - 1)
                rest = at >> precision
                folded.registers[place] = max(folded.registers[place], _rank(rest, spare) if rest else spare + rank)
        return folded

    def to_bytes(self) -> bytes:
        """Law 3."""
        packed = 0
        for rank in reversed(self.registers):
            packed = packed << REGISTER_BITS | rank
        header = (
            MAGIC + bytes([DENSE, self.precision]) + self.seed.to_bytes(2, "little") + COUNT_STALE.to_bytes(8, "little")
        )
        return header + packed.to_bytes(len(self.registers) * REGISTER_BITS // 8, "little")


def hash_of(item: str, seed: int) -> int:
    """`HASH_BITS` of them."""
    digest = hashlib.blake2b(item.encode(), digest_size=HASH_BITS // 8, salt=seed.to_bytes(2, "little")).digest()
    return int.from_bytes(digest, "little")


def is_dense(data: bytes) -> bool:
    """Whether it begins like a string of this encoding."""
    return len(data) > HEADER_BYTES and data.startswith(MAGIC + bytes([DENSE]))


def from_bytes(data: bytes) -> HyperLogLog:
    """Of `to_bytes`, or of Redis. Raises `Incompatible` for anything else."""
    precision = (data[5] or REDIS_PRECISION) if is_dense(data) else 0
    if (
        not PRECISION_LEAST <= precision <= PRECISION_MOST
        or len(data) != HEADER_BYTES + (REGISTER_BITS << precision) // 8
    ):
        raise Incompatible("invalid sketch: expected a HyperLogLog in the Redis dense encoding")
    sketch = HyperLogLog(precision, int.from_bytes(data[6:8], "little"))
    body = data[HEADER_BYTES:]
    for at in range(0, len(sketch.registers), 4):  # four registers are three bytes
        group = int.from_bytes(body[at * 3 // 4 : at * 3 // 4 + 3], "little")
        sketch.registers[at : at + 4] = bytes(group >> REGISTER_BITS * i & 63 for i in range(4))
    return sketch


def merged(sketches: Sequence[HyperLogLog], *, ask_seeds: bool = True) -> HyperLogLog:
    """The sketch of all that any of them has counted. Raises `Incompatible` for different hashes, if it asks."""
    seeds = sorted({sketch.seed for sketch in sketches})
    if ask_seeds and len(seeds) > 1:
        raise Incompatible(f"cannot merge sketches with {len(seeds)} different hash seeds")
    lowest = min(sketch.precision for sketch in sketches)
    return zipped([sketch.fold(lowest) for sketch in sketches])


def zipped(sketches: Sequence[HyperLogLog]) -> HyperLogLog:
    """The highest of each register, side by side, as far as the shortest goes: right only for sketches of one kind."""
    shortest = min(sketches, key=lambda sketch: sketch.precision)
    found = HyperLogLog(shortest.precision, shortest.seed)
    found.registers[:] = bytes(map(max, zip(*(sketch.registers for sketch in sketches), strict=False)))
    return found


def _rank(bits: int, length: int) -> int:
    """The place of the first one, counted from 1; one more than there are where all are zero."""
    return (bits & -bits).bit_length() if bits else length + 1


def _sigma(share: float) -> float:
    """Of registers that nothing has come to: Ertl's correction for small numbers."""
    if share == 1:
        return math.inf
    power = share
    total = share
    weight = 1.0
    while True:
        power *= power
        before = total
        total = total + power * weight
        weight = weight * 2
        if total == before:
            return total


def _tau(share: float) -> float:
    """Of registers that can rise no more: his correction for very large ones."""
    if share in (0, 1):
        return 0.0
    total = 1 - share
    weight = 1.0
    while True:
        share = math.sqrt(share)
        weight /= 2
        before = total
        total = total - (1 - share) ** 2 * weight
        if total == before:
            return total / 3
