"""`NodePdb`: a pdb that stops only in the user's code, and whose input and output pass through the simulator."""

from __future__ import annotations

import io
import sys
from contextlib import redirect_stderr, redirect_stdout
from opcode import opname
from pdb import Pdb
from types import FrameType
from typing import Any

from . import is_user_code
from .scheduler import SCHEDULER, Task


class _Console(io.StringIO):
    def send(self, call: str) -> str:
        """Send the collected output, and return the simulator's response."""
        text = self.getvalue().encode(errors="backslashreplace").decode()
        self.seek(0)
        self.truncate()
        return SCHEDULER.call_debugger(call, text=text)

    def readline(self, _size: int = -1, /) -> str:  # type: ignore[override]
        return self.send("prompt")


class NodePdb(Pdb):
    """Breakpoints apply to all threads. `step` and `next` stay in one thread for as long as it runs the user's code."""

    def __init__(self) -> None:
        self._console = _Console()
        super().__init__(stdin=self._console, stdout=self._console, nosigint=True)
        self.reset()
        self.botframe = sys._getframe()  # `continue` needs a frame that is never traced
        self._task: Task | None = None
        self._is_continuing = False

    @property
    def can_stop(self) -> bool:
        return not self._is_continuing or bool(self.breaks)

    def stop_in_current_thread(self) -> None:
        self._task = SCHEDULER.current
        self._is_continuing = False
        self.set_step()

    def stop_here(self, frame: FrameType) -> bool:
        return is_user_code(frame) and self._task in (None, SCHEDULER.current) and super().stop_here(frame)

    def dispatch_return(self, frame: FrameType, arg: Any) -> Any:
        # The base class learns that a coroutine has ended from any StopIteration, even one in another task.
        if frame is self.stopframe and opname[frame.f_code.co_code[frame.f_lasti]].startswith("RETURN"):
            self.set_step()
        return super().dispatch_return(frame, arg)

    def dispatch_exception(self, frame: FrameType, arg: Any) -> Any:
        return None if arg[0] in (StopIteration, GeneratorExit) else super().dispatch_exception(frame, arg)

    def get_stack(self, f: FrameType | None, t: Any) -> tuple[list[tuple[FrameType, int]], int]:
        stack, index = super().get_stack(f, t)
        hidden_count = sum(not is_user_code(frame) for frame, _ in stack[:index])
        return [entry for entry in stack if is_user_code(entry[0])], index - hidden_count

    def interaction(self, frame: FrameType | None, traceback: Any) -> None:
        is_leaving = self.frame_returning is not None and len(self.get_stack(frame, None)[0]) == 1
        self._task = None if is_leaving else SCHEDULER.current
        self._is_continuing = False
        stdin, sys.stdin = sys.stdin, self._console
        with SCHEDULER.freeze(), redirect_stdout(self._console), redirect_stderr(self._console):
            super().interaction(frame, traceback)
        sys.stdin = stdin
        self._console.send("output")

    def set_continue(self) -> None:
        # The base class would remove the trace function, which still counts lines.
        self._is_continuing = True
        self._set_stopinfo(self.botframe, None, -1)  # type: ignore[attr-defined]

    def set_quit(self) -> None:
        self._console.send("quit")

    def do_run(self, arg: str) -> None:
        """Not available in a simulated node."""
        self.error("cannot restart one node: type quit, and open pdb again")

    do_restart = do_run
