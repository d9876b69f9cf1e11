"""A seeded random number generator that produces the same values on every machine and Python version.

Python guarantees a stable sequence only for `random.Random.random()`. Everything here is derived from that method, with
arithmetic that IEEE 754 defines exactly. Logarithms are avoided because their results depend on the platform.
"""

import hashlib
import random
from collections.abc import Sequence

from cluster.core.types import Micros


def _hash_name(name: str) -> int:
    return int.from_bytes(hashlib.blake2b(name.encode(), digest_size=8).digest(), "big")


class SeededRng:
    """An independent random stream, identified by a seed and a `path` such as `"disk", "n1"`."""

    __slots__ = ("_generator", "_name", "random")

    def __init__(self, seed: int, *path: str | int) -> None:
        self._name = "/".join(map(str, (seed, *path)))
        self._generator = random.Random(_hash_name(self._name))
        self.random = self._generator.random

    def reseed(self, seed: int) -> None:
        """Continue with other values. This also affects a caller that has kept a reference to `random`."""
        self._generator.seed(_hash_name(f"{self._name}/reseed/{seed}"))

    def randrange(self, stop: int, /) -> int:
        """Return a uniform integer from 0 to `stop - 1`. `stop` must be below 2⁵³."""
        return int(self.random() * stop)

    def between(self, low: int, high: int) -> int:
        """Return a uniform integer from `low` to `high`, inclusive."""
        return low + int(self.random() * (high - low + 1))

    def choice[T](self, options: Sequence[T]) -> T:
        return options[int(self.random() * len(options))]

    def chance(self, probability: float) -> bool:
        return self.random() < probability

    def sample[T](self, population: list[T], k: int) -> list[T]:
        """Return `k` distinct items in random order (a partial Fisher-Yates shuffle)."""
        pool = list(population)
        for at in range(k):
            other = at + int(self.random() * (len(pool) - at))
            pool[at], pool[other] = pool[other], pool[at]
        return pool[:k]

    def long_tailed_us(self, typical_us: Micros) -> Micros:
        """Sample a long-tailed delay: the median is about `typical_us`, and about 1% exceed 50 times that."""
        roll = self.random()
        return int(typical_us * roll / (1.0 - 0.99 * roll)) if roll > 0.5 else int(typical_us * (0.02 + 1.96 * roll))


class SteadyRng(SeededRng):
    """A stream whose delays are all typical."""

    def long_tailed_us(self, typical_us: Micros) -> Micros:
        return typical_us
