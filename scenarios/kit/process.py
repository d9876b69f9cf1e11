"""The runtime of an incident process: its control connection to the runner, its output files and its failpoints.

A process module defines `async def main(process: Process)`, which `run` imports and awaits. The runner is the process
that orchestrates the run. A process's trace is the file of events that it reports about itself. A failpoint is a named
place in its code at which the runner can have a fault injected.

Invariants:
- A trace event is written to its file before the runner is notified.
- The process exits when the runner sends `Finish` or disconnects.
- An unhandled exception ends the process. The last line of its log summarizes the error, and the runner reports it.
"""

import asyncio
import importlib
import sys
import traceback
from collections.abc import Callable
from functools import cached_property
from pathlib import Path
from random import Random
from types import ModuleType
from typing import Any

import msgspec

from cluster.core.errors import UsageError, innermost_error
from cluster.lab.workload.run_clock import loop_with_lab_clock, wall_us
from cluster.net.connection import FramedConnection
from cluster.processes.zygote import EXIT_CRASHED
from scenarios.kit.failpoint import Failpoints
from scenarios.kit.history import History
from scenarios.packs.importer import directory_of, qualify_process_module
from scenarios.packs.locations import display_path, error_location, error_summary
from scenarios.process_messages import (
    PROCESS_CODEC,
    RUNNER_CODEC,
    Arm,
    Armed,
    ChangeSetting,
    Done,
    FailpointFired,
    Finish,
    Hello,
    ProcessConfig,
    ProcessMessage,
    Ready,
    RecordLost,
    RunnerMessage,
    SetLinkRules,
    SetSkew,
    SkewApplied,
    StartWorkload,
    Traced,
    TypeText,
)
from scenarios.record_writer import LineFile, now_ns, on_lost_record


def run(payload: bytes) -> None:
    """Run a forked incident process. `payload` is a MessagePack-encoded `ProcessConfig`."""
    start = msgspec.msgpack.decode(payload, type=ProcessConfig)
    with asyncio.Runner(loop_factory=loop_with_lab_clock(start.clock)) as runner:
        runner.run(_run_process(start))


async def _run_process(config: ProcessConfig) -> None:
    app = importlib.import_module(qualify_process_module(config.app))
    connection = _RunnerConnection()
    await asyncio.get_running_loop().create_unix_connection(lambda: connection, config.control_socket)
    has_crashed = False
    try:
        async with asyncio.TaskGroup() as tasks:
            process = Process(config, connection, tasks)
            connection.attach(process)
            tasks.create_task(_cancel_when_run_ends(connection, tasks))
            await app.main(process)
            if not process.is_ready and directory_of(app.__name__) is not None:
                raise UsageError("main() returned without awaiting process.wait_for_start() or process.serve_forever()")
            process.send_to_runner(Done(config.name))
    except* Exception as failures:  # noqa: BLE001 - logged, and the process exits as crashed
        traceback.print_exception(failures)
        print(_describe_crash(failures, app), file=sys.stderr)  # noqa: T201 - standard error is this process's log
        has_crashed = True
    if has_crashed:
        raise SystemExit(EXIT_CRASHED)


def _describe_crash(failure: BaseException, process_module: ModuleType) -> str:
    """Describe the first leaf exception in `failure` in one line.

    If the process module belongs to an incident that is not built in, the line starts with the file and line number.
    """
    error = innermost_error(failure)
    pack = directory_of(process_module.__name__)
    if pack is None:
        return error_summary(error)
    location = error_location(error, pack)
    where = (
        f"{display_path(location[0])}:{location[1]}" if location else display_path(Path(process_module.__file__ or ""))
    )
    return f"{where}: {error_summary(error)}"


async def _cancel_when_run_ends(connection: _RunnerConnection, tasks: asyncio.TaskGroup) -> None:
    await connection.run_ended.wait()
    tasks.cancel()


