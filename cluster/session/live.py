"""A seat at a living lab: the client's side of `Session` over the supervisor's Unix socket.

Law 1: `initial` is everything known when one sat down; `events()` goes on from there without a gap.
Law 2: a front that reads slowly makes the server wait, not this process grow.
Law 3: whoever survives cleans up: when the supervisor is gone without a word, this side removes what it left.
"""

from __future__ import annotations

import asyncio
import getpass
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
from cluster.net.connection import FramedConnection
from cluster.net.framing import HEADER_BYTES
from cluster.net.wire import CONTROL
from cluster.processes import launch, rundir
from cluster.processes.exits import exit_of, last_words
from cluster.session.opening import STARTUP_ANSWER
from cluster.telemetry.control import (
    Ask,
    Caught,
    ControlMessage,
    Goodbye,
    GoOn,
    Heard,
    HearTurns,
    Hello,
    LabSpec,
    NotOpened,
    Opened,
    PauseEvents,
    StopAt,
    Turns,
    Welcome,
)
from cluster.telemetry.events import Event, LabClosed
from cluster.telemetry.view import ClusterView

_OPEN_WITHIN_S = 15.0
_WELCOME_WITHIN_S = 5.0
_END_WITHIN_S = 6.0
# A killed process gives back its descriptors one after the other.
_DEATH_WITHIN_S = 0.5
_BATCHES_MAX = 64
# Whoever gives thousands of commands at once is sent away: those that a script has for one moment leave by and by.
_COMMANDS_A_TURN = 200
_TURN_S = 0.1


class LostSupervisor(FaultlineError):
    """The lab ended without saying so: its supervisor was killed, or failed."""


