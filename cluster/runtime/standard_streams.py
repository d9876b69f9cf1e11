"""Standard output and standard error that survive write errors such as a full disk.

Invariants:
- A failed write loses only its own data. It does not change a run's result or end the process.
- Writes wait for a slow reader, even on a non-blocking descriptor.
- The reason for a lost write is kept, so that the caller can report it.
"""

import errno
import io
import select
import sys
from typing import Any, ClassVar, Final, TextIO

from cluster.text.escaping import escape_controls

STDOUT_FD: Final = 1
STDERR_FD: Final = 2
_ERASE_TO_END_OF_LINE: Final = "\x1b[K"


class LossyFile(io.FileIO):
    """A file that discards data it cannot write, and stores the reason in `write_error`.

    With `raises_broken_pipe`, a closed pipe still raises `BrokenPipeError`, so that the writer can stop.
    """

    total_bytes: ClassVar[int] = 0  # written through all instances

    def __init__(self, descriptor: int, *, raises_broken_pipe: bool = False) -> None:
        super().__init__(descriptor, "w", closefd=False)
        self._raises_broken_pipe = raises_broken_pipe
        self.write_error = ""

    def write(self, data: Any, /) -> int:
        try:
            # None means that another process sharing the pipe or terminal has made it non-blocking.
            while (written := super().write(data)) is None:
                select.select([], [self], [])
            LossyFile.total_bytes += written
            return written
        except OSError as error:
            if self._raises_broken_pipe and error.errno == errno.EPIPE:
                raise
            self.write_error = error.strerror or str(error)
            return memoryview(data).nbytes


class TerminalText(str):
    """Text whose control sequences are all our own. Its creator must have masked any text from a file or a peer."""

    __slots__ = ()

    def __str__(self) -> str:
        return self  # `print` would otherwise write a plain copy


class EscapingText(io.TextIOWrapper):
    """A text stream that escapes control characters, so that no text from a file or a peer can control the terminal.

    The exceptions are `TerminalText` and progress lines. If a write starts with a carriage return and ends with "erase
    to end of line", only the text between these two controls is escaped.
    """

    def write(self, text: str, /) -> int:
        if isinstance(text, TerminalText):
            super().write(text)
        elif text.startswith("\r") and text.endswith(_ERASE_TO_END_OF_LINE):
            super().write(f"\r{escape_controls(text[1 : -len(_ERASE_TO_END_OF_LINE)])}{_ERASE_TO_END_OF_LINE}")
        else:
            super().write(escape_controls(text))
        return len(text)


def install_lossy_stdout(errors: str = "strict") -> LossyFile:
    """Replace `sys.stdout` with a lossy stream of the same encoding. `errors` handles unencodable characters."""
    raw = LossyFile(STDOUT_FD, raises_broken_pipe=True)
    sys.stdout = _wrap_as_text(raw, sys.stdout, errors)
    return raw


def install_lossy_stderr() -> None:
    sys.stderr = _wrap_as_text(LossyFile(STDERR_FD), sys.stderr, "backslashreplace")


def _wrap_as_text(raw: LossyFile, original: TextIO, errors: str) -> TextIO:
    original.flush()
    return EscapingText(
        io.BufferedWriter(raw),
        encoding=original.encoding,
        errors=errors,
        line_buffering=bool(original.line_buffering) or raw.fileno() == STDERR_FD,
    )
