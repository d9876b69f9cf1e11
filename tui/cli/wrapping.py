"""Word wrapping for command-line output: the widths and indents to pass to `wrap_words`."""

import re
import shutil

from cluster.text.wrapping import wrap_words

COLUMNS_MAX = 100  # longer lines are hard to read, however wide the terminal is
_LABEL_WIDTH_MAX = 20
_LABEL = re.compile(r"\s*\S.*?\s{2,}|\s{6,}")  # a deep indent is a blank label


def output_width() -> int:
    """Return the width of the terminal, up to `COLUMNS_MAX`."""
    return min(COLUMNS_MAX, shutil.get_terminal_size((COLUMNS_MAX, 0)).columns)


def wrap_report(text: str) -> str:
    """Wrap each line that is too long for the terminal, continuing at its indent or after its bullet."""
    width = output_width()
    lines = []
    for line in text.splitlines():
        content = line.lstrip()
        indent = " " * (len(line) - len(content) + 2 * content.startswith("- "))
        lines += [line] if len(line) <= width else wrap_words(line, width, next_prefix=indent)
    return "\n".join(lines)


def wrap_labelled(line: str) -> str:
    """Wrap a line of the form `label  text` for the terminal, continuing below the start of the text."""
    label = _LABEL.match(line)
    indent = " " * (len(label[0]) if label is not None and len(label[0]) < _LABEL_WIDTH_MAX else 5)
    return "\n".join(wrap_words(line, max(2 * _LABEL_WIDTH_MAX, output_width()), next_prefix=indent, split_long=True))
