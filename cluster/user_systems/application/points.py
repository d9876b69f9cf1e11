"""`Point`: an exact place among an application's requests, at which `faultline app` aims a fault.

A pattern can match several kinds of request, and strikes whichever comes first. A point names one write, by its *key*
and its *occurrence*. The key stands for the caller's table, the target's table, and the shapes of the write and of the
earlier writes of its transaction. So the `COMMIT` of an order and the `COMMIT` of a refund have different keys.

In real time, the occurrence that found work in one run can be an empty poll in the next. A point therefore also has a
digest of its transaction's replies so far, by which an aim can skip the replies that are known to be idle.
"""

import zlib
from collections import Counter
from collections.abc import Iterable
from typing import Final, NamedTuple

NO_REPLIES: Final = "00000000"
_KEYS_MAX: Final = 10_000  # a plain word in a key or a path makes a new shape


class Point(NamedTuple):
    """`occurrence` counts from 1, over all programs of the caller's table. `replies` precede the write.

    `earlier` has the same place by the shapes of older repros (see `cluster.user_systems.decoding`), if those give
    other keys.
    """

    key: str
    occurrence: int
    replies: str = NO_REPLIES
    earlier: tuple[Point, ...] = ()


NO_POINT: Final = Point("", 0)


def extend_digest(digest: str, texts: Iterable[str]) -> str:
    """Return the digest of the earlier texts and these. It is the same however the texts are split between calls."""
    value = int(digest, 16)
    for text in texts:
        value = zlib.crc32(f"{text}\n".encode(errors="replace"), value)
    return f"{value:08x}"


def compute_key(caller: str, target: str, shapes: Iterable[str]) -> str:
    return extend_digest(NO_REPLIES, (caller, target, *shapes))


class PointCounter:
    def __init__(self) -> None:
        self._counts = Counter[str]()

    def predict(self, key: str) -> Point:
        """Return the next point with this key, without counting it."""
        return Point(key, self._counts[key] + 1)

    def count(self, key: str, replies: str) -> Point:
        """Return the next point with this key, or `NO_POINT` if there are too many keys."""
        if key not in self._counts and len(self._counts) >= _KEYS_MAX:
            return NO_POINT
        self._counts[key] += 1
        return Point(key, self._counts[key], replies)
