"""Where a history says which key an operation is about: in `key`, in the value (`[key value]`, `[key [expected new]]`, `[key expected
new]`), or nowhere, when all of it is one register.

Law 1: a history has one way. Values are taken apart where all of them can be, or where one can mean nothing else: a read that begins with
`[key nil]`, a compare-and-set of three parts.
Law 2: an invocation that does not follow it is refused: it would be an operation on a key of its own. So is what a read saw if it has
other parts than a key and a value: where commas part values, `1,5` are two.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any, NoReturn

import msgspec

from cluster.check.formats.edn import edn_text
from cluster.check.formats.entry import HistoryEntry, Malformed


class Keying(msgspec.Struct, frozen=True):
    """The first line whose record names a key, and the first whose value does; 0 for none. At most one of them is not 0."""

    named: int = 0
    paired: int = 0

    def begun(self, entry: HistoryEntry) -> tuple[Any, Any]:
        """The key and the bare value of an invocation. Raises `Malformed`."""
        if not self.paired:
            if self.named and entry.key is None:
                raise Malformed(entry.line, f"{entry.f} has no key, but the operation on line {self.named} has one")
            return entry.key, entry.value
        return _key_and_value(entry) or self._refuse_unpaired(entry)

    def answered(self, entry: HistoryEntry, f: str) -> tuple[Any, Any]:
        """The same of what an `ok` says of an `f`; the key is None where it does not repeat it. Raises `Malformed`."""
        parts = _key_and_value(entry) if self.paired else None
        if parts is None and self.paired and f == "read" and type(entry.value) is tuple:
            self._refuse_unpaired(entry)
        return parts or (entry.key, entry.value)

    def _refuse_unpaired(self, entry: HistoryEntry) -> NoReturn:
        raise Malformed(
            entry.line,
            f"value {edn_text(entry.value)[:40]} is not a [key value] pair, unlike the value on line {self.paired}",
        )


def keying(entries: Iterable[HistoryEntry], operation_kinds: Mapping[str, str]) -> Keying:
    """How the invocations of a history name their keys. `operation_kinds`: what it calls an operation -> what that is."""
    named = paired = certain = 0
    every = True
    for entry in entries:
        if entry.kind != "invoke":
            continue
        if entry.key is not None:
            named = named or entry.line
        value = entry.value
        if (
            type(value) is not tuple
            or entry.key is not None
            or not is_key_value_pair(value, operation_kinds.get(entry.f, ""))
        ):
            every = False
            continue
        paired = paired or entry.line
        if len(value) == 3 or (value[1] is None and operation_kinds[entry.f] == "read"):
            certain = certain or entry.line
    if certain or (every and paired):
        return Keying(paired=certain or paired)
    return Keying(named=named)


def is_key_value_pair(value: tuple[Any, ...], f: str) -> bool:
    """Whether the value of an `f` may hold its key."""
    if f == "cas":
        return len(value) == 3 or (len(value) == 2 and type(value[1]) is tuple and len(value[1]) == 2)
    return len(value) == 2 and f != ""


def _key_and_value(entry: HistoryEntry) -> tuple[Any, Any] | None:
    value = entry.value
    if entry.key is not None or type(value) is not tuple or not 2 <= len(value) <= (3 if entry.f == "cas" else 2):
        return None
    return (value[0], value[1]) if len(value) == 2 else (value[0], value[1:])
