"""A Textual driver that tolerates the terminal closing at any moment, for example when an SSH connection drops.

With Textual's own driver, the resulting write error ends the writer thread. Later writes then block forever while the
lab keeps running. This driver catches the error, discards further output and makes the app exit.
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

from tui.terminal.background import BACKGROUND_QUERY, BackgroundReplyParser


class TerminalOutput:
    """A file wrapper that discards output after the first error. It calls `on_error` once, in the writer's thread."""

    def __init__(self, file: IO[str], on_error: Callable[[], object]) -> None:
        self._file = file
        self._on_error = on_error
        self._has_failed = False

    def write(self, text: str) -> int:
        self._try_output(lambda: self._file.write(text))
        return len(text)

    def flush(self) -> None:
        self._try_output(self._file.flush)

    def fileno(self) -> int:
        return self._file.fileno()

    def isatty(self) -> bool:
        return self._file.isatty()

    def _try_output(self, operation: Callable[[], object]) -> None:
        if self._has_failed:
            return
        try:
            operation()
        except OSError:
            self._has_failed = True
            self._on_error()


def _supports_osc() -> bool:
    """Return whether it is safe to send the OSC escape sequences that set the title and query the background colour."""
    # On the Linux console, older kernels print unknown escape sequences as text.
    return os.environ.get("TERM") != "linux"


class TerminalOutputDriver(LinuxDriver):
    """Textual's driver for Linux and macOS, writing through `TerminalOutput`.

    Whenever the driver takes over the terminal (Textual's "application mode"), it queries the terminal's background
    colour for the app. It also calls `on_start` with a function that writes to the terminal.
    """

    def __init__(
        self, app: App[Any], *, on_start: Callable[[Callable[[str], None]], None] | None = None, **settings: Any
    ) -> None:
        super().__init__(app, **settings)
        loop = asyncio.get_running_loop()
        set_background = app.set_terminal_background  # type: ignore[attr-defined]
        self._report_background = lambda is_light: loop.call_soon_threadsafe(set_background, is_light)
        assert sys.__stdout__ is not None, "the dashboard requires a terminal"
        # Draw on standard output, so that `2>errors` does not capture the frames.
        self._file = TerminalOutput(sys.__stdout__, lambda: loop.call_soon_threadsafe(app.exit))  # type: ignore[assignment]
        self._title = app.create_terminal_title(self.write) if _supports_osc() else None  # type: ignore[attr-defined]
        self._on_start = on_start or (lambda write: None)
        self._has_terminal = self._is_suspended = False
        # Textual handles these directly in the signal handler, which can interrupt a write and deadlock on its lock.
        loop.add_signal_handler(signal.SIGTSTP, self._sigtstp_application)
        loop.add_signal_handler(signal.SIGCONT, self._sigcont_application)

    def start_application_mode(self) -> None:
        self._has_terminal = True
        super().start_application_mode()  # type: ignore[no-untyped-call]
        if _supports_osc():
            self.write(BACKGROUND_QUERY)
            self.flush()
        if self._title is not None:
            self._title.activate()
        self._on_start(self.write)

    @property
    def _is_terminal_lent(self) -> bool:
        """Whether another program has the terminal, while the app keeps running."""
        return self._writer_thread is not None and not self._writer_thread.is_alive()

    def write(self, data: str) -> None:
        if not self._is_terminal_lent:  # the stopped writer's queue would fill up and block the app
            super().write(data)

    def disable_input(self) -> None:
        if not self._is_terminal_lent:  # flushing the input from the background would stop this process
            super().disable_input()

    def resume_application_mode(self) -> None:
        if self._app._exit or not os.isatty(self.fileno):  # nothing would stop a new input thread
            self._app.exit()
        else:
            super().resume_application_mode()

    def stop_application_mode(self) -> None:
        if not self._has_terminal:
            return
        self._has_terminal = False
        if self._title is not None:
            self._title.restore()
        super().stop_application_mode()

    def _sigtstp_application(self, *signalled: object) -> None:
        self._is_suspended = True
        super()._sigtstp_application(*signalled)

    def _sigcont_application(self, *signalled: object) -> None:
        """Re-enter application mode on SIGCONT, without starting a duplicate input thread or one that never stops."""
        # Textual would re-enter it on every SIGCONT. After SIGSTOP, the driver is still in application mode, and
        # entering it again would start a second input thread. If the terminal is closed or the app is exiting, the new
        # input thread would never stop.
        if self._has_terminal and self._auto_restart and os.isatty(self.fileno):
            self.suspend_application_mode()
            self._is_suspended = True
        if self._is_suspended:
            self._is_suspended = False
            super()._sigcont_application(*signalled)

    def run_input_thread(self) -> None:
        """Read input with a parser that also recognizes the terminal's reply about its background colour."""
        # Textual has no hook for a custom parser, so patch the class that it instantiates.
        linux_driver.XTermParser = partial(BackgroundReplyParser, self._report_background)  # type: ignore[assignment, attr-defined]
        super().run_input_thread()
