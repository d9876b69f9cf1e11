"""Detects where the records of a history store the key of an operation. This is the history's *key layout*.

For example, a write of 1 to the key x can be recorded in three layouts:
- Key field: the record's `key` is x and its `value` is 1.
- Key in value: the record's `value` is `[x 1]`. A compare-and-set has `[x [expected new]]` or `[x expected new]`.
- No key: the record's `value` is 1, and the whole history is about a single register.

Invariant: a history has one layout. An invocation in another layout is rejected, because it would otherwise be checked
as an operation on a different key.
"""

from collections.abc import Iterable, Mapping
from typing import Any, NoReturn

import msgspec

from cluster.check.formats.edn import edn_text
from cluster.check.formats.entry import HistoryEntry, Malformed


class KeyLayout(msgspec.Struct, frozen=True):
    """The key layout of a history.

    At most one attribute is nonzero, and it identifies the layout. If both are 0, the layout is "no key". The values
    are line numbers, so that an error message can cite an example of the layout.

    Attributes:
        key_field_line: A line of the history that uses the "key field" layout, or 0.
        key_in_value_line: A line of the history that uses the "key in value" layout, or 0.
    """

    key_field_line: int = 0
    key_in_value_line: int = 0

    def split_invocation(self, entry: HistoryEntry) -> tuple[Any, Any]:
        """Return the key and the value of an invocation. Raise `Malformed` if it uses another layout."""
        if not self.key_in_value_line:
            if self.key_field_line and entry.key is None:
                raise Malformed(
                    entry.line, f"{entry.f} has no key, but the operation on line {self.key_field_line} has one"
                )
            return entry.key, entry.value
        return _split_key_from_value(entry) or self._reject_unpaired(entry)

    def split_completion(self, entry: HistoryEntry, f: str) -> tuple[Any, Any]:
        """Return the key and the value of an `ok` completion of the operation `f`, such as "read".

        The key is None if the completion omits it. Raise `Malformed` if a read's result does not fit the layout.
        """
        parts = _split_key_from_value(entry) if self.key_in_value_line else None
        # A sequence must be a `[key value]` pair. Commas are whitespace in EDN, so a decimal comma, as in `[key 1,5]`,
        # gives three elements and is rejected here.
        if parts is None and self.key_in_value_line and f == "read" and type(entry.value) is tuple:
            self._reject_unpaired(entry)
        return parts or (entry.key, entry.value)

    def _reject_unpaired(self, entry: HistoryEntry) -> NoReturn:
        raise Malformed(
            entry.line,
            f"value {edn_text(entry.value)[:40]} is not a [key value] pair, "
            f"unlike the value on line {self.key_in_value_line}",
        )


def detect_key_layout(entries: Iterable[HistoryEntry], operation_kinds: Mapping[str, str]) -> KeyLayout:
    """Detect the key layout from the invocations.

    `operation_kinds` maps the history's operation names to the standard ones, such as "get" to "read".
    """
    key_field_line = key_in_value_line = unambiguous_line = 0
    all_paired = True
    for entry in entries:
        if entry.kind != "invoke":
            continue
        if entry.key is not None:
            key_field_line = key_field_line or entry.line
        value = entry.value
        if (
            type(value) is not tuple
            or entry.key is not None
            or not is_key_value_pair(value, operation_kinds.get(entry.f, ""))
        ):
            all_paired = False
            continue
        key_in_value_line = key_in_value_line or entry.line
        if len(value) == 3 or (value[1] is None and operation_kinds[entry.f] == "read"):
            unambiguous_line = unambiguous_line or entry.line
    # The key is in the value if every invocation has that shape. A single invocation is enough if it fits no other
    # layout: a read of `[key nil]`, or a compare-and-set with three elements.
    if unambiguous_line or (all_paired and key_in_value_line):
        return KeyLayout(key_in_value_line=unambiguous_line or key_in_value_line)
    return KeyLayout(key_field_line=key_field_line)


def is_key_value_pair(value: tuple[Any, ...], f: str) -> bool:
    """Return whether `value` fits the "key in value" layout for the operation `f`, such as "write" or "cas"."""
    if f == "cas":
        return len(value) == 3 or (len(value) == 2 and type(value[1]) is tuple and len(value[1]) == 2)
    return len(value) == 2 and f != ""


def _split_key_from_value(entry: HistoryEntry) -> tuple[Any, Any] | None:
    value = entry.value
    if entry.key is not None or type(value) is not tuple or not 2 <= len(value) <= (3 if entry.f == "cas" else 2):
        return None
    return (value[0], value[1]) if len(value) == 2 else (value[0], value[1:])
