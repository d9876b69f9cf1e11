"""Finds the line number of a key in `incident.toml`, for validation error messages.

A key is identified by its path, such as "setting[0].name". Only table headers and lines that start with a key are
scanned, so a value inside an array or inline table gets the line of the enclosing key.
"""

import re
from collections.abc import Mapping

_TABLE_HEADER = re.compile(r"\s*+(\[\[?)([^\[\]#,]++)\]\]?\s*+(?:#|\Z)")
_KEY_ASSIGNMENT = re.compile(r"""\s*+([\w.\-"' ]++)\s*+=""")
_KEY_PART = re.compile(r"""(?>"[^"]*+"|'[^']*+'|[^.])++""")
_TRIPLE_QUOTE = re.compile(r'"""|\'\'\'')
# Every prefix of a path is stored, which takes quadratic memory. Longer paths are therefore truncated.
_PATH_CHARS_MAX = 128


def line_by_key(text: str) -> dict[str, int]:
    """Map the full path of every key and table header to its 1-based line number."""
    found: dict[str, int] = {}
    last_index: dict[str, int] = {}  # by the path of an array of tables
    table = ""
    in_multiline_string = False
    for number, line in enumerate(text.split("\n"), 1):
        if not in_multiline_string and (header := _TABLE_HEADER.match(line)):
            table = ""
            names = _split_key(header[2])
            for depth, name in enumerate(names, 1):
                table = _join_path(table, name)
                found.setdefault(table, number)
                if header[1] == "[[" and depth == len(names):
                    last_index[table] = last_index.get(table, -1) + 1
                if table in last_index:
                    table = f"{table}[{last_index[table]}]"
            found[table] = number
        elif not in_multiline_string and (key := _KEY_ASSIGNMENT.match(line)):
            path = table
            for name in _split_key(key[1]):
                path = _join_path(path, name)
                found.setdefault(path, number)
        in_multiline_string ^= len(_TRIPLE_QUOTE.findall(line)) % 2 == 1
    return found


def _join_path(path: str, name: str) -> str:
    return f"{path}.{name}".removeprefix(".")[:_PATH_CHARS_MAX]


def _split_key(dotted_key: str) -> list[str]:
    return [name.strip().strip("\"'") for name in _KEY_PART.findall(dotted_key)]


def nearest_line(path: str, line_numbers: Mapping[str, int]) -> int:
    """Return the line of a key, or else of its nearest enclosing table, or else 1."""
    path = path[:_PATH_CHARS_MAX]
    while path and path not in line_numbers:
        path = path[: max(0, path.rfind("."), path.rfind("["))]
    return line_numbers.get(path, 1)
