"""Starts, signals and monitors the processes of one incident run.

This module executes in the runner. The zygote forks the run's processes and sends a `Report` whenever one starts,
stops, continues or exits. For example, when a fault kills the worker w1, the zygote reports the exit, and this module
writes it to `supervisor.jsonl`. Each process also exchanges control messages with the runner over a Unix socket.

A process can be stopped (SIGSTOP) for two reasons:
- A pause is a fault that stops one process. It is written to `supervisor.jsonl`.
- A freeze stops the whole run together with its clock, for the user to inspect. It is not written to that file.

Invariant: no process outlives the run. `close` ends them all, even stopped ones. If the runner is killed, the zygote
kills them instead.
"""

import asyncio
import shutil
import signal
import socket
from collections.abc import Callable, Container, Iterable
from pathlib import Path

import msgspec

from cluster.clock.lab_clock import LabClock
from cluster.lab.workload.run_clock import now_us
from cluster.net.connection import FramedConnection
from cluster.processes.exits import signal_name
from cluster.processes.owner import ZYGOTE_GONE, ProcessOwner
from cluster.processes.zygote import Continued, Exited, Refused, Report, Started, Stopped
from scenarios.process_messages import PROCESS_CODEC, RUNNER_CODEC, Finish, Hello, ProcessMessage, RunnerMessage
from scenarios.record_writer import LineFile, now_ns
from scenarios.records.outcome import UnexpectedExit

_EXIT_GRACE_S = 1.0
_ZYGOTE_EXIT_TIMEOUT_S = 2.0
_LOG_TAIL_BYTES = 4_096


