"""The router's main loop: moves data between the nodes' pipes, the engine and the supervisor.

The *router* is the process that carries all messages of the nodes, which are user-supplied programs. The *engine*
(`cluster.external.maelstrom.engine`) is the pure logic that routes their messages; this module does its I/O. The
*supervisor* is the process that controls the lab. The engine queues its reports to the supervisor in an *outbox*.

Invariants:
- The router has one thread, and never blocks on a node. Writes to the supervisor do block, so that unsent reports
  cannot accumulate in memory.
- The router keeps running while the lab is frozen (all nodes are paused), so that an operator can inspect, edit and
  deliver messages.
- The router exits when the supervisor disconnects. On SIGTERM it first closes each node's stdin and saves the nodes'
  remaining stderr output.
"""

from __future__ import annotations

import gc
import os
import random
import selectors
import signal
import socket
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path

import msgspec
import psutil
from msgspec.structs import replace

from cluster.clock.lab_clock import LabClock
from cluster.clock.monotonic import now_us
from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.external.maelstrom import control
from cluster.external.maelstrom.engine import Engine
from cluster.external.maelstrom.initialization import PipeState
from cluster.external.maelstrom.outbox import Clock
from cluster.external.router.launcher import HANDOVER_BYTES_MAX, HANDOVER_PIPES, Handover
from cluster.external.router.pipes import (
    FLOOD_READ_BYTES_MAX,
    READ_BYTES_MAX,
    NodePipes,
    PipeDescriptors,
    count_unread_bytes,
    read_available,
)
from cluster.external.router.process_groups import USAGE_INTERVAL_US, UsageMeter
from cluster.external.router.quiescence import QuiescenceWait
from cluster.external.router.stderr_log import StderrLog
from cluster.net.framing import Codec, FrameSplitter
from cluster.telemetry.control import SetRate
from cluster.telemetry.traffic import NodeTraffic, StdinWritten

_TICK_US: Micros = 50 * MS
_COUNT_INTERVAL_US: Micros = 500 * MS  # between two reports of the traffic counters
_SHUTDOWN_US: Micros = 300 * MS  # how long to keep reading the nodes' stderr at shutdown
_PARTIAL_BYTES_MAX = 1_024  # how much of a node's unterminated stdout line is kept for error messages

_CODEC: Codec[control.ToRouter] = Codec(control.ToRouter)


def run(payload: bytes) -> None:
    """Run the router that `payload`, a msgpack `RouterSpec`, describes."""
    spec = msgspec.msgpack.decode(payload, type=control.RouterSpec)
    with socket.socket(socket.AF_UNIX) as listener, socket.socket(socket.AF_UNIX) as supervisor:
        listener.bind(spec.pipes_path)
        listener.listen(len(spec.nodes))
        router = Router(spec, listener, supervisor)
        signal.signal(signal.SIGTERM, lambda _signum, _frame: router.stop())
        supervisor.connect(spec.control_path)  # the supervisor now starts the nodes
        gc.freeze()
        with suppress(ConnectionError):
            router.run()


