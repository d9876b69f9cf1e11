"""The processes of one run: started by a zygote, talked to over one Unix socket, ended whatever happens.

Law 1: what became of a process is what its parent's `waitpid` said, and is in `supervisor.jsonl` before anybody acts on it.
Law 2: `close` leaves nothing: asked first, killed then, stopped ones as well. After a kill of this process the zygote's end of the
socket does the same.
Law 3: who has said that it is about to stop itself is sent no stop: one that came first would leave its own to strike when it goes on.
"""

from __future__ import annotations

import asyncio
import shutil
import signal
import socket
from collections.abc import Callable, Container, Iterable
from pathlib import Path

import msgspec

from cluster.clock.lab_clock import LabClock
from cluster.net.connection import FramedConnection
from cluster.processes.children import ZYGOTE_GONE, Children
from cluster.processes.exits import OutOfMemoryKills, exit_of, last_words, size_of
from cluster.processes.zygote import Continued, Exited, Refused, Report, Started, Stopped
from cluster.workload.run_clock import now_us
from scenarios.lines import LineFile, now_ns
from scenarios.process_messages import ORDERS, WORDS, Finish, Hello, Order, Word
from scenarios.records.outcome import UnexpectedExit

_ASKED_S = 1.0
_KILLED_S = 2.0
_ZYGOTE_S = 2.0
_LAST_LINE_BYTES = 4_096


