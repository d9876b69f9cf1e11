"""A lab of message nodes or servers, and the phases of its run: start, workload and nemesis, final reads and checks.

The *nemesis* injects one random fault at a time, and leaves the cluster healed between faults.
"""

from __future__ import annotations

import asyncio
import os
import random
import re
import signal
from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import partial

from msgspec.structs import replace

from cluster.clock.monotonic import now_us
from cluster.commands.verbs.user_nodes import Finish
from cluster.core.types import SECOND, Micros, NodeId
from cluster.external.application.ending import Runtime, Wait
from cluster.external.application.exits import RESTART_DELAY_US
from cluster.external.application.faults import NEMESIS
from cluster.external.checking.checkers import UserNodeCheckers
from cluster.external.lab.aimed_faults import AimedFaults
from cluster.external.lab.disk_faults import DiskExits
from cluster.external.lab.launcher import ROUTER, UserNodeLauncher
from cluster.external.lab.live_actions import LiveActions
from cluster.external.lab.router_link import RouterLink
from cluster.external.nemesis import Nemesis
from cluster.external.programs.crash_logs import (
    ends_with_stack_trace,
    explain_startup_error,
    find_error,
    read_last_lines,
    select_last_words,
    trace_error,
)
from cluster.external.programs.target import Program
from cluster.external.protocol import control
from cluster.external.servers.actions import ActionLab
from cluster.external.targets import kind_of
from cluster.processes.limits import describe_full_disk
from cluster.processes.owner import ProcessOwner
from cluster.processes.zygote import Exited, Refused, Report, Started
from cluster.supervisor.event_hub import EventHub
from cluster.supervisor.lab import Lab
from cluster.supervisor.launcher import LabResources
from cluster.supervisor.repetition import ExecuteCommand
from cluster.supervisor.workload import Workload
from cluster.telemetry import events as e
from cluster.telemetry import traffic
from cluster.telemetry.control import HistoryBatch, SetRate
from cluster.telemetry.history_line import HistoryLine
from cluster.telemetry.log_lines import LINE_CHARS_MAX
from cluster.telemetry.redaction import Redactor
from cluster.telemetry.roster import find_running_leader
from cluster.telemetry.specs import LabSpec
from cluster.telemetry.view import ClusterView
from cluster.telemetry.violations import ViolationDetail
from cluster.text.stderr_errors import quote_last_line

NEMESIS_FAULTY_US: Micros = 8 * SECOND  # the default duration of each fault
NEMESIS_HEALED_US: Micros = 3 * SECOND  # the default time between two faults
FOREVER_US: Micros = 365 * 86_400 * SECOND
ADAPTER_RESTART_S = 1.0
STOP_TIMEOUT_S = 8.0  # for all graceful shutdowns at the end of the run

_ROOT_ERROR = re.compile(r'as root\b|"root" execution', re.IGNORECASE)


def _advise_after_exit(program: Program, exit: e.UnexpectedExit) -> str:
    if program.setup is None:
        return ""
    if exit.exit_code == 0:
        return f"; a server must stay in the foreground, and a command that runs once belongs in [setup.{program.name}]"
    if os.geteuid() == 0 and not program.setup.user and any(_ROOT_ERROR.search(line) for line in exit.log_tail):
        return '; set user = "nobody" in its table'
    return ""


class RouterWorkload(Workload):
    """Sets the rate of the router's clients. Their writes are verified once, at the end of the run."""

    send_rate: Callable[[SetRate], None]

    def set_rate(self, rate: float) -> None:
        super().set_rate(rate)
        self.send_rate(SetRate(rate))

    def verify_acked_writes(self) -> None:
        """Do nothing: the final checks verify the writes."""
        return


