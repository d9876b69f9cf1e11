"""`SimulatedNodes`: connects the nodes' processes to the engine, and gives each node its turns."""

from collections.abc import Callable, Iterable, Sequence
from pathlib import Path

from msgspec.structs import replace

from cluster.commands import model
from cluster.core.errors import EnvironmentFailed
from cluster.core.types import Micros, NodeId
from cluster.faults.fault_table import FaultTable
from cluster.server_file.passwords import mask_passwords
from cluster.telemetry.event_types.violations import ViolationDetail
from cluster.telemetry.events import Event, ProcessChanged
from cluster.user_systems.maelstrom.engine import Engine
from cluster.user_systems.maelstrom.initialization import PipeState
from cluster.user_systems.programs.crash_logs import build_exit, explain_startup_error, find_error
from cluster.user_systems.protocol.message import LINE_BYTES_MAX
from cluster.user_systems.protocol.outbox import Clock
from cluster.user_systems.sim.disk.machine import CrashReporter, Machine
from cluster.user_systems.sim.run.diagnostics import save_log
from cluster.user_systems.sim.run.launcher import Launcher
from cluster.user_systems.sim.runtimes.process import NodeProcess
from cluster.user_systems.sim.runtimes.turns import NodeExited, Turn
from cluster.user_systems.sim.setup import ProgramSetup, list_verbs

_STDERR_TAIL_LINES = 200


