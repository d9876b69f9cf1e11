"""Finds the error message in the stderr of a program that crashed."""

# allow-file(prose): parses the errors of other programs

import os
import re
import subprocess
from collections.abc import Sequence
from functools import cache
from pathlib import Path

from cluster.check.states.lines import find_update
from cluster.core.types import Micros, NodeId
from cluster.processes.exits import signal_name
from cluster.telemetry.event_types.traffic import STDERR_CHARS_MAX
from cluster.telemetry.events import UnexpectedExit
from cluster.text.stderr_errors import ERROR_LINE, LastError
from cluster.user_systems.programs.options import PYTHON_NAME, add_interpreter, advise_on_typescript

# These match a fatal JSON log record and its message fields. The record is not parsed as JSON, because a long stack
# trace at its end may have been truncated.
_FATAL_RECORD = re.compile(r'\{.*"(?:@?level|severity)": ?"(?:fatal|panic|critical)"', re.IGNORECASE)
_RECORD_TEXT = re.compile(r'"(?:msg|@?message|err|error)": ?"((?:[^"\\]|\\.)+)')
_LOGGED_ERROR = re.compile(r'\b(?:ERROR|FATAL|PANIC)\b|\[(?:ERR|FTL)\]|level(?:=|": ?")(?:error|fatal)')
_REDIS_CONFIG_ERROR = "*** FATAL CONFIG FILE ERROR"
SEARCHED_LINES_MAX = 200
DUMP_LINES_MAX = 5_000  # the stacks of a few hundred goroutines
_GO_FRAME = re.compile(r"\s+\S+\.go:\d+")
_SHUTDOWN_LINES_MAX = 10  # a server survives most errors that it logs, so only one just before its exit is quoted
_TAIL_BYTES = 256 * 1024
_LINE_CHARS_MAX = 16 * 1024
_NODE_HEADING = re.compile(r"(?:file://|(?=/))(.+?):(\d+)")  # the only location of a syntax error in Node.js
_VERSION_TIMEOUT_S = 10


def _select_tail(lines: Sequence[str]) -> Sequence[str]:
    """Return the last lines or, if Go has printed the stacks of all goroutines, the lines from its error."""
    if lines and _GO_FRAME.match(lines[-1]):
        for number in reversed(range(len(lines) - SEARCHED_LINES_MAX)):
            if lines[number].startswith("fatal error: ") and not any(map(ERROR_LINE.match, lines[number + 1 :])):
                return lines[number : number + SEARCHED_LINES_MAX]
    return lines[-SEARCHED_LINES_MAX:]


def find_error(lines: Sequence[str]) -> str:
    """Return the last error message in `lines`, without its stack trace. If there is none, return the last line."""
    lines = [line[:_LINE_CHARS_MAX] for line in _select_tail(lines) if line.strip()]
    for number in reversed(range(len(lines))):
        if _FATAL_RECORD.match(lines[number]) and (message := _extract_message(lines[number])):
            return message
        if lines[number].startswith(_REDIS_CONFIG_ERROR) and (details := lines[number + 1 : number + 4]):
            return ": ".join(line.removeprefix(">>> ") for line in details)  # the place, the line and the reason
        if ERROR_LINE.match(lines[number]):
            is_continued = lines[number].endswith(":")  # Rust prints the message on the next line
            return " ".join(lines[number : number + 1 + is_continued])
    for line in reversed(lines[-_SHUTDOWN_LINES_MAX:]):
        if _LOGGED_ERROR.search(line) and (message := _extract_message(line)):
            return message
    return lines[-1].strip() if lines else ""


def trace_error(lines: Sequence[str], command: Sequence[str] = ()) -> LastError:
    """Return the stack trace of the error that `find_error` returns. It is empty if that error has none."""
    error = LastError(command)
    for line in _select_tail(lines):
        error.feed(line)
    return error if error.message in find_error(lines) else LastError()


def ends_with_stack_trace(lines: Sequence[str]) -> bool:
    error = trace_error(lines)
    return error.frame is not None and (error.is_recent or bool(_GO_FRAME.match(lines[-1])))


def select_last_words(lines: Sequence[str], command: Sequence[str], exit_code: int | None) -> tuple[str, ...]:
    """Return the line that best explains an exit, or () if the process has logged none."""
    lines = [line for line in lines if line.strip() and find_update(line) is None]
    if exit_code == 0:  # it has survived any earlier error
        lines = lines[-1:]
    return (find_error(lines)[:STDERR_CHARS_MAX] + trace_error(lines, command).location,) if lines else ()


def build_exit(
    at_us: Micros, node: NodeId, status: int, lines: Sequence[str], command: Sequence[str]
) -> UnexpectedExit:
    """Return the event for a simulated process. `status` is its exit code, or its negated signal number."""
    signal, code = (signal_name(-status), None) if status < 0 else ("", status)
    last_words = select_last_words(lines, command, code)
    description = ": ".join((signal or f"exited with {code}", *last_words))
    return UnexpectedExit(at_us, node, 0, description, signal, code, last_words, crashed=bool(status))


def _extract_message(line: str) -> str:
    return ": ".join(_RECORD_TEXT.findall(line)).replace('\\"', '"') if line.startswith("{") else line.strip()


def read_last_lines(log: Path, start_offset: int) -> list[str]:
    """Return the last lines after `start_offset` at their full length, or none if the log cannot be read."""
    try:
        with log.open("rb") as file:
            size = file.seek(0, os.SEEK_END)
            file.seek(max(start_offset if start_offset <= size else 0, size - _TAIL_BYTES))  # it may have been rotated
            return file.read().decode(errors="replace").splitlines()
    except OSError:
        return []


def explain_startup_error(lines: Sequence[str], command: Sequence[str]) -> str:
    """Return an error suffix such as " (node.py, line 3; Python 3.9.2)", or "" if `lines` have no such details.

    A program that fails at startup often needs a newer interpreter.
    """
    headings = (f"{found[1]}, line {found[2]}" for found in map(_NODE_HEADING.fullmatch, reversed(lines)) if found)
    location = next(headings, "")
    error = trace_error(lines, command)
    if error.frame and error.location and not (location and error.frame.is_library):
        location = f"{error.frame.path}, line {error.frame.line}"
    location = location.removeprefix(os.getcwd() + os.sep)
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
    except OSError, subprocess.SubprocessError:
        return ""
