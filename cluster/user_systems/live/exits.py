"""`ExitHandler`: after an unexpected exit in a live lab, aborts the run, reports a problem or restarts the program."""

import asyncio
import os
import re
from collections import Counter
from collections.abc import Callable

from msgspec.structs import replace

from cluster.clock.lab_clock import LabClock
from cluster.core.types import SECOND, Micros, NodeId
from cluster.faults.fault_table import FaultTable
from cluster.lab.supervisor.fleet import Fleet
from cluster.processes.limits import describe_full_disk
from cluster.telemetry import events as e
from cluster.telemetry.event_types import traffic
from cluster.telemetry.event_types.violations import ViolationDetail
from cluster.telemetry.reducers.log_lines import LINE_CHARS_MAX
from cluster.user_systems.application.exits import RESTART_DELAY_US, ExitPolicy
from cluster.user_systems.checking.idle_faults import IdleFaults
from cluster.user_systems.live.disk_faults import DiskExits
from cluster.user_systems.live.launcher import ROUTER, UserNodeLauncher
from cluster.user_systems.live.phases import Phases
from cluster.user_systems.live.router_link import RouterLink
from cluster.user_systems.programs.crash_logs import (
    ends_with_stack_trace,
    explain_startup_error,
    find_error,
    select_last_words,
    trace_error,
)
from cluster.user_systems.programs.target import Program
from cluster.user_systems.protocol import control
from cluster.user_systems.servers.host_names import explain_unresolved_name

ADAPTER_RESTART_S = 1.0
_BACKOFF_MAX_US = 4 * SECOND  # longer delays would hide from a trainee that the restarts go on

# allow(prose): the errors of servers that refuse to run as root
_ROOT_ERROR = re.compile(r'as root\b|"root" execution', re.IGNORECASE)


def _advise_after_exit(program: Program, exit: e.UnexpectedExit) -> str:
    if program.setup is None:
        return ""
    if exit.exit_code == 0:
        return f"; a server must stay in the foreground, and a command that runs once belongs in [setup.{program.name}]"
    if os.geteuid() == 0 and not program.setup.user and any(_ROOT_ERROR.search(line) for line in exit.log_tail):
        return '; set user = "nobody" in its table'
    return ""