class Processes:
    """Starts, signals and exchanges messages with the processes of a run.

    Args:
        work_dir: The run's private directory, which holds the control socket.
        log_dir: The directory for each process's output.
        supervisor_log: The file `supervisor.jsonl`.
        on_message: Called with each message from a process.
        on_report: Called with each report from the zygote once it is recorded, but not with those that a freeze caused.
        on_lost: Called with an error message if the connection to the zygote is lost.
    """

    def __init__(
        self,
        work_dir: Path,
        log_dir: Path,
        supervisor_log: LineFile,
        on_message: Callable[[ProcessMessage], None],
        on_report: Callable[[Report], None],
        on_lost: Callable[[str], None],
    ) -> None:
        self._work_dir = work_dir
        self._log_dir = log_dir
        self._supervisor_log = supervisor_log
        self._on_message = on_message
        self._on_report = on_report
        self._on_lost = on_lost
        self._connections: dict[str, _Connection] = {}
        self._server: asyncio.Server | None = None
        self._children: ProcessOwner | None = None
        self._closing = False
        self._began_us = now_ns() // 1_000
        self._clock: LabClock | None = None
        self._frozen: set[str] = set()  # stopped only because the whole run is frozen
        self._stopping: set[str] = set()  # frozen, but not yet confirmed by the kernel
        self._resuming: set[str] = set()  # sent SIGCONT after a freeze, but not yet confirmed
        self._may_stop_itself: set[str] = set()  # frozen just when it was about to stop itself
        self._all_stopped = asyncio.Event()
        self._all_stopped.set()
        self.zygote_exit_reason = ""  # how the zygote exited; set by `close`

    @property
    def control_path(self) -> str:
        return str(self._work_dir / "control.sock")

    async def open(self, zygote_pid: int, channel: socket.socket) -> None:
        """Connect to the zygote, and start listening on the control socket."""
        children = ProcessOwner(zygote_pid, channel, self._work_dir / "log" / "zygote.log")
        await children.connect(self._receive_report, lambda: self._on_lost(ZYGOTE_GONE))
        self._children = children
        self._server = await asyncio.get_running_loop().create_unix_server(lambda: _Connection(self), self.control_path)

    def start(self, name: str, entry: str, payload: bytes) -> None:
        """Ask the zygote to fork a process that calls `entry` ("module:function") with `payload`."""
        assert self._children is not None
        assert not self._closing
        self._children.spawn(name, entry, payload, self.log_path(name))

    def is_running(self, name: str) -> bool:
        """Return whether the process was started and has not been reaped."""
        return self._children is not None and name in self._children.names

    def log_path(self, name: str) -> Path:
        """Return the file that holds the process's standard output and error."""
        return self._log_dir / f"{name}.log"

    def unexpected_exit(self, exited: Exited) -> UnexpectedExit:
        """Build the record of an exit that no fault caused."""
        assert self._children is not None
        end = self._children.describe_exit(exited.status, self.log_path(exited.name))
        at_ms = (exited.at_us - self._began_us) / 1_000
        return UnexpectedExit(
            exited.name, exited.pid, at_ms, end.description, end.signal or None, end.code, end.log_tail, end.crashed
        )

    def describe_exit(self, name: str, status: int) -> str:
        """Describe an unexpected exit in words that follow the process's name, such as "exited with status 1: ..."."""
        if status < 0:
            return f"was killed by {signal_name(-status)}, which was not an injected fault"
        log_path = self.log_path(name)
        try:
            lines = log_path.read_bytes()[-_LOG_TAIL_BYTES:].decode("utf-8", "replace").split("\n")
            fallback = (
                "its log is empty" if shutil.disk_usage(log_path).free else f"no space left in {self._log_dir.parent}"
            )
        except OSError as error:
            return f"exited with status {status}; cannot read its log: {error.strerror}"
        return f"exited with status {status}: {next((line for line in reversed(lines) if line.strip()), fallback)}"

    def send(self, name: str, message: RunnerMessage) -> None:
        """Send a control message to a process. Do nothing if it is not connected."""
        if name in self._connections:
            self._connections[name].send(RUNNER_CODEC, message)

    def signal(self, name: str, signum: signal.Signals) -> None:
        """Send a signal to a process. SIGSTOP is skipped if the process is frozen."""
        assert self._children is not None
        # A frozen process is already stopped. To pause it, the caller passes its name to `resume` in `keep_paused`.
        if signum != signal.SIGSTOP or name not in self._frozen:
            self._children.signal(name, signum)

    def use_clock(self, clock: LabClock) -> None:
        """Enable freezing, and timestamp reports with `clock`, which stops during a freeze."""
        self._clock = clock

    def freeze(self, names: Iterable[str]) -> None:
        """Stop the processes without recording a pause."""
        for name in names:
            self.signal(name, signal.SIGSTOP)
            self._mark_frozen(name)

    def expect_self_stop(self, name: str) -> None:
        """Count a process as frozen without signalling it, because it has announced that it will stop itself."""
        # A process stops itself at a failpoint. If the freeze also sends it SIGSTOP, it could stop twice: once for the
        # freeze, and again at the failpoint after the freeze has ended.
        if name in self._frozen:
            self._may_stop_itself.add(name)
        else:
            self._mark_frozen(name)

    def _mark_frozen(self, name: str) -> None:
        if name not in self._frozen:
            self._all_stopped.clear()
            self._frozen.add(name)
            self._stopping.add(name)

    async def wait_until_frozen(self) -> None:
        """Wait until the kernel has confirmed that every frozen process has stopped or exited."""
        await self._all_stopped.wait()

    def resume(self, keep_paused: Container[str]) -> None:
        """End the freeze. The processes in `keep_paused` stay stopped, and are recorded as paused from now on."""
        frozen = self._frozen
        self._frozen = set()
        for name in sorted(frozen):
            if name in keep_paused:
                self._record_report(Stopped(name, now_us()))
            else:
                self._resuming.add(name)
                self.signal(name, signal.SIGCONT)

    async def close(self) -> bool:
        """End all processes. Return whether all were reaped and the zygote exited cleanly."""
        children = self._children
        if children is None or self._closing:
            return True
        self._closing = True
        for name in children.names:
            children.signal(name, signal.SIGCONT)  # a stopped process cannot read `Finish`
            if name in self._connections:
                self.send(name, Finish())
            else:
                children.signal(name, signal.SIGTERM)
        result = await children.shut_down(grace_s=_EXIT_GRACE_S, zygote_grace_s=_ZYGOTE_EXIT_TIMEOUT_S)
        if self._server is not None:
            self._server.close()
        self.zygote_exit_reason = result.zygote.description
        return result.zygote.code == 0 and not result.survivors

    def register_connection(self, name: str, connection: _Connection) -> None:
        """Associate a control connection with the process that sent `Hello` on it."""
        self._connections[name] = connection

    def handle_message(self, name: str, message: ProcessMessage) -> None:
        """Pass a message from the process `name` to `on_message`."""
        self._may_stop_itself.discard(name)  # a process that sends again is past its failpoint
        self._on_message(message)

    def _receive_report(self, report: Report) -> None:
        """Record a state change from the zygote, unless a freeze caused it."""
        if self._clock is None:
            self._record_report(report)
        else:
            # A process announces that it will stop itself, but that message may be read in this same loop iteration.
            asyncio.get_running_loop().call_soon(self._record_unless_caused_by_freeze, report)

    def _record_unless_caused_by_freeze(self, report: Report) -> None:
        """Drop the reports that a freeze caused. Record the others, with timestamps converted to the run's clock."""
        name = report.name
        if isinstance(report, Stopped | Exited):
            self._stopping.discard(name)
            if not self._stopping:
                self._all_stopped.set()
        if isinstance(report, Stopped) and name in self._frozen:
            return
        if isinstance(report, Stopped) and name in self._may_stop_itself:
            self._may_stop_itself.discard(name)
            self._resuming.add(name)
            self.signal(name, signal.SIGCONT)
            return
        if isinstance(report, Continued) and name in self._resuming:
            self._resuming.discard(name)
            return
        assert self._clock is not None
        if not isinstance(report, Refused):
            report = msgspec.structs.replace(report, at_us=self._clock.past_lab_time(report.at_us))
        self._record_report(report)

    def _record_report(self, report: Report) -> None:
        match report:
            case Started(name=name, pid=pid, at_us=at_us):
                self._write_supervisor_event(at_us, "started", name, pid=pid)
            case Stopped(name=name, at_us=at_us):
                self._write_supervisor_event(at_us, "stopped", name)
            case Continued(name=name, at_us=at_us):
                self._write_supervisor_event(at_us, "continued", name)
            case Exited(name=name, pid=pid, status=status, at_us=at_us):
                self._connections.pop(name, None)
                self._write_supervisor_event(at_us, "exited", name, pid=pid, status=status)
            case Refused():
                pass  # no process exists; the orchestrator reports the reason
        self._on_report(report)

    def _write_supervisor_event(self, at_us: int, event: str, name: str, **fields: int) -> None:
        self._supervisor_log.write({"mono_ns": at_us * 1_000, "event": event, "process": name, **fields})


class _Connection(FramedConnection[ProcessMessage]):
    def __init__(self, processes: Processes) -> None:
        super().__init__(PROCESS_CODEC)
        self._processes = processes
        self._name = ""

    def received(self, message: ProcessMessage) -> None:
        if isinstance(message, Hello):
            self._name = message.name
            self._processes.register_connection(message.name, self)
        self._processes.handle_message(self._name, message)
