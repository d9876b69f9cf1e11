"""Word wrapping that keeps paths and hyphenated names whole."""

from __future__ import annotations

from textwrap import wrap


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
