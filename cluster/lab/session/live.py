"""A client that is attached to a running lab: it submits commands and receives the lab's events.

The client connects to the supervisor over a Unix socket. For example, `submit("crash n1")` returns a request number,
and `events()` later yields the command's result and the crash.

Invariants:
- `initial` is the lab's state at the time of attaching, and `events()` continues from it without a gap.
- A slow reader applies backpressure to the supervisor, so this process's memory stays bounded.
- If the supervisor dies unexpectedly, this client removes the lab's run directory.
"""

import asyncio
import getpass
import os
import signal
import subprocess
import time
from collections import deque
from collections.abc import AsyncIterator, Callable
from pathlib import Path

import msgspec

from cluster.clock.monotonic import now_us
from cluster.commands.grammar import parse
from cluster.core.errors import EnvironmentFailed, FaultlineError, ProtocolError, UsageError
from cluster.core.types import NodeId
from cluster.lab.session.startup import STARTUP_RESPONSE
from cluster.net.connection import FramedConnection
from cluster.net.framing import HEADER_BYTES
from cluster.net.wire import CONTROL
from cluster.processes import launch, rundir
from cluster.processes.exits import describe_exit, read_log_tail
from cluster.telemetry.control import (
    BreakpointReached,
    ControlMessage,
    EventBatch,
    Goodbye,
    Hello,
    PauseEvents,
    ResumeNodes,
    SetBreakpoints,
    SetRelease,
    SubmitCommand,
    SubscribeTrace,
    TraceBatch,
    Welcome,
)
from cluster.telemetry.events import Event, LabClosed
from cluster.telemetry.specs import LabSpec, StartupFailed, StartupSucceeded
from cluster.telemetry.view import ClusterView

_STARTUP_TIMEOUT_S = 15.0
_WELCOME_TIMEOUT_S = 5.0
_SHUTDOWN_TIMEOUT_S = 6.0
# A killed process closes its descriptors one by one, so its lock can briefly outlive its socket.
_EXIT_TIMEOUT_S = 0.5
_QUEUED_BATCHES_MAX = 64
# The supervisor disconnects a client that sends thousands of commands at once, so a script's bursts are rate-limited.
_COMMANDS_PER_INTERVAL = 200
_RATE_INTERVAL_S = 0.1


class LostSupervisor(FaultlineError):
    """The connection ended unannounced: the supervisor was killed, failed, or disconnected this client."""


