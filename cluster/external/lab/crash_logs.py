"""Finds the error message in the stderr of a program that crashed."""

from __future__ import annotations

import os
import re
import subprocess
from collections.abc import Sequence
from functools import cache

from cluster.external.lab.options import PYTHON_NAME, add_interpreter, advise_on_typescript
from cluster.external.maelstrom.stderr_errors import ERROR_LINE

# These match a fatal JSON log record and its message fields. The record is not parsed as JSON, because a long stack
# trace at its end may have been truncated.
_FATAL_RECORD = re.compile(r'\{.*"level": ?"(?:fatal|panic)"', re.IGNORECASE)
_RECORD_TEXT = re.compile(r'"(?:msg|message|error)": ?"((?:[^"\\]|\\.)*)')
_SEARCHED_LINES_MAX = 200
# A frame of a Python traceback, or the heading of a Node.js error
_LOCATION = re.compile(r'(?:  File "(?!<|.*/faultline_shim/)|file://|(?=/))(.+?)(?:", line |:)(\d+)(?:, in .*)?')
_VERSION_TIMEOUT_S = 10


def find_error(lines: Sequence[str]) -> str:
    """Return the last error message in `lines`, without its stack trace. If there is none, return the last line."""
    lines = [line for line in lines[-_SEARCHED_LINES_MAX:] if line.strip()]
    for number in reversed(range(len(lines))):
        if _FATAL_RECORD.match(lines[number]) and (texts := _RECORD_TEXT.findall(lines[number])):
            return ": ".join(texts).replace('\\"', '"')
        if ERROR_LINE.match(lines[number]):
            is_continued = lines[number].endswith(":")  # Rust prints the message on the next line
            return " ".join(lines[number : number + 1 + is_continued])
    return lines[-1].strip() if lines else ""


def explain_startup_error(lines: Sequence[str], command: Sequence[str]) -> str:
    """Return an error suffix such as " (node.py, line 3; Python 3.9.2)", or "" if `lines` have no such details.

    A program that fails at startup often needs a newer interpreter.
    """
    locations = (f"{found[1]}, line {found[2]}" for found in map(_LOCATION.fullmatch, reversed(lines)) if found)
    location = next(locations, "").removeprefix(os.getcwd() + os.sep)
    version = next((line for line in lines if line.startswith("Node.js v")), "")
    interpreter = add_interpreter(list(command))[0]
    if location and PYTHON_NAME.fullmatch(os.path.basename(interpreter)):
        version = _read_version(interpreter)
    details = "; ".join(filter(None, (location, version)))
    is_unparsed = re.search("SyntaxError|ERR_UNKNOWN_FILE_EXTENSION|ERR_MODULE_NOT_FOUND", find_error(lines))
    return (f" ({details})" if details else "") + (advise_on_typescript(command) if is_unparsed else "")


@cache
def _read_version(python: str) -> str:
    try:
        return subprocess.check_output(
            [python, "--version"], stderr=subprocess.STDOUT, text=True, timeout=_VERSION_TIMEOUT_S
        ).strip()
    except (OSError, subprocess.SubprocessError):
        return ""
