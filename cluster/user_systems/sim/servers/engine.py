"""`ServerEngine`: what the router does for servers in real time. It owns the network, the probes and the workload."""

import asyncio
import contextvars
import itertools
from collections.abc import Callable, Coroutine, Sequence
from functools import partial
from typing import Any, Final

from msgspec.structs import replace

from cluster.check.states.custom import CustomInvariant
from cluster.commands import model
from cluster.commands.dialect import USER_NODE_LAB
from cluster.commands.grammar import parse
from cluster.commands.targets import CLIENT
from cluster.core.errors import EnvironmentFailed
from cluster.core.types import SECOND, Micros, NodeId, Rng
from cluster.server_file.model import Server
from cluster.telemetry.event_types.traffic import TrafficCounted
from cluster.user_systems.application.work import WorkTally
from cluster.user_systems.clients.generator import Generator
from cluster.user_systems.programs.crash_logs import trace_error
from cluster.user_systems.protocol import control
from cluster.user_systems.protocol.outbox import Outbox
from cluster.user_systems.servers.cluster import ServerCluster
from cluster.user_systems.servers.commands import COMMAND_RUNNER
from cluster.user_systems.sim.run.diagnostics import save_log
from cluster.user_systems.sim.run.launcher import Launcher
from cluster.user_systems.sim.run.parts import find_earlier
from cluster.user_systems.sim.runtimes.native.settings import inherit_variables
from cluster.user_systems.sim.runtimes.turns import NodeExited, Turn
from cluster.user_systems.sim.servers.loop import VirtualLoop
from cluster.user_systems.sim.servers.networking.network import Network
from cluster.user_systems.sim.servers.networking.streams import CALLER, Dialer
from cluster.user_systems.sim.servers.networking.wires import OBSERVER, PacketLog, Wires
from cluster.user_systems.sim.servers.programs import Program, Programs
from cluster.user_systems.sim.servers.sandbox import Sandbox, without_time_zone
from cluster.user_systems.sim.setup import ProgramSetup

_ADAPTER_RESTART_US: Final[Micros] = SECOND  # as in real time


class _AdapterChannel:
    def __init__(self, program: Program, on_output: Callable[[bytes], None]) -> None:
        self._host = program.host
        self._host.on_stdout = on_output

    def send(self, line: bytes) -> None:
        self._host.inbox.append(line)

    def close(self) -> None:
        self._host.on_stdout = lambda _: None


