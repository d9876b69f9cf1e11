"""Help on a narrow terminal: its examples, tables and sentences are laid out by hand for some hundred columns, and go on below themselves
where it has fewer.
"""

from __future__ import annotations

import re
import shutil
from collections.abc import Iterator

import click

from tui.cli.wrapping import wrap_words

COLUMNS_OF_A_FILE = 200  # where nobody looks, lines stay as they are
_EXPLAINED_CELLS_MIN = 20  # less room beside what is explained, and it is explained below
_TWO_COLUMNS = re.compile(r"( *)\S(.*\S)? {2,}(?=\S)")
_COMMAND = re.compile(r" *(\S*/)?'?(faultline|jq|cat|echo) ")


class _NarrowHelp(click.HelpFormatter):
    def getvalue(self) -> str:
        return folded(super().getvalue(), shutil.get_terminal_size((COLUMNS_OF_A_FILE, 0)).columns)


class HelpContext(click.Context):
    """Of every command whose help fits the terminal."""

    formatter_class = _NarrowHelp


def folded(text: str, columns: int) -> str:
    """What fits stays as it is. A command stays whole in any case: copied, it must still be one."""
    return "\n".join(line for block in _blocks(text.split("\n")) for line in _folded_block(block, columns))


def _blocks(lines: list[str]) -> Iterator[list[str]]:
    """Lines that go on where the one before began, or its explanation did."""
    block: list[str] = []
    begins = -1
    for line in lines:
        indent = _indent(line)
        two = _TWO_COLUMNS.match(line)
        if not block or two or indent != begins or not line.strip() or _COMMAND.match(line):
            if block:
                yield block
            block = []
            begins = two.end() if two else indent if line.strip() and not _COMMAND.match(line) else -1
        block.append(line)
    yield block


def _folded_block(block: list[str], columns: int) -> list[str]:
    line = " ".join([block[0], *(more.strip() for more in block[1:])])
    two = _TWO_COLUMNS.match(line)
    if max(map(len, block)) <= columns or (two is None and _COMMAND.match(line)):
        return block
    if two is None:
        indent = " " * _indent(line)
        return wrap_words(line.strip(), columns, first=indent, rest=indent)
    if columns - two.end() < _EXPLAINED_CELLS_MIN:
        indent = " " * (len(two[1]) + 4)
        return [two[0].rstrip(), *wrap_words(line[two.end() :], columns, first=indent, rest=indent)]
    return wrap_words(line[two.end() :], columns, first=two[0], rest=" " * two.end())


def _indent(line: str) -> int:
    return len(line) - len(line.lstrip(" "))