class Process:
    """The context passed to a process module's `main(process)`.

    Attributes:
        name: The process's name in the run.
        args: The process's arguments from the incident spec, with placeholders resolved.
        rng: A random number generator seeded for this process alone.
        scale: The factor by which the run is slowed down. Multiply durations by it, except for arguments whose names
            end in `_ms`, which are already scaled.
        tasks: The task group for background tasks. An exception in any of them crashes the process.
        backends: Server URLs by backend name.
        key_prefix: The prefix for all keys and topics, which separates runs that share a server.
        on_link_rules: Called when the runner sends new network fault rules. Only a proxy process sets it.
        on_typed_text: Called with the text that a user enters with the `type` command during the run.
        work_dir: The run's working directory, for databases and sockets.
    """

    def __init__(self, start: ProcessConfig, connection: _RunnerConnection, tasks: asyncio.TaskGroup) -> None:
        self.name = start.name
        self.args = start.args
        self.rng = Random(start.seed)
        self.scale = start.scale
        self.is_ready = False
        self.tasks = tasks
        self.backends = start.backends
        self.key_prefix = start.key_prefix
        self.work_dir = Path(start.work_dir)
        self._settings = dict(start.settings)
        self._skew_us = 0
        self._records = Path(start.records_dir)
        self._connection = connection
        on_lost_record(lambda reason: self.send_to_runner(RecordLost(self.name, reason)))
        self._trace = LineFile(self._records / "trace" / f"{self.name}.jsonl")
        self._routes = start.routes
        self.failpoints = Failpoints(
            self.trace, lambda step, value: self.send_to_runner(FailpointFired(self.name, step, value))
        )
        self.on_link_rules: Callable[[SetLinkRules], None] = lambda _route: None  # set by proxy processes
        self.on_typed_text: Callable[[str], None] = lambda _text: None  # set by editor processes
        self.send_to_runner(Hello(self.name))

    @cached_property
    def history(self) -> History:
        """This process's history of client operations, opened on first use."""
        return History(self.name, self._records / "history" / f"{self.name}.jsonl")

    def setting(self, name: str, default: str | None = None) -> str:
        """Return the current value of a setting. Read it on each use, because a live setting can change.

        If the incident has no such setting, return `default`, or raise `KeyError` if that is None.
        """
        return self._settings[name] if default is None else self._settings.get(name, default)

    def change_setting(self, name: str, value: str) -> None:
        """Change a setting while the process runs, and record the change in this process's trace."""
        self._settings[name] = value
        self.trace("toggle.set", toggle=name, value=value)

    def wall_us(self) -> int:
        """Return this process's wall-clock time in microseconds, including any injected skew."""
        return wall_us() + self._skew_us

    def set_skew(self, skew_ms: float) -> None:
        """Set the offset of `wall_us` to `skew_ms`, and confirm it to the runner."""
        self._skew_us = round(skew_ms * 1_000)
        self.trace("clock.skewed", skew_ms=skew_ms)
        self.send_to_runner(SkewApplied(self.name, skew_ms))

    @property
    def ledger_path(self) -> Path:
        """The path of this process's ledger, the durable log of its side effects. Pass it to `Ledger.open`."""
        return self._records / "ledger" / f"{self.name}.jsonl"

    def socket_path(self, process: str) -> str:
        """Return the Unix socket path at which to reach `process`. The path may lead to a fault injection proxy."""
        return self._routes.get(process) or str(self.work_dir / f"{process}.sock")

    def trace(self, event: str, **fields: Any) -> None:
        """Append an event with JSON-serializable `fields` to this process's trace, and notify the runner."""
        self._trace.write({"mono_ns": now_ns(), "process": self.name, "event": event, **fields})
        self.send_to_runner(Traced(self.name, event))

    def record_for_picture(self, event: str, **fields: Any) -> None:
        """Record an event that only the incident's picture reads, as `picture:EVENT`. Drills and oracles never do."""
        self._picture.write({"mono_ns": now_ns(), "process": self.name, "event": event, **fields})

    @cached_property
    def _picture(self) -> LineFile:
        return LineFile(self._records / "picture" / f"{self.name}.jsonl")

    async def failpoint(self, name: str, **fields: Any) -> None:
        """Trace `name` and `fields`, then inject the fault that the runner has requested for this failpoint, if any."""
        self.trace(name, **fields)
        await self.failpoints.hit(name, fields)

    def report_ready(self) -> None:
        """Report to the runner that this process has finished starting."""
        self.is_ready = True
        self.send_to_runner(Ready(self.name))

    async def wait_for_start(self) -> None:
        """Report readiness, and wait for the runner's start signal."""
        self.report_ready()
        await self._connection.workload_started.wait()

    async def serve_forever(self) -> None:
        """Report readiness, and block until the run ends. A server awaits this at the end of `main`."""
        self.report_ready()
        await asyncio.get_running_loop().create_future()

    def send_to_runner(self, message: ProcessMessage) -> None:
        """Send a control message to the runner."""
        self._connection.send(PROCESS_CODEC, message)


class _RunnerConnection(FramedConnection[RunnerMessage]):
    """The control connection to the runner. A disconnect or an invalid message ends the process."""

    def __init__(self) -> None:
        super().__init__(RUNNER_CODEC)
        self.workload_started = asyncio.Event()
        self.run_ended = asyncio.Event()
        self._process: Process | None = None

    def attach(self, process: Process) -> None:
        """Pass the runner's messages to `process` from now on."""
        self._process = process

    def ended(self) -> None:
        self.run_ended.set()

    def received(self, message: RunnerMessage) -> None:
        match message:
            case StartWorkload():
                self.workload_started.set()
            case Finish():
                self.run_ended.set()
            case ChangeSetting(setting=name, value=value) if self._process is not None:
                self._process.change_setting(name, value)
            case SetSkew(skew_ms=skew_ms) if self._process is not None:
                self._process.set_skew(skew_ms)
            case Arm() if self._process is not None:
                self._process.failpoints.arm(message)
                self._process.send_to_runner(Armed(self._process.name, message.failpoint))
            case TypeText(text=text) if self._process is not None:
                self._process.on_typed_text(text)
            case SetLinkRules() if self._process is not None:
                self._process.on_link_rules(message)
