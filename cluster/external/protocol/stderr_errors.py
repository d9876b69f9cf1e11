"""Recognizes error messages in a program's stderr."""

from __future__ import annotations

import re
from typing import Final

# Matches the first line of an error message in Python, Go, Rust, JavaScript, Java, C# and Ruby, but not the lines of a
# stack trace. It also matches Go's errors for command-line flags, which the usage text would otherwise hide.
ERROR_LINE: Final = re.compile(
    r"""(?:[\w.$]*(?:error|exception)(?:\ \[\w+\])?(?::|$)
      | panic: | fatal\ error: | thread\ .*\ panicked | exception\ in\ thread | unhandled\ exception | caused\ by:
      | flag\ provided\ but\ not\ defined: | invalid\ .*value\ .*\ for\ (?:flag\ )?-
      | \S.*\(\w+Error\)$)""",
    re.IGNORECASE | re.VERBOSE,
)
_PYTHON_FRAME = re.compile(r'  File "(?:.*/)?(.+)", line (\d+)')
_EXCEPTION = re.compile(r"[\w.<>]+(?:: |$)")  # any class name, such as queue.Empty
_GROUP_MARGIN = re.compile(r"^ +\| ")  # before the tracebacks of an exception group
_LINE_CHARS_MAX = 1_000
_TEXT_CHARS_MAX = 200


class LastError:
    """Follows the stderr of one process, whose thread or task can die without ending it.

    Attributes:
        text: The last error message, or "". A Python exception takes precedence over a logged error.
    """

    def __init__(self) -> None:
        self.text = ""
        self._location = ""  # of the last frame, while a traceback is being printed
        self._has_traceback = False

    def feed(self, line: str) -> None:
        line = _GROUP_MARGIN.sub("", line[:_LINE_CHARS_MAX])
        if frame := _PYTHON_FRAME.match(line):
            self._location = f"{frame[1]}, line {frame[2]}"
        elif self._location and _EXCEPTION.match(line):
            self.text = f"{line[:_TEXT_CHARS_MAX]} ({self._location})"
            self._location = ""
            self._has_traceback = True
        elif self.text.endswith(":"):  # Rust prints the message on the next line
            self.text += f" {line[:_TEXT_CHARS_MAX].rstrip(':')}"
        elif not self._has_traceback and ERROR_LINE.match(line):
            self.text = line[:_TEXT_CHARS_MAX]
