"""What a key of a card stands for: "toggle[0].name" -> its line in the file, so that what is wrong there can be found, and its choices.

Law 1: it reads headers and keys, not values: where the text is unusual the nearest header is named, never a wrong key.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Mapping
from typing import Any, Literal, get_args, get_origin, get_type_hints

_HEADER = re.compile(r"\s*(\[\[?)\s*([^\[\]#]+?)\s*\]")
_KEY = re.compile(r"\s*([A-Za-z0-9_.\-]+)\s*=")
_ANY = "[...]"
_LONG = re.compile(r'"""|\'\'\'')


def line_by_key(text: str) -> dict[str, int]:
    """Every key and header, as a reader of the whole file calls it, with its line (from 1)."""
    found: dict[str, int] = {}
    tables: Counter[str] = Counter()
    inside, within = "", False  # the header that counts, and whether a text of several lines goes on
    for number, line in enumerate(text.split("\n"), 1):
        if not within and (header := _HEADER.match(line)):
            name = header[2]
            inside = name if header[1] == "[" else f"{name}[{tables[name]}]"
            tables[name] += header[1] == "[["
            found.setdefault(inside, number)
        elif not within and (key := _KEY.match(line)):
            found.setdefault(f"{inside}.{key[1]}".removeprefix("."), number)
        within ^= len(_LONG.findall(line)) % 2 == 1
    return found


def line_of(error: str, text: str) -> int:
    """The line that an error is about, which begins with its key ("proc[2].args.lock: …"), or of the nearest that stands around it."""
    known = line_by_key(text)
    where, _, said = error.partition(":")
    if (
        _ANY in where
    ):  # one of several tables of one kind, and msgspec does not say which: the one where what it quotes stands
        pattern = re.compile(re.escape(where).replace(re.escape(_ANY), r"\.[^.]+"))
        lines = text.split("\n")
        quoted = re.search(r"'([^']*)'", said)
        alike = [number for key, number in known.items() if pattern.fullmatch(key)]
        return next((number for number in alike if quoted and quoted[1] in lines[number - 1]), alike[0] if alike else 1)
    return _nearest(where, known) or 1


def _nearest(where: str, known: Mapping[str, int]) -> int | None:
    while where and where not in known:
        where = re.sub(r"(\[[^\[\]]*\]|\.?[^.\[\]]+)\Z", "", where)
    return known.get(where)


def allowed_values(struct: type, where: str) -> tuple[str, ...]:
    """What a key may be set to, where its type (in a file that is read as `struct`) names all that there is."""
    kind: Any = struct
    for name in re.sub(r"\[[^\]]*\]", "", where).split("."):
        fields = get_type_hints(kind) if isinstance(kind, type) else {}
        kind = fields.get(name, kind)
        if get_origin(kind) in (tuple, dict):
            kind = next(one for one in reversed(get_args(kind)) if one is not Ellipsis)
    return tuple(map(str, get_args(kind))) if get_origin(kind) is Literal else ()