class LiveSession:
    """`await LiveSession.open(spec)` starts a lab and sits down; `await LiveSession.attach(run_dir)` sits down at one that runs."""

    def __init__(self, run_dir: Path, line: _Connection, process: subprocess.Popen[bytes] | None, keep: bool) -> None:
        self.run_dir = run_dir
        self._line = line
        self._process = process
        self._keep = keep
        self._last_request = 0
        self._interval_began_s = 0.0
        self._commands_in_interval = 0
        self._closing = False
        self.exit_code: int | None = None

    @classmethod
    async def open(cls, spec: LabSpec, name: str = "") -> LiveSession:
        """Start a lab. Raises `UsageError` for one that cannot be, `EnvironmentFailed` when this machine does not let it."""
        body = msgspec.msgpack.encode(spec)
        process = launch.start("cluster.supervisor", len(body).to_bytes(HEADER_BYTES, "big") + body)
        try:
            opened = _decode_startup_answer(
                await launch.answer(process, "the supervisor did not start the lab", _OPEN_WITHIN_S)
            )
            return await cls._take_seat(Path(opened.run_dir), name, observer=False, process=process, keep=spec.keep)
        except BaseException:
            # Without its front it ends by itself; nobody is left to wait for longer than that.
            process.kill()
            await asyncio.to_thread(process.wait)
            launch.close_pipes(process)
            rundir.sweep(rundir.base_dir(spec.run_base))
            raise

    @classmethod
    async def attach(cls, run_dir: Path | str, name: str = "", *, observer: bool = False) -> LiveSession:
        """Another seat at a running lab. Raises `EnvironmentFailed` when it does not answer."""
        return await cls._take_seat(Path(run_dir), name, observer=observer, process=None, keep=True)

    @classmethod
    async def _take_seat(
        cls, run_dir: Path, name: str, *, observer: bool, process: subprocess.Popen[bytes] | None, keep: bool
    ) -> LiveSession:
        line = _Connection(observer)
        path = str(run_dir / rundir.SOCKET_NAME)
        try:
            await asyncio.get_running_loop().create_unix_connection(lambda: line, path)
            line.send(CONTROL, Hello("seat", name or _user(), observer=observer))
            await asyncio.wait_for(line.welcomed.wait(), _WELCOME_WITHIN_S)
        except (OSError, TimeoutError) as error:
            line.abort()
            cure = _kill_command_hint(run_dir) if process is None else ""
            raise EnvironmentFailed(
                f"the lab in {run_dir} is not responding: {str(error) or 'handshake timed out'}{cure}"
            ) from error
        if line.welcome is None:
            raise EnvironmentFailed(f"the lab in {run_dir} has too many attached clients")
        return cls(run_dir, line, process, keep)

    # ---- Session ------------------------------------------------------------------------------------------------

    @property
    def observer(self) -> bool:
        return self._line.observer

    @property
    def initial(self) -> ClusterView:
        """What was known when this seat was taken."""
        assert self._line.welcome is not None, "a session begins with its welcome"
        return self._line.welcome.view

    @property
    def name(self) -> str:
        assert self._line.welcome is not None, "a session begins with its welcome"
        return self._line.welcome.seat

    @property
    def supervisor_pid(self) -> int | None:
        """Of a lab that this process started."""
        return self._process.pid if self._process is not None else None

    async def submit(self, text: str) -> int:
        """One line of the grammar. Raises `UsageError` when it does not parse, or when this seat may only look."""
        if self.observer:
            raise UsageError("observers cannot run commands")
        parse(text)
        await self._limit_command_rate()
        self._last_request += 1
        self._line.send(CONTROL, Ask(self._last_request, text))
        return self._last_request

    async def _limit_command_rate(self) -> None:
        """Before a command is given: its answer may come at any moment after."""
        if time.monotonic() - self._interval_began_s >= _TURN_S:
            self._interval_began_s = time.monotonic()
            self._commands_in_interval = 0
        self._commands_in_interval += 1
        if self._commands_in_interval > _COMMANDS_A_TURN:
            await asyncio.sleep(_TURN_S)

    def hear_turns(self, hear: Callable[[Turns | Caught], None]) -> None:
        """From now on `hear` gets what nodes report of their turns, once `messages on` has told them to, and who was caught."""
        self._line.hear_turns = hear
        self._line.send(CONTROL, HearTurns())

    def stop_at(self, texts: tuple[str, ...]) -> None:
        """The whole lab is to stand when a node comes to one of these (`causes.traps`); `hear_turns` tells who it was."""
        self._line.send(CONTROL, StopAt(texts))

    def go_on(self, lose: tuple[NodeId, ...] = ()) -> None:
        """From where everything stands. `lose`: these nodes without the message that they stand before."""
        self._line.send(CONTROL, GoOn(lose))

    def rest(self) -> None:
        """The seat stays taken, and hears nothing until `come_back`."""
        self._line.send(CONTROL, PauseEvents(True))

    def come_back(self, seen: Callable[[ClusterView], None]) -> None:
        """`seen(view)` is called with all that is known by then; `events` go on from there."""
        self._line.seen = seen
        self._line.send(CONTROL, PauseEvents(False))

    def peek(self, hear: Callable[[tuple[Event, ...]], None]) -> None:
        """`hear` gets each batch as it comes, until `events` are read: these begin with the same ones."""
        self._line.peek = hear

    async def events(self) -> AsyncIterator[tuple[Event, ...]]:
        """Until the lab is over, or this seat is left. Raises `LostSupervisor` after an end that was not announced."""
        self._line.peek = None
        while True:
            batch = await self._line.next()
            if batch is None:
                break
            yield batch
        if self._line.heard_lab_closed or self._closing:
            return
        if await asyncio.to_thread(_is_supervisor_alive_after, self.run_dir, _DEATH_WITHIN_S):
            raise LostSupervisor("disconnected by the supervisor: this client fell too far behind in reading events")
        gone = f"the supervisor terminated{await asyncio.to_thread(self._supervisor_exit_text)}"
        _remove_stale_run_dirs(self.run_dir)
        yield (LabClosed(now_us(), clean=False, why=gone),)
        raise LostSupervisor(f"{gone}: the lab's processes were stopped and its run directory was removed")

    async def close(self, *, end: bool = False) -> None:
        """Leave. The lab ends with its last operator unless it is kept; `end` ends it in any case. Waits until that is done."""
        if self._closing:
            return
        self._closing = True
        lost_before = self._line.lost
        self._line.stop_waiting()
        self._line.send(CONTROL, Goodbye(end))
        hung_up = await self._line.wait_lost(_END_WITHIN_S)
        self._line.abort()
        if self._process is not None:
            # Let go without a word of the end: it goes on, kept or with its other operators.
            goes_on = hung_up and not lost_before and not self._line.heard_lab_closed
            await self._end_process(self._process, stays=goes_on or (self._keep and not end), answers=hung_up)
        if self._line.heard_lab_closed:  # the directory goes after the last word, and before the lock
            await asyncio.to_thread(_is_supervisor_alive_after, self.run_dir, _END_WITHIN_S)
        if not (self._keep and not end):
            _remove_stale_run_dirs(self.run_dir)

    def _supervisor_exit_text(self) -> str:
        """Only its parent is told: " (SIGKILL from outside)", or nothing."""
        if self._process is None:
            return ""
        try:
            status = self._process.wait(_DEATH_WITHIN_S)
        except subprocess.TimeoutExpired:
            return ""
        return f" ({exit_of(status, last_words(self.run_dir / 'log' / 'supervisor.log')).how})"

    async def _end_process(self, process: subprocess.Popen[bytes], *, stays: bool, answers: bool) -> None:
        launch.close_pipes(process)
        if stays and process.poll() is None:
            process.returncode = 0  # it is meant to outlive us: nobody here will wait for it
            return
        try:
            self.exit_code = await asyncio.to_thread(process.wait, _END_WITHIN_S if answers else 0)
        except subprocess.TimeoutExpired:
            process.send_signal(signal.SIGKILL)  # what is below it dies with it
            self.exit_code = await asyncio.to_thread(process.wait)