class UserNodeLab(Lab):
    """A lab that runs the target's programs, whose traffic passes through the router.

    Args:
        record_event: Writes an event to the lab's recording, without sending it to attached dashboards.
        request_shutdown: Requests the shutdown of the lab, with a reason.
    """

    checkers: UserNodeCheckers
    launcher: UserNodeLauncher
    workload: RouterWorkload
    launcher_type = UserNodeLauncher
    workload_type = RouterWorkload

    def __init__(
        self,
        spec: LabSpec,
        resources: LabResources,
        event_hub: EventHub,
        children: ProcessOwner,
        tasks: asyncio.TaskGroup,
        record_history: Callable[[HistoryLine], None],
        record_event: Callable[[e.Event], None],
        request_shutdown: Callable[[str], None],
    ) -> None:
        assert spec.user_nodes is not None, "this class is only for user-supplied nodes"
        self.options = spec.user_nodes
        super().__init__(
            spec, resources, event_hub, children, tasks, lambda line: record_history(self._redactor.redact(line))
        )
        self.target = self.launcher.target
        self._redactor: Redactor = Redactor(self.target.servers[0].masked if self.target.servers else ())
        event_hub.redact = self._redactor.redact
        self._log_offsets = children.log_offsets
        self._nodes_dir = resources.nodes_dir
        self._record_event = record_event
        self._is_application = kind_of(self.options.servers).is_application
        self._end = request_shutdown
        self.router = RouterLink(self._handle_router_report)
        self.workload.send_rate = self.router.send
        self._paused: tuple[str, ...] = ()
        self._started_us: dict[str, Micros] = {}
        self._daemonized: set[str] = set()  # the processes whose latest exit left a daemon behind
        self._finished_steps: set[str] = set()
        self._restarting: set[NodeId] = set()  # the servers that wait for their restart after an exit
        self._disk_exits = DiskExits(self.fault_table)
        self._schedules: list[asyncio.Task[None]] = []  # cancelled when the run finishes
        parts = ActionLab(
            self.target.servers,
            event_hub,
            self.checkers.idle_faults,
            self.checkers.report_problem,
            self.injector,
            tasks.create_task,
        )
        self.actions = LiveActions(parts, self.fleet, self.launcher, self.clock)
        self.aimed_faults = AimedFaults(self)

    def _create_checkers(self, record_history: Callable[[HistoryLine], None]) -> UserNodeCheckers:
        return UserNodeCheckers(self.options, self.event_hub.emit, record_history, self.clock)

    def _build_opened_event(self) -> e.LabOpened:
        return replace(
            super()._build_opened_event(),
            profile="",
            tuning=None,
            kind=traffic.KIND_USER_NODES,
            workload=self.options.workload,
            consistency=self.options.consistency,
            program=self.target.description[:LINE_CHARS_MAX],
            servers=self.target.server_infos,
            checks=tuple(check.name for check in self.target.checks),
            log_dir=os.fspath(self.launcher.log_dir),
        )

    @property
    def phase(self) -> str:
        """The run's phase: one of the `PHASE_*` constants of `cluster.telemetry.traffic`."""
        return self.event_hub.view.traffic.phase

    def _enter_phase(self, phase: str) -> None:
        self.event_hub.emit(traffic.PhaseChanged(now_us(), phase))

    def _fail(self, reason: str, *, is_usage_error: bool = False) -> None:
        """Abort the run with the error `reason`, and shut down the lab even if the user asked to keep it (`--keep`)."""
        if self.phase != traffic.PHASE_FAILED and not self.is_shutting_down:
            self.event_hub.emit(traffic.PhaseChanged(now_us(), traffic.PHASE_FAILED, reason, is_usage_error))
            self._cancel_schedules()
            self.tasks.create_task(self._shut_down_after_failure())

    async def _shut_down_after_failure(self) -> None:
        await self.event_hub.wait_until(lambda view: bool(view.operators), 5 * SECOND)  # so that one sees the error
        self._end("the run failed")

    # ---- phases -----------------------------------------------------------------------------------------------------

    def start(self, execute: ExecuteCommand) -> None:
        """Start the run. The nemesis injects its faults by passing command lines to `execute`."""
        self.emit_initial_state()
        self.tasks.create_task(self._start(execute))

    async def _start(self, execute: ExecuteCommand) -> None:
        await self.router.listen(self.launcher.router_socket)
        self.fleet.set_running(ROUTER, True, "started")
        await self.router.wait_until_connected()
        await self._start_nodes()
        if self.phase != traffic.PHASE_STARTING:
            return
        self._enter_phase(traffic.PHASE_RUNNING)
        self.workload.set_rate(self.workload.rate)
        for node in self.target.drivers:
            self.launcher.start_node(node, "started")
        if self.options.duration_us:
            self._schedules.append(self.tasks.create_task(self._finish_after_delay(self.options.duration_us)))
        if self.options.nemesis:
            self._schedules.append(self.tasks.create_task(self._run_nemesis(execute)))

    async def _start_nodes(self) -> None:
        """Start each node and setup step after its dependencies, and wait for all. The router reports a slow node."""
        programs = {
            name: each
            for name, each in self.target.programs.items()
            if not (each.is_adapter or each.is_action or name in self.target.drivers)
        }
        waiting = [name for name in programs if name not in self.target.attached]

        def list_startable(view: ClusterView) -> list[NodeId]:
            return [node for node in waiting if self._are_up(view, programs[node].depends_on)]

        while waiting:
            await self.event_hub.wait_until(lambda view: bool(list_startable(view)), FOREVER_US)
            if self.phase != traffic.PHASE_STARTING:
                return
            for node in list_startable(self.event_hub.view):
                waiting.remove(node)
                self.launcher.start_node(node, "started")
                if programs[node].is_setup_step:
                    self.tasks.create_task(self._limit_setup_step(node))
        await self.event_hub.wait_until(lambda view: self._are_up(view, programs), FOREVER_US)
        if self.target.servers:
            await self.router.request(control.AwaitCluster)

    def _are_up(self, view: ClusterView, processes: Iterable[str]) -> bool:
        """Return whether the nodes among `processes` are up, and the setup steps have succeeded."""
        return all(
            view.nodes[name].process == "up" if name in view.nodes else name in self._finished_steps
            for name in processes
        )

    async def _limit_setup_step(self, step: str) -> None:
        await self.clock.sleep(self.options.init_timeout_us)
        if step not in self._finished_steps:
            log = self.launcher.log_path(step)
            quote = quote_last_line(read_last_lines(log, self._log_offsets.get(log, 0)))
            self._fail(
                f"the setup step {self.target.programs[step].name} did not finish within "
                f"{self.options.init_timeout_us / SECOND:g} s (ready_timeout){quote} (see {log})"
            )

    async def _finish_after_delay(self, duration_us: Micros) -> None:
        await self.clock.sleep(duration_us)
        self.finish()

    async def _run_nemesis(self, execute: ExecuteCommand) -> None:
        rng = random.Random(self.launcher.seed)
        kind = kind_of(self.options.servers)
        nemesis = Nemesis(self.options.nemesis, self.launcher.nodes, rng, self._spec.initial_voters, kind)
        faulty_us = self.options.nemesis_interval_us or NEMESIS_FAULTY_US
        healed_us = self.options.nemesis_interval_us or NEMESIS_HEALED_US
        await self.clock.sleep(min(healed_us, self.options.first_fault_max_us or healed_us))
        while True:
            for command in nemesis.next_fault(find_running_leader(self.event_hub.view)):
                execute(NEMESIS, 0, kind.add_duration(command, faulty_us // 1_000))
            await self.clock.sleep(faulty_us + healed_us)

    def _cancel_schedules(self) -> None:
        """Stop the nemesis, and the timer that ends the run."""
        while self._schedules:
            self._schedules.pop().cancel()

    def finish(self) -> None:
        """Heal all faults, stop the workload, and start the final reads and checks.

        Do nothing unless the phase is `PHASE_RUNNING`.
        """
        if self.phase != traffic.PHASE_RUNNING or self.is_shutting_down:
            return
        self._enter_phase(traffic.PHASE_FINISHING)
        self._cancel_schedules()
        self.aimed_faults.cancel()
        self.workload.set_rate(0)
        if self.fault_table.frozen or self.time.freezes_on_new_leader:
            self.time.resume()
        self.injector.end(self.fault_table.active(), "healed")
        self.tasks.create_task(self._run_final_checks())

    async def _run_final_checks(self) -> None:
        await self.actions.finish(self.options.init_timeout_us)
        if self._is_application:
            await self._end_application()
        else:
            await self.event_hub.wait_until(self._have_nodes_recovered, self.options.init_timeout_us)
        response = await self.router.request(lambda number: control.RunCommand(number, Finish().canonical()))
        if response.is_ok:
            notes = [*response.text.splitlines(), *self._disk_exits.list_notes(), *self._describe_omissions()]
            await self.checkers.finish([*notes, *self.target.notes])
            if self.phase == traffic.PHASE_FINISHING:
                self._enter_phase(traffic.PHASE_FINISHED)

    async def _end_application(self) -> None:
        runtime = Runtime(
            now_us=now_us,
            are_ready=lambda: self._have_nodes_recovered(self.event_hub.view),
            is_running=self.fleet.has_process,
            stays_down=lambda node: not self.fleet.should_run(node) and node not in self._restarting,
            stop_drivers=self._stop_drivers,
            read_work=lambda: self.checkers.application.work,
            report=self.checkers.report_problem,
        )
        for wait in self.checkers.application.ending.list_steps(runtime):
            await self._perform(wait)

    async def _perform(self, wait: Wait) -> None:
        await self.event_hub.wait_until(lambda _: wait.until(), wait.timeout_us)

    def _stop_drivers(self) -> None:
        self.launcher.held_down.update(self.target.drivers)
        for node in self.target.drivers:
            if self.fleet.has_process(node):
                stop_signal = signal.Signals(self.target.programs[node].stop_signal or signal.SIGTERM)
                self.event_hub.emit(traffic.DriverStopped(now_us(), node, stop_signal.name))
            self.launcher.stop_node(node, "the work ended")

    def _describe_omissions(self) -> list[str]:
        """Return a note for each log that the rate limits cut short in the recording."""
        view = self.event_hub.view.traffic
        omitted = {
            "messages": view.messages_skipped,
            "requests": view.requests.skipped,
            "stderr lines": view.stderr_skipped,
        }
        return [
            f"the recording omits {count} {name} that exceeded the rate limit"
            for name, count in omitted.items()
            if count and self._spec.record
        ]

    def _have_nodes_recovered(self, view: ClusterView) -> bool:
        return not self._restarting and all(
            (node.process == "up" and node.epoch == self.fleet.epoch(name) and not self.fleet.is_stopping(name))
            or not self.fleet.should_run(name)
            for name, node in view.nodes.items()
        )

    async def stop_gracefully(self) -> None:
        """Shut down the servers that have a stop signal, each before those that it depends on."""
        self.actions.cancel()
        self.router.send(control.SetDiskFaults({}))  # a server cannot shut down while its disk hangs
        programs = self.target.programs
        for name in programs:  # a program may exit when a server that it uses stops
            self.fleet.expect_exit(name)
        running = {name for name, program in programs.items() if program.stop_signal}
        with suppress(TimeoutError):
            async with asyncio.timeout(STOP_TIMEOUT_S):
                while running:
                    last = running.difference(*(programs[name].depends_on for name in running))
                    running -= last
                    for name in last:
                        self.launcher.stop_node(name, "the lab ended")
                    await self.fleet.wait_for_exit(last)

    # ---- events -----------------------------------------------------------------------------------------------------

    def handle_event(self, event: e.Event) -> None:
        self.time.handle_event(event)
        if self._is_application and isinstance(event, e.FaultBegan | e.FaultEnded):
            self.router.send(control.FaultChanged(event))
        match event:
            case e.FaultPlanChanged(plan=plan):
                links = tuple(link for fault in self.fault_table.active() for link in fault.plan.links)
                plans = {fault.id: fault.plan for fault in self.fault_table.active() if fault.plan.nodes}
                self.router.send(control.SetDiskFaults(plans))
                self.router.send(control.SetPlan(plan, links))  # last, because the router confirms it
                self._restart_after_disk_faults()
            case e.FreezeChanged(frozen=frozen):
                self.router.send(control.SetFrozen(frozen))
            case e.FaultBegan(kind="wipe"):
                self.router.send(control.DisksWiped(event))
            case e.FaultBegan() | e.FaultEnded():
                for fault in self.fault_table.active():
                    self.checkers.idle_faults.record_active(fault)
                paused = tuple(filter(self.fault_table.is_paused, self.launcher.nodes))
                if paused != self._paused:
                    self._paused = paused
                    self.router.send(control.SetPaused(paused))
            case e.NodeReady(node=node) if control.adapter_process_name(node) in self.target.programs:
                self._start_adapter(node)
            case e.UnexpectedExit():
                self._handle_exit(event)
            case e.CheckStatusChanged(state="violated") if self.options.nemesis:
                self.finish()

    def _restart_after_disk_faults(self) -> None:
        for node in self._disk_exits.take_restartable():
            if not self.is_shutting_down and self.phase != traffic.PHASE_FAILED:
                self.launcher.start_node(node, "restarted: the disk fault ended")

    def _start_adapter(self, node: NodeId) -> None:
        is_running = self.fleet.should_run(node) or node in self.target.attached
        if is_running and not self.is_shutting_down and self.phase != traffic.PHASE_FAILED:
            self.fleet.set_running(control.adapter_process_name(node), True, "started")

    async def _restart_adapter(self, node: NodeId) -> None:
        await asyncio.sleep(ADAPTER_RESTART_S)
        self._start_adapter(node)

    def handle_process_report(self, report: Report) -> None:
        """Handle a change in a process's state. If a node has exited, first let the router save the node's stderr."""
        node = report.name.partition(".")[0]
        if isinstance(report, Started):
            self._started_us[node] = report.at_us
            self._daemonized.discard(node)
            self._disk_exits.record_start(node)
        is_setup_step = node != ROUTER and self.target.programs[node].is_setup_step
        if isinstance(report, Exited) and report.status == 0 and is_setup_step:
            self.fleet.expect_exit(node)
            self._finished_steps.add(node)
        elif isinstance(report, Exited) and report.status == 0 and report.left_processes:
            # A launcher such as `pg_ctl start` exits only when its daemon is ready, which may be after startup.
            is_starting = report.at_us - self._started_us[node] <= self.options.init_timeout_us
            if is_starting or self.phase == traffic.PHASE_STARTING:
                self._daemonized.add(node)
        if isinstance(report, Exited) and node != ROUTER and not self.is_shutting_down:
            self.router.submit(partial(control.DrainOutput, node=node), lambda _: self._apply_report(node, report))
        else:
            self._apply_report(node, report)

    def _apply_report(self, process: str, report: Report) -> None:
        if isinstance(report, Exited | Refused) and not self.is_shutting_down:
            self.actions.record_exit(process, report)
        self.fleet.handle_report(report)

    def _handle_exit(self, exit: e.UnexpectedExit) -> None:
        name = exit.process
        status = f"was killed by {exit.signal}" if exit.signal else f"exited with status {exit.exit_code}"
        if exit.exit_code is None and not exit.signal:
            status = f"was {exit.description}"
        cause = (
            f": {find_error(self._read_last_stderr(exit))[: traffic.STDERR_CHARS_MAX]}"
            if exit.log_tail and exit.crashed
            else ""
        )
        if name == ROUTER:
            self._fail(f"the router {status}{cause}")
        elif name in self._daemonized:
            self._fail(
                f"{self.target.programs[name].name} exited and left background processes, which faultline killed; "
                f"configure it to run in the foreground (see {self.launcher.log_path(name)})"
            )
        elif self.router.is_open:  # otherwise the node lost its pipes, and the router's exit is reported next
            self._report_exit(exit, status, cause)

    def _report_exit(self, exit: e.UnexpectedExit, status: str, cause: str) -> None:
        """Report a program's unexpected exit, which aborts a run that is still starting.

        `status` and `cause` are fragments of the error message, such as "exited with status 1" and ": KeyError".
        """
        program = self.target.programs[exit.process]
        log = f"(see {self.launcher.log_path(exit.process)})"
        command = list(map(os.fsdecode, program.command))
        if cause and (program.is_setup_step or self.phase != traffic.PHASE_STARTING):
            cause += trace_error(self._read_last_stderr(exit), command).location
        if program.is_setup_step:
            self._fail(f"the setup step {program.name} {status}{cause} {log}")
        elif self.phase == traffic.PHASE_STARTING:
            if cause:
                cause += explain_startup_error(self._read_last_stderr(exit), command)
            advice = _advise_after_exit(program, exit)
            self._fail(f"{program.name} {status} during {self.target.startup_name}{cause}{advice} {log}")
        elif program.is_adapter:  # many adapters exit when a fault breaks their connection
            text = f"{program.name} {status}{cause}; restarting it {log}"
            self.checkers.report_problem(control.Problem(program.node, control.ProblemKind.WARNING, text))
            self.tasks.create_task(self._restart_adapter(program.node))
        elif not self.checkers.application.exits.is_outside_fault(exit):
            text = f"{program.name} {status}{cause} {log}"
            disk_error = self._disk_exits.errors.get(program.node)
            if disk_error is not None and disk_error.is_injected:
                text = f"{program.name} {status} after an injected disk error{cause}"
                if disk_error.has_healed:
                    text = f"{program.name} {status} just after its full disk was healed, which may be a crash{cause}"
                    self.checkers.report_problem(control.Problem(program.node, control.ProblemKind.WARNING, text))
                self._disk_exits.record_exit(disk_error, text[:LINE_CHARS_MAX])
                for fault_id in disk_error.full_fault_ids:
                    self.checkers.idle_faults.record_effect(fault_id)
                self._restart_after_disk_faults()
            elif disk_error is not None:
                text = f"{program.name} {status} while its volume was full{cause} {log}"
                self.checkers.report_problem(control.Problem(program.node, control.ProblemKind.WARNING, text))
            elif full_disk := describe_full_disk(self._nodes_dir):  # a correct program may exit then
                self._fail(f"{text}: {full_disk}")
            else:
                self._apply_exit_policy(exit, command, text)

    def _apply_exit_policy(self, exit: e.UnexpectedExit, command: list[str], text: str) -> None:
        lines = self._read_last_stderr(exit)
        action, hint = self.checkers.application.exits.decide(exit, has_stack_trace=ends_with_stack_trace(lines))
        if action == "fail":
            exit = replace(exit, log_tail=select_last_words(lines, command, exit.exit_code))
            detail = ViolationDetail(exit=exit, hint=hint)
            text += f"; {hint}" if hint else ""
            self.checkers.report_problem(control.Problem(exit.process, self.target.crash_kind, text, detail=detail))
        elif action == "restart":
            self._restarting.add(exit.process)
            self.tasks.create_task(self._restart_after_exit(exit.process))

    async def _restart_after_exit(self, node: NodeId) -> None:
        await self.clock.sleep(RESTART_DELAY_US)
        self._restarting.discard(node)
        if not (self.is_shutting_down or self.phase == traffic.PHASE_FAILED or self.fault_table.is_crashed(node)):
            self.launcher.start_node(node, "restarted after its exit")

    def _read_last_stderr(self, exit: e.UnexpectedExit) -> list[str]:
        """Return an exited process's last stderr lines. `exit.log_tail` is too short for a long stack trace."""
        log = self.launcher.log_path(exit.process)
        return read_last_lines(log, self._log_offsets.get(log, 0)) or list(exit.log_tail)

    def _mark_ready(self, event: e.NodeReady) -> None:
        if event.node in self.target.attached:
            self.event_hub.emit(e.ProcessChanged(now_us(), event.node, "up", 0, 0, "already running"))
        else:
            self.fleet.mark_ready(event)

    def _handle_router_report(self, report: control.FromRouter) -> None:
        match report:
            case control.Operations(lines=lines, latencies_us=latencies_us):
                self.checkers.add_history(HistoryBatch(tuple(lines), tuple(latencies_us)), now_us())
            case control.Telemetry(event=traffic.StdinWritten() as event):
                self._record_event(event)
            case control.Telemetry(event=event):
                self.event_hub.emit(event)
                if isinstance(event, e.NodeReady):
                    self._mark_ready(event)
            case control.Problem():
                self._handle_problem(report)
            case control.FaultTriggered():
                self.aimed_faults.strike(report)
            case control.WorkCounted(work=work):
                self.checkers.application.record_work(work)
            case control.FaultMissed():
                self.aimed_faults.record_miss(report)
            case control.DiskErrorBeforeExit():
                self._disk_exits.errors[report.node] = report
            case control.BreakpointHit() if self.phase == traffic.PHASE_RUNNING and not self.is_shutting_down:
                self.time.ensure_frozen()
            case control.BreakpointHit():
                self.router.send(control.SetFrozen(False))

    def _handle_problem(self, report: control.Problem) -> None:
        match report:
            case control.Problem(kind=control.ProblemKind.FATAL) if report.node in self.target.attached:
                self._fail(report.text)
            case control.Problem(kind=control.ProblemKind.FATAL):
                self._fail(f"{report.text} (see {self.launcher.log_path(report.node)})")
            case control.Problem(kind=control.ProblemKind.ADAPTER_FATAL) if self.phase == traffic.PHASE_STARTING:
                self._fail(f"{report.text} (see {self.launcher.log_path(control.adapter_process_name(report.node))})")
            case control.Problem(kind=control.ProblemKind.MISCONFIGURED):
                self._fail(report.text, is_usage_error=True)
            case control.Problem():
                self.checkers.report_problem(report)
