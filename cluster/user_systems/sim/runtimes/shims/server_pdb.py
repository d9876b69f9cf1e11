"""Opens pdb in a simulated Python server. `debugger.python_prompt` injects this file, and then calls `start`."""

from __future__ import annotations

import io
import os
import sys
from contextlib import redirect_stdout, suppress
from pdb import Pdb
from traceback import walk_stack
from types import FrameType
from typing import Any

# Any other installed package may be the server itself.
_OUTPUT_PACKAGES = ("click", "colorama", "eventlet", "gevent", "logbook", "loguru", "rich", "structlog")
_CALLERS_SHOWN = 2  # a state line is often printed by a setter, whose caller has the bug
_LINE_PREFIX = "\n-> "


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


def _is_users(frame: FrameType) -> bool:
    path = frame.f_code.co_filename
    if "-packages/" in path and path.rpartition("-packages/")[2].partition("/")[0] in _OUTPUT_PACKAGES:
        return False
    is_standard = path.startswith(("<", os.path.dirname(os.__file__))) and "site-packages" not in path
    return not is_standard and frame.f_code.co_name != "faultline_state"


def _list_users_frames(innermost: FrameType) -> list[FrameType]:
    return [frame for frame, _ in walk_stack(innermost) if _is_users(frame)]


class _ServerPdb(Pdb):
    def stop_here(self, frame: FrameType) -> bool:
        return _is_users(frame) and super().stop_here(frame)

    def trace_dispatch(self, frame: FrameType, event: str, arg: Any) -> Any:
        if frame.f_trace_opcodes:
            frame.f_trace_opcodes = False
            for caller in reversed(_list_users_frames(frame)[1:][:_CALLERS_SHOWN]):
                self.message(f"  {self.format_stack_entry((caller, caller.f_lineno), _LINE_PREFIX)}")
        return super().trace_dispatch(frame, "line" if event == "opcode" else event, arg)

    def set_stepinstr(self) -> None:
        self.set_step()  # since Python 3.13, `set_trace` would stop in this file

    def interaction(self, frame: FrameType | None, traceback: Any) -> None:
        with redirect_stdout(self.stdout):
            super().interaction(frame, traceback)


def start(descriptor: int, command_bytes_max: int, is_at_log_line: bool) -> None:
    if is_at_log_line and (frames := _list_users_frames(sys._getframe())):
        frames[0].f_trace_opcodes = True  # stop as soon as the call returns, because the rest of its line may block
    console = _Console(descriptor, command_bytes_max)
    _ServerPdb(stdin=console, stdout=console, nosigint=True, readrc=False).set_trace(sys._getframe())
