"""A Textual driver that tolerates the terminal closing at any moment, for example when an SSH connection drops.

With Textual's own driver, the resulting write error ends the writer thread. Later writes then block forever while the
lab keeps running. This driver catches the error, discards further output and makes the app exit.

It also reads the input itself, because Textual's input thread ends at the first byte that is not UTF-8.
"""

import asyncio
import os
import select
import signal
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from typing import IO, Any, NoReturn

from textual.app import App
from textual.constants import ESCAPE_DELAY
from textual.drivers.linux_driver import LinuxDriver

from tui.terminal.background import BACKGROUND_QUERY
from tui.terminal.input_parser import InputParser
from tui.terminal.suspend import has_job_control
from tui.terminal.tokenizer import Tokenizer

_READ_BYTES_MAX = 4_096  # the size of a terminal's input queue on Linux
_EXIT_POLL_INTERVAL_S = 0.1  # quitting and suspending wait this long for the input thread, as in Textual
# A read can fail just before a hang-up is visible. This allows a shell on a busy machine to forward its SIGHUP.
_HANG_UP_GRACE_S = 1.0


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
    colour for the app. It also calls `on_start` with a function that writes to the terminal. If a terminal that is
    still open cannot be read, `on_read_error` receives the error, and the app exits with a non-zero `return_code`.
    """

    def __init__(
        self,
        app: App[Any],
        *,
        on_start: Callable[[Callable[[str], None]], None] | None = None,
        on_read_error: Callable[[OSError], None] = lambda error: None,
        **settings: Any,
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
        self._on_read_error = on_read_error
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
        """Restore the terminal, and then stop the whole process group, which includes any wrapper script."""
        self._is_suspended = True
        if not self._auto_restart or not has_job_control():
            super()._sigtstp_application(*signalled)
            return
        # As soon as a wrapper stops, the shell takes the terminal, and this process can no longer restore it.
        self.suspend_application_mode()
        self._must_signal_resume = True
        # One signal stops both the wrapper and this process. A second one could arrive after `fg`.
        handler = signal.signal(signal.SIGTSTP, signal.SIG_DFL)
        os.killpg(os.getpgrp(), signal.SIGTSTP)
        signal.signal(signal.SIGTSTP, handler)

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
        try:
            self._forward_input()
        except OSError as error:
            if not self.exit_event.wait(_HANG_UP_GRACE_S):
                self._loop.call_soon_threadsafe(self._exit_after_read_error, error)
        except Exception as error:  # noqa: BLE001 - raised again in the app; from here, Textual would exit with status 0
            self._app.call_later(_raise, error)

    def _forward_input(self) -> None:
        tokenizer = Tokenizer(ESCAPE_DELAY)
        parser = InputParser(self._report_background)
        while not self.exit_event.is_set():
            data = self._read(tokenizer.timeout_s)
            if self.exit_event.is_set():
                return
            tokens = tokenizer.feed(data) if data else tokenizer.expire()
            for token in tokens:
                for message in parser.parse(token):
                    self.process_message(message)

    def _read(self, timeout_s: float) -> bytes:
        """Return the next input, or b"" after a silence of `timeout_s` or if the thread must exit."""
        deadline_s = time.monotonic() + timeout_s
        while not self.exit_event.is_set():
            left_s = max(0.0, deadline_s - time.monotonic())
            readable, _, _ = select.select([self.fileno], [], [], min(left_s, _EXIT_POLL_INTERVAL_S))
            if readable:
                with suppress(BlockingIOError):  # another process shares the terminal, and has read first
                    if data := os.read(self.fileno, _READ_BYTES_MAX):
                        return data
                # A closed terminal stays readable until SIGHUP or a failed write ends the app.
                self.exit_event.wait(_EXIT_POLL_INTERVAL_S)
            if not left_s:  # only after a last look, so that a stall of this thread does not count as silence
                break
        return b""

    def _exit_after_read_error(self, error: OSError) -> None:
        if os.isatty(self.fileno):
            self._on_read_error(error)
            self._app.exit(return_code=1)
        else:
            self._app.exit()  # a hang-up


def _raise(error: Exception) -> NoReturn:
    raise error
