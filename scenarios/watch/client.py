"""The client side of an incident run: starts a runner process, attaches to it and receives its updates.

Invariants:
- The runner is a separate process, so a slow repaint in the UI never affects the timing of faults.
- A slow UI applies backpressure: the backlog stays in the runner's record files, not in this process.
- Closing the session ends the run and waits until the runner has exited.
"""

import asyncio
import subprocess
from collections import deque
from collections.abc import AsyncIterator
from pathlib import Path

from msgspec.structs import replace

from cluster.core.errors import EnvironmentFailed, FaultlineError, UsageError
from cluster.net.connection import FramedConnection
from cluster.processes import launch
from scenarios.catalog import pack_directory
from scenarios.watch.messages import RUN_COMMANDS, RUN_UPDATES, CommandRequest, RunFinished, RunUpdate
from scenarios.watch.request import REPLIES, REQUESTS, Accepted, Refused, RunRequest

_START_TIMEOUT_S = 30.0
_EXIT_TIMEOUT_S = 8.0
_QUEUED_UPDATES_MAX = 256


class LostRun(FaultlineError):
    """The run ended without a verdict."""


class RunSession:
    """A running incident, as seen by the process that started it. Create one with `RunSession.open`."""

    def __init__(self, process: subprocess.Popen[bytes], connection: _Connection, run_dir: Path) -> None:
        self.run_dir = run_dir
        self._process = process
        self._connection = connection
        self._last_request = 0
        self._closing = False
        self._closed = asyncio.Event()

    @classmethod
    async def open(cls, request: RunRequest) -> RunSession:
        """Start a run and attach to it.

        Raise `UsageError` for an invalid request, and `EnvironmentFailed` if this machine cannot run it.
        """
        if (pack := pack_directory(request.slug)) is not None:
            request = replace(request, pack=str(pack))
        process = launch.start("scenarios", REQUESTS.encode(request))
        try:
            accepted = _accepted_or_raise(
                await launch.read_response(process, "the run did not start", _START_TIMEOUT_S)
            )
            connection = _Connection()
            await asyncio.get_running_loop().create_unix_connection(lambda: connection, accepted.socket)
        except BaseException:
            # Killing the runner closes its channel to the zygote, which then kills the run's processes.
            process.kill()
            process.wait()  # not in a thread: a second cancellation would skip the cleanup
            launch.close_pipes(process)
            raise
        return cls(process, connection, Path(accepted.run_dir))

    @property
    def pid(self) -> int:
        return self._process.pid

    def submit(self, text: str) -> int:
        """Send a command line and return the request number that its `CommandResponse` will carry."""
        self._last_request += 1
        self._connection.send(RUN_COMMANDS, CommandRequest(self._last_request, text))
        return self._last_request

    async def updates(self) -> AsyncIterator[tuple[RunUpdate, ...]]:
        """Yield batches of updates in order until the run ends. Raise `LostRun` if it ends without a verdict."""
        finished = False
        while batch := await self._connection.next():
            finished = finished or any(isinstance(update, RunFinished) for update in batch)
            yield batch
        if not finished and not self._closing:
            await self._wait_for_exit()
            raise LostRun(f"the run ended without a verdict: {launch.read_last_error(self._process.stderr)}")

    async def close(self) -> None:
        """Detach, end the run if it is still going, and wait for the runner to exit. Safe to call concurrently."""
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
            await asyncio.to_thread(self._process.wait, _EXIT_TIMEOUT_S)
        except subprocess.TimeoutExpired:
            self._process.kill()  # its descendants die with it
            await asyncio.to_thread(self._process.wait)


class _Connection(FramedConnection[RunUpdate]):
    def __init__(self) -> None:
        super().__init__(RUN_UPDATES)
        self._waiting: deque[RunUpdate] = deque()
        self._arrived = asyncio.Event()
        self._lost = False

    async def next(self) -> tuple[RunUpdate, ...]:
        """Wait for updates and return all that have arrived. Return an empty tuple once the connection has ended."""
        while not self._waiting and not self._lost:
            self._arrived.clear()
            await self._arrived.wait()
        batch = tuple(self._waiting)
        self._waiting.clear()
        self.resume_reading()
        return batch

    def received(self, message: RunUpdate) -> None:
        self._waiting.append(message)
        if len(self._waiting) == _QUEUED_UPDATES_MAX:
            self.pause_reading()
        self._arrived.set()

    def ended(self) -> None:
        self._lost = True
        self._arrived.set()


def _accepted_or_raise(body: bytes) -> Accepted:
    """Decode the runner's startup response, and raise the matching error if it rejected the request."""
    match REPLIES.decode_body(body):
        case Accepted() as accepted:
            return accepted
        case Refused(reason=reason, is_usage_error=usage):
            raise UsageError(reason) if usage else EnvironmentFailed(reason)
