"""Runs a program in a pseudo-terminal, sends it keys, and times its output, for benchmarks and screenshots.

Invariants:
- Output is read during every wait, because a full terminal buffer would block the program.
- Arrival times are taken before the output is parsed, so they exclude the parsing time.
"""

import codecs
import fcntl
import os
import pty
import select
import signal
import struct
import subprocess
import termios
import time
from collections.abc import Callable, Mapping, Sequence

from tui.tools.bench.screen import Screen

_READ_BYTES = 65_536
_EXIT_TIMEOUT_S = 8.0

ScreenCondition = Callable[[Screen], bool]


class Terminal:
    """A running program and its screen. All times are monotonic; `began_s` is taken just before the launch."""

    def __init__(
        self,
        command: Sequence[str],
        environment: Mapping[str, str],
        columns: int,
        lines: int,
        directory: str = ".",
        before_exec: Callable[[], None] | None = None,
    ) -> None:
        self.on_output: Callable[[bytes], None] = lambda _: None
        self._screen = Screen(columns, lines)
        self.received_bytes = 0
        self._decoder = codecs.getincrementaldecoder("utf-8")(errors="replace")
        self._unread: list[bytes] = []
        self._fd, child = pty.openpty()
        fcntl.ioctl(child, termios.TIOCSWINSZ, struct.pack("HHHH", lines, columns, 0, 0))
        self.began_s = time.monotonic()
        try:
            self._process = subprocess.Popen(
                command,
                stdin=child,
                stdout=child,
                stderr=child,
                env=dict(environment),
                cwd=directory,
                start_new_session=True,
                preexec_fn=before_exec,  # noqa: PLW1509 (only callers without threads pass one)
            )
        except BaseException:
            os.close(self._fd)
            raise
        finally:
            os.close(child)

    @property
    def pid(self) -> int:
        return self._process.pid

    @property
    def has_exited(self) -> bool:
        return self._process.poll() is not None

    def type(self, keys: str) -> float:
        """Send keys, and return the time just before they were written."""
        at_s = time.monotonic()
        os.write(self._fd, keys.encode())
        return at_s

    def until(self, condition: ScreenCondition, timeout_s: float) -> float | None:
        """Wait until the screen meets `condition`, and return the arrival time of the output that met it.

        Return the current time if the condition is already met, and None on a timeout or if the program exits.
        """
        deadline_s = time.monotonic() + timeout_s
        at_s = time.monotonic()
        while not condition(self.current_screen()):
            if not self._read(deadline_s):
                return None
            at_s = time.monotonic()
        return at_s

    def read_for(self, duration_s: float) -> None:
        """Read output for `duration_s` seconds. Parsing is deferred until the screen is needed."""
        deadline_s = time.monotonic() + duration_s
        while self._read(deadline_s):
            pass

    def current_screen(self) -> Screen:
        """Apply all output read so far, and return the screen."""
        unread = self._unread
        self._unread = []
        for data in unread:
            self._screen.feed(self._decoder.decode(data))
        return self._screen

    def _read(self, deadline_s: float) -> bool:
        """Read one chunk. Return False if the deadline passes first or the program has exited."""
        ready, _, _ = select.select([self._fd], [], [], max(0.0, deadline_s - time.monotonic()))
        if not ready:
            return False
        try:
            data = os.read(self._fd, _READ_BYTES)
        except OSError:  # Linux: the other side of the terminal is closed
            return False
        self.received_bytes += len(data)
        self._unread.append(data)
        self.on_output(data)
        return bool(data)

    def terminate(self) -> None:
        self._process.terminate()

    def close(self) -> None:
        """Wait for the program to exit, kill it after a timeout, and close the terminal."""
        deadline_s = time.monotonic() + _EXIT_TIMEOUT_S
        while not self.has_exited and time.monotonic() < deadline_s:
            self.read_for(0.05)
        if not self.has_exited:
            os.killpg(self._process.pid, signal.SIGKILL)  # its lab exits with it
        self._process.wait()
        os.close(self._fd)
