"""Word wrapping that keeps paths and hyphenated names whole, and measures lines in terminal cells."""

import re
from textwrap import TextWrapper
from typing import Any
from unicodedata import east_asian_width

_FILLER = "\uffff"  # a noncharacter, which stands for the first cell of a wide character


class _WideTextWrapper(TextWrapper):
    """Breaks lines at spaces and beside wide characters, but never between a filler and its character."""

    wordsep_re = wordsep_simple_re = re.compile(f"({_FILLER}.| +)")


def wrap(text: str, width: int, **options: Any) -> list[str]:
    """Wrap like `textwrap.wrap`, but count a wide character such as 田 as two cells."""
    padded = text if text.isascii() else "".join(map(_pad_wide_character, text))
    if len(padded) == len(text):
        return TextWrapper(width, **options).wrap(text)
    return [line.replace(_FILLER, "") for line in _WideTextWrapper(width, **options).wrap(padded)]


def _pad_wide_character(character: str) -> str:
    return _FILLER + character if east_asian_width(character) in "WF" else character


def wrap_words(
    text: str,
    width: int,
    *,
    first_prefix: str = "",
    next_prefix: str = "",
    split_long: bool = False,
    lines_max: int | None = None,
) -> list[str]:
    """Wrap at spaces, never at hyphens. `first_prefix` starts the first line, and `next_prefix` each other one.

    A word that is longer than a line stays whole, so that it can be copied, unless `split_long` is set. Text beyond
    `lines_max` lines is replaced by an ellipsis.
    """
    lines = wrap(
        text,
        width,
        initial_indent=first_prefix,
        subsequent_indent=next_prefix,
        break_long_words=split_long,
        break_on_hyphens=False,
        max_lines=lines_max,
        placeholder=" …",
    )
    return lines or [""]
