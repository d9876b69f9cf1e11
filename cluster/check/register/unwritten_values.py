"""Finds an operation that observed a value that was never written, such as a read of 3 after writes of only 1 and 2.

Observing an unwritten value proves that the history is not linearizable, without a search.

There are no false positives. After a write of "a" and an append of "b", for example, "ab" counts as written.
"""

from bisect import bisect_left
from collections import Counter
from collections.abc import Callable, Sequence

from cluster.check.models import Value, has_append, observed_value
from cluster.check.operations import Operation, Position
from cluster.check.register.append_content import OBSERVED_CHARS_MAX, to_content

# Converts a value to text for comparison. If the key has appends, the value's enclosing quotes or brackets are removed,
# so that appended values can be concatenated.
ToText = Callable[[Value], str]


class _WrittenValues:
    """An index of the values that were written or appended to one key.

    For each value, it stores the position in the history at which the write or append was invoked.
    """

    def __init__(self, operations: Sequence[Operation], initial_values: Sequence[Value], to_text: ToText) -> None:
        self._first_write_at: dict[str, int] = dict.fromkeys(map(to_text, initial_values), -1)
        self._appends_at: dict[str, list[int]] = {}
        for operation in operations:
            # An operation is a possible source of its value from its invocation on, even if it failed later.
            text = to_text(operation.value)
            if operation.f == "append":
                self._appends_at.setdefault(text, []).append(operation.invoked_at)
            elif operation.f != "read":
                self._first_write_at[text] = min(
                    operation.invoked_at, self._first_write_at.get(text, operation.invoked_at)
                )
        self._base_lengths = sorted({len(text) for text in self._first_write_at})
        self._piece_lengths = sorted({len(text) for text in self._appends_at} - {0})

    def may_have_been_written(self, text: str, before_position: Position) -> bool:
        """Return whether operations invoked before `before_position` can have produced `text`."""
        for length in self._base_lengths:
            base = text[:length]
            if (
                len(base) == length
                and self._first_write_at.get(base, before_position) < before_position
                and self._can_appends_produce(text, length, before_position)
            ):
                return True
        return False

    def _can_appends_produce(self, text: str, offset: int, before_position: Position) -> bool:
        """Return whether appends invoked before `before_position` can have produced `text[offset:]`."""
        used: Counter[str] = Counter()
        while offset < len(text):
            matching = [
                text[offset : offset + length]
                for length in self._piece_lengths
                if text[offset : offset + length] in self._appends_at
            ]
            if len(set(matching)) != 1:
                # If several appends match here, the split is ambiguous, so assume that the value was written.
                return bool(matching)
            used[matching[0]] += 1
            if used[matching[0]] > bisect_left(self._appends_at[matching[0]], before_position):
                return False
            offset += len(matching[0])
        return True


def find_observer_of_unwritten_value(
    operations: Sequence[Operation], initial_values: Sequence[Value] = (None,)
) -> Operation | None:
    """Return the first successful read or CAS that observed an unwritten value, or None if none is found.

    `initial_values` are the values that the key may have started with. They count as written.
    """
    to_text = to_content if has_append(operations) else _to_plain_text
    written = _WrittenValues(sorted(operations, key=lambda o: o.invoked_at), initial_values, to_text)
    observers = sorted(
        (o for o in operations if o.outcome == "ok" and o.f in ("read", "cas")), key=lambda o: o.effective_by
    )
    texts = [to_text(observed_value(o)) for o in observers]
    if sum(map(len, texts)) > OBSERVED_CHARS_MAX:
        return None
    return next(
        (
            o
            for o, text in zip(observers, texts, strict=True)
            if not written.may_have_been_written(text, o.effective_by)
        ),
        None,
    )


def _to_plain_text(value: Value) -> str:
    """Return the value unchanged, except that None becomes ""."""
    return value or ""
