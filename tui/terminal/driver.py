"""The dashboard's way to the terminal, which may be closed under it at any moment.

Law 1: a terminal that is gone never holds up the app. Textual writes in a thread that ends at the first error, and whoever
writes after that waits for ever: the app would neither draw nor leave, and the lab would go on behind it with nobody there.
Law 2: that it is gone is told once, so that the app leaves.
"""

from __future__ import annotations

import asyncio
import os
import signal
import sys
from collections.abc import Callable
from functools import partial
from typing import IO, Any

from textual.app import App
from textual.drivers import linux_driver
from textual.drivers.linux_driver import LinuxDriver

from tui.terminal.background import QUESTION, GroundParser


class TerminalOutput:
    """As much of a file as a writer needs. After the first error it swallows; `gone()` is called then, once, in the writer's thread."""

    def __init__(self, file: IO[str], gone: Callable[[], object]) -> None:
        self._file = file
        self._gone = gone
        self._is_gone = False

    def write(self, text: str) -> int:
        self._unless_gone(lambda: self._file.write(text))
        return len(text)

    def flush(self) -> None:
        self._unless_gone(self._file.flush)

    def fileno(self) -> int:
        return self._file.fileno()

    def isatty(self) -> bool:
        return self._file.isatty()

    def _unless_gone(self, act: Callable[[], object]) -> None:
        if self._is_gone:
            return
        try:
            act()
        except OSError:
            self._is_gone = True
            self._gone()


def _modern() -> bool:
    """The console of older kernels writes down what it does not know."""
    return os.environ.get("TERM") != "linux"


class TerminalOutputDriver(LinuxDriver):
    """Textual's own for Linux and macOS, drawing through an `TerminalOutput`, and on standard output: `2>errors` must not catch the frames.

    `ground(light)` of the app is called when the terminal has said what its ground is like, `taken(write)` when it is taken.
    """

    def __init__(
        self, app: App[Any], *, taken: Callable[[Callable[[str], None]], None] | None = None, **settings: Any
    ) -> None:
        super().__init__(app, **settings)
        loop = asyncio.get_running_loop()
        self._ground = lambda light: loop.call_soon_threadsafe(app.ground, light)  # type: ignore[attr-defined]
        assert sys.__stdout__ is not None, "the dashboard requires a terminal"
        self._file = TerminalOutput(sys.__stdout__, lambda: loop.call_soon_threadsafe(app.exit))  # type: ignore[assignment]
        self._title = app.create_terminal_title(self.write) if _modern() else None  # type: ignore[attr-defined]
        self._taken = taken or (lambda write: None)
        self._has_terminal = self._is_away = False
        # Textual answers these in the signal's own frame. That may stand in the middle of a write, and would wait for the lock it holds.
        loop.add_signal_handler(signal.SIGTSTP, self._sigtstp_application)
        loop.add_signal_handler(signal.SIGCONT, self._sigcont_application)

    def start_application_mode(self) -> None:
        self._has_terminal = True
        super().start_application_mode()  # type: ignore[no-untyped-call]
        if _modern():
            self.write(QUESTION)
            self.flush()
        if self._title is not None:
            self._title.take()
        self._taken(self.write)

    def stop_application_mode(self) -> None:
        self._has_terminal = False
        if self._title is not None:
            self._title.give_back()
        super().stop_application_mode()

    def _sigtstp_application(self, *signalled: object) -> None:
        self._is_away = True
        super()._sigtstp_application(*signalled)

    def _sigcont_application(self, *signalled: object) -> None:
        """Textual takes the terminal now, whatever has happened. After a SIGSTOP it has it still, and would read it twice; one that was
        closed, or that the app has left for good, would be read for ever."""
        if self._has_terminal and self._auto_restart and os.isatty(self.fileno):
            self.suspend_application_mode()
            self._is_away = True
        if self._is_away:
            self._is_away = False
            super()._sigcont_application(*signalled)

    def run_input_thread(self) -> None:
        """Textual makes its parser here, by this name, and has no other door for one."""
        linux_driver.XTermParser = partial(GroundParser, self._ground)  # type: ignore[assignment, attr-defined]
        super().run_input_thread()