class ExitHandler:
    """`read_log` returns the last lines that a process has logged since its latest start.

    Attributes:
        restarting: The servers that wait for their restart after an exit.
    """

    def __init__(
        self,
        *,
        launcher: UserNodeLauncher,
        fleet: Fleet,
        router: RouterLink,
        phases: Phases,
        fault_table: FaultTable,
        policy: ExitPolicy,
        idle_faults: IdleFaults,
        report_problem: Callable[[control.Problem], None],
        clock: LabClock,
        tasks: asyncio.TaskGroup,
        read_log: Callable[[str], list[str]],
        nodes_dir: str,
        ready_timeout_us: Micros,
    ) -> None:
        self._launcher = launcher
        self._fleet = fleet
        self._router = router
        self._phases = phases
        self._fault_table = fault_table
        self._policy = policy
        self._idle_faults = idle_faults
        self._report_problem = report_problem
        self._clock = clock
        self._tasks = tasks
        self._read_log = read_log
        self._nodes_dir = nodes_dir
        self._ready_timeout_us = ready_timeout_us
        self._target = launcher.target
        self._disk_exits = DiskExits(fault_table)
        self._started_us: dict[str, Micros] = {}
        self._daemonized: set[str] = set()  # the processes whose latest exit left a daemon behind
        self._release_exits = Counter[NodeId]()
        self.restarting: set[NodeId] = set()

    def record_start(self, process: str, at_us: Micros) -> None:
        self._started_us[process] = at_us
        self._daemonized.discard(process)
        self._disk_exits.record_start(process)

    def record_left_processes(self, process: str, at_us: Micros) -> None:
        """Record that a process has exited with status 0, and left others running."""
        # A launcher such as `pg_ctl start` exits only when its daemon is ready, which may be after startup.
        is_starting = at_us - self._started_us[process] <= self._ready_timeout_us
        if is_starting or self._phases.current == traffic.PHASE_STARTING:
            self._daemonized.add(process)

    def record_disk_error(self, error: control.DiskErrorBeforeExit) -> None:
        self._disk_exits.errors[error.node] = error

    def list_notes(self) -> list[str]:
        return self._disk_exits.list_notes()

    def handle_exit(self, exit: e.UnexpectedExit) -> None:
        name = exit.process
        status = f"was killed by {exit.signal}" if exit.signal else f"exited with status {exit.exit_code}"
        if exit.exit_code is None and not exit.signal:
            status = f"was {exit.description}"
        cause = ""
        if exit.log_tail and exit.crashed:
            error = find_error(self._read_last_stderr(exit))
            cause = f": {error[: traffic.STDERR_CHARS_MAX]}"
        if name == ROUTER:
            self._phases.fail(f"the router {status}{cause}")
        elif name in self._daemonized:
            self._phases.fail(
                f"{self._target.programs[name].name} exited and left background processes, which faultline killed; "
                f"configure it to run in the foreground (see {self._launcher.log_path(name)})"
            )
        elif self._router.is_open:  # otherwise the node lost its pipes, and the router's exit is reported next
            self._report_exit(exit, status, cause)

    def _report_exit(self, exit: e.UnexpectedExit, status: str, cause: str) -> None:
        """Report a program's unexpected exit, which aborts a run that is still starting.

        `status` and `cause` are fragments of the error message, such as "exited with status 1" and ": KeyError".
        """
        program = self._target.programs[exit.process]
        log = f"(see {self._launcher.log_path(exit.process)})"
        command = list(map(os.fsdecode, program.command))
        if cause and (program.is_setup_step or self._phases.current != traffic.PHASE_STARTING):
            cause += trace_error(self._read_last_stderr(exit), command).location
        unresolved = explain_unresolved_name(self._read_last_stderr(exit), self._target.servers) if cause else ""
        if program.is_setup_step:
            self._phases.fail(f"the setup step {program.name} {status}{cause}{unresolved} {log}")
        elif self._phases.current == traffic.PHASE_STARTING:
            if cause:
                cause += explain_startup_error(self._read_last_stderr(exit), command)
            advice = unresolved or _advise_after_exit(program, exit)
            self._phases.fail(f"{program.name} {status} during {self._target.startup_name}{cause}{advice} {log}")
        elif program.is_adapter:  # many adapters exit when a fault breaks their connection
            text = f"{program.name} {status}{cause}; restarting it {log}"
            self._report_problem(control.Problem(program.node, control.ProblemKind.WARNING, text))
            self._tasks.create_task(self._restart_adapter(program.node))
        elif (release := self._launcher.releases.get(exit.process)) and release.changes_start:
            self._restart_with_backoff(exit.process)  # the drill's release is to blame, and not the program
        elif not self._policy.is_outside_fault(exit):
            text = f"{program.name} {status}{cause} {log}"
            disk_error = self._disk_exits.errors.get(program.node)
            if disk_error is not None and disk_error.is_injected:
                self._excuse_disk_exit(program, disk_error, status, cause)
            elif disk_error is not None:
                text = f"{program.name} {status} while its volume was full{cause} {log}"
                self._report_problem(control.Problem(program.node, control.ProblemKind.WARNING, text))
            elif full_disk := describe_full_disk(self._nodes_dir):  # a correct program may exit then
                self._phases.fail(f"{text}: {full_disk}")
            else:
                self._apply_exit_policy(exit, command, text)

    def _excuse_disk_exit(
        self, program: Program, disk_error: control.DiskErrorBeforeExit, status: str, cause: str
    ) -> None:
        text = f"{program.name} {status} after an injected disk error{cause}"
        if disk_error.has_healed:
            text = f"{program.name} {status} just after its full disk was healed, which may be a crash{cause}"
            self._report_problem(control.Problem(program.node, control.ProblemKind.WARNING, text))
        self._disk_exits.record_exit(disk_error, text[:LINE_CHARS_MAX])
        for fault_id in disk_error.full_fault_ids:
            self._idle_faults.record_effect(fault_id)
        self.restart_after_disk_faults()

    def _apply_exit_policy(self, exit: e.UnexpectedExit, command: list[str], text: str) -> None:
        lines = self._read_last_stderr(exit)
        action, hint = self._policy.decide(exit, has_stack_trace=ends_with_stack_trace(lines))
        if action == "fail":
            hint = explain_unresolved_name(lines, self._target.servers).removeprefix("; ") or hint
            exit = replace(exit, log_tail=select_last_words(lines, command, exit.exit_code))
            detail = ViolationDetail(exit=exit, hint=hint)
            text += f"; {hint}" if hint else ""
            self._report_problem(control.Problem(exit.process, self._target.crash_kind, text, detail=detail))
        elif action == "restart":
            self._schedule_restart(exit.process, RESTART_DELAY_US)

    def _restart_with_backoff(self, node: NodeId) -> None:
        self._release_exits[node] += 1
        self._schedule_restart(node, min(_BACKOFF_MAX_US, self._release_exits[node] * RESTART_DELAY_US))

    def _schedule_restart(self, node: NodeId, delay_us: Micros) -> None:
        self.restarting.add(node)
        self._tasks.create_task(self._restart_after_exit(node, delay_us))

    async def _restart_after_exit(self, node: NodeId, delay_us: Micros) -> None:
        await self._clock.sleep(delay_us)
        self.restarting.discard(node)
        if not (self._phases.is_aborted or self._fault_table.is_crashed(node)):
            self._launcher.start_node(node, "restarted after its exit")

    def restart_after_disk_faults(self) -> None:
        for node in self._disk_exits.take_restartable():
            if not self._phases.is_aborted:
                self._launcher.start_node(node, "restarted: the disk fault ended")

    def start_adapter(self, node: NodeId) -> None:
        is_running = self._fleet.should_run(node) or node in self._target.attached
        if is_running and not self._phases.is_aborted:
            self._fleet.set_running(control.adapter_process_name(node), True, "started")

    async def _restart_adapter(self, node: NodeId) -> None:
        await asyncio.sleep(ADAPTER_RESTART_S)
        self.start_adapter(node)

    def _read_last_stderr(self, exit: e.UnexpectedExit) -> list[str]:
        """Return an exited process's last stderr lines. `exit.log_tail` is too short for a long stack trace."""
        return self._read_log(exit.process) or list(exit.log_tail)
