"""The router for message nodes: moves data between the nodes' pipes and the `Engine`, which routes their messages."""

import os
from functools import partial

import msgspec
from msgspec.structs import replace

from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.runtime.platform.processes import REPORTS_THREAD_STATES
from cluster.server_file.passwords import MaskedStream
from cluster.telemetry.control import SetRate
from cluster.telemetry.event_types.traffic import NodeTraffic, StdinWritten, TrafficCounted
from cluster.user_systems.maelstrom.engine import Engine
from cluster.user_systems.maelstrom.initialization import PipeState
from cluster.user_systems.protocol import control
from cluster.user_systems.router.invariant_files import load_invariants
from cluster.user_systems.router.loop import TICK_US, Router, run_router
from cluster.user_systems.router.pipes import (
    FLOOD_READ_BYTES_MAX,
    READ_BYTES_MAX,
    NodePipes,
    count_reads,
    count_unread_bytes,
    read_available,
)
from cluster.user_systems.router.process_groups import Activity, find_members, measure_activity

_PARTIAL_BYTES_MAX = 1_024  # how much of a node's unterminated stdout line is kept for error messages
_QUIESCENCE_TIMEOUT_US: Micros = 1 * SECOND
# On a system that does not report thread states, each sample runs `ps`, so the samples are further apart.
_SAMPLE_INTERVAL_US: Micros = 2 * MS if REPORTS_THREAD_STATES else 30 * MS


def run(payload: bytes) -> None:
    run_router(msgspec.msgpack.decode(payload, type=control.RouterSpec), MessageRouter)


