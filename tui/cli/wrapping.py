"""Word wrapping for command-line output. `wrap_words` does all of it; the other functions choose widths and indents."""

from __future__ import annotations

import re
import shutil
from textwrap import wrap

COLUMNS_MAX = 100  # longer lines are hard to read, however wide the terminal is
_LABEL_CELLS_MAX = 20
_LABEL = re.compile(r"\s*\S.*?\s{2,}")


def wrap_words(text: str, width: int, *, first: str = "", rest: str = "", split_long: bool = False) -> list[str]:
    """Wrap at spaces, never at hyphens. `first` and `rest` are the prefixes of the first and the following lines.

    A word that is longer than a line stays whole, so that it can be copied, unless `split_long` is set.
    """
    lines = wrap(
        text, width, initial_indent=first, subsequent_indent=rest, break_long_words=split_long, break_on_hyphens=False
    )
    return lines or [""]


def columns() -> int:
    """Return the width of the terminal, up to `COLUMNS_MAX`."""
    return min(COLUMNS_MAX, shutil.get_terminal_size((COLUMNS_MAX, 0)).columns)


def wrap_report(text: str) -> str:
    """Wrap each line that is too long for the terminal, continuing at its indent or after its bullet."""
    width = columns()
    lines = []
    for line in text.splitlines():
        content = line.lstrip()
        indent = " " * (len(line) - len(content) + 2 * content.startswith("- "))
        lines += [line] if len(line) <= width else wrap_words(line, width, rest=indent)
    return "\n".join(lines)


def wrap_labelled(line: str) -> str:
    """Wrap a line of the form `label  text` for the terminal, continuing below the start of the text."""
    label = _LABEL.match(line)
    indent = " " * (len(label[0]) if label is not None and len(label[0]) < _LABEL_CELLS_MAX else 5)
    return "\n".join(wrap_words(line, max(2 * _LABEL_CELLS_MAX, columns()), rest=indent, split_long=True))
