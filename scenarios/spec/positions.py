"""Finds the line number and the allowed values of a key in `incident.toml`, for validation error messages.

A key is identified by its path, such as "toggle[0].name". Only table headers and lines that start with a key are
scanned, so the line number is approximate for other TOML syntax, such as a multi-line array.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Mapping
from typing import Any, Literal, get_args, get_origin

import msgspec

_HEADER = re.compile(r"\s*(\[\[?)\s*([^\[\]#]+?)\s*\]")
_KEY = re.compile(r"\s*([A-Za-z0-9_.\-]+)\s*=")
_ANY = "[...]"  # stands for an unnamed mapping key in the path of a msgspec error
_TRIPLE_QUOTE = re.compile(r'"""|\'\'\'')


def line_by_key(text: str) -> dict[str, int]:
    """Map the full path of every key and table header to its 1-based line number."""
    found: dict[str, int] = {}
    tables: Counter[str] = Counter()
    table = ""
    in_multiline_string = False
    for number, line in enumerate(text.split("\n"), 1):
        if not in_multiline_string and (header := _HEADER.match(line)):
            name = header[2]
            table = name if header[1] == "[" else f"{name}[{tables[name]}]"
            tables[name] += header[1] == "[["
            found.setdefault(table, number)
        elif not in_multiline_string and (key := _KEY.match(line)):
            found.setdefault(f"{table}.{key[1]}".removeprefix("."), number)
        in_multiline_string ^= len(_TRIPLE_QUOTE.findall(line)) % 2 == 1
    return found


def line_of(error: str, text: str) -> int:
    """Return the line in the spec `text` of the key path at the start of `error`, such as "proc[2].args.lock: …".

    If the key is not found, return the line of its nearest enclosing table, or 1. If the path matches several keys (see
    `_ANY`), prefer the line that has the value quoted in the error, and otherwise guess the first.
    """
    line_numbers = line_by_key(text)
    key_path, _, message = error.partition(":")
    # msgspec does not name the key of a mapping, so prefer the candidate line that contains the quoted value.
    if _ANY in key_path:
        pattern = re.compile(re.escape(key_path).replace(re.escape(_ANY), r"\.[^.]+"))
        lines = text.split("\n")
        quoted = re.search(r"'([^']*)'", message)
        candidates = [number for key, number in line_numbers.items() if pattern.fullmatch(key)]
        return next(
            (number for number in candidates if quoted and quoted[1] in lines[number - 1]),
            candidates[0] if candidates else 1,
        )
    return _nearest(key_path, line_numbers) or 1


def _nearest(key_path: str, line_numbers: Mapping[str, int]) -> int | None:
    while key_path and key_path not in line_numbers:
        key_path = re.sub(r"(\[[^\[\]]*\]|\.?[^.\[\]]+)\Z", "", key_path)
    return line_numbers.get(key_path)


def allowed_values(struct: type, key_path: str) -> tuple[str, ...]:
    """Return the values of the TOML key `key_path` in `struct` if its type is a `Literal`, else ()."""
    kind: Any = struct
    for name in re.sub(r"\[[^\]]*\]", "", key_path).split("."):
        if isinstance(kind, type) and issubclass(kind, msgspec.Struct):
            kind = next((field.type for field in msgspec.structs.fields(kind) if field.encode_name == name), kind)
        if get_origin(kind) in (tuple, dict):
            kind = next(argument for argument in reversed(get_args(kind)) if argument is not Ellipsis)
    return tuple(map(str, get_args(kind))) if get_origin(kind) is Literal else ()
