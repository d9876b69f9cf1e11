"""Assembles a lab of message nodes or servers, runs its workload and nemesis, and passes events to its components.

The *nemesis* injects one random fault at a time, and leaves the cluster healed between faults.
"""

import asyncio
import os
import random
from collections.abc import Callable
from functools import partial

from msgspec.structs import replace

from cluster.clock.monotonic import now_us
from cluster.core.types import SECOND, Micros
from cluster.lab.supervisor.event_hub import EventHub
from cluster.lab.supervisor.fleet import CONTINUED_FROM_OUTSIDE
from cluster.lab.supervisor.lab import Lab
from cluster.lab.supervisor.launcher import LabResources
from cluster.lab.supervisor.repetition import ExecuteCommand
from cluster.lab.supervisor.workload import Workload
from cluster.processes.owner import ProcessOwner
from cluster.processes.zygote import Exited, Refused, Report, Started
from cluster.telemetry import events as e
from cluster.telemetry.control import HistoryBatch, SetRate, SetRelease
from cluster.telemetry.event_types import traffic
from cluster.telemetry.history.history_line import HistoryLine
from cluster.telemetry.queries.roster import find_running_leader
from cluster.telemetry.redaction import Redactor
from cluster.telemetry.reducers.log_lines import LINE_CHARS_MAX
from cluster.telemetry.specs import LabSpec
from cluster.user_systems.application.exits import SUITE_STOP_REASON
from cluster.user_systems.application.faults import NEMESIS
from cluster.user_systems.checking.checkers import UserNodeCheckers
from cluster.user_systems.live.aimed_faults import AimedFaults
from cluster.user_systems.live.ending import RunEnding
from cluster.user_systems.live.exits import ExitHandler
from cluster.user_systems.live.launcher import ROUTER, UserNodeLauncher
from cluster.user_systems.live.live_actions import LiveActions
from cluster.user_systems.live.phases import Phases
from cluster.user_systems.live.program_order import ProgramOrder
from cluster.user_systems.live.router_link import RouterLink
from cluster.user_systems.live.stop_review import StopReview
from cluster.user_systems.nemesis import Nemesis
from cluster.user_systems.programs.crash_logs import (
    read_last_lines,
)
from cluster.user_systems.protocol import control
from cluster.user_systems.servers.actions import ActionLab
from cluster.user_systems.targets import kind_of

