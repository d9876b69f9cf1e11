"""Rewraps preformatted help text (examples, tables and paragraphs) for narrow terminals."""

import re
import shutil
from collections.abc import Iterator

import click

from cluster.text.wrapping import wrap_words

FALLBACK_COLUMNS = 200  # without a terminal, wide enough that nothing is rewrapped
_SECOND_COLUMN_WIDTH_MIN = 20  # with less room for the second column, it moves below the first
_TWO_COLUMN_LINE = re.compile(r"( *)\S(.*\S)? {2,}(?=\S)")
_SHELL_COMMAND_LINE = re.compile(r" *(\S*/)?'?(faultline|jq|cat|echo) ")


class _RewrappingFormatter(click.HelpFormatter):
    def getvalue(self) -> str:
        return rewrap_help(super().getvalue(), shutil.get_terminal_size((FALLBACK_COLUMNS, 0)).columns)


class HelpContext(click.Context):
    """A click context whose help text is rewrapped to the terminal width."""

    formatter_class = _RewrappingFormatter


def rewrap_help(text: str, columns: int) -> str:
    """Rewrap the blocks of `text` that exceed `columns`. Shell commands stay on one line, so they can be copied."""
    return "\n".join(line for block in _split_into_blocks(text.split("\n")) for line in _wrap_block(block, columns))


def _split_into_blocks(lines: list[str]) -> Iterator[list[str]]:
    """Group each line with its continuation lines, which align with its indent or with its second column."""
    block: list[str] = []
    continuation_indent = -1
    for line in lines:
        indent = _indent_width(line)
        first_column = _TWO_COLUMN_LINE.match(line)
        if (
            not block
            or first_column
            or indent != continuation_indent
            or not line.strip()
            or _SHELL_COMMAND_LINE.match(line)
        ):
            if block:
                yield block
            block = []
            if first_column:
                continuation_indent = first_column.end()
            else:
                continuation_indent = indent if line.strip() and not _SHELL_COMMAND_LINE.match(line) else -1
        block.append(line)
    yield block


def _wrap_block(block: list[str], columns: int) -> list[str]:
    line = " ".join([block[0], *(more.strip() for more in block[1:])])
    first_column = _TWO_COLUMN_LINE.match(line)
    if max(map(len, block)) <= columns or (first_column is None and _SHELL_COMMAND_LINE.match(line)):
        return block
    if first_column is None:
        indent = " " * _indent_width(line)
        return wrap_words(line.strip(), columns, first_prefix=indent, next_prefix=indent)
    if columns - first_column.end() < _SECOND_COLUMN_WIDTH_MIN:
        indent = " " * (len(first_column[1]) + 4)
        return [
            first_column[0].rstrip(),
            *wrap_words(line[first_column.end() :], columns, first_prefix=indent, next_prefix=indent),
        ]
    return wrap_words(
        line[first_column.end() :], columns, first_prefix=first_column[0], next_prefix=" " * first_column.end()
    )


def _indent_width(line: str) -> int:
    return len(line) - len(line.lstrip(" "))
