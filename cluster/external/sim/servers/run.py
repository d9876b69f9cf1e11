"""`ServerRun`: one run of a server file."""

from __future__ import annotations

import os
from collections import Counter
from contextlib import closing
from functools import partial
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from cluster.commands import model
from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.core.types import SECOND, Micros, NodeId, Role
from cluster.external.application.aims import Aims
from cluster.external.application.ending import Runtime
from cluster.external.application.recovery import WAIT_MAX_US
from cluster.external.checking.checkers import RECOVERY
from cluster.external.checking.vacuity import VacuityCode
from cluster.external.programs.target import action_process_name
from cluster.external.protocol import control
from cluster.external.servers.actions import ActionLab
from cluster.external.sim.run.commands import CommandRunner
from cluster.external.sim.run.outcome import DEAD_THREAD_NOTE, Extension, PrecheckFailed, ProgramOutcome, RunStopped
from cluster.external.sim.run.phases import Run
from cluster.external.sim.run.reach import Situation
from cluster.external.sim.runtimes.native.affinity import stay_on_one_cpu
from cluster.external.sim.runtimes.turns import Turn
from cluster.external.sim.servers.actions import SimulatedActions
from cluster.external.sim.servers.crash_points import PointStriker
from cluster.external.sim.servers.engine import ServerEngine
from cluster.external.sim.servers.fleet import ServerFleet
from cluster.external.sim.servers.loop import VirtualClock, VirtualLoop
from cluster.external.sim.servers.recovery import RecoveryProbe, choose_wait_us, find_lasting_fault
from cluster.external.sim.servers.requests import RequestStriker
from cluster.external.sim.servers.sandbox import Sandbox
from cluster.external.sim.servers.stated_roles import StatedRoles
from cluster.external.sim.servers.strikes import ServerStriker
from cluster.external.sim.servers.triggers import MilestoneStriker
from cluster.external.sim.servers.vacuity import explain_no_election, suggest_next_step
from cluster.external.sim.servers.wires import PacketLog
from cluster.external.sim.setup import parse_lines
from cluster.external.targets import NO_ROLE_PROBE
from cluster.telemetry import traffic
from cluster.telemetry.events import Event, FaultBegan, RoleReported
from cluster.telemetry.history_line import HistoryLine
from cluster.telemetry.reported_state import StateReported
from cluster.telemetry.roster import find_running_leader
from cluster.telemetry.script.schedule import executed_command
from cluster.telemetry.verdict import Verdict
from cluster.telemetry.violations import ViolationDetail

# For each server and second, on average. Two servers that respond to each other without a pause take 5,000.
_TURNS_MAX: Final = 20_000
# A loop with sleeps of up to 2 ms costs as much as one without. The usual timers tick every 10 ms or more slowly.
_IDLE_TURNS_PER_S_MAX: Final = 300
_LEADERLESS_MAX_US: Final[Micros] = 40 * SECOND  # the slowest usual election timeouts are 30 s
_EXCUSED_WAIT_US: Final[Micros] = 10 * SECOND  # for a write whose failure is only worth a note


