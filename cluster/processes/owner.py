"""The process owner: starts, signals and shuts down the children of one zygote, and explains their exits.

This module serves both labs and incident reproductions. Policy, such as when to restart a process, is up to the caller.

Invariants:
- Processes are addressed by name. Pids are used only for display, and to kill the children if the zygote is gone.
- Reports of state changes (`zygote.Report`) arrive in the order in which the kernel delivered them.
"""

import asyncio
import os
import signal
import socket
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

from cluster.net.connection import CallbackConnection
from cluster.processes.exits import Exit, OutOfMemoryKills, describe_exit, log_size, read_log_tail
from cluster.processes.zygote import REPORT_CODEC, REQUEST_CODEC, Exited, Kill, Refused, Report, Spawn, Started
from cluster.runtime.process_tree import signal_trees

ZYGOTE_GONE: Final = "the zygote process exited"
_KILL_TIMEOUT_S = 2.0
_ZYGOTE_WAIT_SLICES = 10


class ShutdownResult(NamedTuple):
    """The children that were not reaped even after SIGKILL, and how the zygote exited."""

    survivors: frozenset[str]
    zygote: Exit


class ProcessOwner:
    """Owns the zygote that `fork_zygote` returned, and all of its children. Call `connect` first."""

    def __init__(self, zygote_pid: int, channel: socket.socket, zygote_log: Path) -> None:
        self._zygote_pid = zygote_pid
        self._channel = channel
        self._zygote_log = zygote_log
        self._connection: CallbackConnection[Report] | None = None
        self._pids: dict[str, int] = {}
        self._requested_names: set[str] = set()
        self._external_names: set[str] = set()
        self.log_offsets: dict[Path, int] = {}  # where the output of each log's newest process begins
        self._oom_kills = OutOfMemoryKills()
        self._all_reaped = asyncio.Event()
        self._all_reaped.set()
        self._closing = False
        self._disconnected = asyncio.Event()

    async def connect(self, on_report: Callable[[Report], None], on_zygote_lost: Callable[[], None]) -> None:
        """Start delivering reports. `on_zygote_lost` is called once if the zygote exits before `shut_down`."""
        connection = CallbackConnection(
            REPORT_CODEC,
            lambda _, report: self._handle_report(report, on_report),
            lambda _: self._handle_disconnect(on_zygote_lost),
        )
        self._connection = connection
        await asyncio.get_running_loop().create_unix_connection(lambda: connection, sock=self._channel)

    def spawn(self, name: str, entry: str, payload: bytes, log: Path, *, is_external: bool = False) -> None:
        """Request a process that calls `entry` ("module:function") with `payload` and appends its output to `log`.

        The result arrives as a `Started` or `Refused` report. Set `is_external` if the process will execute another
        program (see `zygote.Spawn`).
        """
        assert name not in self._requested_names, f"{name} was already requested"
        self._requested_names.add(name)
        self.log_offsets[log] = log_size(log)
        self._all_reaped.clear()
        if is_external:
            self._external_names.add(name)
        self._send(Spawn(name, entry, payload, str(log), is_external))

    def signal(self, name: str, signum: signal.Signals, *, includes_descendants: bool = True) -> None:
        """Send a signal to a child. Do nothing if the child has exited."""
        self._send(Kill(name, int(signum), includes_descendants))

    @property
    def names(self) -> frozenset[str]:
        """The processes that were requested and have not been reaped."""
        return frozenset(self._requested_names)

    def describe_exit(self, status: int, log: Path, line_prefix: str = "") -> Exit:
        """Explain a process's exit from its exit `status` and the last lines of its `log`.

        Only the lines of the newest process that wrote to `log` are used. `line_prefix` is removed from each line.
        """
        lines = tuple(line.removeprefix(line_prefix) for line in read_log_tail(log, self.log_offsets[log]))
        return describe_exit(status, lines, out_of_memory=self._oom_kills.has_new_kills())

    async def shut_down(
        self, *, grace_s: float, zygote_grace_s: float, kill_remaining: Callable[[], None] | None = None
    ) -> ShutdownResult:
        """Wait for the children to exit, kill those that do not, and then stop the zygote.

        The caller asks the children to exit first, by a signal or a message.

        Args:
            grace_s: Time for the children to exit by themselves.
            zygote_grace_s: Time for the zygote to exit by itself.
            kill_remaining: A function that kills the children that are left after `grace_s`. By default, this class
                sends them SIGKILL.
        """
        if not await self._wait_for_children(grace_s):
            (kill_remaining or self._kill_children)()
            await self._wait_for_children(_KILL_TIMEOUT_S)
        survivors = self.names
        status = await self._stop_zygote(zygote_grace_s)
        return ShutdownResult(survivors, describe_exit(status, read_log_tail(self._zygote_log)))

    async def _wait_for_children(self, timeout_s: float) -> bool:
        """Return whether all children were reaped in time, or died with the zygote."""
        try:
            await asyncio.wait_for(self._all_reaped.wait(), timeout_s)
        except TimeoutError:
            return False
        return True

    def _kill_children(self) -> None:
        for name in self.names:
            self.signal(name, signal.SIGKILL)

    async def _stop_zygote(self, timeout_s: float) -> int:
        """Close the channel, which makes the zygote kill its children and exit. Return its exit status."""
        assert self._connection is not None, "connect was not called"
        self._closing = True
        self._connection.close()
        await self._disconnected.wait()
        reaping = asyncio.get_running_loop().run_in_executor(None, _reap, self._zygote_pid)
        # A stall of the host stops the zygote too. However long it lasts, it uses up only one slice of the timeout.
        for _ in range(_ZYGOTE_WAIT_SLICES):
            await asyncio.wait({reaping}, timeout=timeout_s / _ZYGOTE_WAIT_SLICES)
        if not reaping.done():  # a stopped zygote would keep its children alive and block `waitpid` forever
            os.kill(self._zygote_pid, signal.SIGKILL)
            self._kill_orphans()
        return await reaping

    def _kill_orphans(self) -> None:
        """Kill the children of a dead zygote by pid.

        This is needed because only Linux kills the children automatically when the zygote dies. Even Linux does not
        kill the processes that those children have started.
        """
        for name in self._pids.keys() - self._external_names:
            with suppress(ProcessLookupError):
                os.kill(self._pids[name], signal.SIGKILL)
        signal_trees([pid for name, pid in self._pids.items() if name in self._external_names], signal.SIGKILL)

    def _send(self, request: Spawn | Kill) -> None:
        assert self._connection is not None, "connect was not called"
        self._connection.send(REQUEST_CODEC, request)

    def _handle_report(self, report: Report, on_report: Callable[[Report], None]) -> None:
        match report:
            case Started(name=name, pid=pid):
                self._pids[name] = pid
            case Exited(name=name) | Refused(name=name):
                self._pids.pop(name, None)
                self._requested_names.discard(name)
                self._external_names.discard(name)
        on_report(report)
        if not self._requested_names:
            self._all_reaped.set()

    def _handle_disconnect(self, on_zygote_lost: Callable[[], None]) -> None:
        self._disconnected.set()
        self._requested_names.clear()
        self._all_reaped.set()
        if not self._closing:
            self._kill_orphans()
            on_zygote_lost()


def _reap(pid: int) -> int:
    """Wait for a child, and return its exit code or its negated signal number."""
    try:
        return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
    except ChildProcessError:
        return -signal.SIGKILL