class MessageRouter:
    """The `RouterTarget` for message nodes."""

    def __init__(self, router: Router) -> None:
        self._router = router
        self._clock = router.clock
        self._outbox = router.outbox
        invariants = load_invariants(router.spec.options.invariant_files, router.spec.nodes)
        self._engine = Engine(router.spec, router.clock, router.outbox, router.create_rng, invariants=invariants)
        router.stderr_log.take_state_line = self._take_state_line
        router.stderr_log.on_line = self._engine.receive_stderr
        self._network = self._engine.network
        self._network.log.secrets = router.secrets
        self._recorded_inputs: dict[NodeId, MaskedStream] = {}
        self._pipes: dict[NodeId, NodePipes] = {}  # of the connected processes
        self._throttled: set[NodeId] = set()  # their stdout is not watched
        self._blocked: set[NodeId] = set()  # their stdin is full, and watched
        self._wait: QuiescenceWait | None = None

    @property
    def may_execute(self) -> bool:
        # As in Maelstrom, `init` must be in the pipe first, or a node's timers could fire before it knows its ID.
        return self._engine.has_sent_init

    def advance(self) -> Micros:
        self._engine.advance()
        self._write_input()
        if self._network.throttled or self._throttled:
            self._apply_backpressure()
        due_us = self._engine.next_due_us
        # During a freeze that the engine has not been notified of yet, this underestimates the wait, which is harmless.
        wait_us = TICK_US if due_us is None else due_us - self._clock.lab_us
        if (wait := self._wait) is not None:
            self._poll_quiescence(wait)
            return min(wait_us, wait.due_us - self._clock.machine_us)
        return wait_us

    def tick(self) -> None:
        self._engine.tick(self._inspect_pipes)
        if self._engine.unconfirmed_finish_request is not None:
            self._router.report_traffic()
            self._engine.confirm_finish()

    def close(self) -> None:
        for pipes in list(self._pipes.values()):
            self._stop_routing(pipes)  # stdout stays open, so that the logs do not end with a broken pipe
        for event in self._network.log.take_changes():
            self._outbox.emit(event)

    # ---- the supervisor ---------------------------------------------------------------------------------------------

    def handle_control(self, message: control.ToRouter) -> None:
        match message:
            case control.SetPlan(plan=plan):
                self._network.set_plan(plan)
            case SetRate(rate=rate):
                self._engine.set_rate(rate)
            case control.SetFrozen(is_frozen=is_frozen):
                self._engine.set_frozen(is_frozen)
            case control.SetPaused(nodes=nodes):
                self._engine.paused = set(nodes)
            case control.DisksWiped(fault=fault):
                self._engine.states.raft.forget_disks(fault)
            case control.RunCommand():
                self._engine.execute(message)
            case control.AwaitQuiescence(request_id=request, node=node) if node in self._pipes:
                self._wait = QuiescenceWait(request, self._pipes[node], self._clock.machine_us)
            case control.AwaitQuiescence(request_id=request):
                self._outbox.send(control.Response(request))
        self._network.advance()  # before any later message can overtake those that the command released

    def _poll_quiescence(self, wait: QuiescenceWait) -> None:
        """Respond to the supervisor once the awaited node has processed all its input, or the wait has timed out."""
        now = self._clock.machine_us
        if now < wait.due_us:
            return
        is_quiescent = wait.poll(now)
        if is_quiescent or now >= wait.deadline_us:
            self._wait = None
            self._router.tick()
            self._outbox.send(control.Response(wait.request, is_quiescent))

    # ---- node processes ---------------------------------------------------------------------------------------------

    def connect(self, pipes: NodePipes) -> None:
        self._pipes[pipes.node] = pipes
        self._recorded_inputs[pipes.node] = MaskedStream(self._router.secrets)
        self._router.watch_readable(pipes.stdout, partial(self._read_stdout, pipes))
        self._engine.connect(pipes.node, pipes.epoch, pipes.pid)

    def forget(self, process: str) -> None:
        if (pipes := self._pipes.get(process)) is not None:
            pipes.flooding_until_us = 0
            for _ in range(count_reads(pipes.stdout)):
                self._read_stdout(pipes)
            self._disconnect(pipes)
        self._engine.forget_process(process)

    def _read_stdout(self, pipes: NodePipes) -> None:
        is_flooding = self._clock.machine_us < pipes.flooding_until_us
        data = read_available(pipes.stdout, FLOOD_READ_BYTES_MAX if is_flooding else READ_BYTES_MAX)
        if data:
            self._engine.receive(pipes.node, pipes.splitter.feed(data))
        elif data is not None:
            self._disconnect(pipes)

    def _take_state_line(self, node: NodeId, line: bytes) -> bool:
        self._clock.update()
        self._router.wake()
        return self._engine.states.receive_line(node, line.decode(errors="replace"))

    def _disconnect(self, pipes: NodePipes) -> None:
        """Stop routing for a process, and close its stdout too. It may still write to stderr."""
        self._stop_routing(pipes)
        os.close(pipes.stdout)

    def _stop_routing(self, pipes: NodePipes) -> None:
        """Stop carrying a process's messages, and close its stdin."""
        node = pipes.node
        self._router.loop.remove_reader(pipes.stdout)
        self._router.loop.remove_writer(pipes.stdin)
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
        if data := pipes.write(inbox.buffer, self._clock.lab_us):
            inbox.consume(len(data), self._clock.lab_us)
            if self._router.spec.records_stdin and (masked := self._recorded_inputs[node].feed(data)):
                self._outbox.emit_later(StdinWritten(self._clock.machine_us, node, pipes.epoch, masked))
        if inbox.buffer and node not in self._blocked:
            self._blocked.add(node)
            self._router.watch_writable(pipes.stdin, partial(self._write_stdin, pipes))
        elif not inbox.buffer and node in self._blocked:
            self._blocked.remove(node)
            self._router.loop.remove_writer(pipes.stdin)

    def _apply_backpressure(self) -> None:
        """Stop reading from the nodes that the engine has throttled, and resume reading from those it has released."""
        self._network.release_throttled()
        throttled = self._network.throttled.keys() & self._pipes.keys()
        for node in throttled - self._throttled:
            self._router.loop.remove_reader(self._pipes[node].stdout)
        for node in self._throttled - throttled:
            self._pipes[node].flooding_until_us = self._clock.machine_us + SECOND
            self._router.watch_readable(self._pipes[node].stdout, partial(self._read_stdout, self._pipes[node]))
        self._throttled = throttled

    # ---- measurements -----------------------------------------------------------------------------------------------

    def _inspect_pipes(self, node: NodeId) -> PipeState:
        pipes = self._pipes.get(node)
        if pipes is None:
            return PipeState(is_closed=True)
        return PipeState(
            *pipes.unread_input(self._clock.lab_us),
            bytes(pipes.splitter.partial[:_PARTIAL_BYTES_MAX]),
            last_stderr=self._router.stderr_log.last_lines.get(node, ""),
        )

    def count_traffic(self) -> TrafficCounted:
        counts = self._engine.count_traffic()
        return replace(counts, nodes=tuple(map(self._with_unread_input, counts.nodes)))

    def _with_unread_input(self, traffic: NodeTraffic) -> NodeTraffic:
        pipes = self._pipes.get(traffic.node)
        if pipes is None:
            return traffic
        unread, age_us = pipes.unread_input(self._clock.lab_us)
        queued = self._network.inboxes[traffic.node].buffer.count(b"\n")
        return replace(traffic, unread=unread + queued, unread_age_us=age_us)


class QuiescenceWait:
    """Waits until a node has processed its input, so that `step` can pause it again. Call `poll` at `due_us`.

    A node is *quiescent* if two consecutive samples show that it is idle: its stdin and stdout pipes are empty, no
    thread is runnable, and no thread has run between the samples. One sample is not enough, because it can be taken
    after one thread has signalled another but before that other thread wakes up.
    """

    def __init__(self, request: int, pipes: NodePipes, now_us: Micros) -> None:
        self.request = request
        self.due_us = now_us
        self.deadline_us = now_us + _QUIESCENCE_TIMEOUT_US
        self._pipes = pipes
        self._processes = find_members([pipes.pid])[pipes.pid]
        self._previous: Activity | None = None

    def poll(self, now_us: Micros) -> bool:
        """Take a sample, and return whether the node is quiescent or has disconnected."""
        pipes = self._pipes
        if not pipes.is_connected:
            return True
        self.due_us = now_us + _SAMPLE_INTERVAL_US
        has_pending_io = pipes.unread_input(now_us)[0] or count_unread_bytes(pipes.stdout)
        activity = None if has_pending_io else measure_activity(self._processes)
        is_quiescent = activity is not None and not activity.is_running and activity == self._previous
        self._previous = activity
        return is_quiescent
