"""Edits of a text as operations: apply, compose, transform. Pure.

An operation goes through a text from its beginning: `3` keeps three characters, `"ab"` inserts, `-2` deletes two, and what is left behind
the last part is kept. `(3, "ab", -2)` turns "one two" into "oneabwo".

Law 1 (TP1): whoever applies `a` and then `b` transformed over `a` has the text of whoever applies `b` and then `a` transformed over `b`.
Law 2: every operation has one form: nothing empty, no two parts of a kind side by side, insertions before deletions.
Law 3: what reaches beyond the end of a text finds nothing there, as a slice of a string does. Between editors that keep the laws it never
comes to that.

Source: Ellis and Gibbs, "Concurrency control in groupware systems" (1989), for the idea; the parts are those of Google Wave.
"""

from __future__ import annotations

import sys
from collections.abc import Iterable

Part = int | str
Operation = tuple[Part, ...]
NOTHING: Operation = ()


def normal(parts: Iterable[Part]) -> Operation:
    """Law 2."""
    found: list[Part] = []
    for part in parts:
        if not part:
            continue
        last = found[-1] if found else ""
        if isinstance(part, str):
            _insert(found, part)
        elif isinstance(last, int) and (last < 0) == (part < 0):
            found[-1] = last + part
        else:
            found.append(part)
    while found and isinstance(found[-1], int) and found[-1] > 0:
        found.pop()
    return tuple(found)


def _insert(found: list[Part], text: str) -> None:
    deletes = bool(found) and isinstance(found[-1], int) and found[-1] < 0
    at = len(found) - deletes
    before = found[at - 1] if at else 0
    if isinstance(before, str):
        found[at - 1] = before + text
    else:
        found.insert(at, text)


def apply(text: str, operation: Operation) -> str:
    at = 0
    found = []
    for part in operation:
        if isinstance(part, str):
            found.append(part)
            continue
        if part > 0:
            found.append(text[at : at + part])
        at += abs(part)
    return "".join(found) + text[at:]


def moved(place: int, operation: Operation) -> int:
    """Where a place of the text is after it. What is inserted just there comes behind it."""
    at = 0  # in the text as it becomes
    left = place
    for part in operation:
        if isinstance(part, str):
            if not left:
                break
            at += len(part)
        else:
            length = min(abs(part), left)
            left -= length
            at += length if part > 0 else 0
    return at + left


def transform(operation: Operation, over: Operation, *, first: bool) -> Operation:
    """`operation` as it reads once `over` was applied; both were written for the same text.

    `first`: whose insertion stands in front when both insert at one place. For law 1 exactly one of the two must be.
    """
    mine = _Parts(operation)
    theirs = _Parts(over)
    found: list[Part] = []
    while mine.left:
        if isinstance(theirs.head, str) and not (first and isinstance(mine.head, str)):
            found.append(theirs.size)
            theirs.take()
        elif isinstance(mine.head, str):
            found.append(mine.take())
        else:
            length = min(mine.size, theirs.size)
            part = mine.take(length)
            stays = theirs.take(length)
            if isinstance(stays, int) and stays > 0:  # else they deleted it: there is nothing left to keep or to delete
                found.append(part)
    return normal(found)


def compose(operation: Operation, then: Operation) -> Operation:
    """One operation that does what the two do, one after the other."""
    early = _Parts(operation)
    late = _Parts(then)
    found: list[Part] = []
    while early.left or late.left:
        if isinstance(early.head, int) and early.head < 0:
            found.append(early.take())
        elif isinstance(late.head, str):
            found.append(late.take())
        else:
            length = min(early.size, late.size)
            there = early.take(length)
            done = late.take(length)
            if isinstance(there, int):
                found.append(done)
            elif isinstance(done, int) and done > 0:  # else it was inserted and deleted: nobody will ever see it
                found.append(there)
    return normal(found)


class _Parts:
    """An operation read piece by piece. Behind its last part everything is kept."""

    def __init__(self, operation: Operation) -> None:
        self._parts = operation
        self._next = 0
        self.head: Part = operation[0] if operation else sys.maxsize

    @property
    def left(self) -> bool:
        return self._next < len(self._parts)

    @property
    def size(self) -> int:
        """How many characters the present part is about."""
        return len(self.head) if isinstance(self.head, str) else abs(self.head)

    def take(self, length: int = sys.maxsize) -> Part:
        """The present part, or so many characters of it."""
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
