"""Normalizes typed or pasted commands: typographic punctuation, invisible characters, quotes and letter case.

Invariants:
- Characters are replaced one for one, so the column of a parse error is also valid in the original text.
- Only unambiguous spellings are normalized. Ambiguous input is left for the parser to reject.
"""

import re
from collections.abc import Iterable

# Excludes the em dash, which is punctuation and never a hyphen or minus sign.
_HYPHENS = "\u2010\u2011\u2012\u2013\u2212\ufe63"
_DOUBLE_QUOTES = "\u201c\u201d\u201e\u201f\u00ab\u00bb\u2033"
_SINGLE_QUOTES = "\u2018\u2019\u201a\u201b\u2032\u00b4`"
_ARROWS = "\u2192\u21d2\u27a1\u279c\u203a"
# Zero-width characters. They separate words as a space does.
_ZERO_WIDTH = "\u00ad\u200b\u200c\u200d\u200e\u200f\u202a\u202b\u202c\u202d\u202e\u2060\u2066\u2067\u2068\u2069\ufeff"
_REPLACEMENTS = {
    **dict.fromkeys(map(ord, _HYPHENS), "-"),
    **dict.fromkeys(map(ord, _DOUBLE_QUOTES), '"'),
    **dict.fromkeys(map(ord, _SINGLE_QUOTES), "'"),
    **dict.fromkeys(map(ord, _ARROWS), ">"),
    **dict.fromkeys(map(ord, _ZERO_WIDTH), " "),
    0x3BC: "µ",  # Greek mu -> micro sign
    **{full: chr(full - 0xFEE0) for full in range(0xFF01, 0xFF5F)},  # fullwidth forms -> ASCII
}
ON_OFF_WORDS = {"on": "on", "true": "on", "yes": "on", "off": "off", "false": "off", "no": "off"}
_QUOTED_LINE = re.compile(r"""(\s*)(["'])(.*)\2\s*\Z""")
# A quote at the edge of a word is not part of the word. In `field="a b"` it is part of the value.
_QUOTES_AT_WORD_EDGE = re.compile(r"""(?<![^\s,|>])["']|["'](?![^\s,|>])""")
_TOKEN = re.compile(r"\S+")
_ZERO_WIDTH_AT_WORD_EDGE = re.compile(rf"(?<!\S)[{_ZERO_WIDTH}]+|[{_ZERO_WIDTH}]+(?!\S)")


def normalize_characters(text: str) -> str:
    """Replace typographic dashes, quotes, arrows, fullwidth and zero-width characters with their plain forms."""
    return text if text.isascii() else text.translate(_REPLACEMENTS)


def strip_zero_width(text: str) -> str:
    """Replace zero-width characters at word edges with spaces. Inside a word they may be intended, as in an emoji."""
    return text if text.isascii() else _ZERO_WIDTH_AT_WORD_EDGE.sub(lambda marks: " " * len(marks[0]), text)


def strip_quotes(text: str) -> str:
    """Replace the ASCII quotes around words with spaces."""
    if '"' not in text and "'" not in text:
        return text
    return _TOKEN.sub(lambda token: token[0] if "=" in token[0] else _QUOTES_AT_WORD_EDGE.sub(" ", token[0]), text)


def strip_outer_quotes(text: str) -> str:
    """Remove quotes that enclose the whole line. The opening quote becomes a space, so that the text does not move."""
    found = _QUOTED_LINE.match(normalize_characters(text))
    if found is None:
        return text
    begin, end = found.span(3)
    return " " * begin + text[begin:end]


def match_name(text: str, known: Iterable[str]) -> str | None:
    """Return the name in `known` that `text` spells, or None if there is none or the match is ambiguous.

    An exact match wins. Otherwise, case is ignored and separators are interchangeable: "Pre Vote" matches "pre-vote".
    """
    names = list(known)
    if text in names:
        return text
    matches = [name for name in names if _without_case_or_hyphens(name) == _without_case_or_hyphens(text)]
    return matches[0] if len(matches) == 1 else None


def match_value(text: str, values: Iterable[str]) -> str | None:
    """Match a setting's value like a name. An on/off setting also accepts true, false, yes and no."""
    known = list(values)
    found = match_name(text, known)
    on_or_off = ON_OFF_WORDS.get(_without_case_or_hyphens(text))
    return on_or_off if found is None and on_or_off is not None and {"on", "off"} <= set(known) else found


def _without_case_or_hyphens(name: str) -> str:
    return re.sub(r"[\s_-]+", "_", normalize_characters(name).strip(" \t\"'").casefold())