class Processes:
    """`hear_word` gets what processes say, `hear_report` what the kernel says of them, `lost` why all of them are gone."""

    def __init__(
        self,
        work: Path,
        logs: Path,
        log: LineFile,
        hear_word: Callable[[Word], None],
        hear_report: Callable[[Report], None],
        lost: Callable[[str], None],
    ) -> None:
        self._work = work
        self._logs = logs
        self._log = log
        self._hear_word = hear_word
        self._hear_report = hear_report
        self._lost = lost
        self._connections: dict[str, _Connection] = {}
        self._server: asyncio.Server | None = None
        self._children: Children | None = None
        self._began_us = now_ns() // 1_000
        self._memory = OutOfMemoryKills()
        self._log_began: dict[str, int] = {}  # where the words of a process's present life begin
        self._clock: LabClock | None = None
        self._stopped_with_run: set[str] = set()  # who stands still only because all do
        self._stopping: set[str] = set()  # of these, of whom the kernel has not said so yet
        self._waking: set[str] = set()  # who was told to go on again
        self._may_stop_itself: set[str] = set()  # was stopped with the run just when it was about to (law 3)
        self._all_stopped = asyncio.Event()
        self._all_stopped.set()
        self.zygote_end = ""  # how the zygote ended, in words, once all is closed

    @property
    def control_path(self) -> str:
        return str(self._work / "control.sock")

    async def open(self, zygote_pid: int, channel: socket.socket) -> None:
        self._children = await Children.connect(zygote_pid, channel, self._report, lambda: self._lost(ZYGOTE_GONE))
        self._server = await asyncio.get_running_loop().create_unix_server(lambda: _Connection(self), self.control_path)

    def start(self, name: str, entry: str, payload: bytes) -> None:
        assert self._children is not None
        self._log_began[name] = size_of(self.log_of(name))
        self._children.spawn(name, entry, payload, str(self.log_of(name)))

    def runs(self, name: str) -> bool:
        """Whether it was started and has not been reaped."""
        return self._children is not None and name in self._children.names

    def log_of(self, name: str) -> Path:
        """Its standard output and error."""
        return self._logs / f"{name}.log"

    def unexpected_exit(self, exited: Exited) -> UnexpectedExit:
        """What there is to tell of an end that nobody asked for."""
        words = last_words(self.log_of(exited.name), self._log_began[exited.name])
        end = exit_of(exited.status, words, out_of_memory=self._memory.ran_out())
        at_ms = (exited.at_us - self._began_us) / 1_000
        return UnexpectedExit(
            exited.name, exited.pid, at_ms, end.how, end.signal or None, end.code, end.last_words, end.by_itself
        )

    def end_of(self, name: str, status: int) -> str:
        if status < 0:
            killer = next((known.name for known in signal.Signals if known == -status), f"signal {-status}")
            return f"was killed by {killer}, which was not an injected fault"
        log = self.log_of(name)
        try:
            said = log.read_bytes()[-_LAST_LINE_BYTES:].decode("utf-8", "replace").split("\n")
            nothing = "its log is empty" if shutil.disk_usage(log).free else f"no space left in {self._logs.parent}"
        except OSError as error:
            return f"exited with status {status}; cannot read its log: {error.strerror}"
        return f"exited with status {status}: {next((line for line in reversed(said) if line.strip()), nothing)}"

    def order(self, name: str, order: Order) -> None:
        """To a process that has said hello; to one that is gone nothing happens."""
        if name in self._connections:
            self._connections[name].send(ORDERS, order)

    def signal(self, name: str, signum: signal.Signals) -> None:
        """To one that stands with the run a stop brings nothing: `go_on` is told whom a fault holds."""
        assert self._children is not None
        if signum != signal.SIGSTOP or name not in self._stopped_with_run:
            self._children.signal(name, signum)

    def live_by(self, clock: LabClock) -> None:
        """This run's time can stand still: what becomes of its processes is told by that."""
        self._clock = clock

    def stand(self, names: Iterable[str]) -> None:
        """Stop them without a word of it in the records."""
        for name in names:
            self.signal(name, signal.SIGSTOP)
            self._await_stop(name)

    def stands_at_its_line(self, name: str) -> None:
        """It says that it is about to stop itself: law 3."""
        if name in self._stopped_with_run:
            self._may_stop_itself.add(name)
        else:
            self._await_stop(name)

    def _await_stop(self, name: str) -> None:
        if name not in self._stopped_with_run:
            self._all_stopped.clear()
            self._stopped_with_run.add(name)
            self._stopping.add(name)

    async def stand_still(self) -> None:
        """Until all do that were told to."""
        await self._all_stopped.wait()

    def go_on(self, held: Container[str]) -> None:
        """All that stand, but for those whom a fault holds from now on."""
        standing = self._stopped_with_run
        self._stopped_with_run = set()
        for name in sorted(standing):
            if name in held:
                self._record_report(Stopped(name, now_us()))
            else:
                self._waking.add(name)
                self.signal(name, signal.SIGCONT)

    async def close(self) -> bool:
        """Returns whether everything was reaped and the zygote left by itself."""
        children = self._children
        self._children = None
        if children is None:
            return True
        for name in children.names:
            # Continued too: what stands still reads no orders.
            children.signal(name, signal.SIGCONT)
            if name in self._connections:
                self.order(name, Finish())
            else:
                children.signal(name, signal.SIGTERM)
        if not await _within(children, _ASKED_S):
            for name in children.names:
                children.signal(name, signal.SIGKILL)
            await _within(children, _KILLED_S)
        reaped = not children.names
        if self._server is not None:
            self._server.close()
        status = await children.close(_ZYGOTE_S)
        self.zygote_end = exit_of(status, last_words(self._work / "log" / "zygote.log")).how
        return status == 0 and reaped

    def welcome(self, name: str, connection: _Connection) -> None:
        self._connections[name] = connection

    def word(self, name: str, word: Word) -> None:
        self._may_stop_itself.discard(name)  # who speaks again is past its line
        self._hear_word(word)

    def _report(self, report: Report) -> None:
        if self._clock is None:
            self._record_report(report)
        else:
            # Whoever stops at its own line says so first, but perhaps in this very turn of the loop.
            asyncio.get_running_loop().call_soon(self._take_later, report)

    def _take_later(self, report: Report) -> None:
        name = report.name
        if isinstance(report, Stopped | Exited):
            self._stopping.discard(name)
            if not self._stopping:
                self._all_stopped.set()
        if isinstance(report, Stopped) and name in self._stopped_with_run:
            return
        if isinstance(report, Stopped) and name in self._may_stop_itself:
            self._may_stop_itself.discard(name)
            self._waking.add(name)
            self.signal(name, signal.SIGCONT)
            return
        if isinstance(report, Continued) and name in self._waking:
            self._waking.discard(name)
            return
        assert self._clock is not None
        self._record_report(
            report
            if isinstance(report, Refused)
            else msgspec.structs.replace(report, at_us=self._clock.then(report.at_us))
        )

    def _record_report(self, report: Report) -> None:
        match report:
            case Started(name=name, pid=pid, at_us=at_us):
                self._write(at_us, "started", name, pid=pid)
            case Stopped(name=name, at_us=at_us):
                self._write(at_us, "stopped", name)
            case Continued(name=name, at_us=at_us):
                self._write(at_us, "continued", name)
            case Exited(name=name, pid=pid, status=status, at_us=at_us):
                self._connections.pop(name, None)
                self._write(at_us, "exited", name, pid=pid, status=status)
            case Refused():
                pass  # there is no process to write of; the runner hears why
        self._hear_report(report)

    def _write(self, at_us: int, event: str, name: str, **fields: int) -> None:
        self._log.write({"mono_ns": at_us * 1_000, "event": event, "process": name, **fields})


async def _within(children: Children, seconds: float) -> bool:
    try:
        async with asyncio.timeout(seconds):
            await children.all_gone()
    except TimeoutError:
        return False
    return True


class _Connection(FramedConnection[Word]):
    """One process's connection."""

    def __init__(self, processes: Processes) -> None:
        super().__init__(WORDS)
        self._processes = processes

        self._name = ""

    def received(self, message: Word) -> None:
        if isinstance(message, Hello):
            self._name = message.name
            self._processes.welcome(message.name, self)
        self._processes.word(self._name, message)
