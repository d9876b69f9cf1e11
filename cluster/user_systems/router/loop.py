"""The router's main loop, which drives a `RouterTarget` and connects it to the supervisor.

The supervisor starts the user's programs. Each new process first connects to the router and hands over its standard I/O
pipes. Only then does it execute its program, so the router knows its process group and misses none of its output.

Invariants:
- The router never blocks on a user's program. Writes to the supervisor do block, so that unsent reports cannot
  accumulate in memory.
- The router keeps running while the lab is frozen, so that an operator can inspect, edit and deliver messages.
- On SIGTERM, or when the supervisor disconnects, the router saves the programs' last output and exits.
"""

import asyncio
import gc
import math
import os
import random
import signal
import socket
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any, Final, Protocol

import msgspec
import psutil
from msgspec.structs import replace

from cluster.core.errors import EnvironmentFailed
from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.net.framing import Codec, FrameSplitter
from cluster.processes.scheduling_delay import report_delays
from cluster.runtime.event_loop import loop_factory
from cluster.telemetry.event_types.traffic import NodeTraffic, TrafficCounted
from cluster.user_systems.protocol import control
from cluster.user_systems.protocol.outbox import Outbox
from cluster.user_systems.router.invariant_files import flush_invariant_files
from cluster.user_systems.router.launcher import HANDOVER_BYTES_MAX, HANDOVER_DESCRIPTORS_MAX, Handover
from cluster.user_systems.router.live_clock import LiveClock
from cluster.user_systems.router.pipes import NodePipes, PipeDescriptors
from cluster.user_systems.router.process_groups import USAGE_INTERVAL_US, UsageMeter
from cluster.user_systems.router.stderr_log import OutputReader, StderrLog

TICK_US: Final[Micros] = 50 * MS
_COUNT_INTERVAL_US: Micros = 500 * MS  # between two reports of the traffic counters
_SHUTDOWN_S = 0.3  # how long to keep reading the programs' output at shutdown

_CODEC: Codec[control.ToRouter] = Codec(control.ToRouter)


class RouterTarget(Protocol):
    """Carries the traffic of one kind of target, and runs its workload."""

    @property
    def may_execute(self) -> bool:
        """Whether the processes that have handed over their pipes may execute their programs."""

    def connect(self, pipes: NodePipes) -> None:
        """Take over the stdin and stdout of a new process."""

    def forget(self, process: str) -> None:
        """Stop using a process that has exited, if it is still connected."""

    def handle_control(self, message: control.ToRouter) -> None: ...

    def advance(self) -> Micros:
        """Do the work that is due, and return the time until more is. This is called after all I/O."""

    def tick(self) -> None:
        """Do the periodic work, such as handling timeouts. This is called every `TICK_US`."""

    def count_traffic(self) -> TrafficCounted:
        """Return the traffic counters. The router adds the CPU and memory usage."""

    def close(self) -> None:
        """Stop carrying traffic, and close each process's stdin."""


def run_router(spec: control.RouterSpec, create_target: Callable[[Router], RouterTarget]) -> None:
    gc.freeze()
    with asyncio.Runner(loop_factory=loop_factory()) as runner:
        runner.run(_serve(spec, create_target))


async def _serve(spec: control.RouterSpec, create_target: Callable[[Router], RouterTarget]) -> None:
    try:
        with socket.socket(socket.AF_UNIX) as listener, socket.socket(socket.AF_UNIX) as supervisor:
            async with asyncio.TaskGroup() as tasks:
                router = Router(spec, listener, supervisor, tasks, create_target)
                try:
                    await router.run()
                finally:
                    flush_invariant_files()
                tasks.cancel()
    except ExceptionGroup as errors:
        error = errors.exceptions[0]
        if isinstance(error, EnvironmentFailed):
            sys.stderr.write(f"{error}\n")
            raise SystemExit(1) from None
        raise error from None  # the supervisor would not find the error in a group's traceback


