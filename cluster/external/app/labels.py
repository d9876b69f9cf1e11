"""Names the rows of a table, so that each is short and no two are the same."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Sequence
from typing import Final

from cluster.external.app.units import Unit
from cluster.telemetry.traffic import RequestRecord

_SHAPE_CHARS_MAX: Final = 30  # about what a row has room for at 80 columns
_SQL_KEYWORDS: Final = ("AND", "AS", "BY", "FROM", "IN", "IS", "NOT", "ON", "OR", "WHERE")  # they name nothing
_WORD: Final = re.compile(r"[^\W\d]\w+")


def name_statement(request: RequestRecord) -> str:
    """Return the shape, or for a long one only its command and its table or key, as in `INSERT orders`."""
    if len(request.shape) <= _SHAPE_CHARS_MAX:
        return request.shape
    command, *rest = request.shape.split()
    return " ".join([command, request.subject] if request.subject else [command, *rest[:1]])


def name_unit(unit: Unit) -> str:
    """Return a name such as `INSERT orders +2; COMMIT`, where 2 counts the other statements."""
    name = name_statement(unit.main)
    if others := len(unit.shapes) - 1:
        name += f" +{others}"
    return f"{name}; {unit.ending}" if unit.ending else name


def choose_tags(names: Sequence[str], units: Sequence[Unit]) -> list[str]:
    """Return, for each unit whose name another shares, a word that tells it apart, or else "".

    For two updates of one table, that word is usually a column.
    """
    namesakes = defaultdict[str, list[int]](list)
    for index, name in enumerate(names):
        namesakes[name].append(index)
    words = [_WORD.findall(" ".join((unit.main.shape, *unit.shapes))) for unit in units]
    tags = [""] * len(names)
    for indexes in namesakes.values():
        if len(indexes) == 1:
            continue
        for number, index in enumerate(indexes, 1):
            others = {word for other in indexes if other != index for word in words[other]}
            own = [word for word in words[index] if word not in others]
            own = [word for word in own if word not in _SQL_KEYWORDS]
            tags[index] = own[0] if own else f"#{number}"
    return tags
