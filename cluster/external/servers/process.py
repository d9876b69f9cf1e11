"""The main loop of the router process in a lab that runs real servers, such as etcd.

The router runs the fault-injecting proxy, the servers' health probes and the workload. It receives commands from the
*supervisor*, the process that controls the lab, and sends reports back.

The supervisor starts the servers and their *adapters*, the user's programs that translate the workload's requests to a
server's protocol. Each new server or adapter process first connects to the router and hands over its standard I/O
pipes. Only then does it execute its program.

Invariants:
- The router learns a server's process group from that handover. The proxy identifies connections by process group, so
  it never mistakes a server's connection for a client's.
- The router never blocks on a server. Writes to the supervisor do block, so that unsent reports cannot accumulate in
  memory.
- The router exits when the supervisor disconnects. On SIGTERM it first saves the servers' last output.
"""

from __future__ import annotations

import asyncio
import gc
import math
import os
import random
import signal
import socket
import sys
import time
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import NoReturn

import msgspec
import psutil
from msgspec.structs import replace

from cluster.commands import model
from cluster.commands.dialect import USER_NODE_LAB
from cluster.commands.grammar import parse
from cluster.core.errors import EnvironmentFailed
from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.external.maelstrom import control
from cluster.external.maelstrom.outbox import Outbox
from cluster.external.proxy.server_proxy import CONNECTIONS_MAX, Refusal, ServerProxy
from cluster.external.router.launcher import HANDOVER_BYTES_MAX, HANDOVER_PIPES, Handover
from cluster.external.router.pipes import NodePipes, PipeDescriptors
from cluster.external.router.process_groups import USAGE_INTERVAL_US, UsageMeter
from cluster.external.servers.bypasses import BypassDetector
from cluster.external.servers.link_sampler import LinkSampler
from cluster.external.servers.live_clock import LiveClock
from cluster.external.servers.monitor import ServerMonitor
from cluster.external.servers.output import OutputReader
from cluster.external.servers.roles import RoleTracker
from cluster.external.servers.workload import ServerWorkload
from cluster.net.framing import Codec, FrameSplitter
from cluster.processes.limits import RECOMMENDED_OPEN_FILES, raise_open_file_limit
from cluster.runtime.event_loop import loop_factory
from cluster.telemetry.control import SetRate
from cluster.telemetry.events import FaultPlanApplied
from cluster.telemetry.traffic import LinkTraffic, NodeTraffic

_TICK_US: Micros = 50 * MS
_COUNT_INTERVAL_US: Micros = 500 * MS  # between two reports of the traffic counters
_FIRST_LEADER_TIMEOUT_US: Micros = 10 * SECOND
_SHUTDOWN_S = 0.3  # how long to keep reading the servers' output at shutdown
_REFUSAL_TEXTS = {
    Refusal.OTHER_USER: "the proxy refused a connection from another user's process",
    Refusal.UNKNOWN_OWNER: "the proxy dropped a connection whose owner it could not identify",
    Refusal.CONNECTION_LIMIT: "the proxy refused a connection because too many are open",
}

_CODEC: Codec[control.ToRouter] = Codec(control.ToRouter)


class _Stopped(Exception):
    """Raised in the task group's body to cancel its tasks."""


def run(payload: bytes) -> None:
    """Run the router that `payload`, a msgpack `RouterSpec`, describes."""
    spec = msgspec.msgpack.decode(payload, type=control.RouterSpec)
    raise_open_file_limit(RECOMMENDED_OPEN_FILES + 2 * CONNECTIONS_MAX)
    with socket.socket(socket.AF_UNIX) as listener, socket.socket(socket.AF_UNIX) as supervisor:
        listener.bind(spec.pipes_path)
        listener.listen(2 * len(spec.nodes))
        listener.setblocking(False)
        gc.freeze()
        with asyncio.Runner(loop_factory=loop_factory()) as runner:
            runner.run(_serve(spec, listener, supervisor))


