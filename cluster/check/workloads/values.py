"""Equality, validation and display of the JSON values in a history.

A value's *identity* is a hashable stand-in for it, so that arrays and objects can be dictionary keys and set members.
"""

import json
from collections.abc import Callable, Hashable, Sequence
from typing import Any, TypeGuard

import msgspec

from cluster.check.formats.entry import Malformed

_SHOWN_CHARS_MAX = 60
_CITED_ELEMENTS_MAX = 6  # an anomaly names a few values, but a list can repeat them any number of times


class _JsonIdentity(msgspec.Struct, frozen=True):
    """The identity of a boolean, array or object: its canonical JSON text."""

    text: str


def identify(value: Any) -> Hashable:
    """Return a hashable that is equal exactly for equal JSON values. 1 and 1.0 are equal; 1, "1" and true are not."""
    kind = type(value)
    if kind is int or kind is str or kind is float or value is None:
        scalar: Hashable = value
        return scalar
    return _JsonIdentity(json.dumps(_normalize_numbers(value), sort_keys=True))


def identify_all(values: Sequence[Any]) -> tuple[Hashable, ...]:
    """Return the identity of each value. A tuple of integers and strings is returned without copying."""
    if {*map(type, values)} <= {int, str}:
        return tuple(values)
    return tuple(map(identify, values))


def value_of(identity: Hashable) -> Any:
    return json.loads(identity.text) if isinstance(identity, _JsonIdentity) else identity


def _normalize_numbers(value: Any) -> Any:
    if isinstance(value, float) and value.is_integer():
        return int(value)
    if is_array(value):
        return [_normalize_numbers(item) for item in value]
    if isinstance(value, dict):
        return {key: _normalize_numbers(item) for key, item in value.items()}
    return value


def is_array(value: Any) -> TypeGuard[Sequence[Any]]:
    return type(value) is tuple or type(value) is list


def malformed_value(line: int, description: str, value: Any, expected: str) -> Malformed:
    """Build the error for a value that has the wrong shape."""
    return Malformed(line, f"invalid {description} {format_value(value)}: expected {expected}")


def format_value(value: Any, chars_max: int = _SHOWN_CHARS_MAX) -> str:
    """Format a value as JSON. Shorten a long value in the middle, because a list's newest elements are at its end."""
    text = json.dumps(value, ensure_ascii=False)
    if len(text) <= chars_max:
        return text
    head = text[: chars_max // 3]
    tail = text[-(chars_max // 2) :]
    # Cut between elements where possible: part of a number would look like another number.
    return f"{head.rpartition(' ')[0] or head} ... {tail.partition(' ')[2] or tail}"


def format_excerpt(value: Any, is_cited: Callable[[Any], bool], chars_max: int = _SHOWN_CHARS_MAX) -> str:
    """Like `format_value`, but a shortened list keeps its cited elements, their predecessors and its ends."""
    cited = [index for index, item in enumerate(value) if is_cited(item)] if is_array(value) else []
    if not cited or len(json.dumps(value, ensure_ascii=False)) <= chars_max:
        return format_value(value, chars_max)
    del cited[_CITED_ELEMENTS_MAX:]
    shown = {0, *cited, *(index - 1 for index in cited if index), len(value) - 1}
    parts = (
        ("... " if index and index - 1 not in shown else "") + format_value(value[index]) for index in sorted(shown)
    )
    return f"[{', '.join(parts)}]"
