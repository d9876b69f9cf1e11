"""Works out which appends can have produced a string or a list.

The *content* of a value is the text inside its quotes or brackets, with a space after each list element: `"ab"` has the
content `ab`, and `[1 2]` has `1 2 `. In this form, an append only adds a suffix, called a *piece*.
"""

from collections import Counter
from collections.abc import Iterable

from cluster.check.models import UNOBSERVABLE, Value
from cluster.check.operations import Operation

Content = str
# Some checker optimizations scan every value that was read. They are skipped if the total length exceeds this.
OBSERVED_CHARS_MAX = 1_000_000


def to_content(value: Value) -> Content:
    """Return the content of a string or a list, or "" for an absent value."""
    if value is None or value == UNOBSERVABLE:
        return value or ""
    return value[1:-1] + (" " if value[0] == "[" else "")


def may_contribute_to(operation: Operation, content: Content) -> bool:
    """Return False if the value that `operation` wrote or appended cannot be part of `content`."""
    if operation.f == "append":
        return to_content(operation.value) in content
    return operation.f != "read" and content.startswith(to_content(operation.value))


def may_become(start: Content, target: Content, pieces: Iterable[Content]) -> bool:
    """Return whether appending some of `pieces`, each at most once, may turn `start` into `target`.

    False is definite, but True may be a false positive.
    """
    if not target.startswith(start):
        return False
    left = Counter(pieces)
    at = len(start)
    while at < len(target):
        matching = [piece for piece, count in left.items() if count and target.startswith(piece, at)]
        if len(matching) != 1:
            # If several pieces match here, assume that one of them leads to `target`.
            return bool(matching)
        left[matching[0]] -= 1
        at += len(matching[0])
    return True