async def _serve(spec: control.RouterSpec, listener: socket.socket, supervisor: socket.socket) -> None:
    try:
        async with asyncio.TaskGroup() as tasks:
            await ServerRouter(spec, listener, supervisor, tasks).run()
    except* _Stopped:
        pass
    except* EnvironmentFailed as errors:
        sys.stderr.write(f"{errors.exceptions[0]}\n")
        raise SystemExit(1) from None


class ServerRouter:
    """The router's state and main loop.

    `listener` accepts the pipe handovers. `supervisor` is the control socket, which `ServerRouter.run` connects.
    """

    def __init__(
        self, spec: control.RouterSpec, listener: socket.socket, supervisor: socket.socket, tasks: asyncio.TaskGroup
    ) -> None:
        self._spec = spec
        self._listener = listener
        self._supervisor = supervisor
        self._tasks = tasks
        self._frames = FrameSplitter()
        self._wakeup = asyncio.Event()
        self._clock = clock = LiveClock(spec.clock_path)
        self._outbox = outbox = Outbox(clock)
        self._roles = RoleTracker(clock, outbox)
        self._proxy = ServerProxy(tasks, self._create_rng("network"))
        self._links = LinkSampler()
        self._usage = UsageMeter()
        self._workload = ServerWorkload(spec, self._roles, clock, outbox, tasks, self._create_rng, self._wakeup.set)
        self._monitors = {
            server.node: ServerMonitor(server, spec.options, clock, outbox, self._roles) for server in spec.servers
        }
        self._adapter_nodes = {control.adapter_process_name(node): node for node in spec.nodes}
        log_dir = Path(spec.log_dir)
        self._names = {server.node: server.name for server in spec.servers}
        self._server_output = OutputReader(log_dir, outbox, self._names)
        self._adapter_output = OutputReader(
            log_dir,
            outbox,
            {
                control.adapter_process_name(server.node): control.adapter_process_name(server.name)
                for server in spec.servers
            },
        )
        self._pids: dict[NodeId, int] = {}
        self._bypasses = BypassDetector(self._names, self._pids, outbox)
        self._monitoring: dict[NodeId, asyncio.Task[None]] = {}
        self._finish_request_id: int | None = None
        self._tick_due_us: Micros = 0
        self._counted_us: Micros = 0
        self._is_stopping = False

    def _create_rng(self, name: str) -> random.Random:
        return random.Random(f"{self._spec.seed} {name}")

    async def run(self) -> NoReturn:
        loop = asyncio.get_running_loop()
        loop.add_signal_handler(signal.SIGTERM, self._stop)
        for node, proxy_port, port in self._spec.proxies:
            self._proxy.listen(node, proxy_port, port)
        self._supervisor.connect(self._spec.control_path)  # the supervisor now starts the servers
        loop.add_reader(self._supervisor, self._read_supervisor)
        self._tasks.create_task(self._accept_processes())
        self._tasks.create_task(self._measure_usage())
        self._tasks.create_task(self._bypasses.run())
        while not self._is_stopping:
            self._advance()
            timer = loop.call_later(self._timeout_s(), self._wakeup.set)
            await self._wakeup.wait()
            self._wakeup.clear()
            timer.cancel()
        await self._shut_down()
        raise _Stopped

    def _stop(self) -> None:
        self._is_stopping = True
        self._wakeup.set()

    def _timeout_s(self) -> float:
        """Return how long the main loop may sleep before a tick or a workload operation is due."""
        wait_us = self._tick_due_us - self._clock.machine_us
        if (due_us := self._workload.next_due_us) is not None:
            wait_us = min(wait_us, due_us - self._clock.lab_us)
        return math.ceil(max(0, wait_us) / MS) * MS / SECOND  # uvloop would fire a fraction of a millisecond early

    def _advance(self) -> None:
        """Run one iteration of the main loop: start due operations, call `_tick` if it is due, and send reports."""
        self._clock.update()
        self._workload.start_due_operations()
        is_tick = self._clock.machine_us >= self._tick_due_us
        if is_tick:
            self._tick()
        if self._roles.has_changed:
            self._report_traffic()
        if is_tick or self._outbox.is_urgent:
            self._flush_outbox()

    def _flush_outbox(self) -> None:
        """Send the queued reports to the supervisor."""
        try:
            self._supervisor.sendall(b"".join(map(_CODEC.encode, self._outbox.take())))
        except ConnectionError:
            self._stop()

    async def _shut_down(self) -> None:
        asyncio.get_running_loop().remove_reader(self._supervisor)
        for task in self._monitoring.values():
            task.cancel()
        self._workload.gateway.close()
        self._proxy.close()
        await self._server_output.wait_until_closed(_SHUTDOWN_S)
        self._report_output()
        self._flush_outbox()

    # ---- the supervisor ---------------------------------------------------------------------------------------------

    def _read_supervisor(self) -> None:
        data = b""
        with suppress(ConnectionError):
            data = self._supervisor.recv(256 * 1024)
        if not data:
            self._stop()
        self._clock.update()
        for body in self._frames.feed(data):
            self._handle_control(_CODEC.decode_body(body))
        self._wakeup.set()

    def _handle_control(self, message: control.ToRouter) -> None:
        match message:
            case control.SetPlan(plan=plan, partitions=partitions):
                self._proxy.set_plan(plan, partitions)
                self._bypasses.set_plan(plan)
                for node in self._spec.nodes:
                    self._outbox.emit(FaultPlanApplied(node, self._clock.machine_us, plan.version))
            case SetRate(rate=rate):
                self._workload.set_rate(rate)
            case control.SetFrozen(is_frozen=is_frozen):
                self._clock.set_frozen(is_frozen)
            case control.SetPaused(nodes=nodes):
                self._workload.paused = set(nodes)
            case control.RunCommand(request_id=request_id, text=text):
                self._run_command(request_id, parse(text, USER_NODE_LAB))
            case control.DrainOutput(request_id=request_id, node=process):
                self._forget_process(process)
                self._report_output()
                self._outbox.send(control.Response(request_id))
            case control.AwaitCluster(request_id=request_id):
                self._tasks.create_task(self._await_cluster(request_id))

    def _run_command(self, request_id: int, command: model.Command) -> None:
        if isinstance(command, model.Put | model.Get):
            self._workload.run_operation(request_id, command)
        else:  # the supervisor sends no other command than `finish`
            self._finish_request_id = request_id
            self._workload.request_final_reads()

    async def _await_cluster(self, request_id: int) -> None:
        """Respond to `request_id` once the workload can start.

        The workload's clients must be ready. Also wait for a leader, but for at most `_FIRST_LEADER_TIMEOUT_US`.
        """
        deadline_us = self._clock.lab_us + min(_FIRST_LEADER_TIMEOUT_US, self._spec.options.init_timeout_us)
        has_roles = any(server.role for server in self._spec.servers)
        while True:
            await asyncio.sleep(_TICK_US / SECOND)
            awaits_leader = has_roles and not self._roles.leaders and self._clock.lab_us < deadline_us
            if self._workload.are_clients_ready and not awaits_leader:
                break
        if has_roles and not self._roles.leaders:
            probed = next(server.node for server in self._spec.servers if server.role)
            text = (
                "no server reports that it is the leader; check the role probe in the server file. "
                f"{self._names[probed]}: {self._monitors[probed].describe_last_role_probe()}"
            )
            self._outbox.report_problem("", "no leader", text, control.ProblemKind.WARNING)
        for node, pid in list(self._pids.items()):  # a server may open more ports after it has become ready
            await self._monitors[node].check_listeners(pid)
        self._report_traffic()
        self._outbox.send(control.Response(request_id))
        self._wakeup.set()

    # ---- servers and adapters ---------------------------------------------------------------------------------------

    async def _accept_processes(self) -> None:
        loop = asyncio.get_running_loop()
        while True:
            connection, _ = await loop.sock_accept(self._listener)
            loop.add_reader(connection, self._receive_pipes, connection)

    def _receive_pipes(self, connection: socket.socket) -> None:
        asyncio.get_running_loop().remove_reader(connection)
        with connection:  # the process runs its program once this is closed
            data, descriptors, _, _ = socket.recv_fds(connection, HANDOVER_BYTES_MAX, HANDOVER_PIPES)
            if data and not self._is_stopping:
                self._clock.update()
                self._connect_process(
                    NodePipes(msgspec.msgpack.decode(data, type=Handover), PipeDescriptors(*descriptors))
                )

    def _connect_process(self, pipes: NodePipes) -> None:
        """Start using a server or adapter that has just handed over its pipes."""
        process = pipes.node
        self._forget_process(process)
        if process in self._adapter_nodes:
            self._adapter_output.watch(process, pipes.stderr)
            self._workload.gateway.connect_adapter(self._adapter_nodes[process], pipes)
            return
        pipes.close_stdin()  # a server has only its stderr pipe, which also receives its stdout
        os.close(pipes.stdout)
        self._server_output.watch(process, pipes.stderr)
        self._pids[process] = pipes.pid
        self._proxy.set_process_group(process, pipes.pid)
        on_ready = partial(self._workload.gateway.set_server_ready, process, True)
        self._monitoring[process] = self._tasks.create_task(
            self._monitors[process].run(pipes.epoch, pipes.pid, on_ready)
        )

    def _forget_process(self, process: str) -> None:
        """Save the last output of a server or adapter that has exited, and stop using it."""
        if process in self._adapter_nodes:
            self._adapter_output.drain(process)
            self._workload.gateway.disconnect_adapter(self._adapter_nodes[process])
        elif self._pids.pop(process, None) is not None:
            self._server_output.drain(process)
            self._monitoring.pop(process).cancel()
            self._proxy.set_process_group(process, None)
            self._workload.gateway.set_server_ready(process, False)
            self._roles.forget(process)

    # ---- periodic work ----------------------------------------------------------------------------------------------

    def _tick(self) -> None:
        """Do the work that is due every `_TICK_US`: handle timeouts, and report output, problems and traffic."""
        now = self._clock.machine_us
        self._tick_due_us = now + _TICK_US
        self._workload.check_deadlines()
        self._report_output()
        for refusal, text in _REFUSAL_TEXTS.items():
            if self._proxy.refusals.pop(refusal, 0):
                self._outbox.report_problem("", refusal, text, control.ProblemKind.WARNING)
        self._outbox.flush_problems()
        if self._finish_request_id is not None and self._workload.is_finished and not self._bypasses.is_busy:
            self._report_traffic()
            self._outbox.flush_problems(force=True)
            self._outbox.send(control.Response(self._finish_request_id))
            self._finish_request_id = None
        elif now - self._counted_us >= _COUNT_INTERVAL_US:
            self._report_traffic()

    async def _measure_usage(self) -> None:
        """Measure the servers' CPU and memory usage periodically, until cancelled."""
        while True:
            await asyncio.to_thread(self._usage.measure, set(self._pids.values()), self._clock.machine_us)
            await asyncio.sleep(USAGE_INTERVAL_US / SECOND)

    def _report_output(self) -> None:
        self._adapter_output.take()  # only saved to the log files
        for event in self._server_output.take():
            self._outbox.emit(event)

    def _report_traffic(self) -> None:
        self._counted_us = self._clock.machine_us
        self._roles.has_changed = False
        clients = self._workload.gateway.clients
        counts = self._links.sample(self._proxy.counters(), self._counted_us)
        self._outbox.emit(
            replace(
                counts,
                nodes=tuple(self._describe_server(node, counts.links) for node in self._spec.nodes),
                drops_by_fault=self._proxy.blocked_by_fault(),
                late=clients.late,
                timeouts=clients.timeouts,
                stale_leaders=self._roles.stale_leaders,
                cpu_us=round(time.process_time() * SECOND),
                memory_bytes=psutil.Process().memory_info().rss,
            )
        )

    def _describe_server(self, node: NodeId, links: tuple[LinkTraffic, ...]) -> NodeTraffic:
        role, term = self._roles.roles.get(node, ("", 0))
        pid = self._pids.get(node, 0)
        return NodeTraffic(
            node,
            sent=sum(link.sent for link in links if link.source == node),
            received=sum(link.sent for link in links if link.target == node),
            pending=self._workload.gateway.clients.count_pending(node),
            cpu_percent=self._usage.cpu_percent(pid),
            memory_bytes=self._usage.memory_bytes(pid),
            role=role,
            term=term,
        )