class _Connection(FramedConnection[ControlMessage]):
    """The socket: batches wait here, at most so many, until `next` takes them."""

    def __init__(self, observer: bool) -> None:
        super().__init__(CONTROL)
        self.observer = observer
        self.welcome: Welcome | None = None
        self.welcomed = asyncio.Event()
        self.heard_lab_closed = False
        self.seen: Callable[[ClusterView], None] | None = None
        self.peek: Callable[[tuple[Event, ...]], None] | None = None
        self.hear_turns: Callable[[Turns | Caught], None] = lambda turns: None
        self._batches: deque[tuple[Event, ...]] = deque()
        self._batch_arrived = asyncio.Event()
        self._lost = asyncio.Event()
        self._paused = False
        self._unbounded = False

    async def next(self) -> tuple[Event, ...] | None:
        """The next batch; None after the last."""
        while not self._batches:
            if self._lost.is_set():
                return None
            self._batch_arrived.clear()
            await self._batch_arrived.wait()
        batch = self._batches.popleft()
        if self._paused and len(self._batches) < _BATCHES_MAX // 2:
            self._resume()
        return batch

    def stop_waiting(self) -> None:
        """The seat is being left: whatever still comes is little, and must not be held up by nobody reading it."""
        self._unbounded = True
        self._resume()

    def _resume(self) -> None:
        if self._paused and self._transport is not None:
            self._paused = False
            self._transport.resume_reading()

    @property
    def lost(self) -> bool:
        return self._lost.is_set()

    async def wait_lost(self, within_s: float) -> bool:
        try:
            await asyncio.wait_for(self._lost.wait(), within_s)
        except TimeoutError:
            return False
        return True

    def received(self, message: ControlMessage) -> None:
        match message:
            case Welcome():
                self.welcome = message
                self.welcomed.set()
                if self.seen is not None:
                    self._batches.clear()  # they are part of it
                    self.seen(message.view)
            case Turns() | Caught():
                self.hear_turns(message)
            case Heard(events=events):
                self.heard_lab_closed |= isinstance(events[-1], LabClosed) if events else False
                self._batches.append(events)
                self._batch_arrived.set()
                if self.peek is not None:
                    self.peek(events)
            case _:
                raise ProtocolError(f"unexpected {type(message).__name__} from the supervisor")
        if len(self._batches) >= _BATCHES_MAX and not self._paused and not self._unbounded:
            self._paused = True
            assert self._transport is not None
            self._transport.pause_reading()

    def ended(self) -> None:
        self._lost.set()
        self._batch_arrived.set()
        self.welcomed.set()


# ---- a supervisor's beginning and end -----------------------------------------------------------------------------


def _decode_startup_answer(body: bytes) -> Opened:
    """The supervisor's one answer. Raises what it refused with."""
    match STARTUP_ANSWER.decode_body(body):
        case Opened() as opened:
            return opened
        case NotOpened(why=why, usage=usage):
            raise UsageError(why) if usage else EnvironmentFailed(why)


def _is_supervisor_alive_after(run_dir: Path, within_s: float) -> bool:
    """Whether the supervisor still holds its directory after so long: its connections end earlier than itself."""
    deadline_s = time.monotonic() + within_s
    while rundir.alive(run_dir):
        if time.monotonic() > deadline_s:
            return True
        time.sleep(0.01)
    return False


def _kill_command_hint(run_dir: Path) -> str:
    """A lab that is too busy to be told, or stands still. What is below its supervisor dies with it."""
    try:
        return f"; if it stays unresponsive, stop it with kill -9 {int((run_dir / rundir.PID_NAME).read_text())}"
    except (OSError, ValueError):
        return ""


def _remove_stale_run_dirs(run_dir: Path) -> None:
    rundir.sweep(run_dir.parent)


def _user() -> str:
    try:
        return getpass.getuser()
    except (KeyError, OSError):
        return "you"
