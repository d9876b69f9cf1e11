"""The exit codes of all commands, and their one-line error messages. `tui.cli` lists the meaning of each code."""

import os
import sys
lazy import traceback

lazy from cluster.text.plaintext import mask_controls
lazy from cluster.text.wrapping import wrap_words
lazy from tui.cli.launcher_name import with_launcher_name

GOOD = 0
VIOLATION = 1
USAGE = 2
UNKNOWN = 3
ENVIRONMENT = 4
INTERRUPTED = 130

TRACEBACK_VARIABLE = "FAULTLINE_TRACEBACK"
TRACEBACK_HINT = f"set {TRACEBACK_VARIABLE}=1 for the traceback"
_SUMMARY_CHARS_MAX = 200
_LINE_CHARS_MAX = 1_000


def print_error(text: str, code: int) -> int:
    """Print `faultline: text` to standard error and return `code`."""
    print(
        "\n".join(
            wrap_for_stderr(f"faultline: {mask_controls(_shorten_line(line))}")
            for line in with_launcher_name(text).splitlines() or [""]
        ),
        file=sys.stderr,
    )
    return code


def _shorten_line(line: str) -> str:
    """Drop the middle of a very long line. The start has the location, and the end often has the cause."""
    half = _LINE_CHARS_MAX // 2
    return line if len(line) <= _LINE_CHARS_MAX else f"{line[:half]} … {line[-half:]}"


def report_internal_error(error: BaseException) -> int:
    """Print one line for an unexpected exception, preceded by its traceback on request. Return the exit code."""
    if os.environ.get(TRACEBACK_VARIABLE):
        traceback.print_exception(error)
    while isinstance(error, BaseExceptionGroup):
        error = error.exceptions[0]
    if isinstance(error, MemoryError):
        return print_error("out of memory", ENVIRONMENT)
    frames = traceback.extract_tb(error.__traceback__)
    location = f" at {os.path.basename(frames[-1].filename)}:{frames[-1].lineno}" if frames else ""
    location += "".join(f" {' '.join(note.split())}" for note in vars(error).pop("__notes__", ()))  # such as the seed
    summary = " ".join(traceback.format_exception_only(error)[-1].split())[:_SUMMARY_CHARS_MAX]
    return print_error(f"internal error{location}: {summary} ({TRACEBACK_HINT})", ENVIRONMENT)


def wrap_for_stderr(line: str) -> str:
    """Wrap a line at spaces if standard error is a terminal that is too narrow for it."""
    try:
        columns = os.get_terminal_size(sys.stderr.fileno()).columns
    except OSError, ValueError:  # not a terminal: do not wrap
        return line
    if not 0 < columns < len(line):
        return line
    return "\n".join(wrap_words(line, columns, next_prefix="  "))
