"""Alters one value in a message's body, for the `corrupt` fault. Does no I/O.

Invariants:
- Exactly one byte changes, or `true` and `false` swap. The line stays valid JSON, and the value keeps its type.
- Keys, the envelope, and the body's `type`, `msg_id` and `in_reply_to` never change. They belong to the Maelstrom
  protocol, which promises a node that they are intact.
"""

import re
from collections.abc import Iterator
from itertools import islice
from typing import Final

import msgspec

from cluster.core.errors import UNDECODABLE
from cluster.core.types import Rng
from cluster.telemetry.event_types.messages import Alteration
from cluster.user_systems.protocol.message import Header, build_alteration

# The line is scanned rather than decoded, so that all other values stay byte for byte the same, at any nesting depth.
_TOKEN: Final = re.compile(rb'(?P<string>"(?>[^"\\]|\\.)*+")(?P<colon>:)?|[\w.+-]+|[\[\]{},]')
_ESCAPE_OR_CHARACTER: Final = re.compile(rb"\\u....|\\.|(?P<character>[0-9A-Za-z])")
_LAST_INTEGER_DIGIT: Final = re.compile(rb"-?\d*(\d)")
_OPPOSITES: Final = {b"true": b"false", b"false": b"true"}

Path = list[str | int]  # keys and array indexes, from the envelope down


def corrupt(line: bytes, rng: Rng) -> tuple[bytes, Alteration] | None:
    """Alter a random value in a line without white space. Return None if the body has no value that can be altered."""
    count = sum(1 for _ in _find_values(line))
    if not count:
        return None
    path, token = next(islice(_find_values(line), rng.randrange(count), None))
    altered = _alter(token[0], rng)
    location = "".join(f"[{part}]" if isinstance(part, int) else f".{part}" for part in path[1:]).removeprefix(".")
    return line[: token.start()] + altered + line[token.end() :], build_alteration(location, token[0], altered)


def _find_values(line: bytes) -> Iterator[tuple[Path, re.Match[bytes]]]:
    """Yield the values that can be altered. Each path is valid only until the next value is yielded."""
    path: Path = []
    for token in _TOKEN.finditer(line):
        text = token[0]
        if token["colon"]:
            path[-1] = _decode_key(token["string"])
        elif text in (b"{", b"["):
            path.append(0 if text == b"[" else "")
        elif text in (b"}", b"]"):
            path.pop()
        elif text == b",":
            if isinstance(path[-1], int):
                path[-1] += 1
        elif _is_payload(path) and (text in _OPPOSITES or next(_find_alterable_offsets(text), None) is not None):
            yield path, token


def _decode_key(text: bytes) -> str:
    try:
        return msgspec.json.decode(text, type=str)
    except UNDECODABLE:  # such as half of a surrogate pair, which routing does not reject
        return text[1:-1].decode()


def _is_payload(path: Path) -> bool:
    return len(path) > 1 and path[0] == "body" and path[1] not in Header.__struct_fields__


def _find_alterable_offsets(value: bytes) -> Iterator[int]:
    if value.startswith(b'"'):
        yield from (found.start() for found in _ESCAPE_OR_CHARACTER.finditer(value) if found["character"])
    elif number := _LAST_INTEGER_DIGIT.match(value):
        # Only the last digit, so that a corrupted index or term stays plausible and passes a range check.
        offset = number.start(1)
        is_integer = number.end() == len(value)
        if is_integer or float(_swap(value, offset)) != float(value):  # a float may lack the precision
            yield offset


def _alter(value: bytes, rng: Rng) -> bytes:
    if value in _OPPOSITES:
        return _OPPOSITES[value]
    offsets = list(_find_alterable_offsets(value))
    return _swap(value, offsets[rng.randrange(len(offsets))])


def _swap(value: bytes, offset: int) -> bytes:
    # Swap within the pairs 0 and 1, 2 and 3, …, a and b, …, so that hexadecimal and base64 text stays well-formed.
    first = 0 if chr(value[offset]).isdigit() else 1
    return value[:offset] + bytes([((value[offset] - first) ^ 1) + first]) + value[offset + 1 :]
