"""Text operations for operational transformation: apply, compose and transform. No I/O.

An operation is a sequence of parts that traverse the text from the start: `3` keeps three characters, `"ab"` inserts,
and `-2` deletes two. The text after the last part is kept. `(3, "ab", -2)` turns "one two" into "oneabwo".

Invariants:
- Transformation property 1 (TP1): two concurrent operations give the same text in either order, provided that the
  second is transformed to account for the first.
- Operations are normalized: no empty parts, no adjacent parts of the same kind, and inserts before deletes.
- Parts that extend past the end of the text are clipped, like string slices. Correct editors never produce them.

Source: Ellis and Gibbs, "Concurrency control in groupware systems" (1989). The parts follow Google Wave.
"""

import sys
from collections.abc import Iterable

Part = int | str
Operation = tuple[Part, ...]
NO_OP: Operation = ()


def normalize(parts: Iterable[Part]) -> Operation:
    """Return the normalized operation for a sequence of parts."""
    result: list[Part] = []
    for part in parts:
        if not part:
            continue
        last = result[-1] if result else ""
        if isinstance(part, str):
            _append_insert(result, part)
        elif isinstance(last, int) and (last < 0) == (part < 0):
            result[-1] = last + part
        else:
            result.append(part)
    while result and isinstance(result[-1], int) and result[-1] > 0:
        result.pop()
    return tuple(result)


def _append_insert(parts: list[Part], text: str) -> None:
    """Append an insert to normalized parts, placing it before a trailing delete and merging it with an insert."""
    ends_with_delete = bool(parts) and isinstance(parts[-1], int) and parts[-1] < 0
    offset = len(parts) - ends_with_delete
    before = parts[offset - 1] if offset else 0
    if isinstance(before, str):
        parts[offset - 1] = before + text
    else:
        parts.insert(offset, text)


def apply(text: str, operation: Operation) -> str:
    """Return the text that results from applying an operation."""
    offset = 0
    result = []
    for part in operation:
        if isinstance(part, str):
            result.append(part)
            continue
        if part > 0:
            result.append(text[offset : offset + part])
        offset += abs(part)
    return "".join(result) + text[offset:]


def map_position(position: int, operation: Operation) -> int:
    """Map a position through an operation. Text inserted exactly at the position ends up after it."""
    offset = 0  # position in the resulting text
    remaining = position
    for part in operation:
        if isinstance(part, str):
            if not remaining:
                break
            offset += len(part)
        else:
            length = min(abs(part), remaining)
            remaining -= length
            offset += length if part > 0 else 0
    return offset + remaining


def transform(operation: Operation, concurrent: Operation, *, wins_ties: bool) -> Operation:
    """Rewrite `operation` so that it can be applied after `concurrent`. Both must be based on the same text.

    With `wins_ties`, this operation's insert goes first when both insert at the same position. For the two texts to
    converge, it must be true for exactly one of the two operations.
    """
    own = _PartCursor(operation)
    other = _PartCursor(concurrent)
    result: list[Part] = []
    while own.has_more:
        if isinstance(other.head, str) and not (wins_ties and isinstance(own.head, str)):
            result.append(other.current_length)
            other.take()
        elif isinstance(own.head, str):
            result.append(own.take())
        else:
            length = min(own.current_length, other.current_length)
            part = own.take(length)
            other_part = other.take(length)
            # Skip the characters that `concurrent` has already deleted.
            if isinstance(other_part, int) and other_part > 0:
                result.append(part)
    return normalize(result)


def compose(first: Operation, second: Operation) -> Operation:
    """Return one operation that is equivalent to `first` followed by `second`."""
    earlier = _PartCursor(first)
    later = _PartCursor(second)
    result: list[Part] = []
    while earlier.has_more or later.has_more:
        if isinstance(earlier.head, int) and earlier.head < 0:
            result.append(earlier.take())
        elif isinstance(later.head, str):
            result.append(later.take())
        else:
            length = min(earlier.current_length, later.current_length)
            first_part = earlier.take(length)
            second_part = later.take(length)
            if isinstance(first_part, int):
                result.append(second_part)
            elif isinstance(second_part, int) and second_part > 0:  # otherwise the insert and the delete cancel out
                result.append(first_part)
    return normalize(result)


class _PartCursor:
    """A cursor over an operation's parts. Past the last part, it acts as a part that keeps all remaining text."""

    def __init__(self, operation: Operation) -> None:
        self._parts = operation
        self._next = 0
        self.head: Part = operation[0] if operation else sys.maxsize

    @property
    def has_more(self) -> bool:
        """Whether any parts remain."""
        return self._next < len(self._parts)

    @property
    def current_length(self) -> int:
        """The number of characters that the current part covers."""
        return len(self.head) if isinstance(self.head, str) else abs(self.head)

    def take(self, length: int = sys.maxsize) -> Part:
        """Consume and return the current part, or at most `length` characters of it."""
        head = self.head
        length = min(length, self.current_length)
        taken: Part
        rest: Part
        if isinstance(head, str):
            taken = head[:length]
            rest = head[length:]
        else:
            taken = length if head > 0 else -length
            rest = head - taken
        if not rest:
            self._next += 1
            rest = self._parts[self._next] if self.has_more else sys.maxsize
        self.head = rest
        return taken
