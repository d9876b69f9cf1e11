"""`ServerRun`: one run of a server file."""

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from contextlib import closing, suppress
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from msgspec.structs import force_setattr, replace

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.core.types import SECOND, Micros, NodeId
from cluster.scripts.schedule import executed_command
from cluster.server_file.model import ServerFile
from cluster.telemetry.applications.activity import Baseline
from cluster.telemetry.event_types import traffic
from cluster.telemetry.events import Event, FaultBegan
from cluster.telemetry.history.history_line import HistoryLine
from cluster.telemetry.verdict import Verdict
from cluster.user_systems.application.aims import Aims
from cluster.user_systems.application.habits import Key
from cluster.user_systems.application.restarts import RESTART_REASON
from cluster.user_systems.application.runtime import Runtime, Wait
from cluster.user_systems.programs.target import action_process_name
from cluster.user_systems.protocol import control
from cluster.user_systems.servers.actions import ActionLab
from cluster.user_systems.sim.run.commands import CommandRunner
from cluster.user_systems.sim.run.outcome import PrecheckFailed, ProgramOutcome, RunStopped
from cluster.user_systems.sim.run.phases import Run
from cluster.user_systems.sim.run.reach import Situation
from cluster.user_systems.sim.runtimes.native.affinity import stay_on_one_cpu
from cluster.user_systems.sim.runtimes.process import NodeProcess
from cluster.user_systems.sim.runtimes.turns import Turn
from cluster.user_systems.sim.servers.actions import SimulatedActions
from cluster.user_systems.sim.servers.aiming.crash_points import PointStriker
from cluster.user_systems.sim.servers.aiming.requests import RequestStriker
from cluster.user_systems.sim.servers.aiming.strikes import ServerStriker
from cluster.user_systems.sim.servers.aiming.triggers import MilestoneStriker
from cluster.user_systems.sim.servers.engine import ServerEngine
from cluster.user_systems.sim.servers.fleet import ServerFleet
from cluster.user_systems.sim.servers.leaders import LeaderWatch, find_leader
from cluster.user_systems.sim.servers.loop import VirtualClock, VirtualLoop
from cluster.user_systems.sim.servers.networking.wires import PacketLog
from cluster.user_systems.sim.servers.sandbox import Sandbox
from cluster.user_systems.sim.servers.stated_roles import StatedRoles
from cluster.user_systems.sim.servers.verdicts.explanations import add_vacuity_hint, list_server_notes
from cluster.user_systems.sim.servers.verdicts.final_checks import FinalChecks
from cluster.user_systems.sim.servers.verdicts.obstacles import Obstacles
from cluster.user_systems.sim.servers.verdicts.recovery import RecoveryProbe
from cluster.user_systems.sim.setup import ProgramSetup, parse_lines, remove_faults
from cluster.user_systems.targets import NO_ROLE_PROBE

# For each server and second, on average. Two servers that respond to each other without a pause take 5,000.
_TURNS_MAX: Final = 20_000
# A loop with sleeps of up to 2 ms costs as much as one without. The usual timers tick every 10 ms or more slowly.
_IDLE_TURNS_PER_S_MAX: Final = 300
# The fields of a setup and of its options that nothing reads before the drivers start.
_WORK_FIELDS: Final = ("script", "duration_us")
_WORK_OPTIONS: Final = ("is_cell", "baseline", "restarts_drivers")

# Runs a setup without faults towards a goal, and returns the application's habits in it.
RunControl = Callable[[ProgramSetup, Counter[Key]], Baseline | None]


