"""Saves the output of user-supplied servers and their adapters in log files.

An *adapter* is a user-supplied program that translates workload requests for one server.
"""

from __future__ import annotations

import asyncio
import os
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

from cluster.clock.monotonic import now_us
from cluster.external.maelstrom.outbox import Outbox
from cluster.external.router.pipes import READ_BYTES_MAX, count_unread_bytes, read_available
from cluster.external.router.stderr_log import StderrLog
from cluster.telemetry.traffic import StderrLogged


class OutputReader:
    """Saves each process's output in `directory`, in the file `{names[process]}.log`."""

    def __init__(self, directory: Path, outbox: Outbox, names: Mapping[str, str]) -> None:
        self._log = StderrLog(directory, outbox, names)
        self._open: dict[int, str] = {}  # pipe -> process
        self._all_closed = asyncio.Event()
        self._all_closed.set()

    def watch(self, process: str, pipe: int) -> None:
        """Read from `pipe` until its end, and then close it."""
        self._open[pipe] = process
        self._all_closed.clear()
        asyncio.get_running_loop().add_reader(pipe, self._read, pipe)

    def drain(self, process: str) -> None:
        """Read what an exited process has left in its pipe."""
        for pipe in [pipe for pipe, name in self._open.items() if name == process]:
            for _ in range(-(-count_unread_bytes(pipe) // READ_BYTES_MAX) + 1):
                self._read(pipe)

    def take(self) -> list[StderrLogged]:
        """Return the lines that were read since the last call."""
        return self._log.take(now_us())

    async def wait_until_closed(self, timeout_s: float) -> None:
        with suppress(TimeoutError):
            await asyncio.wait_for(self._all_closed.wait(), timeout_s)

    def _read(self, pipe: int) -> None:
        data = read_available(pipe) if pipe in self._open else None
        if data is not None:
            self._log.append(self._open[pipe], data, now_us())
        if data == b"":
            asyncio.get_running_loop().remove_reader(pipe)
            os.close(pipe)
            del self._open[pipe]
            if not self._open:
                self._all_closed.set()
