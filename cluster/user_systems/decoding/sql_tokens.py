"""Splits SQL into tokens. A string or comment may lack its end, because only the start of a long statement is kept."""

import re
from typing import Final

Token = tuple[str, str]  # its kind, which is "" for punctuation, and its text
SLOT: Final = "\0"  # stands for a value, and cannot occur in a statement

_EXPONENT = r"\d[\d.]*+[eE][-+]\d+ |"
_PATTERN = rf"""(?xs) (?P<space> (?> \s | --[^\n\r]* | /\*.*?(?:\*/|\Z) )++ )
    | (?P<string> [eE]'(?>[^'\\]|\\.|'')*+'? | '(?>[^']|'')*+'? | (?P<tag>\$(?:[^\W\d]\w*+)?\$) .*? (?:(?P=tag)|\Z) )
    | (?P<parameter> \$[0-9]{{1,5}} )
    | (?P<number> (?:(?<=[\s(,=])-)? (?: {_EXPONENT} \d[\w.]* ) )
    | (?P<name> "[^"]*"? | [\w$]+ )
    | . """
_TOKEN = re.compile(_PATTERN)
_TOKEN_OF_OLD_REPROS = re.compile(_PATTERN.replace(_EXPONENT, ""))
_MAY_DIFFER_IN_OLD_REPROS = re.compile(r"/\*|[\d.][eE][-+]\d")
_PLAIN_SPACE = re.compile(r"(?>\s|--[^\n\r]*)++")
_COMMENT_MARK = re.compile(r"/\*|\*/")


def split_tokens(sql: str) -> list[Token]:
    if "/*" not in sql:
        return [(found.lastgroup or "", found[0]) for found in _TOKEN.finditer(sql)]
    tokens = []
    start = 0
    while found := _TOKEN.match(sql, start):
        end = _skip_space(sql, start) if found.lastgroup == "space" else found.end()
        tokens.append((found.lastgroup or "", sql[start:end]))
        start = end
    return tokens


def split_as_in_old_repros(sql: str) -> list[Token] | None:
    """Split without nested comments and exponents. Return None if that cannot make a difference."""
    if not _MAY_DIFFER_IN_OLD_REPROS.search(sql):
        return None
    return [(found.lastgroup or "", found[0]) for found in _TOKEN_OF_OLD_REPROS.finditer(sql)]


def _skip_space(sql: str, position: int) -> int:
    while True:
        if space := _PLAIN_SPACE.match(sql, position):
            position = space.end()
        if not sql.startswith("/*", position):
            return position
        position = _skip_comment(sql, position)


def _skip_comment(sql: str, start: int) -> int:
    depth = 0
    for mark in _COMMENT_MARK.finditer(sql, start):
        depth += 1 if mark[0] == "/*" else -1
        if not depth:
            return mark.end()
    return len(sql)
