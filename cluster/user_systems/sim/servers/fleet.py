"""`ServerFleet`: the life of each simulated server, from its dependencies and `init` to its faults and exits."""

import re
import signal
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Final

from cluster.commands import model
from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.core.types import SECOND, Micros, NodeId
from cluster.faults.fault_table import FaultTable
from cluster.faults.plan import NodeFault
from cluster.lab.supervisor.fleet import STOP_GRACE_S
from cluster.server_file.model import Server
from cluster.telemetry.event_types.traffic import DriverStopped
from cluster.telemetry.event_types.violations import ViolationDetail
from cluster.telemetry.events import Event, ProcessChanged, UnexpectedExit
from cluster.text.stderr_errors import quote_last_line
from cluster.user_systems.application.exits import RESTART_DELAY_US, SUITE_STOP_REASON, ExitPolicy
from cluster.user_systems.programs.crash_logs import (
    build_exit,
    ends_with_stack_trace,
    explain_startup_error,
    trace_error,
)
from cluster.user_systems.protocol.control import ProblemKind
from cluster.user_systems.router.launcher import create_files, empty_directory, prepare_cwd
from cluster.user_systems.sim.disk.machine import CrashReporter, Machine, list_first
from cluster.user_systems.sim.run.diagnostics import save_log
from cluster.user_systems.sim.runtimes.base import USE_OWN
from cluster.user_systems.sim.runtimes.turns import NodeExited, Turn
from cluster.user_systems.sim.servers.engine import ServerEngine
from cluster.user_systems.sim.servers.networking.tcp import Endpoint
from cluster.user_systems.sim.servers.programs import NANOS_PER_US, MachineClock, Program
from cluster.user_systems.sim.servers.sandbox import build_environment
from cluster.user_systems.sim.setup import ProgramSetup, list_verbs

_DISK_EXIT_US: Final[Micros] = 10 * SECOND  # as in real time, a disk error does not explain a later exit
# Servers also reopen locks, PID files and unpacked code, but can do without them.
_DISPOSABLE_FILE: Final = re.compile(r"(?i)((?<![a-z])(lock|lck|pid)(file)?|\.(so[.\d]*|jar|class|pyc|dll))$")
_BUG_SIGNALS: Final = (signal.SIGSEGV, signal.SIGBUS, signal.SIGILL, signal.SIGFPE)  # no server chooses to end so


@dataclass
class _Member:
    """A server or a setup step.

    Attributes:
        is_ready: For a setup step, whether it has succeeded.
        awaits_restart: Whether it is down because of a fault, and starts again when no fault keeps it down.
        excused_until_us: Until then, an injected disk error explains its exit.
        restart_due_us: When the delay after its own exit ends.
        is_held_down: Whether an action keeps it from starting.
        initializer: Its `init` command or setup step, while that runs.
    """

    server: Server
    clock: MachineClock = field(default_factory=MachineClock)
    conditions: dict[str, int] = field(default_factory=dict)  # the runtime's settings for its clock and disk faults
    program: Program | None = None
    log_tail: Sequence[str] = ()
    epoch: int = 0
    is_ready: bool = False
    has_been_ready: bool = False  # since its `init`
    is_stopping: bool = False
    awaits_restart: bool = False
    is_held_down: bool = False
    has_finished: bool = False
    is_wiped: bool = False
    initializer: Program | None = None
    missing: Counter[str] = field(default_factory=Counter)  # one that it has survived before explains no exit
    has_written: bool = False
    has_lost_power: bool = False
    excused_until_us: Micros = 0
    restart_due_us: Micros = 0


