"""Finds the table that a query is about, and the values that select its row.

A read and a write of one row must agree, however an ORM words them. Both of these give `account` and `id`:

    SELECT a.balance FROM public.account AS a WHERE (a.id = $1::INTEGER) LIMIT 21 FOR UPDATE
    UPDATE account SET balance = 5, version = 4 WHERE id = 1 AND version = 3
"""

# allow-file(prose): parses SQL

import re
from collections.abc import Sequence
from typing import NamedTuple

from cluster.user_systems.decoding.sql_tokens import SLOT

# The patterns apply to tokens with one space between them, in which each value has its index, as in `\07`.
_TABLE = r"(?:only )?(?>[\w$]+ \. )*+(?P<table>[\w$]++)"
_WRITTEN = re.compile(
    rf"(?<!\S)(?<!\. )(?:into|delete from|(?<!for )(?<!key )update|^copy|^truncate(?: table)?) {_TABLE}"
)
_READ = re.compile(rf"(?<!\S)(?<!distinct )(?:from|^table) {_TABLE}")
_CALLED = re.compile(rf"(?:select|call) {_TABLE} \(")
_FROM_IN_FUNCTION = re.compile(r"\b(?:extract|substring|trim) \( [^()]*?from ")
_ALIAS = re.compile(r" (?:as )?([\w$]+)")
_VALUE = r"\0(?P<slot>\d+)(?: : : \w+)?"
_EQUALITY = re.compile(rf"(?:\w+ \. )??(?:(?P<owner>\w+) \. )?(?P<column>\w+) (?:=|in) {_VALUE}")
_PLAIN_VALUE = re.compile(_VALUE)
_ASSIGNED = re.compile(r"(?:set|,) (\w+) =")
_INSERTED_ROW = re.compile(r" \( ([^()]*) \) values \( ((?:[^()]|\([^()]*\))*) \)(?! ,)")
_PARENTHESES = re.compile(r"\([^()]*\)|\[[^\[\]]*\]")
_CLAUSE_ENDS = ("order", "group", "limit", "offset", "fetch", "for", "returning", ";")
_WIDENING = ("or", "case", "union")  # the row then need not meet a condition


class Subject(NamedTuple):
    table: str = ""
    keys: tuple[tuple[str, int], ...] = ()  # each column, and the index of its value


def find_subject(words: Sequence[str]) -> Subject:
    """Return the first table that is written, or else read, or else the function. See `list_steps` for `words`."""
    first, *pieces = " ".join(words).replace('"', "").split(SLOT)
    text = first + "".join(f"{SLOT}{index}{piece}" for index, piece in enumerate(pieces))
    text = _FROM_IN_FUNCTION.sub("f ( ", text)
    found = _WRITTEN.search(text) or _find_outermost_read(text) or _CALLED.match(text)
    if not found:
        return Subject()
    rest = text[found.end() :]
    keys = _find_inserted_id(rest) if found[0].startswith("into") else _find_keys(found["table"], rest)
    return Subject(found["table"], tuple(sorted(keys.items())))


def _find_outermost_read(text: str) -> re.Match[str] | None:
    def find_depth(found: re.Match[str]) -> int:
        return text.count("(", 0, found.start()) - text.count(")", 0, found.start())

    return min(_READ.finditer(text), key=find_depth, default=None)


def _find_inserted_id(rest: str) -> dict[str, int]:
    if row := _INSERTED_ROW.match(rest):
        values = _PARENTHESES.sub("", row[2]).split(" , ")
        by_column = dict(zip(row[1].split(" , "), values, strict=False))
        if value := _PLAIN_VALUE.fullmatch(by_column.get("id", "")):
            return {"id": int(value["slot"])}
    return {}


def _find_keys(table: str, rest: str) -> dict[str, int]:
    alias = _ALIAS.match(rest)
    owners = (None, table, alias and alias[1])
    before, _, conditions = _flatten(rest).partition(" where ")
    keys = {}
    for condition in conditions.split(" and "):
        equality = _EQUALITY.fullmatch(condition)
        if equality and equality["owner"] in owners:
            keys[equality["column"]] = int(equality["slot"])
    if "id" in keys:
        return {"id": keys["id"]}
    for column in _ASSIGNED.findall(before):  # a compare-and-set tests the column that it changes
        keys.pop(column, None)
    return keys


def _flatten(rest: str) -> str:
    """Return a statement as far as its conditions, without parentheses. Subqueries and alternatives become `?`."""
    levels: list[list[str]] = [[""]]
    for word in rest.split():
        if len(levels) == 1 and (word == ")" or word in _CLAUSE_ENDS):
            break
        if word == "(":
            levels.append([])
        elif word == ")":
            inner = levels.pop()
            is_opaque = levels[-1][-1:] == ["not"] or any(each in inner for each in ("select", *_WIDENING))
            levels[-1].append("?" if is_opaque else " ".join(inner))
        else:
            levels[-1].append(word)
    words = levels[0]
    if "where" not in words or any(each in words[words.index("where") :] for each in _WIDENING):
        return ""
    return " ".join(words)
