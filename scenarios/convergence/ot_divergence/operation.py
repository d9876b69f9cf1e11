"""Text operations for operational transformation: apply, compose and transform. No I/O.

Part of the ot-divergence incident, in which the copies of a shared document diverge under concurrent edits.

An operation is a sequence of parts that traverse the text from the start: `3` keeps three characters, `"ab"` inserts,
and `-2` deletes two. The text after the last part is kept. `(3, "ab", -2)` turns "one two" into "oneabwo".

Invariants:
- Transformation property 1 (TP1): two concurrent operations give the same text in either order, provided that the
  second is transformed over the first.
- Operations are normalized: no empty parts, no adjacent parts of the same kind, and inserts before deletes.
- Parts that extend past the end of the text are clipped, like string slices. Correct editors never produce them.

Source: Ellis and Gibbs, "Concurrency control in groupware systems" (1989). The parts follow Google Wave.
"""

from __future__ import annotations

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
            _insert(result, part)
        elif isinstance(last, int) and (last < 0) == (part < 0):
            result[-1] = last + part
        else:
            result.append(part)
    while result and isinstance(result[-1], int) and result[-1] > 0:
        result.pop()
    return tuple(result)


def _insert(result: list[Part], text: str) -> None:
    """Append an insert to normalized parts, placing it before a trailing delete and merging it with an insert."""
    ends_with_delete = bool(result) and isinstance(result[-1], int) and result[-1] < 0
    offset = len(result) - ends_with_delete
    before = result[offset - 1] if offset else 0
    if isinstance(before, str):
        result[offset - 1] = before + text
    else:
        result.insert(offset, text)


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


def transform(operation: Operation, over: Operation, *, first: bool) -> Operation:
    """Rewrite `operation` to apply after `over`. Both must be based on the same text.

    `first` puts this operation's insert first when both insert at the same position. TP1 requires it to be true for
    exactly one of the two.
    """
    own = _PartCursor(operation)
    other = _PartCursor(over)
    result: list[Part] = []
    while own.has_more:
        if isinstance(other.head, str) and not (first and isinstance(own.head, str)):
            result.append(other.size)
            other.take()
        elif isinstance(own.head, str):
            result.append(own.take())
        else:
            length = min(own.size, other.size)
            part = own.take(length)
            other_part = other.take(length)
            if isinstance(other_part, int) and other_part > 0:  # otherwise `over` already deleted these characters
                result.append(part)
    return normalize(result)


def compose(operation: Operation, then: Operation) -> Operation:
    """Return one operation that is equivalent to `operation` followed by `then`."""
    earlier = _PartCursor(operation)
    later = _PartCursor(then)
    result: list[Part] = []
    while earlier.has_more or later.has_more:
        if isinstance(earlier.head, int) and earlier.head < 0:
            result.append(earlier.take())
        elif isinstance(later.head, str):
            result.append(later.take())
        else:
            length = min(earlier.size, later.size)
            first_part = earlier.take(length)
            second_part = later.take(length)
            if isinstance(first_part, int):
                result.append(second_part)
            elif isinstance(second_part, int) and second_part > 0:  # otherwise the insert and the delete cancel out
                result.append(first_part)
    return normalize(result)


class _PartCursor:
    """A cursor over an operation's parts. After the last part it yields an unbounded keep."""

    def __init__(self, operation: Operation) -> None:
        self._parts = operation
        self._next = 0
        self.head: Part = operation[0] if operation else sys.maxsize

    @property
    def has_more(self) -> bool:
        """Whether any parts remain."""
        return self._next < len(self._parts)

    @property
    def size(self) -> int:
        """The number of characters that the current part covers."""
        return len(self.head) if isinstance(self.head, str) else abs(self.head)

    def take(self, length: int = sys.maxsize) -> Part:
        """Consume and return the current part, or at most `length` characters of it."""
        head = self.head
        length = min(length, self.size)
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
