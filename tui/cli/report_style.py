"""`ReportStyle`: wraps and colors a report in a terminal. Elsewhere, each row stays one plain line."""

import os
import sys
from collections.abc import Iterable
from contextlib import suppress
from typing import TextIO

from cluster.failure_story.layout import format_story
from cluster.failure_story.model import FailureStory
from cluster.text.wrapping import wrap_words
from tui.cli.script_report import LABEL_WIDTH, Row, format_rows

_COLUMNS_MIN = 40  # a narrower terminal has no room for a column of labels
# The SGR parameters of a story's parts, and of the rows' labels.
_STORY_COLORS = {"label": "1;31", "headline": "1", "time": "2", "fault": "33", "wrong": "31", "rerun": "36"}
_LABEL_COLORS = {
    "PASS": "1;32",
    "VACUOUS": "1;33",
    "violation": "31",
    "MISSED": "31",
    "warning": "33",
    "unchecked": "33",
    "verdict": "1",
}
# A line break would spoil a copy of these paths and commands.
_COPIED_LABELS = (
    "repro",
    "page",
    "recording",
    "logs",
    "debug",
    "explain",
    "recheck",
    "repeat",
    "simulate",
    "skip",
    "",
)


class ReportStyle:
    """Its lines have no control characters except their colors, so they are safe as `TerminalText`."""

    def __init__(self, stream: TextIO) -> None:
        self._has_color = stream.isatty() and "NO_COLOR" not in os.environ and os.environ.get("TERM") != "dumb"
        self.width = sys.maxsize
        with suppress(OSError, ValueError):
            if (columns := os.get_terminal_size(stream.fileno()).columns) >= _COLUMNS_MIN:
                self.width = columns

    def format_story(self, story: FailureStory, heading: str = "VIOLATION") -> list[str]:
        return format_story(
            story, self.width, lambda text, part: self.paint(text, _STORY_COLORS.get(part, "")), heading
        )

    def format_rows(self, rows: Iterable[Row]) -> list[str]:
        lines = []
        for label, text in rows:
            parts = format_rows([(label, text)])
            if len(parts[0]) > self.width and label.strip() not in _COPIED_LABELS:
                parts = wrap_words(parts[0], self.width, next_prefix=" " * (LABEL_WIDTH + 1), split_long=True)
            lines += [self.paint(label, _LABEL_COLORS.get(label, "2")) + parts[0].removeprefix(label), *parts[1:]]
        return lines

    def paint(self, text: str, color: str) -> str:
        return f"\x1b[{color}m{text}\x1b[0m" if self._has_color and color and text else text
