"""Whole lines from a terminal, a pipe or a file, as they come.

Law 1: nobody who waits for a line holds up the loop, and standard input stays as it was: what shares the terminal needs it so.
"""

from __future__ import annotations

import asyncio
import os
import select
from collections.abc import Callable

from cluster.runtime.platform import try_add_reader

BYTES_MAX = 4_096  # of one line
_POLL_INTERVAL_S = 0.02


class InputWatcher:
    """Calls `readable` whenever a read from `source` would not block. Unlike `loop.add_reader`, it accepts any kind of file."""

    def __init__(self, source: int, readable: Callable[[], None]) -> None:
        self._source = source
        self._readable = readable
        self._next_poll: asyncio.Handle | None = None

    def start(self) -> None:
        loop = asyncio.get_running_loop()
        if not try_add_reader(loop, self._source, self._readable):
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
            self._readable()


class InputLines:
    """`line(text)` for each; `ended()` at the end of a pipe or a file, or whenever ctrl+d is pressed; `gone()`: the terminal is."""

    def __init__(
        self, source: int, line: Callable[[str], None], ended: Callable[[], None], gone: Callable[[], None]
    ) -> None:
        self._source = source
        self._line = line
        self._ended = ended
        self._gone = gone
        self._unread = b""
        self._watcher = InputWatcher(source, self._read)

    def start(self) -> None:
        self._watcher.start()

    def stop(self) -> None:
        self._watcher.stop()

    def _read(self) -> None:
        try:
            data = os.read(self._source, BYTES_MAX)
        except OSError:
            self.stop()
            self._gone()
            return
        *lines, self._unread = (self._unread + (data or b"\n" * bool(self._unread))).split(b"\n")
        self._unread = self._unread[-BYTES_MAX:]
        for line in lines:
            self._line(line.decode("utf-8", "replace").strip())
        if not data:
            if not os.isatty(self._source):  # a terminal goes on after ctrl+d
                self.stop()
            self._ended()