class ServerRun(Run):
    """A caller may set all attributes but the last two, until the work begins.

    Attributes:
        on_started: Called after the first checks, before the drivers start.
        run_control: Replaces the fresh start of a control run.
        goal: Makes this a *control run*, which has no faults, and only learns the application's habits.
        control_habits: Those habits.
        has_changed_host: Whether a program has changed a file that outlasts the run.
    """

    on_started: Callable[[ServerRun], None] | None = None
    run_control: RunControl | None = None
    goal: Counter[Key] | None = None
    control_habits: Baseline | None = None
    has_changed_host = False
    log_chars_max = None  # the log files need whole lines
    clock_type = VirtualClock
    clock: VirtualClock
    _engine: ServerEngine
    _nodes: ServerFleet
    _commands: CommandRunner[ServerStriker]

    def run(self, data_dir: Path) -> ProgramOutcome:
        file = self._launcher.servers
        assert file is not None
        self._idle_turns = Counter[NodeId]()  # without input or output
        probed = tuple(server.node for server in file.servers if server.role)
        voters = probed or self._setup.nodes
        sandbox = Sandbox(file, data_dir, has_aliases=self._setup.resolves_names)
        loop = VirtualLoop(self.clock)
        with stay_on_one_cpu(), loop.activate():
            self._engine = self._create_engine(sandbox, loop)
            self._obstacles = Obstacles(file, self._engine.network)
            with closing(self._engine):
                self._create_parts(file)
                self._connect_listeners(has_role_probes=bool(probed))
                opened = replace(self._describe_lab(), voters=voters, servers=sandbox.server_infos)
                outcome = self._run_phases(opened)
        outcome = self._add_server_results(outcome, voters)
        return self._obstacles.explain(self._explain(outcome, file))

    # ---- for `on_started` -------------------------------------------------------------------------------------------

    @property
    def root(self) -> Path:
        return self._engine.sandbox.root

    def list_processes(self) -> list[NodeProcess]:
        return self._engine.programs.list_processes()

    def change_work(self, setup: ProgramSetup) -> None:
        """Continue as a run of `setup`. Raise `UsageError` if that would have started differently.

        The setup is changed in place, so that no part of the run can keep the old one.
        """
        for name in _WORK_FIELDS:
            force_setattr(self._setup, name, getattr(setup, name))
        for name in _WORK_OPTIONS:
            force_setattr(self._setup.options, name, getattr(setup.options, name))
        if self._setup != setup:
            raise UsageError("this run starts differently")
        self._commands.read_lines()
        self._ended_us = self._commands.striker.pacer.end_us = setup.duration_us

    # ---- the parts --------------------------------------------------------------------------------------------------

    def _create_engine(self, sandbox: Sandbox, loop: VirtualLoop) -> ServerEngine:
        return ServerEngine(
            self._setup,
            sandbox,
            loop,
            self._launcher,
            self._rngs.open,
            partial(self._create_generator, admit=self._admit_operation),
            self._record_turn,
            self._invariants,
            packet_log=None if self._listener is None else PacketLog(self._setup.nodes),
        )

    def _create_parts(self, file: ServerFile) -> None:
        setup = self._setup
        engine = self._engine
        exits = self._checkers.application.exits
        self._nodes = ServerFleet(setup, engine, self._events.emit, self._report_crash, exits)
        self._roles = StatedRoles(engine.states.tracker)
        find_current_leader = partial(find_leader, self._events, self._roles)

        aims = Aims(
            engine.tally,
            is_old_repro=not setup.follows_requests,
            is_repro_13=not setup.options.has_refined_recovery,
        )
        create_striker = partial(ServerStriker, find_leader=find_current_leader, list_suspects=self._list_suspects)
        self._commands = CommandRunner(
            setup, engine, self._nodes, self._checkers, self._events, self.clock, create_striker, aims
        )
        self._points = PointStriker(
            setup, self._nodes, self._commands, self.clock, self._report_crash, self._reach.acting
        )
        self._requests = RequestStriker(
            setup, file, engine, self._nodes, self._commands, aims, self._points.may_strike, self._listener
        )
        self._triggers = MilestoneStriker(setup, self._nodes, self._commands, engine.loop, self._listener)
        self._actions = self._create_actions()
        self._commands.actions = self._actions  # a cycle: commands begin actions, which change the commands' faults

        self._leaders = LeaderWatch(setup, engine, self._events, self._roles, self._commands.striker, self._reach)
        self._recovery = RecoveryProbe(engine)
        self._final_checks = FinalChecks(
            setup,
            engine,
            self._nodes,
            self._actions,
            self._recovery,
            injected=self._commands.injected,
            find_leader=find_current_leader,
            run_until=self._run_until,
            report_problem=self._handle_problem,
            is_violated=lambda: bool(self._violated_us),
        )

    def _list_suspects(self) -> set[NodeId]:
        return self._engine.tally.list_suspects(self.clock.lab_us) if self._launcher.kind.is_application else set()

    def _create_actions(self) -> SimulatedActions:
        lab = ActionLab(
            self._engine.sandbox.servers,
            self._events,
            self._checkers.idle_faults,
            self._handle_problem,
            self._commands.faults,
            self._engine.observe,
        )
        return SimulatedActions(lab, self._nodes, self._engine, self._reach, expects_failures=self._setup.is_explored)

    def _connect_listeners(self, *, has_role_probes: bool) -> None:
        self._events.listen(self._leaders.handle_event)
        self._events.listen(self._follow_wipes)
        self._events.listen(self._requests.handle_event)
        self._events.listen(self._stop_suites)
        if not has_role_probes:
            self._engine.states.listeners.append(self._leaders.handle_state)

    # ---- phases -----------------------------------------------------------------------------------------------------

    def _start_nodes(self) -> None:
        try:
            super()._start_nodes()
            self._engine.await_cluster(self._setup.service_timeout_us)
            self._run_until(lambda: self._engine.is_formed)
        except (EnvironmentFailed, PrecheckFailed) as error:
            error.args = (f"{error}{self._obstacles.explain_failed_start(str(error))}",)
            raise
        # Test a cluster that has been up for a while. Many servers never sync the files of their first start, such as
        # Consul's node-id, and that one failure would hide all others.
        for machine in self._nodes.machines.values():
            machine.write_back()
        if self.on_started is not None:
            self.on_started(self)

    @property
    def _elapsed_us(self) -> Micros:
        """The time on the setup's scale, or 0 before the workload."""
        return self.clock.lab_us - self._began_us if self._began_us else 0

    def _run_workload(self) -> None:
        striker = self._commands.striker
        striker.pacer.startup_us = self.clock.lab_us
        self._points.begin()
        self._requests.begin()
        self._triggers.begin()
        self._nodes.start_drivers()
        self._leaders.begin()
        super()._run_workload()
        while not self._is_history_violated() and striker.extend_run(self._elapsed_us):
            self._ended_us = striker.pacer.end_us  # in case the run is stopped
            self._run_until(self._is_history_violated, self._began_us + self._ended_us)
            self._ended_us = self._elapsed_us
        self._triggers.stop()
        self._points.stop()
        self._requests.stop(self._checkers.idle_faults)

    def _ends_early(self) -> bool:
        # A cell lasts for its fault and a fixed time after it, so it ends as much sooner as its fault has.
        if self._requests.spared_us and self._setup.options.is_cell:
            return self._elapsed_us + self._requests.spared_us >= self._setup.duration_us
        return self._is_history_violated()

    def _admit_operation(self, at_us: Micros) -> bool:
        return self._commands.striker.pacer.admit_operation(at_us)

    def _await_recovery(self) -> None:
        if any(line.command.verb == "action" for line in self._commands.injected):
            finishing = self._actions.finish(self._setup.options.init_timeout_us)
            self._run_until(self._engine.observe(finishing).done)
        self._final_checks.record_healed(self._ended_us)
        if self._launcher.kind.is_application:
            self._end_application()
        else:
            super()._await_recovery()

    def _end_application(self) -> None:
        ending = self._checkers.application.ending
        if self.goal is not None:
            self._perform(ending.list_control_steps(self._build_runtime(), self.goal))
            self.control_habits = ending.control
            raise RunStopped("a control run needs no checks")
        self._perform(ending.list_steps(self._build_runtime(), is_old_repro=not self._setup.follows_requests))

    def _build_runtime(self) -> Runtime:
        return Runtime(
            now_us=lambda: self.clock.lab_us,
            are_ready=lambda: self._nodes.are_ready,
            is_running=self._nodes.is_running,
            stays_down=self._nodes.stays_down,
            stop_drivers=self._nodes.stop_drivers,
            restart=self._restart,
            read_work=lambda: self._engine.tally.summarize(self.clock.lab_us),
            report=self._handle_problem,
            run_control=self._run_control,
        )

    def _perform(self, steps: Iterable[Wait]) -> None:
        for wait in steps:
            self._run_until(wait.until, self.clock.lab_us + wait.timeout_us)

    def _restart(self, node: NodeId) -> None:
        self._nodes.hold_down(node, RESTART_REASON)
        self._nodes.release(node)

    def _run_control(self, goal: Counter[Key]) -> Baseline | None:
        """This run's programs wait for their next turn meanwhile, so they notice nothing."""
        setup = remove_faults(self._setup, self._elapsed_us)
        if self.run_control is not None:
            return self.run_control(setup, goal)
        launcher = self._launcher._replace(debugger=None, turns_before_hang=None, cutoff=None, log_setup_step=None)
        control = ServerRun(launcher, setup, None, None, None)
        control.goal = goal
        directory = TemporaryDirectory(prefix="faultline-sim-", dir=self.root.parent)
        with directory as data_dir, closing(control.trace), suppress(EnvironmentFailed, UsageError):
            control.run(Path(data_dir))
        return control.control_habits

    def _run_final_reads(self) -> None:
        self._final_checks.read_all_data()
        self._final_checks.check_reads()
        if self._setup.extends_final_checks and not self._violated_us:
            self._final_checks.check_writes()
            self._final_checks.check_types(self._checkers.recovery.find_outages())
        self._check_stated_roles()
        self._await_one_leader()
        super()._run_final_reads()
        self._perform(self._checkers.application.ending.list_last_steps(is_violated=bool(self._violated_us)))

    def _await_one_leader(self) -> None:
        for wait in self._checkers.recovery_wait.await_one_leader(self._describe_cluster()):
            self._engine.cluster.slow_monitors()
            self._perform([wait])

    def _check_stated_roles(self) -> None:
        setup = self._setup
        for line in () if self._roles.seen else parse_lines(setup, setup.script):
            if self._launcher.kind.explain_impossible(executed_command(line.command), "") == NO_ROLE_PROBE:
                raise UsageError(f"{line.text}: no state line has a role, so {NO_ROLE_PROBE}")
        if not self._invariants:  # the user's own checks may need no leader
            has_waited = 0 < setup.service_timeout_us <= self._ended_us
            self._election_failure = self._roles.explain_vacuity(self._ended_us if has_waited else 0)
        leaderless = self._leaders.describe_leaderless_end()
        if leaderless and not self._progress.list_notes():
            self._notes["leaderless"] = leaderless

    # ---- steps -------------------------------------------------------------------------------------------------------

    def _tick_engine(self) -> None:
        self._engine.tick()
        self._leaders.tick()
        if self._listener is not None and (log := self._engine.network.wires.log):
            self._listener(log.take(self.clock.lab_us))
            for event in self._requests.log.take(self.clock.lab_us):
                self._listener(event)
        if self._engine.cluster.roles.has_changed:
            self._events.emit(self._engine.count_traffic())

    def _stop_suites(self, event: Event) -> None:
        if isinstance(event, FaultBegan) and self._setup.options.is_cell:
            self._nodes.kill_suites()

    def _follow_wipes(self, event: Event) -> None:
        if isinstance(event, FaultBegan) and event.kind == "wipe":
            self._final_checks.record_wipe()
            self._engine.cluster.states.raft.forget_disks(event)

    def _record_line(self, line: HistoryLine) -> None:
        super()._record_line(line)
        self._recovery.feed(line)
        if line.kind == "ok" and line.is_write and self._events.view.traffic.phase == traffic.PHASE_RUNNING:
            self._commands.striker.record_write(line.node, self._elapsed_us)

    def _record_turn(self, node: NodeId, turn: Turn) -> None:
        states = self._engine.states
        is_server = node in self._setup.nodes
        self._obstacles.record_turn(node, turn)
        self.has_changed_host |= turn.has_changed_host
        # pkill tries many files, and a failed action is reported anyway.
        if turn.missing and node.endswith(action_process_name("")):
            turn = replace(turn, missing=())
        if turn.stderr:
            if is_server and self._began_us:  # every run has the lines of the first start
                for milestone in self._reach.read_log(turn.stderr):
                    self._triggers.visit(node, milestone)
            for line in turn.stderr:
                self._engine.cluster.read_log_line(node, line)
            turn = replace(
                turn, stderr=[line for line in turn.stderr if is_server and not states.read_line(node, line)]
            )
        elapsed_s = self.clock.lab_us / SECOND
        if is_server and not (turn.had_input or turn.lines):
            self._idle_turns[node] += 1
            if self._idle_turns[node] > _IDLE_TURNS_PER_S_MAX * (1 + elapsed_s):
                turn.is_polling = True
        super()._record_turn(node, turn)
        self._engine.programs.expects_hang = self._turns == self._launcher.turns_before_hang
        # A crash point can lie between two state lines. That half of a step matters only if it has sent packets.
        if is_server and states.is_active and (turn.lines or not self._nodes.machines[node].is_struck):
            if turn.lines:
                states.tracker.record_message(node, "", "", self.clock.lab_us, is_response=False)
            states.end_step(node, had_input=turn.had_input, is_settled=turn.is_settled)
        self._points.end_turn()
        self._requests.end_turn()
        if self._turns > _TURNS_MAX * len(self._setup.nodes) * (1 + elapsed_s):
            raise RunStopped(f"the servers woke up {self._turns:,} times in {elapsed_s:.1f} s", "busy-timer")

    def _handle_problem(self, problem: control.Problem) -> None:
        if problem.kind is control.ProblemKind.ADAPTER_FATAL and not self._engine.is_formed:
            raise EnvironmentFailed(problem.text)
        if problem.kind is control.ProblemKind.MISCONFIGURED:
            raise PrecheckFailed(problem.text)
        super()._handle_problem(problem)

    # ---- the outcome -------------------------------------------------------------------------------------------------

    def _add_server_results(self, outcome: ProgramOutcome, voters: Sequence[NodeId]) -> ProgramOutcome:
        pacer = self._commands.striker.pacer
        resolved = self._points.resolve_setup(self._requests.resolve_setup(outcome.setup))
        resolved = self._triggers.resolve_setup(resolved)
        return replace(
            outcome,
            setup=replace(resolved, operations=outcome.started) if self._setup.duration_max_us else resolved,
            failovers=len(pacer.failovers_us),
            extensions=pacer.list_extensions(),
            risky_points=self._points.count_strikes(),
            fault_points=self._points.fault_points | self._triggers.fault_points,
            triggered=dict(self._triggers.counts),
            situations={
                **outcome.situations,
                Situation.FILE_CRASH: self._points.file_crash_count,
                Situation.TEARABLE_WRITE: sum(machine.tearable_count for machine in self._nodes.machines.values()),
                Situation.TORN_WRITE: sum(change.is_torn for change in outcome.lost_changes),
            },
            notes=outcome.notes | self._nodes.notes,
            state_gaps=outcome.state_gaps | self._engine.cluster.workload.list_unchecked(),
            actions=dict(self._actions.successes),
            action_failures=self._actions.failures,
            imports=tuple(path for path in outcome.imports if not path.startswith(f"{self._engine.sandbox.root}/")),
            has_changed_leader=self._leaders.has_changed_leader if pacer.has_roles and len(voters) > 1 else None,
        )

    def _explain(self, outcome: ProgramOutcome, file: ServerFile) -> ProgramOutcome:
        notes = outcome.notes | list_server_notes(outcome.verdict, file, self._engine, self._dead_threads)
        outcome = replace(outcome, notes=notes)
        if self._engine.is_dead:
            return self._final_checks.add_witness(outcome, self._invocations)
        if self._recovery.hint and outcome.verdict is not Verdict.UNKNOWN:  # whose reason has the hint
            return replace(outcome, notes={**notes, "recovery": f"recovery was not checked: {self._recovery.hint}"})
        pacer = self._commands.striker.pacer
        return add_vacuity_hint(
            outcome, self._checkers, self._engine, self._roles, pacer, had_leader=self._leaders.had_leader
        )
