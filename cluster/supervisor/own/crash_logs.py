"""Finds the error message in the stderr of a program that crashed."""

from __future__ import annotations

import re
from collections.abc import Sequence

# The first line of an error in Python, Go, Rust, JavaScript, Java, C# and Ruby. Stack frames are indented, or are
# function calls without a space, as in Go.
_ERROR = re.compile(
    r"""(?:[\w.$]*(?:error|exception)(?:\ \[\w+\])?(?::|$)
      | panic: | fatal\ error: | thread\ .*\ panicked | exception\ in\ thread | unhandled\ exception | caused\ by:
      | \S.*\(\w+Error\)$)""",
    re.IGNORECASE | re.VERBOSE,
)
_LINES_MAX = 200


def find_error(lines: Sequence[str]) -> str:
    """Return the last error message, which a stack trace may follow, or else the last line."""
    lines = [line for line in lines[-_LINES_MAX:] if line.strip()]
    for number in reversed(range(len(lines))):
        if _ERROR.match(lines[number]):
            is_continued = lines[number].endswith(":")  # Rust prints the message on the next line
            return " ".join(lines[number : number + 1 + is_continued])
    return lines[-1].strip() if lines else ""