OPENING_ISSUER = "script"
NEMESIS_FAULTY_US: Micros = 8 * SECOND  # the default duration of each fault
NEMESIS_HEALED_US: Micros = 3 * SECOND  # the default time between two faults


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
        self._is_application = kind_of(self.options.servers).is_application
        self._redactor: Redactor = Redactor(
            self.target.secrets,
            is_application=self._is_application,
            keeps_values=kind_of(self.options.servers).keeps_request_values,
        )
        event_hub.redact = self._redactor.redact
        self._log_offsets = children.log_offsets
        self._record_event = record_event
        self.router = RouterLink(self._handle_router_report)
        self.workload.send_rate = self.router.send
        self._paused: tuple[str, ...] = ()
        self._phases = Phases(event_hub, tasks, request_shutdown, lambda: self.is_shutting_down)
        parts = ActionLab(
            self.target.servers,
            event_hub,
            self.checkers.idle_faults,
            self.checkers.report_problem,
            self.injector,
            tasks.create_task,
        )
        self.actions = LiveActions(parts, self.fleet, self.launcher, self.clock)
        self.aimed_faults = AimedFaults(
            fleet=self.fleet,
            router=self.router,
            phases=self._phases,
            event_hub=event_hub,
            fault_table=self.fault_table,
            injector=self.injector,
            idle_faults=self.checkers.idle_faults,
            tasks=tasks,
            attached=self.target.attached,
        )
        self._order = ProgramOrder(
            launcher=self.launcher,
            fleet=self.fleet,
            router=self.router,
            phases=self._phases,
            event_hub=event_hub,
            clock=self.clock,
            tasks=tasks,
            read_log=self._read_log,
            ready_timeout_us=self.options.init_timeout_us,
        )
        self._exits = ExitHandler(
            launcher=self.launcher,
            fleet=self.fleet,
            router=self.router,
            phases=self._phases,
            fault_table=self.fault_table,
            policy=self.checkers.application.exits,
            idle_faults=self.checkers.idle_faults,
            report_problem=self.checkers.report_problem,
            clock=self.clock,
            tasks=tasks,
            read_log=self._read_log,
            nodes_dir=resources.nodes_dir,
            ready_timeout_us=self.options.init_timeout_us,
        )
        # `faultline app` repeats such a cell with a later signal, and a drill has its own judgement of the checks.
        self._reviews_stops = self._is_application and self.options.observes_recovery and not self.options.is_cell
        self._stop_review = StopReview()
        self._ending = RunEnding(
            self.options,
            launcher=self.launcher,
            fleet=self.fleet,
            router=self.router,
            phases=self._phases,
            event_hub=event_hub,
            checkers=self.checkers,
            actions=self.actions,
            exits=self._exits,
            is_recorded=self.is_recorded,
        )

    def _read_log(self, process: str) -> list[str]:
        log = self.launcher.log_path(process)
        return read_last_lines(log, self._log_offsets.get(log, 0))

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
        return self._phases.current

    # ---- phases -----------------------------------------------------------------------------------------------------

    def start(self, execute: ExecuteCommand) -> None:
        """Start the run. The nemesis injects its faults by passing command lines to `execute`."""
        self.emit_initial_state()
        self.tasks.create_task(self._start(execute))

    async def _start(self, execute: ExecuteCommand) -> None:
        await self.router.listen(self.launcher.router_socket)
        self.fleet.set_running(ROUTER, True, "started")
        await self.router.wait_until_connected()
        await self._order.start_all()
        if self.phase != traffic.PHASE_STARTING:
            return
        self._phases.enter(traffic.PHASE_RUNNING)
        self.workload.set_rate(self.workload.rate)
        if self.options.opening_fault:
            execute(OPENING_ISSUER, 0, self.options.opening_fault)
        for node in self.target.drivers:
            self.launcher.start_node(node, "started")
        if self.options.duration_us:
            self._phases.schedule(self._finish_after_delay(self.options.duration_us))
        if self.options.nemesis:
            self._phases.schedule(self._run_nemesis(execute))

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

    def finish(self) -> None:
        """Heal all faults, stop the workload, and start the final reads and checks.

        Do nothing unless the phase is `PHASE_RUNNING`.
        """
        if not self._phases.is_running:
            return
        self._phases.enter(traffic.PHASE_FINISHING)
        self._phases.cancel_schedules()
        self.aimed_faults.cancel()
        self.workload.set_rate(0)
        if self.fault_table.frozen or self.time.freezes_on_new_leader:
            self.time.resume()
        faults = self.fault_table.active()
        if self.options.keeps_stopped:
            faults = tuple(fault for fault in faults if fault.kind not in ("stop", "crash"))
        self.injector.end(faults, "healed")
        self.tasks.create_task(self._ending.run())

    def set_release(self, release: SetRelease) -> None:
        self.launcher.releases[release.node] = release
        self.router.send(control.FailRequests(release.node, release.failing))

    async def stop_gracefully(self) -> None:
        self.actions.cancel()
        self.router.send(control.SetDiskFaults({}))  # a server cannot shut down while its disk hangs
        await self._order.stop_all()

    # ---- events -----------------------------------------------------------------------------------------------------

    def handle_event(self, event: e.Event) -> None:
        self.time.handle_event(event)
        if self._reviews_stops:
            self._stop_review.handle_event(event)
        if self._is_application and isinstance(event, e.FaultBegan | e.FaultEnded):
            self.router.send(control.FaultChanged(event))
            self.aimed_faults.handle_fault(event)
        if self.options.is_cell and isinstance(event, e.FaultBegan):
            self._kill_suites()
        match event:
            case e.FaultPlanChanged(plan=plan):
                links = tuple(link for fault in self.fault_table.active() for link in fault.plan.links)
                plans = {fault.id: fault.plan for fault in self.fault_table.active() if fault.plan.nodes}
                self.router.send(control.SetDiskFaults(plans))
                self.router.send(control.SetPlan(plan, links))  # last, because the router confirms it
                self._exits.restart_after_disk_faults()
            case e.FreezeChanged(frozen=frozen):
                self.router.send(control.SetFrozen(frozen))
            case e.FaultBegan(kind="wipe"):
                self.router.send(control.DisksWiped(event))
            case e.FaultBegan() | e.FaultEnded():
                self._follow_active_faults()
            case e.NodeReady(node=node) if control.adapter_process_name(node) in self.target.programs:
                self._exits.start_adapter(node)
            case e.ProcessChanged(node=node) if event.reason == CONTINUED_FROM_OUTSIDE and self.options.keeps_stopped:
                self._end_pauses(node)  # in a drill, that signal is a repair
            case e.UnexpectedExit():
                self._exits.handle_exit(event)
            case e.CheckStatusChanged(state="violated") if self.options.nemesis:
                self.finish()

    def _follow_active_faults(self) -> None:
        for fault in self.fault_table.active():
            self.checkers.idle_faults.record_active(fault)
        paused = tuple(filter(self.fault_table.is_paused, self.launcher.nodes))
        if paused != self._paused:
            self._paused = paused
            self.router.send(control.SetPaused(paused))

    def _end_pauses(self, node: str) -> None:
        pauses = [fault for fault in self.fault_table.active() if fault.kind == "pause" and node in fault.targets]
        self.injector.end(pauses, "healed")

    def _kill_suites(self) -> None:
        for node in kind_of(self.options.servers).suites:
            self.launcher.held_down.add(node)
            self.fleet.set_running(node, False, SUITE_STOP_REASON)

    def handle_process_report(self, report: Report) -> None:
        """Handle a change in a process's state. If a node has exited, first let the router save the node's stderr."""
        node = report.name.partition(".")[0]
        if isinstance(report, Started):
            self._exits.record_start(node, report.at_us)
        is_setup_step = node != ROUTER and self.target.programs[node].is_setup_step
        if isinstance(report, Exited) and report.status == 0 and is_setup_step:
            self._order.record_finished_step(node)
        elif isinstance(report, Exited) and report.status == 0 and report.left_processes:
            self._exits.record_left_processes(node, report.at_us)
        if isinstance(report, Exited) and node != ROUTER and not self.is_shutting_down:
            self.router.submit(partial(control.DrainOutput, node=node), lambda _: self._apply_report(node, report))
        else:
            self._apply_report(node, report)

    def _apply_report(self, process: str, report: Report) -> None:
        if isinstance(report, Exited | Refused) and not self.is_shutting_down:
            self.actions.record_exit(process, report)
        self.fleet.handle_report(report)

    def _mark_ready(self, event: e.NodeReady) -> None:
        if event.node in self.target.attached:
            self.event_hub.emit(e.ProcessChanged(now_us(), event.node, "up", 0, 0, "already running"))
        else:
            self.fleet.mark_ready(event)

    def _emit_telemetry(self, event: e.Event) -> None:
        if self._reviews_stops and isinstance(event, e.CheckStatusChanged):
            masked = self.event_hub.redact(event)  # the review shortens the evidence, which could cut a secret in two
            assert isinstance(masked, e.CheckStatusChanged)
            event = self._stop_review.review(masked)
        self.event_hub.emit(event)
        if isinstance(event, e.NodeReady):
            self._mark_ready(event)

    def _handle_router_report(self, report: control.FromRouter) -> None:
        match report:
            case control.Operations(lines=lines, latencies_us=latencies_us):
                self.checkers.add_history(HistoryBatch(tuple(lines), tuple(latencies_us)), now_us())
            case control.Telemetry(event=traffic.StdinWritten() as event):
                self._record_event(event)
            case control.Telemetry(event=traffic.PhaseChanged()) if self._phases.is_aborted:
                pass  # it only says which check the run is waiting for
            case control.Telemetry(event=event):
                self._emit_telemetry(event)
            case control.Problem():
                self._handle_problem(report)
            case control.FaultTriggered() | control.FaultMissed() | control.CallerLeft():
                self.aimed_faults.handle_report(report)
            case control.WorkCounted(work=work):
                self.checkers.application.record_work(work)
            case control.DiskErrorBeforeExit():
                self._exits.record_disk_error(report)
            case control.BreakpointHit() if self._phases.is_running:
                self.time.ensure_frozen()
            case control.BreakpointHit():
                self.router.send(control.SetFrozen(False))

    def _handle_problem(self, report: control.Problem) -> None:
        match report:
            case control.Problem(kind=control.ProblemKind.FATAL) if report.node in self.target.attached:
                self._phases.fail(report.text)
            case control.Problem(kind=control.ProblemKind.FATAL):
                self._phases.fail(f"{report.text} (see {self.launcher.log_path(report.node)})")
            case control.Problem(kind=control.ProblemKind.ADAPTER_FATAL) if self.phase == traffic.PHASE_STARTING:
                self._phases.fail(
                    f"{report.text} (see {self.launcher.log_path(control.adapter_process_name(report.node))})"
                )
            case control.Problem(kind=control.ProblemKind.MISCONFIGURED):
                self._phases.fail(report.text, is_usage_error=True)
            case control.Problem():
                self.checkers.report_problem(report)
