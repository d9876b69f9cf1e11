"""Defines how a read, write, compare-and-set (CAS) or append changes one key, for the linearizability checker.

The *state* of a key is its value as text in EDN, Jepsen's data notation, or None if the key is absent. The number `1`
and the string `"1"` are therefore different states. `step` applies one operation to a state.

An append adds a *piece* to a string or a list. For example, the piece `[3]` turns the state `[1 2]` into `[1 2 3]`.

An operation *observes* a value if it is a read that returns the value, or a CAS that expects it. The `linearizations`
module searches for an order of the operations that produces all observed values. It uses `may_become` and
`find_last_observations` to skip orders that cannot. An operation's *index* is its number in that search.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Mapping

from cluster.check.formats.entry import Malformed
from cluster.check.operations import Operation

State = str | None
# For a key with appends, these values are the same state as absent.
EMPTY_VALUES = ('""', "[]")
# A placeholder state. The search treats all states that no remaining operation can observe as this one, so that it
# visits them only once. It is not valid EDN, so it matches no value.
UNOBSERVABLE = "\0"
# An index after all operations. As a piece's last observation, it means that the piece may be observed at any time.
ALWAYS_OBSERVABLE = 1 << 62
# If the observed values have more characters than this in total, the optimizations that scan them are skipped.
OBSERVED_CHARS_MAX = 1_000_000


class Impossible(Exception):
    """The operation cannot take effect in this state."""


def step(state: State, f: str, value: State, expect: State) -> State:
    """Apply one operation to `state` and return the new state.

    Args:
        f: "read", "write", "cas" or "append".
        value: The value read, written or appended.
        expect: The value that a compare-and-set expects.

    Raises:
        Impossible: A read returned, or a compare-and-set expected, a value other than `state`.
    """
    if f == "write":
        return value
    if f == "append":
        return apply_append(state, value or "")
    if state != (value if f == "read" else expect):
        raise Impossible
    return value


def apply_append(state: State, piece: str) -> State:
    """Return the state after appending `piece`, which is a quoted string or an element in brackets."""
    if piece in EMPTY_VALUES or state == UNOBSERVABLE:
        return state
    if state is None:
        return piece
    separator = " " if piece[0] == "[" else ""
    return state[:-1] + separator + piece[1:]


def quoted_content(state: State) -> str:
    """Return the text inside a state's quotes or brackets: `"ab"` gives `ab`, and `[1 2]` gives `1 2 `.

    A space follows each list element, so that an append only adds a suffix.
    """
    if state is None or state == UNOBSERVABLE:
        return state or ""
    return state[1:-1] + (" " if state[0] == "[" else "")


def may_become(start: str, target: str, pieces: Iterable[str]) -> bool:
    """Return whether appending some of `pieces`, each at most once, may turn `start` into `target`.

    False is definite, but True may be a false positive. All text is in the form that `quoted_content` returns.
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


def find_last_observations(pieces: Collection[str], observed: Mapping[str, int]) -> dict[str, int]:
    """Map each piece to the index of the last operation that observed a value containing it, or to -1 if none did.

    `observed` maps each value to the index of the last operation that observed it. All text is in the form that
    `quoted_content` returns.
    """
    if sum(map(len, observed)) > OBSERVED_CHARS_MAX:
        # There is too much text to scan, so assume that every piece is observed until the end.
        return dict.fromkeys(pieces, ALWAYS_OBSERVABLE)
    found = dict.fromkeys(pieces, -1)
    lengths = sorted({len(piece) for piece in pieces})
    for text, number in observed.items():
        for at in range(len(text)):
            for length in lengths:
                piece = text[at : at + length]
                if found.get(piece, number) < number:
                    found[piece] = number
    return found


def normalize_values(operations: Iterable[Operation], model: str) -> bool:
    """Rewrite one key's values in place so that equal states have equal text. Return whether the key has appends.

    `model` is the history's data model, such as "register" or "kv". Raise `Malformed` if a key with appends mixes lists
    and strings.
    """
    operations = list(operations)
    has_appends = any(operation.f == "append" for operation in operations)
    if has_appends:
        _normalize_appended_values(operations)
    elif model == "kv" and not any(
        operation.f in ("write", "cas") and operation.value == '""' for operation in operations
    ):
        for operation in operations:
            # In the "kv" model, a read of "" means absent unless some operation wrote "".
            if operation.f == "read" and operation.value == '""':
                operation.value = None
    return has_appends


def _normalize_appended_values(operations: list[Operation]) -> None:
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
