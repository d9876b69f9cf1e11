"""Finds and parses state lines, also after a logger has prefixed, colored or quoted them."""

import json
import re
from collections.abc import Iterator
from contextlib import suppress
from itertools import pairwise
from typing import Any, Final

import msgspec

from cluster.check.states.fields import normalize_name
from cluster.check.states.log import InvalidState, format_value
from cluster.core.errors import UNDECODABLE
from cluster.text.escaping import strip_colors
from cluster.text.phrases import shorten

LINE_BYTES_MAX: Final = 1024 * 1024

_MARKER = re.compile(r"faultline[-_]state(?![\w/.-]):?", re.IGNORECASE)
_UPDATE_START = re.compile(r"faultline[-_]state:? *(?=\{)")
_FIELDS_START = re.compile(r"\{|\w+=")
# What precedes the message of a structured logger: `msg=`, `msg="` or `"msg": "`.
_MESSAGE_KEY = re.compile(r"""(?:\w=|": ?)\\*["']?$""")
# What precedes a string in a traceback's source line: indentation, a call or an assignment, and then a quote.
_SOURCE_QUOTE = re.compile(r"""(?:^\s.*|(?:\(| = )\w?)["'`]$""")
_ESCAPED_OBJECT = re.compile(r'\{\s*\\+"')
# Python writes Infinity and NaN, which JSON lacks. They become the same strings as in a watch.
_DECODER = json.JSONDecoder(parse_constant=lambda name: str(float(name)))


def find_update(line: str) -> str | None:
    """Return the text after a state line's marker, or None for any other line."""
    if "faultline" not in line.lower():
        return None
    line = strip_colors(line)
    marker = _MARKER.search(line)
    if marker is None:
        return None
    prefix = line[: marker.start()]
    text = line[marker.end() :].strip()
    if not prefix.strip("\ufeff \t") or _MESSAGE_KEY.search(prefix):
        return text
    return text if _FIELDS_START.match(text) and not _SOURCE_QUOTE.search(prefix) else None


def quotes_update(line: str) -> bool:
    """Return whether a line that `find_update` has rejected still holds an update, as a line of source code can."""
    return "faultline" in line and _UPDATE_START.search(line) is not None


def split_joined(line: str) -> Iterator[str]:
    """Yield each of the whole state lines that `line` joins, and then the rest."""
    start = 0
    for marker, next_marker in pairwise(_UPDATE_START.finditer(line)):
        try:
            _, end = _DECODER.raw_decode(line, marker.end())
        except ValueError, RecursionError:
            break
        if end > next_marker.start():
            break
        yield line[start:end]
        start = end
    yield line[start:]


def parse_update(text: str) -> dict[str, Any]:
    """Return the fields of an update, with the documented names in lower case. Raise `InvalidState` if malformed."""
    if len(text) > LINE_BYTES_MAX:
        raise InvalidState(f'the line is longer than {LINE_BYTES_MAX >> 20} MiB; report a log\'s changes with "from"')
    try:
        update = msgspec.json.decode(text)
    except UNDECODABLE as error:
        update = _decode_logged(text)
        if update is None:
            start = shorten(text, 60)
            raise InvalidState(
                f"{error}: {start or '(nothing)'}; write one JSON object on one line, as json.dumps does"
            ) from None
    if not isinstance(update, dict):
        raise InvalidState(f"expected a JSON object, got {format_value(update)}")
    return {normalize_name(name): value for name, value in update.items()}


def _decode_logged(text: str) -> Any:
    """Return the object at the start of a logger's message, which may be escaped, or None if there is none."""
    with suppress(ValueError, RecursionError):
        while _ESCAPED_OBJECT.match(text):
            text, _ = _DECODER.raw_decode(f'"{text}')
        update, end = _DECODER.raw_decode(text)
        msgspec.json.encode(update)  # rejects half of a surrogate pair, which no event could hold
        # A second marker means that two threads wrote at once, and the order of their updates is unknown.
        if isinstance(update, dict) and not _MARKER.search(text, end):
            return update
    return None