class LiveSession:
    """A client of a live lab. `open` starts a lab and attaches to it; `attach` connects to one that is running."""

    def __init__(
        self, run_dir: Path, connection: _Connection, process: subprocess.Popen[bytes] | None, keep: bool
    ) -> None:
        self.run_dir = run_dir
        self._connection = connection
        self._process = process
        self._keep = keep
        self._last_request = 0
        self._interval_began_s = 0.0
        self._commands_in_interval = 0
        self._closing = False
        self._buffered_trace: list[TraceBatch | BreakpointReached] = []
        self.exit_code: int | None = None

    @classmethod
    async def open(cls, spec: LabSpec, name: str = "") -> LiveSession:
        """Start a lab. Raise `UsageError` if the spec is invalid, `EnvironmentFailed` if the machine cannot run it."""
        body = msgspec.msgpack.encode(spec)
        process = launch.start("cluster.supervisor_main", len(body).to_bytes(HEADER_BYTES, "big") + body)
        try:
            opened = _decode_startup_response(
                await launch.read_response(process, "the supervisor did not start the lab", _STARTUP_TIMEOUT_S)
            )
            return await cls._connect(Path(opened.run_dir), name, observer=False, process=process, keep=spec.keep)
        except BaseException:
            # The supervisor would exit by itself without its client, but the caller cannot wait for that.
            process.kill()
            process.wait()  # not awaited, because a second cancellation would skip the cleanup below
            launch.close_pipes(process)
            rundir.remove_stale(rundir.base_dir(spec.run_base))
            raise

    @classmethod
    async def attach(cls, run_dir: Path | str, name: str = "", *, observer: bool = False) -> LiveSession:
        """Attach to a running lab. Raise `EnvironmentFailed` if it does not respond."""
        return await cls._connect(Path(run_dir), name, observer=observer, process=None, keep=True)

    @classmethod
    async def _connect(
        cls, run_dir: Path, name: str, *, observer: bool, process: subprocess.Popen[bytes] | None, keep: bool
    ) -> LiveSession:
        connection = _Connection(observer)
        path = str(run_dir / rundir.SOCKET_NAME)
        try:
            await asyncio.get_running_loop().create_unix_connection(lambda: connection, path)
            connection.send(CONTROL, Hello("seat", name or _default_client_name(), observer=observer))
            await asyncio.wait_for(connection.welcomed.wait(), _WELCOME_TIMEOUT_S)
        except (OSError, TimeoutError) as error:
            connection.abort()
            hint = _kill_command_hint(run_dir) if process is None else ""
            raise EnvironmentFailed(
                f"the lab in {run_dir} is not responding: {str(error) or 'handshake timed out'}{hint}"
            ) from error
        if connection.welcome is None:
            raise EnvironmentFailed(f"the lab in {run_dir} has too many attached clients")
        return cls(run_dir, connection, process, keep)

    # ---- Session ------------------------------------------------------------------------------------------------

    @property
    def observer(self) -> bool:
        return self._connection.observer

    @property
    def initial(self) -> ClusterView:
        """The state of the lab when this client attached."""
        assert self._connection.welcome is not None, "a session begins with its welcome"
        return self._connection.welcome.view

    @property
    def name(self) -> str:
        assert self._connection.welcome is not None, "a session begins with its welcome"
        return self._connection.welcome.client_name

    @property
    def secrets(self) -> tuple[str, ...]:
        """The values that the lab masks. An observer gets none."""
        assert self._connection.welcome is not None, "a session begins with its welcome"
        return tuple(map(os.fsdecode, self._connection.welcome.secrets))

    @property
    def supervisor_pid(self) -> int | None:
        """The supervisor's pid if this process started the lab, otherwise None."""
        return self._process.pid if self._process is not None else None

    async def submit(self, text: str) -> int:
        """Send a command and return its request number. Raise `UsageError` if it is invalid or this is an observer."""
        if self.observer:
            raise UsageError("observers cannot run commands")
        parse(text, self.initial.dialect)
        # Wait before sending. Otherwise the result could arrive before the caller had its request number.
        await self._limit_command_rate()
        self._last_request += 1
        self._connection.send(CONTROL, SubmitCommand(self._last_request, text))
        return self._last_request

    async def _limit_command_rate(self) -> None:
        """Wait if too many commands were sent recently."""
        if time.monotonic() - self._interval_began_s >= _RATE_INTERVAL_S:
            self._interval_began_s = time.monotonic()
            self._commands_in_interval = 0
        self._commands_in_interval += 1
        if self._commands_in_interval > _COMMANDS_PER_INTERVAL:
            await asyncio.sleep(_RATE_INTERVAL_S)

    def subscribe_to_trace(self, on_trace: Callable[[TraceBatch | BreakpointReached], None]) -> None:
        """Pass the debugger's data to `on_trace`: breakpoint hits, and batches of the trace.

        The command `messages on` enables the trace.
        """
        self._connection.on_trace = on_trace
        self._connection.send(CONTROL, SubscribeTrace())
        buffered, self._buffered_trace = self._buffered_trace, []
        for report in buffered:
            on_trace(report)

    def buffer_trace(self) -> None:
        """Buffer the trace batches until `subscribe_to_trace` is called. Call it soon: the buffer has no limit."""
        self.subscribe_to_trace(lambda report: self._buffered_trace.append(report))

    def set_breakpoints(self, patterns: tuple[str, ...]) -> None:
        """Replace the breakpoint patterns. The lab freezes when a node matches one, and subscribers get the hit."""
        self._connection.send(CONTROL, SetBreakpoints(patterns))

    def resume_lab(self, nodes_dropping_message: tuple[NodeId, ...] = ()) -> None:
        """Resume a frozen lab. The given nodes drop the message at which a breakpoint stopped them."""
        self._connection.send(CONTROL, ResumeNodes(nodes_dropping_message))

    def set_release(self, release: SetRelease) -> None:
        """The lab applies this before any command that is submitted later."""
        self._connection.send(CONTROL, release)

    def pause_events(self) -> None:
        """Pause the event stream, but stay attached."""
        self._connection.send(CONTROL, PauseEvents(True))

    def resume_events(self, on_view: Callable[[ClusterView], None]) -> None:
        """Resume the event stream. `on_view(view)` receives the current state, from which `events` continues."""
        self._connection.on_view = on_view
        self._connection.send(CONTROL, PauseEvents(False))

    def preview_events(self, on_batch: Callable[[tuple[Event, ...]], None]) -> None:
        """Pass each event batch to `on_batch` as it arrives, until the caller starts to iterate over `events()`.

        The batches stay queued, so `events()` yields them too.
        """
        self._connection.peek = on_batch

    async def events(self) -> AsyncIterator[tuple[Event, ...]]:
        """Yield event batches until the lab stops or this session closes. Raise `LostSupervisor` on a disconnect."""
        self._connection.peek = None
        while True:
            batch = await self._connection.next_batch()
            if batch is None:
                break
            yield batch
        if self._connection.received_lab_closed or self._closing:
            return
        if await asyncio.to_thread(_is_supervisor_alive_after, self.run_dir, _EXIT_TIMEOUT_S):
            raise LostSupervisor("disconnected by the supervisor: this client fell too far behind in reading events")
        reason = f"the supervisor terminated{await asyncio.to_thread(self._describe_supervisor_exit)}"
        _remove_stale_run_dirs(self.run_dir)
        yield (LabClosed(now_us(), clean=False, reason=reason),)
        raise LostSupervisor(f"{reason}: the lab's processes were stopped and its run directory was removed")

    async def close(self, *, end: bool = False) -> None:
        """Detach from the lab. If that stops the lab, wait until it has shut down.

        A lab stops when its last operator detaches, unless it was started with `--keep`. With `end`, it always stops.
        """
        if self._closing:
            return
        self._closing = True
        lost_before = self._connection.is_lost
        self._connection.disable_backpressure()
        self._connection.send(CONTROL, Goodbye(end))
        has_disconnected = await self._connection.wait_until_lost(_SHUTDOWN_TIMEOUT_S)
        self._connection.abort()
        if self._process is not None:
            # A disconnect without `LabClosed` means that the lab keeps running: it is kept, or has other operators.
            keeps_running = has_disconnected and not lost_before and not self._connection.received_lab_closed
            await self._wait_for_supervisor_exit(
                self._process, leave_running=keeps_running or (self._keep and not end), is_responsive=has_disconnected
            )
        if (
            self._connection.received_lab_closed
        ):  # the supervisor then removes its directory, and releases its lock last
            await asyncio.to_thread(_is_supervisor_alive_after, self.run_dir, _SHUTDOWN_TIMEOUT_S)
        if not (self._keep and not end):
            _remove_stale_run_dirs(self.run_dir)

    def _describe_supervisor_exit(self) -> str:
        """Describe how the supervisor exited, as in " (SIGKILL from outside)".

        Return "" if this process did not start the supervisor, or if the supervisor is still running.
        """
        if self._process is None:
            return ""
        try:
            status = self._process.wait(_EXIT_TIMEOUT_S)
        except subprocess.TimeoutExpired:
            return ""
        return f" ({describe_exit(status, read_log_tail(self.run_dir / 'log' / 'supervisor.log')).description})"

    async def _wait_for_supervisor_exit(
        self, process: subprocess.Popen[bytes], *, leave_running: bool, is_responsive: bool
    ) -> None:
        """Wait for the supervisor to exit, and kill it on timeout.

        With `leave_running`, neither wait nor kill. If `is_responsive` is false, kill the supervisor without waiting.
        """
        launch.close_pipes(process)
        if leave_running and process.poll() is None:
            process.returncode = 0  # the supervisor is meant to outlive this process, so do not wait for it
            return
        try:
            self.exit_code = await asyncio.to_thread(process.wait, _SHUTDOWN_TIMEOUT_S if is_responsive else 0)
        except subprocess.TimeoutExpired:
            process.send_signal(signal.SIGKILL)  # its child processes exit with it
            self.exit_code = await asyncio.to_thread(process.wait)


