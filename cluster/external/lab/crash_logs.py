"""Finds the error message in the stderr of a program that crashed."""

from __future__ import annotations

import re
from collections.abc import Sequence

# Matches the first line of an error message in Python, Go, Rust, JavaScript, Java, C# and Ruby, but not the lines of a
# stack trace. It also matches Go's errors for command-line flags, which the usage text would otherwise hide.
_ERROR_LINE = re.compile(
    r"""(?:[\w.$]*(?:error|exception)(?:\ \[\w+\])?(?::|$)
      | panic: | fatal\ error: | thread\ .*\ panicked | exception\ in\ thread | unhandled\ exception | caused\ by:
      | flag\ provided\ but\ not\ defined: | invalid\ .*value\ .*\ for\ (?:flag\ )?-
      | \S.*\(\w+Error\)$)""",
    re.IGNORECASE | re.VERBOSE,
)
# These match a fatal JSON log record and its message fields. The record is not parsed as JSON, because a long stack
# trace at its end may have been truncated.
_FATAL_RECORD = re.compile(r'\{.*"level": ?"(?:fatal|panic)"', re.IGNORECASE)
_RECORD_TEXT = re.compile(r'"(?:msg|message|error)": ?"((?:[^"\\]|\\.)*)')
_SEARCHED_LINES_MAX = 200


def find_error(lines: Sequence[str]) -> str:
    """Return the last error message in `lines`, without its stack trace. If there is none, return the last line."""
    lines = [line for line in lines[-_SEARCHED_LINES_MAX:] if line.strip()]
    for number in reversed(range(len(lines))):
        if _FATAL_RECORD.match(lines[number]) and (texts := _RECORD_TEXT.findall(lines[number])):
            return ": ".join(texts).replace('\\"', '"')
        if _ERROR_LINE.match(lines[number]):
            is_continued = lines[number].endswith(":")  # Rust prints the message on the next line
            return " ".join(lines[number : number + 1 + is_continued])
    return lines[-1].strip() if lines else ""