class SimulatedNodes:
    """The processes of one run. Call `close` at its end.

    Args:
        on_turn: Receives the output of every turn, before the engine does.
        log_disk: Receives a node's file operations, for the timeline.

    Attributes:
        is_starting: While this is set, a node's exit raises `EnvironmentFailed`. Later it is a protocol violation.
    """

    def __init__(
        self,
        launcher: Launcher,
        setup: ProgramSetup,
        data_dir: Path,
        engine: Engine,
        clock: Clock,
        emit: Callable[[Event], None],
        on_turn: Callable[[NodeId, Turn], None],
        log_disk: Callable[[NodeId, Iterable[object]], None],
        report_crash: CrashReporter,
        secrets: Sequence[str],
    ) -> None:
        self._secrets = secrets
        self._launcher = launcher
        self._setup = setup
        self._data_dir = data_dir
        self._engine = engine
        self._inboxes = engine.network.inboxes
        self._clock = clock
        self._emit = emit
        self._on_turn = on_turn
        self._processes: dict[NodeId, NodeProcess] = {}
        self._wake_us: dict[NodeId, Micros | None] = {}
        self._epochs = dict.fromkeys(setup.nodes, 0)
        self._ready: set[NodeId] = set()
        self._crashed: set[NodeId] = set()  # by a fault
        self._stderr_tails: dict[NodeId, list[str]] = {}
        self._log_disk = log_disk
        self._report_crash = report_crash
        self._plan_version = 0
        verbs = list_verbs(setup)
        self._can_crash = bool(verbs & {"crash", "power"}) or "crash" in setup.strike_kinds
        is_native = launcher.runtime.reports_byte_ranges
        self.machines = {
            node: Machine(node, setup, data_dir / node, clock, "power" in verbs, is_native=is_native)
            for node in setup.nodes
        }
        self.is_starting = True

    @property
    def are_ready(self) -> bool:
        """Whether every running node has completed its handshake."""
        return len(self._ready) == len(self._processes)

    @property
    def start_count(self) -> int:
        return sum(self._epochs.values())

    @property
    def next_due_us(self) -> Micros | None:
        earliest_us = None
        paused = self._engine.paused
        for node, wake_us in self._wake_us.items():
            if node in paused:
                continue
            due_us = self._clock.lab_us if self._inboxes[node].buffer else wake_us
            if due_us is not None and (earliest_us is None or due_us < earliest_us):
                earliest_us = due_us
        return earliest_us

    def start(self, nodes: Iterable[NodeId]) -> None:
        """Start those of `nodes` that are not running."""
        stopped = [node for node in nodes if node not in self._processes]
        for node in stopped:  # all are launched before any is awaited, so that they start in parallel
            self._processes[node] = NodeProcess(
                self._launcher.runtime,
                node,
                self._setup.seed,
                stall_threads=self._setup.stalls_threads,
                fresh=self._launcher.is_fresh,
                data_dir=str(self._data_dir / node),
                simulates_disk=self._setup.simulates_disk,
                simulates_directories=self._setup.simulates_directories,
                machine=self.machines[node] if self._can_crash else None,
                skipped_stalls=[stall for stall in self._setup.skipped_stalls if stall.node == node],
                now_us=self._clock.lab_us,
                watches=self._launcher.state_options.watches,
                debugger=self._launcher.debugger,
                secrets=self._secrets,
            )
            self._epochs[node] += 1
            self._stderr_tails[node] = []
            self._report_state(node, "starting", "started")
            self._engine.connect(node, self._epochs[node], 0)
        for node in stopped:
            self._run_turn(node, None)

    def mark_ready(self, node: NodeId) -> None:
        if node in self._processes:
            self._ready.add(node)
            self._report_state(node, "paused" if node in self._engine.paused else "up", "ready")

    def inspect_pipes(self, node: NodeId) -> PipeState:
        """Return the output that may explain why a node has not completed its handshake."""
        if node in self._ready or node not in self._processes:
            return PipeState()
        last_stderr = next(filter(str.strip, reversed(self._stderr_tails[node])), "")
        return PipeState(partial_output=self._processes[node].partial_output, last_stderr=last_stderr)

    def save_log(self, node: NodeId) -> str:
        return save_log(node, self._stderr_tails.get(node, ()))

    def advance(self) -> None:
        """Give a turn to each node that has input or a timer that is due."""
        now_us = self._clock.lab_us
        for node, wake_us in list(self._wake_us.items()):
            if self.machines[node].is_struck:
                continue
            inbox = self._inboxes[node]
            if node not in self._engine.paused and (inbox.buffer or (wake_us is not None and wake_us <= now_us)):
                lines = bytes(inbox.buffer).split(b"\n")[:-1]
                inbox.consume(len(inbox.buffer), now_us)
                self._run_turn(node, lines)

    def _run_turn(self, node: NodeId, lines: list[bytes] | None) -> None:
        """Deliver `lines`, or wait for the node's startup if they are None, and route its output."""
        process = self._processes[node]
        try:
            turn = process.start() if lines is None else process.tick(self._clock.lab_us, lines)
        except NodeExited as exited:
            self._handle_output(node, exited.turn)
            self._handle_exit(node, exited)
        else:
            self._handle_output(node, turn)

    def _handle_output(self, node: NodeId, turn: Turn) -> None:
        self._wake_us[node] = turn.wake
        self.machines[node].record_imports(turn.imports)
        states = self._engine.states
        if turn.watched is not None:
            states.read_watches(node, *turn.watched)
        if turn.stderr:
            logged = [line for line in turn.stderr if not states.read_line(node, line)]
            turn = replace(turn, stderr=[mask_passwords(line, self._secrets) for line in logged])
            self._stderr_tails[node] = (self._stderr_tails[node] + turn.stderr)[-_STDERR_TAIL_LINES:]
            for line in turn.stderr:
                self._engine.receive_stderr(node, line)
        self._on_turn(node, turn)
        self._log_disk(node, turn.operations)
        if states.is_active:
            states.end_step(node, had_input=turn.had_input, is_settled=turn.is_settled)
        self._engine.receive(node, [line if len(line) <= LINE_BYTES_MAX else None for line in turn.lines])

    def _handle_exit(self, node: NodeId, exited: NodeExited) -> None:
        if self.is_starting:
            details = explain_startup_error(self._stderr_tails[node], self._launcher.runtime.command)
            raise EnvironmentFailed(f"a node failed during init: {exited}{details}{self.save_log(node)}")
        error = find_error(self._stderr_tails[node]) if exited.status else ""
        error_type = error.partition(":")[0]
        # Different exceptions are different bugs, so the type is part of the problem's code.
        code = f"crash {error_type}" if error_type.isidentifier() else "crash"
        exit = build_exit(self._clock.lab_us, node, exited.status, self._stderr_tails[node], ())
        self._engine.outbox.report_problem(node, code, str(exited), detail=ViolationDetail(exit=exit))
        self._stop(node, "exited")

    def _stop(self, node: NodeId, reason: str) -> None:
        self._processes.pop(node).close()
        self.machines[node].is_struck = False
        del self._wake_us[node]
        self._ready.discard(node)
        self._engine.paused.discard(node)
        self._engine.disconnect(node)
        self._engine.forget_process(node)
        self._report_state(node, "down", reason)

    def apply_faults(self, faults: FaultTable) -> None:
        """Update the links, and kill, restart, pause and resume the nodes, as the active faults require."""
        plan = faults.plan()
        if plan.version != self._plan_version:
            self._plan_version = plan.version
            self._engine.network.set_plan(plan)
        paused = self._engine.paused
        for node in self._setup.nodes:
            if faults.is_crashed(node):
                self._crashed.add(node)
                if node in self._processes:
                    self._stop(node, "crash")
            elif node in self._crashed:
                self._crashed.remove(node)
                self.start([node])
            elif node in self._processes and faults.is_paused(node) != (node in paused):
                paused ^= {node}
                running = "up" if node in self._ready else "starting"
                self._report_state(node, *(("paused", "pause") if node in paused else (running, "resumed")))

    def lose_power(self, fault: model.Power) -> None:
        """Discard unsynced data of the fault's targets, which must be down."""
        for node in fault.targets:
            self._report_crash(node, "", self.machines[node].lose_power(fault.for_us))

    def _report_state(self, node: NodeId, state: str, reason: str) -> None:
        self._emit(ProcessChanged(self._clock.lab_us, node, state, 0, self._epochs[node], reason))

    def close(self) -> None:
        for process in self._processes.values():
            process.close()
