"""Word wrapping that keeps paths and hyphenated names whole."""

from __future__ import annotations

from textwrap import wrap


def wrap_words(text: str, width: int, *, first: str = "", rest: str = "", split_long: bool = False) -> list[str]:
    """Wrap at spaces, never at hyphens. `first` and `rest` are the prefixes of the first and the following lines.

    A word that is longer than a line stays whole, so that it can be copied, unless `split_long` is set.
    """
    lines = wrap(
        text, width, initial_indent=first, subsequent_indent=rest, break_long_words=split_long, break_on_hyphens=False
    )
    return lines or [""]
