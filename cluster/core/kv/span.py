"""Half-open key ranges `[first, end)`. An `end` of None means that the range has no upper bound.

Keys are ordered by code point. That is also the order of their UTF-8 bytes, which etcd uses.
"""

from bisect import bisect_left

_CODE_POINT_MAX = 0x10FFFF
# Surrogates are not valid characters, so the successor of a code point skips them.
_BEFORE_SURROGATES = 0xD7FF
_AFTER_SURROGATES = 0xE000


def of_key(key: str) -> tuple[str, str]:
    """Return the range that contains only `key`."""
    return key, key + "\0"


def of_prefix(prefix: str) -> tuple[str, str | None]:
    """Return the range of all keys that start with `prefix`."""
    kept = prefix.rstrip(chr(_CODE_POINT_MAX))
    if not kept:
        return prefix, None
    return prefix, kept[:-1] + _successor(ord(kept[-1]))


def _successor(code_point: int) -> str:
    return chr(_AFTER_SURROGATES if code_point == _BEFORE_SURROGATES else code_point + 1)


def contains(first: str, end: str | None, key: str) -> bool:
    return first <= key and (end is None or key < end)


def slice_bounds(sorted_keys: list[str], first: str, end: str | None) -> tuple[int, int]:
    """Return the start and stop positions of a range in a sorted list of keys."""
    start = bisect_left(sorted_keys, first)
    return start, len(sorted_keys) if end is None else max(start, bisect_left(sorted_keys, end))
