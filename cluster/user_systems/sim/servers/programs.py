"""`Programs`: starts the native programs of a run, and gives each its turns."""

import asyncio
import math
import os
import shutil
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from typing import Final

from cluster.core.types import MS, SECOND, Micros
from cluster.server_file.passwords import mask_passwords
from cluster.sim.rng import SeededRng
from cluster.telemetry.event_types.traffic import StderrLine
from cluster.user_systems.servers.commands import CommandResult
from cluster.user_systems.sim.disk.machine import Machine
from cluster.user_systems.sim.runtimes.native.launch import ServerRuntime
from cluster.user_systems.sim.runtimes.native.settings import choose_uptime_ns
from cluster.user_systems.sim.runtimes.process import NodeProcess
from cluster.user_systems.sim.runtimes.turns import NodeDebugger, NodeExited, Turn
from cluster.user_systems.sim.servers.certificates import find_latest_issue_s
from cluster.user_systems.sim.servers.networking.host import Host
from cluster.user_systems.sim.servers.networking.network import Network
from cluster.user_systems.sim.servers.networking.wires import OBSERVER
from cluster.user_systems.sim.servers.sandbox import Sandbox, build_environment, resolve_folder
from cluster.user_systems.sim.setup import HOP_US, ProgramSetup

NANOS_PER_US: Final = 1_000

_BUSY_LIMIT_S: Final = 20.0  # a server can compute for seconds as it starts or recovers
_TIMER_TICK_US: Final = MS  # timers fire together, as in a kernel without high-resolution ones, which saves turns
_LOG_TAIL_LINES: Final = 200
_SEPARATE_LOG: Final = 2  # as in runtime/transfers.c
# From a fast SSD to a cloud volume. An early acknowledgement shows only if the sync takes longer than the response.
_SYNC_TIMES_US: Final = (1 * MS, 2 * MS, 5 * MS, 10 * MS)
_BOOT_TIMES_NS: Final = (30 * 10**9, 90 * 10**9)  # from the kernel's start to a server's
_CERTIFICATE_AGE_S: Final = 3_600  # so that a clock fault does not make one invalid
_START_GAPS_US: Final = (2 * MS, 6 * MS)  # about as when a script starts one server after another


class MachineClock:
    """The time that has passed on a machine, which `drift` makes faster or slower than virtual time."""

    def __init__(self) -> None:
        self.rate = 1.0
        self._changed_us: Micros = 0
        self._shown_us: Micros = 0  # at `_changed_us`

    def set_rate(self, rate: float, now_us: Micros) -> None:
        self._shown_us = self.read(now_us)
        self._changed_us = now_us
        self.rate = rate

    def read(self, now_us: Micros) -> Micros:
        elapsed_us = now_us - self._changed_us
        return self._shown_us + (elapsed_us if self.rate == 1.0 else round(elapsed_us * self.rate))

    def find_time(self, shown_us: Micros) -> Micros:
        elapsed_us = shown_us - self._shown_us
        return self._changed_us + (elapsed_us if self.rate == 1.0 else math.ceil(elapsed_us / self.rate))


@dataclass(eq=False, kw_only=True, slots=True)
class Program:
    """A running program. `name` is its node, unless it is an adapter or a probe."""

    name: str
    launch: Callable[..., NodeProcess]
    host: Host
    ports: range
    clock: MachineClock
    on_exit: Callable[[NodeExited], None]
    on_turn: Callable[[Turn], None] = lambda _: None  # only for a turn with logs or reports
    log_tail: deque[str] = field(default_factory=lambda: deque(maxlen=_LOG_TAIL_LINES))
    due_us: Micros | None = 0
    process: NodeProcess | None = None  # from its first turn, so that two programs never run at once
    is_paused: bool = False
    has_exited: bool = False
    has_separate_log: bool = False  # whether its stdout is a log that arrives in packets
    held_packets: list[bytes] | None = None  # see `stagger`


