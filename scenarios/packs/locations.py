"""Formats paths and exceptions for errors in the code of a pack."""

import os
from pathlib import Path
from traceback import extract_tb

from cluster.core.errors import FaultlineError


def display_path(file: Path) -> str:
    """Return a relative path if `file` is inside the current directory, and otherwise the full path."""
    try:
        return str(file.relative_to(os.getcwd()))
    except ValueError, OSError:
        return str(file)


def error_location(error: BaseException, directory: Path) -> tuple[Path, int] | None:
    """Return the innermost file and line inside `directory` that the exception passed through."""
    locations = [(frame.filename, frame.lineno) for frame in extract_tb(error.__traceback__)]
    if isinstance(error, SyntaxError):
        locations.append((error.filename or "", error.lineno))
    inside = [(Path(name), line or 1) for name, line in locations if Path(name).is_relative_to(directory)]
    return inside[-1] if inside else None


def error_summary(error: BaseException) -> str:
    """Return the type and message of an exception, on one line."""
    message = " ".join((error.msg if isinstance(error, SyntaxError) else str(error)).split())
    if isinstance(error, FaultlineError):
        return message
    return f"{type(error).__name__}: {message}" if message else type(error).__name__