class _Connection(FramedConnection[ControlMessage]):
    """The connection to the supervisor.

    It queues event batches for `next_batch`, and stops reading while `_QUEUED_BATCHES_MAX` batches are queued.
    """

    def __init__(self, observer: bool) -> None:
        super().__init__(CONTROL)
        self.observer = observer
        self.welcome: Welcome | None = None
        self.welcomed = asyncio.Event()
        self.received_lab_closed = False
        self.on_view: Callable[[ClusterView], None] | None = None
        self.peek: Callable[[tuple[Event, ...]], None] | None = None
        self.on_trace: Callable[[TraceBatch | BreakpointReached], None] = lambda turns: None
        self._batches: deque[tuple[Event, ...]] = deque()
        self._batch_arrived = asyncio.Event()
        self._lost = asyncio.Event()
        self._paused = False
        self._unbounded = False

    async def next_batch(self) -> tuple[Event, ...] | None:
        """Wait for the next batch. Return None once the connection has closed and the queue is empty."""
        while not self._batches:
            if self._lost.is_set():
                return None
            self._batch_arrived.clear()
            await self._batch_arrived.wait()
        batch = self._batches.popleft()
        if self._paused and len(self._batches) < _QUEUED_BATCHES_MAX // 2:
            self._resume_reading()
        return batch

    def disable_backpressure(self) -> None:
        """Disable backpressure while closing, so that the last few messages arrive even if no batch is consumed."""
        self._unbounded = True
        self._resume_reading()

    def _resume_reading(self) -> None:
        if self._paused and self._transport is not None:
            self._paused = False
            self._transport.resume_reading()

    @property
    def is_lost(self) -> bool:
        return self._lost.is_set()

    async def wait_until_lost(self, timeout_s: float) -> bool:
        """Wait up to `timeout_s` for the connection to close, and return whether it did."""
        try:
            await asyncio.wait_for(self._lost.wait(), timeout_s)
        except TimeoutError:
            return False
        return True

    def received(self, message: ControlMessage) -> None:
        match message:
            case Welcome():
                self.welcome = message
                self.welcomed.set()
                if self.on_view is not None:
                    self._batches.clear()  # the new view already includes them
                    self.on_view(message.view)
            case TraceBatch() | BreakpointReached():
                self.on_trace(message)
            case EventBatch(events=events):
                self.received_lab_closed |= isinstance(events[-1], LabClosed) if events else False
                self._batches.append(events)
                self._batch_arrived.set()
                if self.peek is not None:
                    self.peek(events)
            case _:
                raise ProtocolError(f"unexpected {type(message).__name__} from the supervisor")
        if len(self._batches) >= _QUEUED_BATCHES_MAX and not self._paused and not self._unbounded:
            self._paused = True
            assert self._transport is not None
            self._transport.pause_reading()

    def ended(self) -> None:
        self._lost.set()
        self._batch_arrived.set()
        self.welcomed.set()


