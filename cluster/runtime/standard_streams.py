"""Standard output and standard error that go on when the disk behind them is full.

Law 1: what finds no room is lost, and nothing else is: no verdict, no exit code, no process.
Law 2: a slow reader is waited for, whether or not the descriptor blocks.
Law 3: why something was lost is remembered, for whoever has to answer for it.
"""

from __future__ import annotations

import errno
import io
import select
import sys
from typing import Any, Final, TextIO

from cluster.text.escaping import escape_controls

OUTPUT: Final = 1
ERROR: Final = 2
_ERASE_TO_END_OF_LINE: Final = "\x1b[K"


class LossyFile(io.FileIO):
    """A descriptor whose writes do not fail; `lost` says why something was.

    `tells_of_readers`: but for a reader who has left (`BrokenPipeError`): who writes for nobody may as well stop.
    """

    def __init__(self, descriptor: int, *, tells_of_readers: bool = False) -> None:
        super().__init__(descriptor, "w", closefd=False)
        self._tells_of_readers = tells_of_readers
        self.lost = ""

    def write(self, data: Any, /) -> int:
        try:
            while (
                written := super().write(data)
            ) is None:  # whoever shares the pipe or the terminal has made it non-blocking
                select.select([], [self], [])
            return written
        except OSError as error:
            if self._tells_of_readers and error.errno == errno.EPIPE:
                raise
            self.lost = error.strerror or str(error)
            return memoryview(data).nbytes


class EscapingText(io.TextIOWrapper):
    """A text stream that escapes control characters, so that no text from a file or a peer can control the terminal.

    A progress line is the one exception: a single write of a carriage return, text and "erase to end of line" keeps those two controls.
    """

    def write(self, text: str, /) -> int:
        if text.startswith("\r") and text.endswith(_ERASE_TO_END_OF_LINE):
            super().write(f"\r{escape_controls(text[1 : -len(_ERASE_TO_END_OF_LINE)])}{_ERASE_TO_END_OF_LINE}")
        else:
            super().write(escape_controls(text))
        return len(text)


def install_lossy_stdout(errors: str = "strict") -> LossyFile:
    """Put one in the place of standard output, which keeps its encoding; `errors` is for signs that this lacks."""
    raw = LossyFile(OUTPUT, tells_of_readers=True)
    sys.stdout = _wrap_as_text(raw, sys.stdout, errors)
    return raw


def install_lossy_stderr() -> None:
    """Put one in the place of standard error."""
    sys.stderr = _wrap_as_text(LossyFile(ERROR), sys.stderr, "backslashreplace")


def _wrap_as_text(raw: LossyFile, like: TextIO, errors: str) -> TextIO:
    like.flush()
    return EscapingText(
        io.BufferedWriter(raw),
        encoding=like.encoding,
        errors=errors,
        line_buffering=bool(like.line_buffering) or raw.fileno() == ERROR,
    )
