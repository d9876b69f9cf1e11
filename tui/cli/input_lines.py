"""Reads lines asynchronously from a terminal, a pipe or a file, for the commands that have a text prompt.

Reading never blocks the event loop, and never makes the descriptor non-blocking, because other processes may share the
terminal.
"""

import asyncio
import os
import select
from collections.abc import Callable

from cluster.core.errors import EnvironmentFailed
from cluster.runtime.platform.files import try_add_reader

LINE_BYTES_MAX = 4_096
_POLL_INTERVAL_S = 0.02


def build_read_error(error: OSError) -> EnvironmentFailed:
    return EnvironmentFailed(f"cannot read the terminal: {error.strerror} (try a new terminal)")


class InputWatcher:
    """Calls `on_readable` whenever reading `descriptor` would not block.

    Unlike `loop.add_reader`, it accepts any file.
    """

    def __init__(self, descriptor: int, on_readable: Callable[[], None]) -> None:
        self._source = descriptor
        self._on_readable = on_readable
        self._next_poll: asyncio.Handle | None = None

    def start(self) -> None:
        loop = asyncio.get_running_loop()
        if not try_add_reader(loop, self._source, self._on_readable):
            self._next_poll = loop.call_soon(self._poll)

    def stop(self) -> None:
        if self._next_poll is None:
            asyncio.get_running_loop().remove_reader(self._source)
        else:
            self._next_poll.cancel()

    def _poll(self) -> None:
        ready, _, _ = select.select([self._source], [], [], 0)
        # Scheduled first, so that the callback can cancel it.
        self._next_poll = asyncio.get_running_loop().call_later(0 if ready else _POLL_INTERVAL_S, self._poll)
        if ready:
            self._on_readable()


class InputLines:
    """Calls `on_line` for each line, `on_eof` at every EOF (including Ctrl-D), and `on_error` if a read fails."""

    def __init__(
        self,
        descriptor: int,
        on_line: Callable[[str], None],
        on_eof: Callable[[], None],
        on_error: Callable[[], object],
    ) -> None:
        self._source = descriptor
        self._on_line = on_line
        self._on_eof = on_eof
        self._on_error = on_error
        self._partial_line = b""
        self._error: OSError | None = None
        self._watcher = InputWatcher(descriptor, self._read)

    def start(self) -> None:
        self._watcher.start()

    def stop(self) -> None:
        self._watcher.stop()

    def raise_if_failed(self) -> None:
        """Raise `EnvironmentFailed` if reading a terminal has failed, unless the cause was a hang-up."""
        if self._error is not None and os.isatty(self._source):
            raise build_read_error(self._error)

    def _read(self) -> None:
        try:
            data = os.read(self._source, LINE_BYTES_MAX)
        except BlockingIOError:
            return  # another process shares the terminal, and has read first
        except OSError as error:
            self._error = error
            self.stop()
            self._on_error()
            return
        *lines, self._partial_line = (self._partial_line + (data or b"\n" * bool(self._partial_line))).split(b"\n")
        self._partial_line = self._partial_line[-LINE_BYTES_MAX:]
        for line in lines:
            self._on_line(line.decode("utf-8", "replace").strip())
        if not data:
            if not os.isatty(self._source):  # a terminal stays readable after Ctrl-D
                self.stop()
            self._on_eof()
