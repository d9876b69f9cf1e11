"""Checks exactly-once execution: every expected key, such as an order ID, must have exactly one side effect."""

from collections import Counter
from collections.abc import Callable, Hashable, Iterable, Iterator

import msgspec


class OnceCount(msgspec.Struct, frozen=True):
    """Deviations from exactly-once execution.

    Attributes:
        extra: The number of effects beyond the first, by key.
        missing: Expected keys without an effect.
        unexpected: Keys with an effect that were not expected.
    """

    extra: dict[str, int]
    missing: tuple[str, ...]
    unexpected: tuple[str, ...]


def exactly_once(wanted: Iterable[str], effects: Iterable[str]) -> OnceCount:
    """Compare the keys that should have exactly one effect with the keys of the observed effects."""
    counts = Counter(effects)
    expected = dict.fromkeys(wanted)
    return OnceCount(
        extra={key: count - 1 for key, count in counts.items() if count > 1},
        missing=tuple(key for key in expected if key not in counts),
        unexpected=tuple(key for key in counts if key not in expected),
    )


def repeats[T](effects: Iterable[T], key: Callable[[T], Hashable]) -> Iterator[tuple[T, T]]:
    """Yield `(first, duplicate)` for each effect whose key has occurred before."""
    first: dict[Hashable, T] = {}
    for effect in effects:
        effect_key = key(effect)
        if effect_key in first:
            yield first[effect_key], effect
        else:
            first[effect_key] = effect
