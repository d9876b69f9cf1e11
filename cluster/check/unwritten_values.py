"""A shortcut for `history_checker`: finds, without a search, an operation that observed a value that was never written.

A read *observes* the value that it returns, and a compare-and-set (CAS) the value that it expects.

There are no false positives. A write counts as a possible source of its value from its invocation on, even if it later
failed. If a value can be split into appends in more than one way, it is assumed to have been written.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import Counter
from collections.abc import Callable, Sequence

from cluster.check.models import OBSERVED_CHARS_MAX, State, quoted_content
from cluster.check.operations import Operation

# Converts a value to the text that is matched: `quoted_content` if the key has appends, or else `_full_text`.
ToText = Callable[[State], str]


class _WrittenValues:
    """An index of one key's written values and *pieces* (the text that one append adds), with invocation positions."""

    def __init__(self, operations: Sequence[Operation], initial_values: Sequence[State], to_text: ToText) -> None:
        self._full_values: dict[str, int] = dict.fromkeys(map(to_text, initial_values), -1)
        self._pieces: dict[str, list[int]] = {}
        for operation in operations:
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
                return bool(matching)
            used[matching[0]] += 1
            if used[matching[0]] > bisect_left(self._pieces[matching[0]], before_position):
                return False
            offset += len(matching[0])
        return True


def find_unwritten_read(operations: Sequence[Operation], initial_values: Sequence[State] = (None,)) -> Operation | None:
    """Return the first completed operation that observed a value that is neither written nor initial."""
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
    """Return the text to match for a key without appends."""
    return state or ""