class ServerEngine:
    """Create it while `loop` is active, and call `close` at the end.

    Attributes:
        effective_faults: The IDs of the faults, other than partitions, that have had an effect.
        is_formed: Whether the workload can start. Call `await_cluster` first.
        is_dead: Set it if the whole cluster has failed to recover, to skip the warnings about each server.
        unconfirmed_finish_request: As in the engine for message nodes.
        exited_adapters: The servers whose adapter has exited. The caller may reset it.
        common_error: Describes the error that the workload received most often, once it has finished.
    """

    def __init__(
        self,
        setup: ProgramSetup,
        sandbox: Sandbox,
        loop: VirtualLoop,
        launcher: Launcher,
        create_rng: Callable[[str], Rng],
        create_generator: Callable[..., Generator],
        on_turn: Callable[[str, Turn], None],
        invariants: Sequence[CustomInvariant],
        packet_log: PacketLog | None,
    ) -> None:
        self.sandbox = sandbox
        self.loop = loop
        self.outbox = Outbox(loop.clock)
        self.network = Network(Wires(loop, setup.seed, setup.options, packet_log), sandbox.ports, sandbox.aliases)
        self.programs = Programs(
            setup,
            sandbox,
            self.network,
            launcher.runtime.cwd,
            on_turn,
            debugger=launcher.debugger,
            log_setup_step=launcher.log_setup_step,
        )
        self.effective_faults = self.network.wires.links.effective_faults
        loop.create_connection = Dialer(self.network, sandbox.free_ports.pop()).connect
        self._observer = contextvars.copy_context()
        self._observer.run(CALLER.set, OBSERVER)
        self._observer.run(COMMAND_RUNNER.set, self.programs.run_probe)
        self._tasks = asyncio.TaskGroup()
        # allow(loose-task): the virtual loop's first task, which holds the TaskGroup
        self._root = loop.create_task(self._hold_tasks())
        loop.advance()
        spec = control.RouterSpec(
            options=replace(setup.options, allows_external=True),  # no listener is real
            nodes=setup.nodes,
            clients=setup.clients,
            seed=setup.seed,
            servers=sandbox.servers,
            checks=sandbox.checks,
        )
        self.tally = WorkTally(sandbox.servers, is_repro_13=not setup.options.has_refined_recovery)
        self.cluster = ServerCluster(
            spec,
            loop.clock,
            self.outbox,
            self._tasks,
            create_rng,
            create_generator,
            tally=self.tally,
            invariants=invariants,
            list_ports=self.network.list_ports,
            list_udp_ports=partial(self.network.list_ports, protocol="udp"),
            list_links=self.network.wires.links.counters,
            is_cut=self.network.wires.links.is_cut,
            resolves_names=True,
        )
        self.cluster.exceptions.explain = self.network.wires.describe_recent_split
        self.states = self.cluster.states
        self._workload = self.cluster.workload
        self._workload.gateway.request_ids = itertools.count(1)  # by which shrinking finds a witness's operations
        if not setup.extends_final_checks:
            self._workload.skip_rereads()
        self._running: set[NodeId] = set()
        self._adapters: dict[NodeId, Program] = {}
        self.exited_adapters: set[NodeId] = set()
        self.is_formed = False
        self.is_dead = False
        self.unconfirmed_finish_request: int | None = None
        self.common_error = ""

    async def _hold_tasks(self) -> None:
        async with self._tasks:
            await self.loop.create_future()

    def observe[T](self, coroutine: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
        return self._observer.run(self._tasks.create_task, coroutine)

    def close(self) -> None:
        self.programs.close()
        self._root.cancel()
        self.loop.advance()
        self.cluster.close()

    # ---- servers and adapters ---------------------------------------------------------------------------------------

    def connect(self, node: NodeId, epoch: int) -> None:
        self._running.add(node)
        self._observer.run(self.cluster.monitor, node, epoch, 0)

    def disconnect(self, node: NodeId) -> None:
        self._running.remove(node)
        self.cluster.forget(node)

    def await_cluster(self, leader_timeout_us: Micros) -> None:
        async def wait() -> None:
            await self.cluster.wait_until_formed(leader_timeout_us)
            self.is_formed = True

        self.observe(wait())

    def start_adapter(self, server: Server) -> None:
        node = server.node
        if server.client is None or not server.client.command or node in self._adapters or node not in self._running:
            return
        self._adapters[node] = self.programs.start(
            control.adapter_process_name(server.name),
            server.client.command,
            without_time_zone(inherit_variables())
            | {"FAULTLINE_NODE": node, "FAULTLINE_DATA": f"/faultline-{node}", "TMPDIR": "/tmp"},
            partial(self._handle_adapter_exit, server),
            machine=CLIENT,
            settings={"logs_stdout": 0},
        )
        self._workload.gateway.connect_adapter(node, partial(_AdapterChannel, self._adapters[node]))

    def renew_client(self, server: Server) -> None:
        """Replace a server's adapter or connections, and send it requests even if it is not ready."""
        if adapter := self._adapters.pop(server.node, None):
            self._workload.gateway.disconnect_adapter(server.node)
            self.programs.kill(adapter)
        self.exited_adapters.discard(server.node)
        self._workload.gateway.set_server_ready(server.node, True)
        self.start_adapter(server)

    def _handle_adapter_exit(self, server: Server, exited: NodeExited) -> None:
        adapter = self._adapters.pop(server.node)
        text = str(exited) + trace_error(list(adapter.log_tail)).location
        self.exited_adapters.add(server.node)
        if not self.is_formed:
            raise EnvironmentFailed(
                f"an adapter failed during startup: {text}{save_log(adapter.name, adapter.log_tail)}"
            )
        self._workload.gateway.disconnect_adapter(server.node)
        self.outbox.report_problem(server.node, "adapter exit", f"{text}; restarting it", control.ProblemKind.WARNING)
        self.loop.schedule(self.loop.clock.lab_us + _ADAPTER_RESTART_US, self.start_adapter, server)

    # ---- the driver -------------------------------------------------------------------------------------------------

    def set_rate(self, rate: float) -> None:
        self._workload.set_rate(rate)

    def execute(self, request: control.RunCommand) -> None:
        command = parse(request.text, USER_NODE_LAB)
        if isinstance(command, model.Put | model.Get):
            self._workload.run_operation(request.request_id, command)
        else:  # the only other one is `finish`, which follows the final reads
            self.observe(self._finish(request.request_id))

    @property
    def next_due_us(self) -> Micros | None:
        return find_earlier(self.loop.next_due_us, self._workload.next_due_us)

    def advance(self) -> None:
        self._workload.start_due_operations()
        self.loop.advance()
        if self._root.done():
            self._root.result()  # raises a task's error

    def tick(self) -> None:
        self._workload.check_deadlines()
        self.outbox.flush_problems()

    async def _finish(self, request_id: int) -> None:
        self.common_error = self._workload.gateway.describe_errors()
        await self.cluster.finish(() if self.is_dead else self._running)
        self.unconfirmed_finish_request = request_id

    def confirm_finish(self) -> None:
        if self.unconfirmed_finish_request is not None:
            self.outbox.flush_problems(force=True)
            self.outbox.send(control.Response(self.unconfirmed_finish_request))
            self.unconfirmed_finish_request = None

    def count_traffic(self) -> TrafficCounted:
        links = self.network.wires.links
        shown = {CLIENT, *(server.node for server in self.sandbox.servers)}
        return replace(
            self.cluster.count_traffic([each for each in links.counters() if {each.source, each.target} <= shown]),
            drops_by_fault=dict(links.blocked_by_fault),
            effective_faults=tuple(sorted(self.effective_faults)),
        )
