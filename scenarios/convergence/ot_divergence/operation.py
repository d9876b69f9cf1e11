"""Text operations for operational transformation: apply, compose and transform. No I/O.

An operation is a sequence of parts that traverse the text from the start: `3` keeps three characters, `"ab"` inserts,
and `-2` deletes two. The text after the last part is kept. `(3, "ab", -2)` turns "one two" into "oneabwo".

Invariants:
- TP1: applying `a` and then `b` transformed over `a` gives the same text as applying `b` and then `a` transformed over
  `b`.
- Operations are normalized: no empty parts, no adjacent parts of the same kind, and inserts before deletes.
- Parts that extend past the end of the text are clipped, like string slices. Correct editors never produce them.

Source: Ellis and Gibbs, "Concurrency control in groupware systems" (1989). The parts follow Google Wave.
"""

from __future__ import annotations

import sys
from collections.abc import Iterable

Part = int | str
Operation = tuple[Part, ...]
NOTHING: Operation = ()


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
    deletes = bool(result) and isinstance(result[-1], int) and result[-1] < 0
    at = len(result) - deletes
    before = result[at - 1] if at else 0
    if isinstance(before, str):
        result[at - 1] = before + text
    else:
        result.insert(at, text)


def apply(text: str, operation: Operation) -> str:
    """Return the text that results from applying an operation."""
    at = 0
    result = []
    for part in operation:
        if isinstance(part, str):
            result.append(part)
            continue
        if part > 0:
            result.append(text[at : at + part])
        at += abs(part)
    return "".join(result) + text[at:]


def map_position(position: int, operation: Operation) -> int:
    """Map a position through an operation. Text inserted exactly at the position ends up after it."""
    at = 0  # position in the resulting text
    remaining = position
    for part in operation:
        if isinstance(part, str):
            if not remaining:
                break
            at += len(part)
        else:
            length = min(abs(part), remaining)
            remaining -= length
            at += length if part > 0 else 0
    return at + remaining


def transform(operation: Operation, over: Operation, *, first: bool) -> Operation:
    """Rewrite `operation` to apply after `over`. Both must be based on the same text.

    `first` puts this operation's insert first when both insert at the same position. TP1 requires it to be true for
    exactly one of the two.
    """
    mine = _PartCursor(operation)
    theirs = _PartCursor(over)
    result: list[Part] = []
    while mine.left:
        if isinstance(theirs.head, str) and not (first and isinstance(mine.head, str)):
            result.append(theirs.size)
            theirs.take()
        elif isinstance(mine.head, str):
            result.append(mine.take())
        else:
            length = min(mine.size, theirs.size)
            part = mine.take(length)
            their_part = theirs.take(length)
            if isinstance(their_part, int) and their_part > 0:  # otherwise `over` already deleted these characters
                result.append(part)
    return normalize(result)


def compose(operation: Operation, then: Operation) -> Operation:
    """Return one operation that is equivalent to `operation` followed by `then`."""
    early = _PartCursor(operation)
    late = _PartCursor(then)
    result: list[Part] = []
    while early.left or late.left:
        if isinstance(early.head, int) and early.head < 0:
            result.append(early.take())
        elif isinstance(late.head, str):
            result.append(late.take())
        else:
            length = min(early.size, late.size)
            first_part = early.take(length)
            second_part = late.take(length)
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
    def left(self) -> bool:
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
            rest = self._parts[self._next] if self.left else sys.maxsize
        self.head = rest
        return taken
