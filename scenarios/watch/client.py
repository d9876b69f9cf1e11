"""A seat at a run: the client's side, and how a front has a run started for it.

Law 1: the runner is another process, and the front is only a seat at it: a slow repaint never delays a SIGCONT.
Law 2: a front that reads slowly makes the runner wait with its files, not this process grow.
Law 3: leaving the seat from which a run was started ends it, and waits until nothing of it is left.
"""

from __future__ import annotations

import asyncio
import subprocess
from collections import deque
from collections.abc import AsyncIterator
from pathlib import Path

from cluster.core.errors import EnvironmentFailed, FaultlineError, UsageError
from cluster.net.connection import FramedConnection
from cluster.processes import launch
from scenarios.watch.messages import ASKS, NEWS, Ask, Judged, News
from scenarios.watch.request import REPLIES, REQUESTS, Accepted, Refused, RunRequest

_ACCEPTED_WITHIN_S = 30.0
_END_WITHIN_S = 8.0
_WAITING_MAX = 256


class LostRun(FaultlineError):
    """The run ended without a verdict."""


class RunSession:
    """`await RunSession.open(request)` has a run started and sits down at it."""

    def __init__(self, process: subprocess.Popen[bytes], connection: _Connection, run_dir: Path) -> None:
        self.run_dir = run_dir
        self._process = process
        self._connection = connection
        self._last_request = 0
        self._closing = False
        self._closed = asyncio.Event()

    @classmethod
    async def open(cls, request: RunRequest) -> RunSession:
        """Raises `UsageError` for a run that cannot be, `EnvironmentFailed` when this machine does not let it."""
        process = launch.start("scenarios", REQUESTS.encode(request))
        try:
            accepted = _accepted_or_raise(await launch.answer(process, "the run did not start", _ACCEPTED_WITHIN_S))
            connection = _Connection()
            await asyncio.get_running_loop().create_unix_connection(lambda: connection, accepted.socket)
        except BaseException:
            # Its end of the line is closed by this: what is below it ends with it.
            process.kill()
            await asyncio.to_thread(process.wait)
            launch.close_pipes(process)
            raise
        return cls(process, connection, Path(accepted.run_dir))

    @property
    def pid(self) -> int:
        """Of the runner."""
        return self._process.pid

    def ask(self, text: str) -> int:
        """One line of the operators' grammar; returns the request number that its `Answered` will carry."""
        self._last_request += 1
        self._connection.send(ASKS, Ask(self._last_request, text))
        return self._last_request

    async def news(self) -> AsyncIterator[tuple[News, ...]]:
        """In the order in which it was told, until the run is judged. Raises `LostRun` when it ends before that."""
        judged = False
        while batch := await self._connection.next():
            judged = judged or any(isinstance(one, Judged) for one in batch)
            yield batch
        if not judged and not self._closing:
            await self._wait_for_exit()
            raise LostRun(f"the run ended without a verdict: {launch.last_words(self._process.stderr)}")

    async def close(self) -> None:
        """Leave; a run that goes on ends. Waits until it has, whoever asked first."""
        if self._closing:
            await self._closed.wait()
            return
        self._closing = True
        self._connection.abort()
        assert self._process.stdin is not None
        self._process.stdin.close()
        try:
            await self._wait_for_exit()
        finally:
            launch.close_pipes(self._process)
            self._closed.set()

    async def _wait_for_exit(self) -> None:
        try:
            await asyncio.to_thread(self._process.wait, _END_WITHIN_S)
        except subprocess.TimeoutExpired:
            self._process.kill()  # what is below it dies with it
            await asyncio.to_thread(self._process.wait)


class _Connection(FramedConnection[News]):
    def __init__(self) -> None:
        super().__init__(NEWS)
        self._waiting: deque[News] = deque()
        self._news_came = asyncio.Event()
        self._lost = False

    async def next(self) -> tuple[News, ...]:
        """All that waits; empty after the last."""
        while not self._waiting and not self._lost:
            self._news_came.clear()
            await self._news_came.wait()
        batch = tuple(self._waiting)
        self._waiting.clear()
        if self._transport is not None and not self._lost:
            self._transport.resume_reading()
        return batch

    def received(self, message: News) -> None:
        self._waiting.append(message)
        if len(self._waiting) == _WAITING_MAX:
            assert self._transport is not None
            self._transport.pause_reading()
        self._news_came.set()

    def ended(self) -> None:
        self._lost = True
        self._news_came.set()


def _accepted_or_raise(body: bytes) -> Accepted:
    """The runner's one answer. Raises what it refused with."""
    match REPLIES.decode_body(body):
        case Accepted() as accepted:
            return accepted
        case Refused(why=why, usage=usage):
            raise UsageError(why) if usage else EnvironmentFailed(why)
