"""Finds the last operation that observes each value of a key, so that the linearizability search has fewer states.

For example, if no later read returns 1 or 2, the search need not distinguish the two orders of concurrent writes of 1
and 2.

On a key with appends, an operation also observes the parts of its value. A read of "abc" observes an earlier value
"ab", and an appended *piece* "c".

Operations are identified by their index in an `IndexedHistory`.
"""

from bisect import bisect_left
from collections.abc import Collection
from typing import Final

from cluster.check.models import Value, observed_value
from cluster.check.register.append_content import OBSERVED_CHARS_MAX, Content, to_content
from cluster.check.register.indexed_history import IndexedHistory

# Special values for the index of a last observer.
UNOBSERVED: Final = -1
OBSERVED_UNTIL_END: Final = 1 << 62  # greater than every index


class LastObservers:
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
        """Return whether `value` has an observer at `from_index` or later."""
        key = self._lookup_key(value)
        if not self._history.has_appends:
            return self._last_observers.get(key, UNOBSERVED) >= from_index
        for at in range(bisect_left(self._sorted_keys, key), len(self._sorted_keys)):
            observed = self._sorted_keys[at]
            if not observed.startswith(key):
                break
            if self._last_observers[observed] >= from_index:
                return True
        return False

    def find_last_observers_of_effects(self) -> list[int]:
        """Return, for each successful operation, the index of the last observer of what it wrote or appended."""
        successful = self._history.successful
        if not any(o.f == "write" for o in successful):
            return [OBSERVED_UNTIL_END] * len(successful)  # without writes, no effect is overwritten
        by_piece = self._find_last_observers_of_pieces({to_content(o.value) for o in successful if o.f == "append"})
        last_observers = []
        for operation in successful:
            if operation.f == "append":
                last_observers.append(by_piece[to_content(operation.value)])
            elif operation.f == "write":
                last_observers.append(self._find_last_observer_of_value(operation.value))
            else:
                last_observers.append(OBSERVED_UNTIL_END)
        return last_observers

    def _lookup_key(self, value: Value) -> str:
        return to_content(value) if self._history.has_appends else value or ""

    def _find_last_observer_of_value(self, value: Value) -> int:
        """Return the index of the last observer of `value`, or `UNOBSERVED`."""
        key = self._lookup_key(value)
        if not self._history.has_appends:
            return self._last_observers.get(key, UNOBSERVED)
        last = UNOBSERVED
        for at in range(bisect_left(self._sorted_keys, key), len(self._sorted_keys)):
            observed = self._sorted_keys[at]
            if not observed.startswith(key):
                break
            last = max(last, self._last_observers[observed])
        return last

    def _find_last_observers_of_pieces(self, pieces: Collection[Content]) -> dict[Content, int]:
        """Map each piece to the index of the last observer of a value that contains it, or to `UNOBSERVED`."""
        if sum(map(len, self._last_observers)) > OBSERVED_CHARS_MAX:
            # There is too much text to scan, so assume that every piece is observed until the end.
            return dict.fromkeys(pieces, OBSERVED_UNTIL_END)
        found = dict.fromkeys(pieces, UNOBSERVED)
        lengths = sorted({len(piece) for piece in pieces})
        for content, index in self._last_observers.items():
            for at in range(len(content)):
                for length in lengths:
                    piece = content[at : at + length]
                    if found.get(piece, index) < index:
                        found[piece] = index
        return found
