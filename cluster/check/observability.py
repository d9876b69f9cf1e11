"""Determines how long each value of a key matters to the depth-first search.

An *observer* is a read or a compare-and-set (CAS): it can be linearized only while the key has the value that it
returned or expected. A value stops mattering after its last observer. For example, if no later read returns 1 or 2, the
search need not distinguish the two orders of concurrent writes of 1 and 2.

Operations are identified by their index in an `IndexedHistory`.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Collection

from cluster.check.append_content import OBSERVED_CHARS_MAX, Content, to_content
from cluster.check.indexed_history import IndexedHistory
from cluster.check.models import Value, observed_value
from cluster.check.operations import NEVER


class Observability:
    """An index of the last observer of each value."""

    def __init__(self, history: IndexedHistory) -> None:
        self._history = history
        self._last_observers: dict[str, int] = {}  # by `_lookup_key`
        # An indeterminate CAS may take effect at any time, so it is indexed after all successful operations.
        for index, operation in enumerate((*history.successful, *history.indeterminate)):
            if operation.f in ("read", "cas"):
                self._last_observers[self._lookup_key(observed_value(operation))] = index
        self._sorted_keys = sorted(self._last_observers)

    def is_observable(self, value: Value, from_index: int) -> bool:
        """Return whether an operation at `from_index` or later can observe `value`, or an extension of it."""
        key = self._lookup_key(value)
        if not self._history.has_appends:
            return self._last_observers.get(key, -1) >= from_index
        for at in range(bisect_left(self._sorted_keys, key), len(self._sorted_keys)):
            observed = self._sorted_keys[at]
            if not observed.startswith(key):
                break
            if self._last_observers[observed] >= from_index:
                return True
        return False

    def find_effect_lifetimes(self) -> list[int]:
        """Return, for each successful operation, the index of the last operation that may observe its effect.

        The index is -1 if none does, and `NEVER` if the effect must be treated as observable until the end.
        """
        successful = self._history.successful
        if not any(o.f == "write" for o in successful):
            return [NEVER] * len(successful)  # without writes, no effect is overwritten
        by_piece = self._find_last_observers_of_pieces({to_content(o.value) for o in successful if o.f == "append"})
        lifetimes = []
        for operation in successful:
            if operation.f == "append":
                lifetimes.append(by_piece[to_content(operation.value)])
            elif operation.f == "write":
                lifetimes.append(self._find_last_observer_of_value(operation.value))
            else:
                lifetimes.append(NEVER)
        return lifetimes

    def _lookup_key(self, value: Value) -> str:
        return to_content(value) if self._history.has_appends else value or ""

    def _find_last_observer_of_value(self, value: Value) -> int:
        """Return the index of the last observer of `value` or of an extension of it, or -1."""
        key = self._lookup_key(value)
        if not self._history.has_appends:
            return self._last_observers.get(key, -1)
        last = -1
        for at in range(bisect_left(self._sorted_keys, key), len(self._sorted_keys)):
            observed = self._sorted_keys[at]
            if not observed.startswith(key):
                break
            last = max(last, self._last_observers[observed])
        return last

    def _find_last_observers_of_pieces(self, pieces: Collection[Content]) -> dict[Content, int]:
        """Map each appended piece to the index of the last observer of a value that contains it, or to -1."""
        if sum(map(len, self._last_observers)) > OBSERVED_CHARS_MAX:
            # There is too much text to scan, so assume that every piece is observed until the end.
            return dict.fromkeys(pieces, NEVER)
        found = dict.fromkeys(pieces, -1)
        lengths = sorted({len(piece) for piece in pieces})
        for content, index in self._last_observers.items():
            for at in range(len(content)):
                for length in lengths:
                    piece = content[at : at + length]
                    if found.get(piece, index) < index:
                        found[piece] = index
        return found
