"""Finds an operation that saw a value that was never written, such as a read of 3 after writes of only 1 and 2.

Such an operation proves that a key's history is not linearizable, so `history_checker` needs no search to detect it.
Both reads and compare-and-sets (CAS) are checked: a successful CAS saw the value that it expected.

Appends are taken into account. After a write of "a" and an append of "b", the value "ab" counts as written.

Invariant: there are no false positives. In case of doubt, a value counts as written.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import Counter
from collections.abc import Callable, Sequence

from cluster.check.models import OBSERVED_CHARS_MAX, State, quoted_content
from cluster.check.operations import Operation

# Converts a value to the text that is compared. For a key with appends, it removes the enclosing quotes or brackets.
ToText = Callable[[State], str]


class _WrittenValues:
    """An index of the values that were written or appended to one key, and of when each operation was invoked.

    Time is given as a *position*: the index of an invocation or completion in the history.
    """

    def __init__(self, operations: Sequence[Operation], initial_values: Sequence[State], to_text: ToText) -> None:
        self._full_values: dict[str, int] = dict.fromkeys(map(to_text, initial_values), -1)
        self._pieces: dict[str, list[int]] = {}
        for operation in operations:
            # An operation is a possible source of its value from its invocation on, even if it failed later.
            text = to_text(operation.value)
            if operation.f == "append":
                self._pieces.setdefault(text, []).append(operation.invoked_at)
            elif operation.f != "read":
                self._full_values[text] = min(operation.invoked_at, self._full_values.get(text, operation.invoked_at))
        self._base_lengths = sorted({len(text) for text in self._full_values})
        self._lengths = sorted({len(text) for text in self._pieces} - {0})

    def may_have_been_written(self, text: str, before_position: int) -> bool:
        """Return whether operations invoked before `before_position` can have produced `text`."""
        for length in self._base_lengths:
            base = text[:length]
            if (
                len(base) == length
                and self._full_values.get(base, before_position) < before_position
                and self._can_appends_produce(text, length, before_position)
            ):
                return True
        return False

    def _can_appends_produce(self, text: str, offset: int, before_position: int) -> bool:
        """Return whether appends invoked before `before_position` can have produced `text[offset:]`."""
        used: Counter[str] = Counter()
        while offset < len(text):
            matching = [
                text[offset : offset + length]
                for length in self._lengths
                if text[offset : offset + length] in self._pieces
            ]
            if len(set(matching)) != 1:
                # If several appends match here, the split is ambiguous, so assume that the value was written.
                return bool(matching)
            used[matching[0]] += 1
            if used[matching[0]] > bisect_left(self._pieces[matching[0]], before_position):
                return False
            offset += len(matching[0])
        return True


def find_unwritten_read(operations: Sequence[Operation], initial_values: Sequence[State] = (None,)) -> Operation | None:
    """Return the first successful read or CAS that saw a value that was never written, or None if none is found.

    `initial_values` are the values that the key may have started with. They count as written.
    """
    to_text = quoted_content if any(o.f == "append" for o in operations) else _full_text
    written = _WrittenValues(sorted(operations, key=lambda o: o.invoked_at), initial_values, to_text)
    observers = sorted(
        (o for o in operations if o.outcome == "ok" and o.f in ("read", "cas")), key=lambda o: o.returned_at
    )
    texts = [to_text(o.value if o.f == "read" else o.expect) for o in observers]
    if sum(map(len, texts)) > OBSERVED_CHARS_MAX:
        return None
    return next(
        (o for o, text in zip(observers, texts, strict=True) if not written.may_have_been_written(text, o.returned_at)),
        None,
    )


def _full_text(state: State) -> str:
    """Return a value unchanged, or "" if the key is absent."""
    return state or ""