class ServerFleet:
    """The servers of one run. While `is_starting`, an exit raises `EnvironmentFailed`. Later `on_exit` applies."""

    def __init__(
        self,
        setup: ProgramSetup,
        engine: ServerEngine,
        emit: Callable[[Event], None],
        report_crash: CrashReporter,
        exits: ExitPolicy,
    ) -> None:
        self._setup = setup
        self._engine = engine
        self._programs = engine.programs
        self._clock = engine.loop.clock
        self._emit = emit
        self._report_crash = report_crash
        self._exits = exits
        self._faults = FaultTable()
        self._members = {node: _Member(server) for node, server in engine.sandbox.programs.items()}
        self._drivers = [each for each in self._members.values() if each.server.is_driver]
        # For their first start.
        self._waiting = [node for node, each in self._members.items() if not each.server.is_driver]
        can_lose_power = "power" in (*list_verbs(setup), *setup.strike_kinds, *setup.point_kinds, *setup.trigger_kinds)
        self.machines = {
            node: Machine(node, setup, engine.sandbox.root / node, self._clock, can_lose_power)
            for node in self._members
        }
        self.notes: dict[str, str] = {}
        self.is_starting = True
        self.extra_args: dict[NodeId, Sequence[str]] = {}  # from actions
        self.on_connect: Callable[[Endpoint], None] = lambda _: None  # for each connection that a server opens
        self.excuse_exit: Callable[[NodeId, int, Sequence[str]], str] = lambda *_: ""

    @property
    def are_ready(self) -> bool:
        if self._waiting or not self._programs.have_started or any(map(self._is_restarting, self._members.values())):
            return False
        return all(each.is_ready or not (each.program or each.initializer) for each in self._members.values())

    @property
    def next_due_us(self) -> Micros | None:
        return self._programs.next_due_us

    @property
    def start_count(self) -> int:
        return self._programs.start_count

    def advance(self) -> None:
        self._programs.advance()

    def find_program(self, node: NodeId) -> Program | None:
        return self._members[node].program

    def is_ready(self, node: NodeId) -> bool:
        return self._members[node].is_ready

    def has_been_ready(self, node: NodeId) -> bool:
        return self._members[node].has_been_ready

    def is_missing(self, node: NodeId) -> bool:
        """Return whether a server stays down, although the service may need it."""
        member = self._members[node]
        is_unneeded = member.has_finished and not member.server.client
        return not (member.program or is_unneeded or self._is_restarting(member))

    def _is_restarting(self, member: _Member) -> bool:
        return self._clock.lab_us < member.restart_due_us

    def has_survived_disk_error(self, node: NodeId) -> bool:
        return bool(self._members[node].excused_until_us)

    def save_log(self, node: NodeId) -> str:
        return save_log(self._members[node].server.name, self._members[node].log_tail)

    # ---- starts -----------------------------------------------------------------------------------------------------

    def start(self, nodes: Iterable[NodeId]) -> None:
        """Start those of `nodes` that are down. The first time, each waits for its dependencies."""
        for node in nodes:
            is_early = self.is_starting and self._members[node].server.is_driver
            if self._members[node].program is None and node not in self._waiting and not is_early:
                self._run_command(self._members[node])
        for node in list(self._waiting):
            if all(self._members[other].is_ready for other in self._members[node].server.depends_on):
                self._waiting.remove(node)
                self._initialize(self._members[node])

    def start_drivers(self) -> None:
        for member in self._drivers:
            self._initialize(member)

    def is_running(self, node: NodeId) -> bool:
        member = self._members[node]
        return bool(member.program or member.initializer)

    def stays_down(self, node: NodeId) -> bool:
        return not self.is_running(node) and not self._is_restarting(self._members[node])

    def stop_drivers(self) -> None:
        """Send each driver its stop signal. `are_ready` is false until all have exited."""
        for member in self._drivers:
            member.is_held_down = member.has_finished = True
            if member.program is not None and not member.is_stopping:
                server = member.server
                self._emit(DriverStopped(self._clock.lab_us, server.node, server.stop_signal or "SIGTERM"))
                self._stop_gracefully(member, member.program)

    def kill_suites(self) -> None:
        for member in self._drivers:
            if member.server.is_suite:
                member.has_finished = True
                self.hold_down(member.server.node, SUITE_STOP_REASON)

    def _initialize(self, member: _Member) -> None:
        member.has_been_ready = False
        create_files(self._engine.sandbox.root / member.server.node, member.server.files)
        self.machines[member.server.node].file_table.clear_tree(self._engine.sandbox.root / member.server.node)
        self._prepare_cwd(member.server)
        if member.server.init:
            self._run_once(member, member.server.init, self._finish_init)
        else:
            self._finish_init(member)

    def _prepare_cwd(self, server: Server) -> None:
        sandbox = self._engine.sandbox
        if server.cwd:
            prepare_cwd(sandbox.root / server.node, sandbox.to_real_path(server.cwd))

    def _finish_init(self, member: _Member) -> None:
        if member.server.is_setup:
            self._run_once(member, member.server.command, lambda _: self.mark_ready(member.server.node))
            return
        self.machines[member.server.node].mark_durable()  # as if it had been installed long ago
        member.is_wiped = False
        member.awaits_restart = True
        self._reconcile(member)

    def _run_once(self, member: _Member, command: Sequence[str], on_success: Callable[[_Member], None]) -> None:
        server = member.server
        subject = "a setup step" if server.is_setup else "an init command"
        timeout_us = self._setup.options.init_timeout_us

        def time_out() -> None:
            self._programs.flush_log(program)
            reason = f"{server.name} did not finish within {timeout_us / SECOND:g} s (ready_timeout)"
            quote = quote_last_line(program.log_tail)
            raise EnvironmentFailed(f"{subject} failed: {reason}{quote}{self.save_log(server.node)}")

        def handle_exit(exited: NodeExited) -> None:
            timer.cancel()
            member.initializer = None
            if exited.status:
                raise self._describe_failed_start(f"{subject} failed", member, exited)
            on_success(member)

        timer = self._engine.loop.schedule(self._clock.lab_us + timeout_us, time_out)
        member.initializer = program = self._programs.start(
            server.node, command, build_environment(server.env), handle_exit, machine=server.node
        )
        member.log_tail = member.initializer.log_tail

    def _run_command(self, member: _Member) -> None:
        if member.is_held_down or member.initializer:
            return
        if member.is_wiped:
            self._initialize(member)
            return
        node = member.server.node
        self._prepare_cwd(member.server)  # an action may have deleted it
        member.program = self._programs.start(
            node,
            (*member.server.command, *self.extra_args.get(node, ())),
            build_environment(member.server.env),
            partial(self._handle_exit, member),
            machine=node,
            clock=member.clock,
            disk=self.machines[node] if self.machines[node].disk or self.machines[node].stops_between else None,
            settings=member.conditions,
        )
        self._programs.stagger(member.program)
        member.program.host.on_connect = self.on_connect
        member.program.on_turn = partial(self._follow_turn, member)
        member.log_tail = member.program.log_tail
        member.awaits_restart = member.has_finished = False
        member.excused_until_us = 0
        member.epoch += 1
        self._report_state(member, "starting", "started")
        self._engine.connect(node, member.epoch)
        self._reconcile(member)  # a pause can outlast a graceful stop

    def mark_ready(self, node: NodeId) -> None:
        member = self._members[node]
        if member.server.is_setup:
            member.is_ready = True
        elif member.program is not None and not member.is_stopping:
            member.is_ready = member.has_been_ready = True
            self._report_state(member, "paused" if member.program.is_paused else "up", "ready")
            self._engine.start_adapter(member.server)
        self.start(())

    # ---- exits ------------------------------------------------------------------------------------------------------

    def _follow_turn(self, member: _Member, turn: Turn) -> None:
        member.has_written |= bool(turn.operations)
        for path in turn.temporary_files:
            if member.has_lost_power and not _DISPOSABLE_FILE.search(path):
                text = f"{member.server.name} reopened {path} after a power loss; that file's durability was not tested"
                self.notes.setdefault("temporary data", f"{text}, because power loses data only in {{data}}")
        for feature in turn.missing:
            member.missing[feature] += 1
        for mode in turn.disk_effects:
            if mode in ("fail", "full"):
                member.excused_until_us = self._clock.lab_us + _DISK_EXIT_US
            self._engine.effective_faults.update(self._list_disk_faults(member.server.node, mode))

    def _list_disk_faults(self, node: NodeId, *modes: str) -> list[int]:
        faults = (fault for fault in self._faults.active() if node in fault.targets)
        return [fault.id for fault in faults if isinstance(fault.command, model.Disk) and fault.command.mode in modes]

    def _describe_failed_start(self, subject: str, member: _Member, exited: NodeExited) -> EnvironmentFailed:
        server = member.server
        details = explain_startup_error(list(member.log_tail), server.command)
        if not exited.status:
            details = (
                f"; a server must stay in the foreground, and a command that runs once belongs in [setup.{server.name}]"
            )
        elif missing := _list_quoted_missing(exited.turn, member.log_tail) or list(exited.turn.missing):
            details += f"; the simulated host lacks {list_first(missing)}"
        text = f"{subject}: {exited}{details}"
        return EnvironmentFailed(text + self.save_log(server.node))

    def _handle_exit(self, member: _Member, exited: NodeExited) -> None:
        if self.is_starting:
            raise self._describe_failed_start("a server failed during startup", member, exited)
        text = str(exited)
        if (error := trace_error(list(member.log_tail), member.server.command)).message in text:
            text += error.location
        split = self._engine.network.wires.describe_recent_split(member.server.node)
        text += split
        self._engine.cluster.exceptions.forget_quoted(member.server.name, text)
        reason = "exited"
        exit = None
        if -exited.status in _BUG_SIGNALS:
            member.excused_until_us = 0
            member.is_stopping = False
        missing = [feature for feature in exited.turn.missing if member.missing[feature] == 1]
        if self._clock.lab_us < member.excused_until_us:  # after a failed sync, it cannot know what its files hold
            self.notes.setdefault("disk exit", f"after an injected disk error, {text}")
            member.awaits_restart = True
        elif not member.is_stopping and (state := self.excuse_exit(member.server.node, exited.status, member.log_tail)):
            reason = f"exited with {exited.status} ({state})"
        elif missing and not member.is_stopping:
            raise UsageError(f"{text}, after using {list_first(missing)}, which cannot be simulated; {USE_OWN}")
        elif not member.is_stopping:
            server = member.server
            exit = build_exit(self._clock.lab_us, server.node, exited.status, member.log_tail, server.command)
        # A restart would not help a server that cannot read what a crash has left of its files.
        is_damaged = not member.is_ready and bool(self.machines[member.server.node].details)
        self._kill(member, reason)
        if exit:
            self._emit(exit)
            self._apply_exit_policy(member, exit, text, split.removeprefix("; "), is_damaged=is_damaged)
        self._engine.loop.call_soon(self._reconcile, member)

    def _apply_exit_policy(
        self, member: _Member, exit: UnexpectedExit, text: str, split: str, *, is_damaged: bool
    ) -> None:
        action, hint = self._exits.decide(exit, has_stack_trace=ends_with_stack_trace(list(member.log_tail)))
        if action == "fail":
            hint = "" if is_damaged and member.server.on_exit == "fail" else hint
            detail = ViolationDetail(exit=exit, hint=split if split and exit.crashed else hint)
            text += f" ({hint})" if hint else ""
            self._engine.outbox.report_problem(exit.process, "crash", text, ProblemKind.CRASH, detail)
        elif action == "finish":
            member.has_finished = True
        else:
            member.awaits_restart = True
            member.restart_due_us = self._clock.lab_us + RESTART_DELAY_US
            self._engine.loop.schedule(member.restart_due_us, self._reconcile, member)

    def _kill(self, member: _Member, reason: str) -> None:
        assert member.program is not None
        self._programs.kill(member.program)
        self.machines[member.server.node].end_process()
        member.program = None
        member.is_ready = member.is_stopping = False
        self._engine.disconnect(member.server.node)
        self._report_state(member, "down", reason)

    def _stop_gracefully(self, member: _Member, program: Program) -> None:
        def give_up() -> None:
            if member.program is program:
                self._kill(member, "killed after its stop signal")
                self._reconcile(member)

        member.is_stopping = True
        member.is_ready = program.is_paused = False
        program.host.inbox.append(b"!signal %d 0" % signal.Signals[member.server.stop_signal or "SIGTERM"])
        self._engine.loop.call_later(STOP_GRACE_S, give_up)

    # ---- faults -----------------------------------------------------------------------------------------------------

    def apply_faults(self, faults: FaultTable) -> None:
        self._faults = faults
        conditions = {fault.node: fault for fault in faults.plan().nodes}
        powered_off = {
            node for each in faults.active() if isinstance(each.command, model.Power) for node in each.targets
        }
        self._engine.network.set_faults((link for each in faults.active() for link in each.plan.links), powered_off)
        for node in self._setup.nodes:
            self._set_conditions(self._members[node], conditions.get(node, NodeFault(node)))
            self._reconcile(self._members[node])
        self._engine.cluster.workload.paused = set(filter(faults.is_paused, self._setup.nodes))

    def _set_conditions(self, member: _Member, fault: NodeFault) -> None:
        conditions = {
            "skew": fault.skew_us * NANOS_PER_US,
            "disk_delay": fault.disk_delay_us * NANOS_PER_US,
            "disk_hangs": int(fault.disk == "hang"),
            "disk_fails": int(fault.disk == "fail"),
            "disk_is_full": int(bool(self._list_disk_faults(fault.node, "full"))),
        }
        changes = {name: value for name, value in conditions.items() if value != member.conditions.get(name, 0)}
        member.conditions = conditions
        if changes or fault.drift != member.clock.rate:
            member.clock.set_rate(fault.drift, self._clock.lab_us)
            if member.program is not None:
                member.program.host.inbox += [f"!{name} {value}".encode() for name, value in changes.items()]
                member.program.due_us = 0

    def _reconcile(self, member: _Member) -> None:
        """Kill, stop, restart, pause or resume a server, as the active faults require."""
        node = member.server.node
        program = member.program
        commands = [fault.command for fault in self._faults.active() if node in fault.targets]
        crashes = [command for command in commands if isinstance(command, model.Crash)]
        member.awaits_restart |= bool(crashes)
        if program is None:
            has_broken_disk = member.excused_until_us and self._list_disk_faults(node, "fail", "full")
            if member.awaits_restart and not crashes and not has_broken_disk and not self._is_restarting(member):
                self._run_command(member)
        elif not all(isinstance(command, model.Stop) for command in crashes):
            self._kill(member, "crash")
        elif crashes and not member.is_stopping:
            self._stop_gracefully(member, program)
        elif program.is_paused != self._faults.is_paused(node):
            program.is_paused = not program.is_paused
            running = "up" if member.is_ready else "starting"
            self._report_state(member, *(("paused", "pause") if program.is_paused else (running, "resumed")))

    def hold_down(self, node: NodeId, reason: str) -> None:
        self._members[node].is_held_down = True
        if self._members[node].program is not None:
            self._kill(self._members[node], reason)

    def release(self, node: NodeId) -> None:
        member = self._members[node]
        if member.is_held_down:
            self.machines[node].mark_durable()  # read what the action has left
        member.is_held_down = False
        member.awaits_restart |= member.program is None
        self._reconcile(member)

    def wipe(self, node: NodeId) -> None:
        if self._members[node].initializer is None:  # otherwise it has just been wiped
            empty_directory(self._engine.sandbox.root / node)
            self.machines[node].mark_durable()
            self._members[node].is_wiped = True

    def lose_power(self, fault: model.Power) -> None:
        for node in fault.targets:
            self._programs.reboot(node, self._members[node].clock)
            # The fault's length is not yet known, and shrinking moves it only by whole seconds.
            self._report_crash(node, "", self.machines[node].lose_power(self._clock.lab_us % SECOND))
            self._members[node].has_lost_power = True
            if not self._members[node].has_written:
                name = self._members[node].server.name
                self.notes.setdefault(
                    "unwritten", f"{name} wrote nothing in {{data}}, the only place where power loses data"
                )

    def _report_state(self, member: _Member, state: str, reason: str) -> None:
        self._emit(ProcessChanged(self._clock.lab_us, member.server.node, state, 0, member.epoch, reason))


def _list_quoted_missing(turn: Turn, log_tail: Iterable[str]) -> list[str]:
    """Return the missing files that a server's last lines name. It has probably done without the others."""
    words = {word.rstrip(".") for line in log_tail for word in re.findall(r"/[\w./-]+", line)}
    return [path for path in (*turn.missing, *turn.optional_files) if path in words]