class Router:
    """The state that all targets share. `listener` accepts the pipe handovers, and `supervisor` is the control socket.

    Attributes:
        pids: The process group of each running node.
        secrets: The values to mask in all output.
    """

    def __init__(
        self,
        spec: control.RouterSpec,
        listener: socket.socket,
        supervisor: socket.socket,
        tasks: asyncio.TaskGroup,
        create_target: Callable[[Router], RouterTarget],
    ) -> None:
        self.spec = spec
        self.tasks = tasks
        self.loop = asyncio.get_running_loop()
        self.clock = LiveClock(spec.clock_path)
        self.outbox = Outbox(self.clock)
        self.pids: dict[NodeId, int] = {}
        self._listener = listener
        self._supervisor = supervisor
        self._frames = FrameSplitter()
        self.secrets = tuple(map(os.fsdecode, spec.secrets))
        self.stderr_log = StderrLog(
            Path(spec.log_dir), self.outbox, spec.names, spec.names.keys() - spec.nodes, self.secrets
        )
        self._output = OutputReader(self.stderr_log)
        self._usage = UsageMeter()
        self._handovers: list[socket.socket] = []  # a process executes its program when its connection closes
        self._is_advance_scheduled = False
        self._timer: asyncio.TimerHandle | None = None
        self._timer_due_us: Micros = 0
        self._tick_due_us: Micros = 0
        self._counted_us: Micros = 0
        self._stopped: asyncio.Future[None] = self.loop.create_future()
        self._target = create_target(self)

    def create_rng(self, name: str) -> random.Random:
        """Return an independent random stream for each name."""
        return random.Random(f"{self.spec.seed} {name}")

    async def run(self) -> None:
        self.loop.set_exception_handler(self._handle_exception)
        self.loop.add_signal_handler(signal.SIGTERM, self._stop)
        self._listener.bind(self.spec.pipes_path)
        self._listener.listen(len(self.spec.names))
        self._supervisor.connect(self.spec.control_path)  # the supervisor now starts the programs
        self.watch_readable(self._listener.fileno(), self._accept)
        self.watch_readable(self._supervisor.fileno(), self._read_supervisor)
        self._supervisor.setblocking(True)  # uvloop makes every descriptor that it watches non-blocking
        self.tasks.create_task(self._measure_usage())
        self.tasks.create_task(report_delays("router", self.clock.lab_clock, self.outbox.emit))
        self.wake()
        await self._stopped
        self.loop.remove_reader(self._listener.fileno())
        self.loop.remove_reader(self._supervisor.fileno())
        self._target.close()
        await self._output.wait_until_closed(_SHUTDOWN_S)
        self._report_output()
        self._flush_outbox()

    def _stop(self) -> None:
        if not self._stopped.done():
            self._stopped.set_result(None)

    def _handle_exception(self, loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
        """End the router if a callback fails. The loop would only log the error, and the run could still pass."""
        if "handle" in context and "exception" in context and not self._stopped.done():
            self._stopped.set_exception(context["exception"])
        else:
            loop.default_exception_handler(context)

    # ---- scheduling -------------------------------------------------------------------------------------------------

    def watch_readable(self, descriptor: int, callback: Callable[[], object]) -> None:
        """Like `loop.add_reader`, but update the clock before `callback`, and advance the target after it."""
        self.loop.add_reader(descriptor, self._handle_ready, callback)

    def watch_writable(self, descriptor: int, callback: Callable[[], object]) -> None:
        self.loop.add_writer(descriptor, self._handle_ready, callback)

    def _handle_ready(self, callback: Callable[[], object]) -> None:
        self.clock.update()
        callback()
        self.wake()

    def wake(self) -> None:
        """Advance the target once the current I/O has been handled."""
        if not self._is_advance_scheduled:
            self._is_advance_scheduled = True
            self.loop.call_soon(self._advance)

    def _advance(self) -> None:
        self._is_advance_scheduled = False
        if self._stopped.done():
            return
        self.clock.update()
        wait_us = self._target.advance()
        while self._handovers and self._target.may_execute:
            self._handovers.pop().close()
        if self.clock.machine_us >= self._tick_due_us:
            self.tick()
        else:
            self._wake_after(min(wait_us, self._tick_due_us - self.clock.machine_us))
        if self.outbox.is_urgent:
            self._flush_outbox()

    def _wake_after(self, wait_us: Micros) -> None:
        due_us = self.clock.machine_us + wait_us
        if wait_us <= 0:
            self.wake()
        elif self._timer is None or due_us < self._timer_due_us:  # waking early is cheaper than a timer per message
            if self._timer is not None:
                self._timer.cancel()
            self._timer_due_us = due_us
            # uvloop rounds to milliseconds, and would spin during a shorter wait.
            self._timer = self.loop.call_later(math.ceil(wait_us / MS) * MS / SECOND, self._handle_timer)

    def _handle_timer(self) -> None:
        self._timer = None
        self._advance()

    # ---- the supervisor ---------------------------------------------------------------------------------------------

    def _read_supervisor(self) -> None:
        data = b""
        with suppress(ConnectionError):
            data = self._supervisor.recv(256 * 1024)
        if not data:
            self._stop()
        for body in self._frames.feed(data):
            message = _CODEC.decode_body(body)
            if isinstance(message, control.DrainOutput):
                self._forget(message.node)
                self._report_output()
                self.outbox.send(control.Response(message.request_id))
            else:
                self._target.handle_control(message)

    def _flush_outbox(self) -> None:
        if reports := self.outbox.take():
            try:
                self._supervisor.sendall(b"".join(map(_CODEC.encode, reports)))
            except ConnectionError:
                self._stop()

    # ---- processes --------------------------------------------------------------------------------------------------

    def _accept(self) -> None:
        connection, _ = self._listener.accept()
        self.watch_readable(connection.fileno(), partial(self._receive_pipes, connection))

    def _receive_pipes(self, connection: socket.socket) -> None:
        self.loop.remove_reader(connection.fileno())
        self._handovers.append(connection)
        data, descriptors, _, _ = socket.recv_fds(connection, HANDOVER_BYTES_MAX, HANDOVER_DESCRIPTORS_MAX)
        if not data or self._stopped.done():  # without data, the process was killed before it could send its pipes
            return
        pipes = NodePipes(msgspec.msgpack.decode(data, type=Handover), PipeDescriptors(*descriptors))
        self._forget(pipes.node)
        self._output.watch(pipes.node, pipes.stderr)
        if pipes.node in self.spec.nodes:
            self.pids[pipes.node] = pipes.pid
        self._target.connect(pipes)

    def _forget(self, process: str) -> None:
        self._output.drain(process)
        self._target.forget(process)
        self.pids.pop(process, None)

    # ---- periodic work ----------------------------------------------------------------------------------------------

    def tick(self) -> None:
        """Do the periodic work now, and send all queued reports."""
        self._tick_due_us = self.clock.machine_us + TICK_US
        self._report_output()
        self._target.tick()
        if self.clock.machine_us - self._counted_us >= _COUNT_INTERVAL_US:
            self.report_traffic()
        self._flush_outbox()
        self.wake()  # a timeout frees a client, for example

    async def _measure_usage(self) -> None:
        while True:
            if self.pids:
                await asyncio.to_thread(self._usage.measure, set(self.pids.values()), self.clock.machine_us)
            await asyncio.sleep((USAGE_INTERVAL_US if self.pids else TICK_US) / SECOND)

    def _report_output(self) -> None:
        for event in self.stderr_log.take(self.clock.machine_us):
            self.outbox.emit(event)

    def report_traffic(self) -> None:
        self._counted_us = self.clock.machine_us
        counts = self._target.count_traffic()
        self.outbox.emit(
            replace(
                counts,
                nodes=tuple(map(self._with_usage, counts.nodes)),
                cpu_us=round(time.process_time() * SECOND),
                memory_bytes=psutil.Process().memory_info().rss,
            )
        )

    def _with_usage(self, traffic: NodeTraffic) -> NodeTraffic:
        pid = self.pids.get(traffic.node, 0)
        return replace(traffic, cpu_percent=self._usage.cpu_percent(pid), memory_bytes=self._usage.memory_bytes(pid))
