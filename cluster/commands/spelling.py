"""What people type and what documents, chats and phones make of it -> the letters of the grammar, each in its own column.

Law 1: `with_keyboard_signs` changes letters one for one, so that a column is the same in both texts.
Law 2: only spelling is evened out here: letters that mean one thing. What could mean two things is left as it is, to be asked about.
"""

from __future__ import annotations

import re
from collections.abc import Iterable

# Without the em dash: it parts words, and never was a hyphen or a minus.
_HYPHENS = "\u2010\u2011\u2012\u2013\u2212\ufe63"
_DOUBLE = "\u201c\u201d\u201e\u201f\u00ab\u00bb\u2033"
_SINGLE = "\u2018\u2019\u201a\u201b\u2032\u00b4`"
_ARROWS = "\u2192\u21d2\u27a1\u279c\u203a"
# Marks without a width: what stands on both sides of one are two words, as with a space.
_UNSEEN = "\u00ad\u200b\u200c\u200d\u200e\u200f\u202a\u202b\u202c\u202d\u202e\u2060\u2066\u2067\u2068\u2069\ufeff"
_PLAIN = {
    **dict.fromkeys(map(ord, _HYPHENS), "-"),
    **dict.fromkeys(map(ord, _DOUBLE), '"'),
    **dict.fromkeys(map(ord, _SINGLE), "'"),
    **dict.fromkeys(map(ord, _ARROWS), ">"),
    **dict.fromkeys(map(ord, _UNSEEN), " "),
    0x3BC: "µ",  # the Greek letter looks like the sign
    **{full: chr(full - 0xFEE0) for full in range(0xFF01, 0xFF5F)},  # letters as wide as Chinese ones
}
ON_OFF_WORDS = {"on": "on", "true": "on", "yes": "on", "off": "off", "false": "off", "no": "off"}
_QUOTED = re.compile(r"""(\s*)(["'])(.*)\2\s*\Z""")
# At the edge of a word a quote is no letter of it; in `field="a b"` it is one of the value.
_QUOTES_AT_WORD_EDGE = re.compile(r"""(?<![^\s,|>])["']|["'](?![^\s,|>])""")
_TOKEN = re.compile(r"\S+")
_STRAY_MARKS = re.compile(rf"(?<!\S)[{_UNSEEN}]+|[{_UNSEEN}]+(?!\S)")


def with_keyboard_signs(text: str) -> str:
    """Typographic dashes, quotes, arrows, wide letters and invisible marks as a keyboard has them (law 1)."""
    return text if text.isascii() else text.translate(_PLAIN)


def without_stray_marks(text: str) -> str:
    """Marks without a width are blanks where they stand beside one; within a word of somebody's data they may be meant, as in an emoji."""
    return text if text.isascii() else _STRAY_MARKS.sub(lambda marks: " " * len(marks[0]), text)


def without_quotes(text: str) -> str:
    """Of a plain text: quotes around words are blanks."""
    if '"' not in text and "'" not in text:
        return text
    return _TOKEN.sub(lambda token: token[0] if "=" in token[0] else _QUOTES_AT_WORD_EDGE.sub(" ", token[0]), text)


def without_outer_quotes(text: str) -> str:
    """A line that stands in quotes as a whole, as in a document, without them; columns stay."""
    found = _QUOTED.match(with_keyboard_signs(text))
    if found is None:
        return text
    begin, end = found.span(3)
    return " " * begin + text[begin:end]


def named(text: str, known: Iterable[str]) -> str | None:
    """Which of `known` is meant: as it is written, or the only one that differs in letter case, `-`, `_` and blanks alone."""
    names = list(known)
    if text in names:
        return text
    alike = [name for name in names if _without_case_or_hyphens(name) == _without_case_or_hyphens(text)]
    return alike[0] if len(alike) == 1 else None


def chosen_of(text: str, values: Iterable[str]) -> str | None:
    """As `named`, of a toggle's values: where it is on or off, `true` and `no` are answers as well."""
    known = list(values)
    found = named(text, known)
    answer = ON_OFF_WORDS.get(_without_case_or_hyphens(text))
    return answer if found is None and answer is not None and {"on", "off"} <= set(known) else found


def _without_case_or_hyphens(name: str) -> str:
    return re.sub(r"[\s_-]+", "_", with_keyboard_signs(name).strip(" \t\"'").casefold())
