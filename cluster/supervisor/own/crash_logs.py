"""Finds the error message in the stderr of a program that crashed."""

from __future__ import annotations

import re
from collections.abc import Sequence

# The first line of an error in Python, Go, Rust, JavaScript, Java, C# and Ruby. Stack frames are indented, or are
# function calls without a space, as in Go. Go's errors for command-line flags precede the usage text.
_ERROR_LINE = re.compile(
    r"""(?:[\w.$]*(?:error|exception)(?:\ \[\w+\])?(?::|$)
      | panic: | fatal\ error: | thread\ .*\ panicked | exception\ in\ thread | unhandled\ exception | caused\ by:
      | flag\ provided\ but\ not\ defined: | invalid\ .*value\ .*\ for\ (?:flag\ )?-
      | \S.*\(\w+Error\)$)""",
    re.IGNORECASE | re.VERBOSE,
)
# A JSON log record, which may be truncated. A long stack trace can follow these fields.
_FATAL_RECORD = re.compile(r'\{.*"level": ?"(?:fatal|panic)"', re.IGNORECASE)
_RECORD_TEXT = re.compile(r'"(?:msg|message|error)": ?"((?:[^"\\]|\\.)*)')
_SEARCHED_LINES_MAX = 200


def find_error(lines: Sequence[str]) -> str:
    """Return the last error message, which a stack trace may follow, or else the last line."""
    lines = [line for line in lines[-_SEARCHED_LINES_MAX:] if line.strip()]
    for number in reversed(range(len(lines))):
        if _FATAL_RECORD.match(lines[number]) and (texts := _RECORD_TEXT.findall(lines[number])):
            return ": ".join(texts).replace('\\"', '"')
        if _ERROR_LINE.match(lines[number]):
            is_continued = lines[number].endswith(":")  # Rust prints the message on the next line
            return " ".join(lines[number : number + 1 + is_continued])
    return lines[-1].strip() if lines else ""