class Programs:
    """The running programs of one run. `on_turn` receives the output of every turn. Call `close` at the end."""

    def __init__(
        self,
        setup: ProgramSetup,
        sandbox: Sandbox,
        network: Network,
        cwd: str,
        on_turn: Callable[[str, Turn], None],
        *,
        debugger: NodeDebugger | None = None,
        log_setup_step: Callable[[StderrLine], None] | None = None,
    ) -> None:
        self._setup = setup
        self._sandbox = sandbox
        self._network = network
        self._clock = network.wires.loop.clock
        self._cwd = cwd
        self._on_turn = on_turn
        self._passwords = sandbox.servers[0].masked
        self._running: tuple[Program, ...] = ()  # replaced, because a turn can change it during `advance`
        sync_ns = SeededRng(setup.seed, "sync").choice(_SYNC_TIMES_US) * NANOS_PER_US
        self._settings = sandbox.settings | {
            "sync_min": sync_ns // 2,
            "sync_max": sync_ns,
            # No response can arrive sooner, so such a short sleep needs no turn. Go makes one after every wake-up.
            "run_ahead": HOP_US * NANOS_PER_US,
            "has_direct_loopback": 1,  # etcd passes each request to itself, which would take four more turns
            "logs_stdout": 1,
            "batch_time_max": SECOND * NANOS_PER_US,  # a server reads the clock without a trap
        }
        self._earliest_s = self._find_earliest_s()
        self._uptimes_ns: dict[str, int] = {}
        self._last_start_us: Micros = -1
        self.start_count = 0
        self.expects_hang = False  # in the next turn
        self._debugger = debugger
        self._log_setup_step = log_setup_step

    def _find_earliest_s(self) -> int:
        programs = (*self._sandbox.programs.values(), *self._sandbox.checks)
        dates = (find_latest_issue_s(each, self._sandbox.to_real_path(each.cwd) or self._cwd) for each in programs)
        return max(dates) + _CERTIFICATE_AGE_S

    def start(
        self,
        name: str,
        command: Sequence[str],
        environment: Mapping[str, str],
        on_exit: Callable[[NodeExited], None],
        *,
        machine: str = OBSERVER,
        clock: MachineClock | None = None,
        disk: Machine | None = None,
        settings: Mapping[str, object] = {},
    ) -> Program:
        """Launch a program, which gets its first turn in this step."""
        server = self._sandbox.programs.get(name)
        cwd = self._cwd
        if server and server.cwd:
            cwd = self._sandbox.to_real_path(server.cwd)
            command = (server.locate(command[0]), *command[1:])
        command = _resolve_command(command, environment)
        clock = clock or MachineClock()
        ports = self._sandbox.free_ports.pop(0)
        if self._debugger is not None and server:
            settings = {**settings, "holds_first_write": 1}
        own_settings = {"first_port": ports.start, "port_count": len(ports), "uptime": self.find_uptime_ns(machine)}
        overrides = {**self._settings, **own_settings, **settings}
        launch = partial(
            NodeProcess,
            ServerRuntime(command, command[0], cwd=cwd, overrides=overrides, inherited=environment),
            name,
            self._setup.seed,
            stall_threads=self._setup.stalls_threads and machine == name,
            skipped_stalls=[stall for stall in self._setup.skipped_stalls if stall.node == name],
            data_dir=str(self._sandbox.root / name) if server else "",
            machine=disk,
            earliest_s=self._earliest_s,
            busy_limit_s=_BUSY_LIMIT_S,
            debugger=self._debugger,
            label=server.name if server else name,
            secrets=self._passwords,
        )
        host = Host(self._network, machine)
        self._running += (Program(name=name, launch=launch, host=host, ports=ports, clock=clock, on_exit=on_exit),)
        self.start_count += 1
        return self._running[-1]

    def stagger(self, program: Program) -> None:
        """Delay a new server's first turn if another is starting, because many seed their timeouts with the time.

        An offset between the wall clocks would instead be a skew that no fault explains. The packets of these servers
        are held until the last has started, so that the delay causes no refused connection.
        """
        if self._last_start_us < self._clock.lab_us:
            self._last_start_us = self._clock.lab_us
        else:
            self._last_start_us += SeededRng(self._setup.seed, "start", program.name).between(*_START_GAPS_US)
        program.due_us = self._last_start_us
        program.held_packets = []

    def find_uptime_ns(self, machine: str) -> int:
        """Return the difference between a machine's monotonic clock and its `MachineClock`."""
        return self._uptimes_ns.get(machine) or choose_uptime_ns(self._setup.seed, machine)

    def reboot(self, machine: str, clock: MachineClock) -> None:
        """Restart the monotonic clock that a machine's next programs read."""
        boot_ns = SeededRng(self._setup.seed, "boot", machine, self._clock.lab_us).between(*_BOOT_TIMES_NS)
        self._uptimes_ns[machine] = boot_ns - clock.read(self._clock.lab_us) * NANOS_PER_US

    def kill(self, program: Program) -> None:
        """End a program without calling its `on_exit`."""
        if program not in self._running:
            return
        self._running = tuple(each for each in self._running if each is not program)
        program.is_paused = True  # `advance` may be about to visit it
        if program.process is not None:
            program.process.close()
        program.host.close()
        self._sandbox.free_ports.append(program.ports)

    def flush_log(self, program: Program) -> None:
        """Log the unfinished line of a program that has timed out, such as "Waiting for db....."."""
        if program.process is not None and (rest := program.process.pipes.stderr):
            self._handle_output(program, Turn(stderr=[line.decode(errors="replace") for line in rest.splitlines()]))

    async def run_probe(
        self, command: Sequence[str], variables: Mapping[str, str], bytes_max: int, *, separates_streams: bool = False
    ) -> CommandResult:
        """Run the command of a probe or a check. See `RunCommand`."""
        exits = asyncio.Queue[NodeExited]()
        stdout = bytearray()
        stderr = bytearray()

        def collect(stream: bytearray, data: bytes) -> None:
            stream.extend(data[: bytes_max - len(stream)])

        def collect_log(turn: Turn) -> None:
            text = "".join(f"{line}\n" for line in turn.stderr)
            collect(stderr if separates_streams else stdout, text.encode())

        name = f"the probe {os.path.basename(command[0])}"
        settings = {"logs_stdout": _SEPARATE_LOG} if separates_streams else {}
        program = self.start(name, command, build_environment(variables), exits.put_nowait, settings=settings)
        program.on_turn = collect_log
        program.host.on_stdout = partial(collect, stdout)
        program.has_separate_log = separates_streams
        try:
            exited = await exits.get()
            return CommandResult(exited.status, bytes(stdout), bytes(stderr))
        finally:
            self.kill(program)

    def list_processes(self) -> list[NodeProcess]:
        return [program.process for program in self._running if program.process is not None]

    @property
    def have_started(self) -> bool:
        return self._clock.lab_us >= self._last_start_us

    @property
    def next_due_us(self) -> Micros | None:
        earliest_us = None
        for program in self._running:
            due_us = 0 if program.host.inbox else program.due_us
            if due_us is not None and not program.is_paused and (earliest_us is None or due_us < earliest_us):
                earliest_us = due_us
        return earliest_us

    def advance(self) -> None:
        now_us = self._clock.lab_us
        for program in self._running:
            is_due = program.host.inbox or (program.due_us is not None and program.due_us <= now_us)
            if is_due and not program.is_paused:
                self._run_turn(program)

    def _run_turn(self, program: Program) -> None:
        try:
            if program.process is not None:
                now_us = self._clock.lab_us
                program.process.expects_hang = self.expects_hang
                turn = program.process.tick(program.clock.read(now_us), program.host.take_inbox(), now_us)
            else:
                program.process = program.launch(now_us=program.clock.read(self._clock.lab_us))
                program.process.expects_hang = self.expects_hang
                turn = program.process.start(self._clock.lab_us)
        except NodeExited as exited:
            program.has_exited = True
            self._handle_output(program, exited.turn)
            self.kill(program)
            program.on_exit(exited)
        else:
            self._handle_output(program, turn)

    def _handle_output(self, program: Program, turn: Turn) -> None:
        program.due_us = None if turn.wake is None else program.clock.find_time(turn.wake + -turn.wake % _TIMER_TICK_US)
        if program.held_packets is None:
            if turn.lines:
                program.host.send(turn.lines)
        elif self._clock.lab_us < self._last_start_us:
            program.held_packets += turn.lines
            program.due_us = min(program.due_us or self._last_start_us, self._last_start_us)
        else:
            program.host.send(program.held_packets + turn.lines)
            program.held_packets = None
        if program.has_separate_log:  # the trace hash covers no log
            turn.lines = [line for line in turn.lines if not line.startswith(b"stdout ")]
        if turn.stderr or turn.has_reports:
            program.on_turn(turn)
        if self._debugger is not None:
            self._debugger.record_log(program.name, turn.stderr)
        if turn.stderr:
            program.log_tail += (mask_passwords(line, self._passwords) for line in turn.stderr[-_LOG_TAIL_LINES:])
            if self._log_setup_step and (server := self._sandbox.programs.get(program.name)) and server.is_setup:
                for line in turn.stderr:
                    text = mask_passwords(line, self._passwords)
                    self._log_setup_step(StderrLine(self._clock.lab_us, server.node, text))
        self._on_turn(program.name, turn)

    def close(self) -> None:
        while self._running:
            self.kill(self._running[-1])


def _resolve_command(command: Sequence[str], environment: Mapping[str, str]) -> tuple[str, ...]:
    """Find the program on PATH. As in real time, /bin/sh runs a text file without a #! line."""
    path = resolve_folder(shutil.which(command[0], path=environment.get("PATH")) or command[0])
    with suppress(OSError), open(path, "rb") as file:  # a path in {data} exists only in the simulation
        start = file.read(256)
        if b"\0" not in start and not start.startswith(b"#!"):
            return ("/bin/sh", path, *command[1:])
    return (path, *command[1:])
