"""Defines how a write, a compare-and-set (CAS) or an append changes one key's value.

A value is text in EDN, Jepsen's data notation, or None if the key is absent. The number `1` and the string `"1"` are
therefore different values. An append extends a string or a list: appending `[3]` turns `[1 2]` into `[1 2 3]`.
"""

from collections.abc import Iterable, Sequence

from cluster.check.formats.entry import Malformed
from cluster.check.operations import Operation

Value = str | None
# For a key with appends, these values are the same as absent.
EMPTY_VALUES = ('""', "[]")
# A placeholder for any value that no remaining read or CAS can observe. It is not valid EDN, so no value equals it.
UNOBSERVABLE = "\0"


def can_take_effect(mutation: Operation, current: Value) -> bool:
    """Return False if `mutation` is a CAS that expects a value other than `current`."""
    return mutation.f != "cas" or mutation.expect == current


def apply_mutation(mutation: Operation, current: Value) -> Value:
    """Return the key's value after a write, CAS or append that can take effect."""
    if mutation.f != "append":
        return mutation.value
    piece = mutation.value or ""
    if piece in EMPTY_VALUES or current == UNOBSERVABLE:
        return current
    if current is None:
        return piece
    separator = " " if piece[0] == "[" else ""
    return current[:-1] + separator + piece[1:]


def observed_value(operation: Operation) -> Value:
    """Return the value that a read returned or a CAS expected."""
    return operation.value if operation.f == "read" else operation.expect


def has_append(operations: Iterable[Operation]) -> bool:
    return any(operation.f == "append" for operation in operations)


def normalize_values(operations: Sequence[Operation], model: str) -> None:
    """Rewrite one key's values in place so that equal values have equal text.

    `model` is the data model: "register", "cas-register" or "kv". In "kv", a read of "" can mean that the key is
    absent.

    Raise `Malformed` if a key with appends mixes lists and strings.
    """
    if has_append(operations):
        _normalize_appended_values(operations)
    elif model == "kv" and not any(
        operation.f in ("write", "cas") and operation.value == '""' for operation in operations
    ):
        for operation in operations:
            # In the "kv" model, a read of "" means absent unless some operation wrote "".
            if operation.f == "read" and operation.value == '""':
                operation.value = None


def _normalize_appended_values(operations: Sequence[Operation]) -> None:
    """Normalize the values of a key with appends. Raise `Malformed` if they mix lists and strings."""
    full_values = [value for o in operations if o.f != "append" for value in (o.value, o.expect) if value is not None]
    pieces = [o.value or "" for o in operations if o.f == "append"]
    is_list = any(value[0] == "[" for value in full_values) or not all(piece[0] == '"' for piece in pieces)
    opening = "[" if is_list else '"'
    for operation in operations:
        if operation.f == "append":
            if is_list:
                operation.value = f"[{operation.value}]"
            continue
        for value in (operation.value, operation.expect):
            if value is not None and value[0] != opening:
                expected_type = "a list" if is_list else "text"
                raise Malformed(
                    operation.line,
                    f"invalid {operation.name} value {value}: expected {expected_type}, "
                    "because this key has append operations",
                )
        operation.value = None if operation.value in EMPTY_VALUES else operation.value
        operation.expect = None if operation.expect in EMPTY_VALUES else operation.expect