class ServerRun(Run):
    log_chars_max = None  # the log files need whole lines
    clock_type = VirtualClock
    clock: VirtualClock
    _engine: ServerEngine
    _nodes: ServerFleet
    _commands: CommandRunner[ServerStriker]

    def run(self, data_dir: Path) -> ProgramOutcome:
        setup = self._setup
        file = self._launcher.servers
        assert file is not None
        self._leaders: set[NodeId] = set()  # those from before the workload; each shard has one
        self._has_changed_leader = False
        self._has_wiped = False
        self._idle_turns = Counter[NodeId]()  # without input or output
        self._led_us: Micros = 0  # when a state line last named a running leader
        probed = tuple(server.node for server in file.servers if server.role)
        self._events.listen(self._follow_leader)
        self._events.listen(self._follow_wipes)
        sandbox = Sandbox(file, data_dir)
        loop = VirtualLoop(self.clock)
        with stay_on_one_cpu(), loop.activate():
            self._engine = engine = ServerEngine(
                setup,
                sandbox,
                loop,
                self._launcher.runtime.cwd,
                self._rngs.open,
                partial(self._create_generator, admit=self._admit_operation),
                self._record_turn,
                self._invariants,
            )
            engine.programs.debugger = self._launcher.debugger
            engine.programs.log_setup_step = self._launcher.log_setup_step
            engine.network.wires.log = None if self._listener is None else PacketLog(setup.nodes)
            with closing(engine):
                self._nodes = ServerFleet(
                    setup, engine, self._events.emit, self._report_crash, self._checkers.application.exits
                )
                aims = Aims(engine.tally, is_old_repro=not setup.follows_requests)
                self._commands = CommandRunner(
                    setup, engine, self._nodes, self._checkers, self._events, self.clock, ServerStriker, aims
                )
                self._points = PointStriker(
                    setup, self._nodes, self._commands, self.clock, self._report_crash, self._reach.acting
                )
                self._requests = RequestStriker(
                    setup, file, engine, self._nodes, self._commands, aims, self._points.may_strike, self._listener
                )
                self._events.listen(self._requests.handle_event)
                self._triggers = MilestoneStriker(setup, self._nodes, self._commands, loop, self._listener)
                self._commands.striker.find_leader = self._find_leader
                self._roles = StatedRoles(engine.states.tracker)
                if not probed:
                    engine.states.listeners.append(self._follow_state)
                parts = ActionLab(
                    sandbox.servers,
                    self._events,
                    self._checkers.idle_faults,
                    self._handle_problem,
                    self._commands.faults,
                    engine.observe,
                )
                self._commands.actions = self._actions = SimulatedActions(parts, self._nodes, engine, self._reach)
                self._actions.expects_failures = setup.is_explored
                self._recovery = RecoveryProbe(engine)
                voters = probed or setup.nodes
                outcome = self._run_phases(replace(self._describe_lab(), voters=voters, servers=sandbox.server_infos))
        notes = outcome.notes | self._nodes.notes
        if text := engine.cluster.exceptions.describe(includes_fault_symptoms=outcome.verdict is Verdict.VACUOUS):
            notes["exception"] = text
            if death := self._dead_threads.find_unexpected():
                notes[DEAD_THREAD_NOTE] = death.describe([text])
        has_probes = any(server.client or server.role or server.members for server in file.servers)
        if not (has_probes or engine.states.is_active or file.is_application):
            notes["no state"] = "no valid state line arrived; if the servers print any, use stderr or flush each line"
        if os.geteuid() == 0 and any(program.user for program in file.programs) and not file.is_application:
            notes["user"] = "simulated servers see the account nobody, but keep root's permissions despite `user`"
        if outcome.verdict is Verdict.VACUOUS and engine.common_error:
            notes["common error"] = engine.common_error
        pacer = self._commands.striker.pacer
        resolved = self._points.resolve_setup(self._requests.resolve_setup(outcome.setup))
        resolved = self._triggers.resolve_setup(resolved)
        outcome = replace(
            outcome,
            setup=replace(resolved, operations=outcome.started) if setup.duration_max_us else resolved,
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
            notes=notes,
            state_gaps=outcome.state_gaps | engine.cluster.workload.list_unchecked(),
            actions=dict(self._commands.actions.successes),
            action_failures=self._actions.failures,
            imports=tuple(path for path in outcome.imports if not path.startswith(f"{sandbox.root}/")),
            has_changed_leader=self._has_changed_leader if pacer.has_roles and len(voters) > 1 else None,
        )
        if engine.is_dead:
            return self._add_recovery_witness(outcome)
        if self._recovery.hint:
            return replace(outcome, notes={**notes, "recovery": f"recovery was not checked: {self._recovery.hint}"})
        vacuity = self._checkers.vacuity
        if vacuity is None or outcome.verdict is not Verdict.VACUOUS or vacuity.code is VacuityCode.MISSED_REQUEST:
            return outcome
        if vacuity.hint:
            return replace(outcome, hint=vacuity.hint)
        has_waited = Extension.NO_SERVICE in outcome.extensions
        lacks_election = has_waited and self._roles.is_raft and bool(self._roles.describe_idleness())
        if lacks_election or vacuity.code is VacuityCode.NO_ELECTION:
            hint = explain_no_election(outcome, engine, self._roles)
            return replace(outcome, hint=hint, lacks_election=lacks_election)
        failures = self._checkers.successes.last_failures
        has_stopped = bool(self._checkers.recovery.describe())
        hint = suggest_next_step(
            outcome, engine, pacer, failures, had_leader=bool(self._leaders), has_stopped=has_stopped
        )
        return replace(outcome, hint=hint)

    def _start_nodes(self) -> None:
        super()._start_nodes()
        self._engine.await_cluster(self._setup.service_timeout_us)
        self._run_until(lambda: self._engine.is_formed)
        # Test a cluster that has been up for a while. Many servers never sync the files of their first start, such as
        # Consul's node-id, and that one failure would hide all others.
        for machine in self._nodes.machines.values():
            machine.write_back()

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
        super()._run_workload()
        while not self._is_history_violated() and striker.extend_run(self._elapsed_us):
            self._ended_us = striker.pacer.end_us  # in case the run is stopped
            self._run_until(self._is_history_violated, self._began_us + self._ended_us)
            self._ended_us = self._elapsed_us
        self._triggers.stop()
        self._points.stop()
        self._requests.stop(self._checkers.idle_faults)

    def _admit_operation(self, at_us: Micros) -> bool:
        return self._commands.striker.pacer.admit_operation(at_us)

    def _await_recovery(self) -> None:
        if any(line.command.verb == "action" for line in self._commands.injected):
            self._run_until(
                self._engine.observe(self._commands.actions.finish(self._setup.options.init_timeout_us)).done
            )
        self._healed_us = self.clock.lab_us
        if self._launcher.kind.is_application:
            self._end_application()
        else:
            super()._await_recovery()

    def _end_application(self) -> None:
        runtime = Runtime(
            now_us=lambda: self.clock.lab_us,
            are_ready=lambda: self._nodes.are_ready,
            is_running=self._nodes.is_running,
            stays_down=self._nodes.stays_down,
            stop_drivers=self._nodes.stop_drivers,
            read_work=lambda: self._engine.tally.summarize(self.clock.lab_us),
            report=self._handle_problem,
        )
        for wait in self._checkers.application.ending.list_steps(
            runtime, is_old_repro=not self._setup.follows_requests
        ):
            self._run_until(wait.until, self.clock.lab_us + wait.timeout_us)

    def _run_final_reads(self) -> None:
        self._read_all_data()
        if self._setup.checks_recovery:
            self._check_recovery()
        if self._setup.checks_writes and not (self._engine.is_dead or self._recovery.hint or self._violated_us):
            self._check_writes()
        self._check_stated_roles()
        super()._run_final_reads()

    def _check_stated_roles(self) -> None:
        setup = self._setup
        for line in () if self._roles.seen else parse_lines(setup, setup.script):
            if self._launcher.kind.explain_impossible(executed_command(line.command), "") == NO_ROLE_PROBE:
                raise UsageError(f"{line.text}: no state line has a role, so {NO_ROLE_PROBE}")
        if not self._invariants:  # the user's own checks may need no leader
            has_waited = 0 < setup.service_timeout_us <= self._ended_us
            self._election_failure = self._roles.explain_vacuity(self._ended_us if has_waited else 0)
        gap_us = self.clock.lab_us - self._led_us
        if self._led_us and gap_us > _LEADERLESS_MAX_US and not self._progress.list_notes():
            self._notes["leaderless"] = f"no running server was the leader in the last {gap_us // SECOND} s of the run"

    def _read_all_data(self) -> None:
        workload = self._engine.cluster.workload
        workload.request_final_reads()
        self._run_until(lambda: workload.is_finished)

    def _check_recovery(self) -> None:
        probe = self._recovery
        read = probe.choose_read()
        if read is None:
            return
        ready_timeout_us = self._setup.options.init_timeout_us
        wait_us = choose_wait_us(ready_timeout_us, self._commands.injected, self._ended_us)
        if excuse := self._excuse_outage(wait_us):
            probe.hint = f"even a correct cluster may stay down after {excuse}; read its logs (--log-dir)"
            return
        probing = probe.run(lambda: read, self._healed_us + wait_us, ready_timeout_us)
        self._run_until(self._engine.observe(probing).done)
        if probe.has_recovered:
            self._read_all_data()
        elif probe.errors:
            self._report_dead("read acknowledged data", ViolationDetail())

    def _check_writes(self) -> None:
        probe = self._recovery
        if not probe.write_types:
            return
        ready_timeout_us = self._setup.options.init_timeout_us
        wait_us = choose_wait_us(ready_timeout_us, self._commands.injected, self._ended_us)
        if excuse := self._excuse_outage(wait_us) or find_lasting_fault(self._commands.injected):
            attempt = self._engine.observe(probe.try_until(probe.choose_write, self.clock.lab_us + _EXCUSED_WAIT_US))
            self._run_until(attempt.done)
            if errors := attempt.result():
                self._notes["unwritable"] = (
                    f"no server accepted a write at the end of the run ({next(iter(errors.values()))}), "
                    f"but even a correct cluster may refuse them after {excuse}"
                )
            return
        probing = probe.run(probe.choose_write, self._healed_us + wait_us, ready_timeout_us)
        self._run_until(self._engine.observe(probing).done)
        # A leader without a `client` may accept the writes that no client can send to it.
        leaders = [each for each in self._engine.sandbox.servers if each.node == self._find_leader()]
        if probe.errors and leaders and not leaders[0].client:
            probe.hint = f"no client could write, but the leader, {leaders[0].name}, has no `client`"
        elif probe.errors:
            self._report_dead("accept a write", ViolationDetail(operation="write"))

    def _report_dead(self, ability: str, detail: ViolationDetail) -> None:
        cluster = self._engine.cluster
        node = next(filter(cluster.find_progress, self._setup.nodes), next(iter(self._recovery.errors)))
        detail = replace(detail, progress=cluster.find_progress(node))
        self._engine.is_dead = True
        waited_s = (self.clock.lab_us - self._healed_us) // SECOND
        since = "all faults" if self._commands.injected else "the workload"
        error = next(iter(self._recovery.errors.values()))
        text = f"no server could {ability} {waited_s} s after {since} had ended: {error}"
        self._handle_problem(control.Problem(node, control.ProblemKind.DEAD, text, detail=detail))

    def _excuse_outage(self, wait_us: Micros) -> str:
        """Name an event after which a correct cluster may need an operator, or return ""."""
        for line in self._commands.injected:
            if isinstance(line.command, model.Action) and self._actions.may_have_done_harm(line.command):
                return f"the action {line.command.name}"
        if self._has_wiped:
            return "a wipe"
        if any(map(self._nodes.is_missing, self._setup.nodes)):  # a crash has its own check
            return "a server's exit"
        if any(map(self._nodes.has_survived_disk_error, self._setup.nodes)):  # refusing is as safe as exiting
            return "a disk error without a restart"
        return "so long a fault, skew or `ready_timeout`" if wait_us > WAIT_MAX_US else ""

    def _add_recovery_witness(self, outcome: ProgramOutcome) -> ProgramOutcome:
        witness = tuple(self._recovery.list_witness())
        findings = (replace(each, witness=witness) if each.check == RECOVERY else each for each in outcome.findings)
        cited = outcome.cited or self._invocations.select(set(self._recovery.cited.values()))
        return replace(outcome, findings=tuple(findings), cited=cited)

    def _tick_engine(self) -> None:
        self._engine.tick()
        if self._roles.seen and self._find_leader():
            self._led_us = self.clock.lab_us
        if self._listener is not None and (log := self._engine.network.wires.log):
            self._listener(log.take(self.clock.lab_us))
            for event in self._requests.log.take(self.clock.lab_us):
                self._listener(event)
        if self._engine.cluster.roles.has_changed:
            self._events.emit(self._engine.count_traffic())

    def _follow_wipes(self, event: Event) -> None:
        if isinstance(event, FaultBegan) and event.kind == "wipe":
            self._has_wiped = True
            self._engine.cluster.states.raft.forget_disks(event)

    def _follow_leader(self, event: Event) -> None:
        if isinstance(event, RoleReported) and event.role == Role.LEADER.value:
            self._record_leader(event.node, self._engine.cluster.roles.leaders)

    def _follow_state(self, event: StateReported) -> None:
        if not self._roles.update(event.node):
            return
        pacer = self._commands.striker.pacer
        pacer.has_roles |= self._roles.has_known_role
        # One of two is no majority.
        pacer.has_elections |= Role.CANDIDATE in self._roles.seen and len(self._setup.nodes) > 2
        if self._find_leader() == event.node:
            self._record_leader(event.node, [event.node])

    def _find_leader(self) -> NodeId | None:
        """Return the running leader with the highest term, by the role probes or else the state lines."""
        view = self._events.view
        return find_running_leader(view) or self._roles.find_leader(
            lambda node: view.nodes[node].process in ("starting", "up")
        )

    def _record_leader(self, node: NodeId, leaders: list[NodeId]) -> None:
        self._reach.record_leader(node, self._engine.cluster.roles.shards.get(node, ""))
        if not self._began_us or not self._leaders:
            self._leaders = set(leaders)
        self._has_changed_leader |= bool(self._began_us) and node not in self._leaders
        if self._events.view.traffic.phase != traffic.PHASE_FINISHING:
            self._commands.striker.record_leader(node, self._elapsed_us)

    def _record_line(self, line: HistoryLine) -> None:
        super()._record_line(line)
        self._recovery.feed(line)
        if line.kind == "ok" and line.is_write and self._events.view.traffic.phase == traffic.PHASE_RUNNING:
            self._commands.striker.record_write(line.node, self._elapsed_us)

    def _record_turn(self, node: NodeId, turn: Turn) -> None:
        states = self._engine.states
        is_server = node in self._setup.nodes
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
