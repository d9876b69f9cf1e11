"""Opens pdb in a simulated Python server. `debugger.python_prompt` injects this file, and then calls `start`."""

from __future__ import annotations

import io
import os
import sys
from contextlib import redirect_stdout, suppress
from pdb import Pdb
from types import FrameType
from typing import Any


class _Console(io.StringIO):
    def __init__(self, descriptor: int, command_bytes_max: int) -> None:
        super().__init__()
        self._descriptor = descriptor
        self._command_bytes_max = command_bytes_max

    def readline(self, _size: int = -1, /) -> str:  # type: ignore[override]
        buffer = bytearray(self.getvalue().encode(errors="backslashreplace") + bytes(self._command_bytes_max))
        self.seek(0)
        self.truncate()
        with suppress(OSError):  # the debugger stops this invalid write, and puts the user's command into its buffer
            os.write(self._descriptor, buffer)
        return buffer.partition(b"\n")[0].decode(errors="replace") + "\n"


class _ServerPdb(Pdb):
    def stop_here(self, frame: FrameType) -> bool:
        path = frame.f_code.co_filename
        is_library = path.startswith(("<", os.path.dirname(os.__file__))) and "site-packages" not in path
        return not is_library and super().stop_here(frame)

    def set_stepinstr(self) -> None:
        self.set_step()  # since Python 3.13, `set_trace` would stop in this file

    def interaction(self, frame: FrameType | None, traceback: Any) -> None:
        with redirect_stdout(self.stdout):
            super().interaction(frame, traceback)


def start(descriptor: int, command_bytes_max: int) -> None:
    console = _Console(descriptor, command_bytes_max)
    _ServerPdb(stdin=console, stdout=console, nosigint=True, readrc=False).set_trace(sys._getframe())