class Router:
    """Polls the nodes' pipes and the supervisor's socket, and drives the `Engine`.

    Each new node process connects to `listener` to pass its pipes to the router.
    """

    def __init__(self, spec: control.RouterSpec, listener: socket.socket, supervisor: socket.socket) -> None:
        self._spec = spec
        self._listener = listener
        self._supervisor = supervisor
        self._frames = FrameSplitter()
        self._lab_clock = LabClock(spec.clock_path)
        self._clock = Clock()
        self._read_clock()
        self._engine = Engine(spec, self._clock, lambda name: random.Random(f"{spec.seed} {name}"))
        self._network = self._engine.network
        self._outbox = self._engine.outbox
        self._stderr_log = StderrLog(Path(spec.log_dir), self._outbox)
        self._selector = selectors.DefaultSelector()
        self._pipes: dict[NodeId, NodePipes] = {}  # of the connected processes
        # A new process executes the user's program when its connection closes. As in Maelstrom, `init` must be in the
        # pipe by then, or a node's timers could fire before it knows its ID.
        self._handovers: list[socket.socket] = []
        self._logging: dict[int, NodePipes] = {}  # the processes whose stderr is open, by its descriptor
        self._throttled: set[NodeId] = set()  # their stdout is not in the selector
        self._blocked: set[NodeId] = set()  # their stdin is full, and in the selector
        self._wait: QuiescenceWait | None = None
        self._usage = UsageMeter()
        self._tick_due_us: Micros = 0
        self._counted_us: Micros = 0
        self._is_stopping = False

    def stop(self) -> None:
        self._is_stopping = True

    def run(self) -> None:
        self._watch(self._listener.fileno(), self._accept)
        self._watch(self._supervisor.fileno(), self._read_supervisor)
        while not self._is_stopping:
            self._handle_ready(self._timeout_s())
            self._engine.advance()
            self._write_input()
            while self._handovers and self._engine.has_sent_init:
                self._handovers.pop().close()
            if self._network.throttled or self._throttled:
                self._apply_backpressure()
            if self._wait is not None:
                self._poll_quiescence(self._wait)
            is_tick = self._clock.machine_us >= self._tick_due_us
            if is_tick:
                self._tick()
            if is_tick or self._outbox.is_urgent:
                self._flush_outbox()
        self._shut_down()

    def _watch(self, descriptor: int, callback: Callable[[], object], events: int = selectors.EVENT_READ) -> None:
        """Call `callback` whenever the descriptor is ready for `events`."""
        self._selector.register(descriptor, events, callback)

    def _read_clock(self) -> None:
        self._clock.machine_us = machine_us = now_us()
        self._clock.lab_us = self._lab_clock.now(machine_us)

    def _timeout_s(self) -> float:
        """Return how long the loop may wait for I/O before other work is due."""
        wait_us = self._tick_due_us - self._clock.machine_us
        # During a freeze that the engine has not been notified of yet, this underestimates the wait, which is harmless.
        if (due_us := self._engine.next_due_us) is not None:
            wait_us = min(wait_us, due_us - self._clock.lab_us)
        if self._wait is not None:
            wait_us = min(wait_us, self._wait.due_us - self._clock.machine_us)
        return max(0, wait_us) / SECOND

    def _handle_ready(self, timeout_s: float) -> None:
        """Wait up to `timeout_s` for I/O, and call the callback of each descriptor that is ready."""
        ready = self._selector.select(timeout_s)
        self._read_clock()
        for key, _ in ready:
            # An earlier callback may have closed the descriptor, and another may have reused its number.
            if len(ready) == 1 or self._selector.get_map().get(key.fd) is key:
                key.data()

    def _flush_outbox(self) -> None:
        if reports := self._outbox.take():
            self._supervisor.sendall(b"".join(map(_CODEC.encode, reports)))

    # ---- the supervisor ---------------------------------------------------------------------------------------------

    def _read_supervisor(self) -> None:
        data = self._supervisor.recv(256 * 1024)
        if not data:
            raise ConnectionResetError
        for body in self._frames.feed(data):
            self._handle_control(_CODEC.decode_body(body))
            self._network.advance()  # before any later message can overtake those that the command released

    def _handle_control(self, message: control.ToRouter) -> None:
        match message:
            case control.SetPlan(plan=plan):
                self._network.set_plan(plan)
            case SetRate(rate=rate):
                self._engine.set_rate(rate)
            case control.SetFrozen(is_frozen=is_frozen):
                self._engine.set_frozen(is_frozen)
            case control.SetPaused(nodes=nodes):
                self._engine.paused = set(nodes)
            case control.RunCommand():
                self._engine.execute(message)
            case control.DrainOutput(request_id=request, node=node):
                self._drain(node)
                self._report_stderr()
                self._outbox.send(control.Response(request))
            case control.AwaitQuiescence(request_id=request, node=node) if node in self._pipes:
                self._wait = QuiescenceWait(request, self._pipes[node], self._clock.machine_us)
            case control.AwaitQuiescence(request_id=request):
                self._outbox.send(control.Response(request))

    def _poll_quiescence(self, wait: QuiescenceWait) -> None:
        """Respond to the supervisor once the awaited node has processed all its input, or the wait has timed out."""
        now = self._clock.machine_us
        if now < wait.due_us:
            return
        is_quiescent = wait.poll(now)
        if is_quiescent or now >= wait.deadline_us:
            self._wait = None
            self._tick()
            self._outbox.send(control.Response(wait.request, is_quiescent))

    # ---- node processes ---------------------------------------------------------------------------------------------

    def _accept(self) -> None:
        connection, _ = self._listener.accept()
        self._watch(connection.fileno(), partial(self._receive_pipes, connection))

    def _receive_pipes(self, connection: socket.socket) -> None:
        self._selector.unregister(connection.fileno())
        self._handovers.append(connection)
        data, descriptors, _, _ = socket.recv_fds(connection, HANDOVER_BYTES_MAX, HANDOVER_PIPES)
        if not data:
            return  # the process was killed before it could send them
        pipes = NodePipes(msgspec.msgpack.decode(data, type=Handover), PipeDescriptors(*descriptors))
        self._drain(pipes.node)
        self._pipes[pipes.node] = self._logging[pipes.stderr] = pipes
        self._watch(pipes.stdout, partial(self._read_stdout, pipes))
        self._watch(pipes.stderr, partial(self._read_stderr, pipes))
        self._engine.connect(pipes.node, pipes.epoch, pipes.pid)

    def _read_stdout(self, pipes: NodePipes) -> None:
        is_flooding = self._clock.machine_us < pipes.flooding_until_us
        data = read_available(pipes.stdout, FLOOD_READ_BYTES_MAX if is_flooding else READ_BYTES_MAX)
        if data:
            self._engine.receive(pipes.node, pipes.splitter.feed(data))
        elif data is not None:
            self._disconnect(pipes)

    def _read_stderr(self, pipes: NodePipes) -> None:
        data = read_available(pipes.stderr)
        if data is not None:
            self._stderr_log.append(pipes.node, data, self._clock.machine_us)
        if data == b"":
            self._selector.unregister(pipes.stderr)
            os.close(self._logging.pop(pipes.stderr).stderr)

    def _drain(self, node: NodeId) -> None:
        """Read what an exited process has left in its pipes, and disconnect it."""
        for pipes in [pipes for pipes in self._logging.values() if pipes.node == node]:
            for _ in range(-(-count_unread_bytes(pipes.stderr) // READ_BYTES_MAX)):
                self._read_stderr(pipes)
        if (connected := self._pipes.get(node)) is not None:
            connected.flooding_until_us = 0
            for _ in range(-(-count_unread_bytes(connected.stdout) // READ_BYTES_MAX)):
                self._read_stdout(connected)
            self._disconnect(connected)
        self._engine.forget_process(node)

    def _disconnect(self, pipes: NodePipes) -> None:
        """Stop routing for a process, and close its stdout too. It may still write to stderr."""
        self._stop_routing(pipes)
        os.close(pipes.stdout)

    def _stop_routing(self, pipes: NodePipes) -> None:
        """Stop carrying a process's messages, and close its stdin."""
        node = pipes.node
        if node not in self._throttled:
            self._selector.unregister(pipes.stdout)
        if node in self._blocked:
            self._selector.unregister(pipes.stdin)
        self._throttled.discard(node)
        self._blocked.discard(node)
        self._pipes.pop(node).close_stdin()
        self._engine.disconnect(node)

    def _write_input(self) -> None:
        """Call `_write_stdin` for each node that has new input and whose stdin is not full."""
        writable = self._network.writable
        while writable:
            node = writable.pop()
            if node not in self._blocked and node in self._pipes:
                self._write_stdin(self._pipes[node])

    def _write_stdin(self, pipes: NodePipes) -> None:
        """Write one node's pending input. If the pipe fills up, continue when it is writable again."""
        node = pipes.node
        inbox = self._network.inboxes[node]
        if data := pipes.write(inbox.buffer, self._clock.machine_us):
            inbox.consume(len(data), self._clock.lab_us)
            if self._spec.records_stdin:
                self._outbox.emit_later(StdinWritten(self._clock.machine_us, node, pipes.epoch, data))
        if inbox.buffer and node not in self._blocked:
            self._blocked.add(node)
            self._watch(pipes.stdin, partial(self._write_stdin, pipes), selectors.EVENT_WRITE)
        elif not inbox.buffer and node in self._blocked:
            self._blocked.remove(node)
            self._selector.unregister(pipes.stdin)

    def _apply_backpressure(self) -> None:
        """Stop reading from the nodes that the engine has throttled, and resume reading from those it has released."""
        self._network.release_throttled()
        throttled = self._network.throttled.keys() & self._pipes.keys()
        for node in throttled - self._throttled:
            self._selector.unregister(self._pipes[node].stdout)
        for node in self._throttled - throttled:
            self._pipes[node].flooding_until_us = self._clock.machine_us + SECOND
            self._watch(self._pipes[node].stdout, partial(self._read_stdout, self._pipes[node]))
        self._throttled = throttled

    # ---- periodic work ----------------------------------------------------------------------------------------------

    def _tick(self) -> None:
        now = self._clock.machine_us
        self._tick_due_us = now + _TICK_US
        self._engine.tick(self._inspect_pipes)
        self._report_stderr()
        if now - self._usage.measured_us >= USAGE_INTERVAL_US and self._pipes:
            self._usage.measure({pipes.pid for pipes in self._pipes.values()}, now)
        if now - self._counted_us >= _COUNT_INTERVAL_US or self._engine.unconfirmed_finish_request is not None:
            self._counted_us = now
            self._report_traffic()
        self._engine.confirm_finish()

    def _report_stderr(self) -> None:
        for event in self._stderr_log.take(self._clock.machine_us):
            self._outbox.emit(event)

    def _inspect_pipes(self, node: NodeId) -> PipeState:
        pipes = self._pipes.get(node)
        if pipes is None:
            return PipeState(is_closed=True)
        return PipeState(
            *pipes.unread_input(self._clock.machine_us), bytes(pipes.splitter.partial[:_PARTIAL_BYTES_MAX])
        )

    def _report_traffic(self) -> None:
        counts = self._engine.count_traffic()
        self._outbox.emit(
            replace(
                counts,
                nodes=tuple(map(self._with_process_state, counts.nodes)),
                cpu_us=round(time.process_time() * SECOND),
                memory_bytes=psutil.Process().memory_info().rss,
            )
        )

    def _with_process_state(self, traffic: NodeTraffic) -> NodeTraffic:
        """Add a node's unread input, CPU usage and memory usage to its traffic counters."""
        pipes = self._pipes.get(traffic.node)
        if pipes is None:
            return traffic
        unread, age_us = pipes.unread_input(self._clock.machine_us)
        return replace(
            traffic,
            unread=unread + self._network.inboxes[traffic.node].buffer.count(b"\n"),
            unread_age_us=age_us,
            cpu_percent=self._usage.cpu_percent(pipes.pid),
            memory_bytes=self._usage.memory_bytes(pipes.pid),
        )

    def _shut_down(self) -> None:
        self._selector.unregister(self._listener.fileno())
        self._selector.unregister(self._supervisor.fileno())
        for pipes in list(self._pipes.values()):
            self._stop_routing(pipes)  # stdout stays open, so that the logs do not end with a broken pipe
        deadline_us = now_us() + _SHUTDOWN_US
        while self._logging and now_us() < deadline_us:
            self._handle_ready((deadline_us - now_us()) / SECOND)
        for event in self._network.log.take_changes():
            self._outbox.emit(event)
        self._report_stderr()
        self._flush_outbox()