# ---- supervisor startup and exit ----------------------------------------------------------------------------------


def _decode_startup_response(body: bytes) -> StartupSucceeded:
    """Decode the supervisor's startup response. Raise `UsageError` or `EnvironmentFailed` if it reports a failure."""
    match STARTUP_RESPONSE.decode_body(body):
        case StartupSucceeded() as opened:
            return opened
        case StartupFailed(reason=reason, is_usage_error=usage):
            raise UsageError(reason) if usage else EnvironmentFailed(reason)


def _is_supervisor_alive_after(run_dir: Path, timeout_s: float) -> bool:
    """Wait up to `timeout_s` for the supervisor to unlock its run directory. Return True if the lock is still held."""
    deadline_s = time.monotonic() + timeout_s
    while rundir.is_alive(run_dir):
        if time.monotonic() > deadline_s:
            return True
        time.sleep(0.01)
    return False


def _kill_command_hint(run_dir: Path) -> str:
    """Return a hint on how to kill an unresponsive supervisor and its lab, or "" if its pid is unknown."""
    try:
        return f"; if it stays unresponsive, stop it with kill -9 {int((run_dir / rundir.PID_NAME).read_text())}"
    except OSError, ValueError:
        return ""


def _remove_stale_run_dirs(run_dir: Path) -> None:
    rundir.remove_stale(run_dir.parent)


def _default_client_name() -> str:
    try:
        return getpass.getuser()
    except KeyError, OSError:
        return "you"
