"""Writes the result of `faultline drill` to the `--out` file, and keeps standard output clean for `--json`.

Invariants:
- A foreign or unwritable `--out` file is rejected before the drill starts.
- Writing a result never destroys data: an earlier result is first copied to a numbered name, such as `ann.1.json`.
"""

import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from itertools import count
from pathlib import Path
from typing import TYPE_CHECKING

import msgspec

from cluster.core.errors import UsageError
from cluster.text.escaping import escape_controls
from cluster.text.output_files import check_output, is_replaceable, require_writable, save_new_output, save_output
from cluster.text.output_marks import OutputKind
lazy from tui.cli.drill.report import build_drill_json

if TYPE_CHECKING:
    from scenarios.drill.saved.saved_drill import SavedDrill

_STDIN_DESCRIPTOR = 0
_STDOUT_DESCRIPTOR = 1


class ResultSink:
    """Receives each finished drill, and writes it to the `--out` file if there is one.

    Attributes:
        latest: The drill that finished last.
        absolute_path: The `--out` file, or "".
        notices: Messages that name the files written, to print once the console has closed.
        errors: An error message for each write that failed.
    """

    def __init__(self, file: str | None) -> None:
        """Raise `UsageError` if `file` cannot be written. Nothing is created or changed."""
        if file in ("", "-"):
            raise UsageError(f"--out: expected a file name, not {file!r}; use --json to print the result")
        self._file = file
        self.latest: SavedDrill | None = None
        self.absolute_path = str(Path(file).absolute()) if file else ""
        self.notices: list[str] = []
        self.errors: list[str] = []
        try:
            if file:
                _check_writable(file)
        except OSError as error:
            raise UsageError(f"--out: cannot write {file}: {error.strerror}; choose another path") from None

    def add(self, drill: SavedDrill) -> None:
        """Accept a result. A failed write is recorded in `errors`, so that the debrief is still shown."""
        self.latest = drill
        if not self._file:
            return
        path = Path(self.absolute_path)
        document = msgspec.json.format(msgspec.json.encode(build_drill_json(drill)), indent=1).decode()
        try:
            path.parent.mkdir(parents=True, exist_ok=True)
            if path.is_file() and path.stat().st_size and is_replaceable(path, OutputKind.DRILL_RESULT):
                self.notices.append(f"the previous content of {self._file} is now in {_back_up_file(path).name}")
            saved = save_output(path, f"{escape_controls(document)}\n".encode(errors="backslashreplace"))
        except OSError as error:
            self.errors.append(
                f"cannot write {self._file}: {error.strerror}; export your drills with `faultline drills --json`"
            )
        else:
            self.notices.append(f"result written to {self._file if saved == path else saved}")


def _check_writable(file: str) -> None:
    """Raise `OSError` or `UsageError` unless the file can take a result, once its directory exists."""
    missing = [parent for parent in Path(file).parents if not os.path.lexists(parent)]
    require_writable(str(missing[-1]) if missing and not file.endswith(os.sep) else file)
    if os.path.isfile(file) and os.path.samestat(os.stat(file), os.fstat(_STDOUT_DESCRIPTOR)):
        raise UsageError(f"--out: {file} is also standard output; use --json to print the result")
    if not missing:
        check_output("--out", file, OutputKind.DRILL_RESULT)


def _back_up_file(path: Path) -> Path:
    """Copy a file to the first free name such as `ann.1.json`, and return that path."""
    names = (path.with_name(f"{path.stem}.{number}{path.suffix}") for number in count(1))
    return save_new_output(names, path.read_bytes())


def is_background_job() -> bool:
    """Return whether this process is a background job of the shell, so that reading the terminal would stop it."""
    try:
        return os.tcgetpgrp(_STDIN_DESCRIPTOR) != os.getpgrp()
    except OSError:  # not the controlling terminal, so job control does not apply
        return False


@contextmanager
def stdout_on_terminal() -> Iterator[None]:
    """Temporarily redirect standard output to the terminal that standard input reads from.

    With `drill --json > FILE`, the trainee then sees the console, and FILE receives only the JSON result.
    """
    try:
        terminal = os.open(os.ttyname(_STDIN_DESCRIPTOR), os.O_RDWR | os.O_NOCTTY)
    except OSError:  # after `su`, the device belongs to another user
        terminal = os.dup(_STDIN_DESCRIPTOR)
    sys.stdout.flush()
    original = os.dup(_STDOUT_DESCRIPTOR)
    os.dup2(terminal, _STDOUT_DESCRIPTOR)
    os.close(terminal)
    try:
        yield
    finally:
        sys.stdout.flush()
        os.dup2(original, _STDOUT_DESCRIPTOR)
        os.close(original)


def is_terminal_lost() -> bool:
    """Return whether the terminal of an interactive drill was lost, as when ssh disconnects or the window closes."""
    return not sys.stdin.isatty()
