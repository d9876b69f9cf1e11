"""`Run`: the phases and steps of one setup in virtual time, with the checkers of `faultline own`.

Each step advances the clock to the next moment at which a command, a message, an operation or a node's timer is due.

Invariants:
- A run depends only on its setup and the program. Listening to its events does not change it.
- The final checks run only after complete final reads. A truncated history would show false violations.
"""

import os
import shlex
import sys
import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path
from typing import Any, ClassVar

from msgspec.structs import replace

from cluster.check.states.custom import InvariantTimeout
from cluster.check.violation import UNKNOWN, VIOLATED
from cluster.clock.lab_clock import LabClock
from cluster.commands.verbs.user_nodes import Finish
from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.core.policy import Policy
from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.failure_story.diagnosis import HANG
from cluster.lab.supervisor.event_hub import EventHub
from cluster.lab.supervisor.opened_event import build_opened_event
from cluster.reports.user_node_report import derive_user_node_verdict, list_warnings
from cluster.scripts.expectation import CHECK_NAME as EXPECTATIONS
from cluster.server_file.passwords import mask_passwords
from cluster.server_file.tokens import mask_arguments
from cluster.telemetry.control import HistoryBatch
from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.event_types import traffic
from cluster.telemetry.event_types.messages import MessagesLogged
from cluster.telemetry.event_types.reported_state import StateReported, StateViolated, format_facts
from cluster.telemetry.events import CheckStatusChanged, Event, LabClosed, LabOpened, NodeReady, ProcessChanged
from cluster.telemetry.history.history_line import HistoryLine
from cluster.telemetry.reducers.log_lines import LINE_CHARS_MAX
from cluster.text.dead_threads import DeadThreads
from cluster.user_systems.application.runtime import Wait
from cluster.user_systems.checking.checkers import AVAILABILITY, NO_CRASHES, PROTOCOL, RECOVERY, UserNodeCheckers
from cluster.user_systems.checking.final_result import FinalResult
from cluster.user_systems.checking.recovery_wait import Cluster
from cluster.user_systems.protocol import control
from cluster.user_systems.protocol.outbox import Clock
from cluster.user_systems.router.invariant_files import load_invariants
from cluster.user_systems.sim.run.commands import CommandRunner
from cluster.user_systems.sim.run.diagnostics import explain_lost_term, list_disk_notes
from cluster.user_systems.sim.run.launcher import CUT_SHORT, Cutoff, Launcher, OutOfTime
from cluster.user_systems.sim.run.operations import Invocations, KeyedRngs, PlannedGenerator
from cluster.user_systems.sim.run.outcome import (
    BREAKPOINT_NOTE,
    DEAD_THREAD_NOTE,
    Finding,
    Output,
    ProgramOutcome,
    RunListener,
    RunStopped,
    TurnWatcher,
    format_hang,
    name_crash,
)
from cluster.user_systems.sim.run.parts import Nodes, RunEngine
from cluster.user_systems.sim.run.progress import ProgressWatch
from cluster.user_systems.sim.run.reach import ReachCounter, Situation
from cluster.user_systems.sim.run.trace import Trace
from cluster.user_systems.sim.runtimes.turns import NodeHung, Turn
from cluster.user_systems.sim.setup import FileChange, PlannedOperation, ProgramSetup, Stall

_START_US: Micros = 1 * MS  # events use a time of 0 for "never"
_TICK_US: Micros = 50 * MS
_TICKS_PER_REPORT = 10
_HANG_COST = 40_000
_JVM_COST_FACTOR = 8  # such a server spends most of a short run on loading and compiling its classes
_HANG_STDERR_LINES_MAX = 100  # an endless loop can print millions
_LIVENESS_CHECKS = (RECOVERY, AVAILABILITY, EXPECTATIONS)  # a stall can explain their failure
_FINISH_REQUEST = -1  # the script's requests are numbered from 0


class Run(ABC):
    """The arguments are those of `run_program`. A subclass supplies message nodes or servers."""

    log_chars_max: int | None = traffic.STDERR_CHARS_MAX
    clock_type: ClassVar[type[Clock]] = Clock
    _engine: RunEngine
    _generator: PlannedGenerator
    _nodes: Nodes
    _commands: CommandRunner[Any]

    def __init__(
        self,
        launcher: Launcher,
        setup: ProgramSetup,
        listener: RunListener | None,
        outputs: list[Output] | None,
        watch: TurnWatcher | None,
    ) -> None:
        self._launcher = launcher
        self._setup = setup
        self._listener = listener
        self._watch = watch
        self.clock = clock = self.clock_type()
        clock.lab_us = clock.machine_us = _START_US
        self._rngs = KeyedRngs(setup.seed)
        self._started: list[PlannedOperation] = []
        self._invariants = load_invariants(launcher.state_options.invariant_paths, setup.nodes)
        for invariant in self._invariants:
            invariant.is_in_sweep = launcher.is_in_sweep
        self._events = EventHub()
        self._checkers = UserNodeCheckers(
            setup.options,
            self._events.emit,
            self._record_line,
            LabClock(),
            lambda: clock.lab_us,
            launcher.servers,
            allows_idle_partitions=setup.is_explored or (launcher.kind.is_application and not setup.script),
        )
        self._events.listen(self._checkers.handle_event)
        self._events.listen(self._record_violation)
        file = launcher.servers
        self._reach = ReachCounter(file.explore.milestones if file and setup.is_explored else {})
        self._events.listen(self._reach.handle_event)
        if listener is not None:
            self._events.listen(listener)
        self.trace = Trace(outputs)
        self._problems: dict[tuple[control.ProblemKind, str], str] = {}  # the first text of each kind and code
        self._invocations = Invocations(self._started)
        self._violated_us: dict[str, Micros] = {}
        self._exited_us: dict[NodeId, Micros] = {}
        self._hint = ""
        self._election_failure = ""  # why the state lines of servers alone prove nothing
        self._stalls: list[Stall] = []
        self._imports: set[str] = set()
        self._notes: dict[str, str] = {}
        self._dead_threads = DeadThreads()
        self._secrets = launcher.kind.list_secrets()
        self._ticks = 0
        self._turns = 0
        self._began_us: Micros = 0
        self._ended_us: Micros = setup.duration_us
        self._are_final_reads_done = False
        self._busy_node: NodeId = ""
        self._spins: dict[NodeId, str] = {}  # an endless one explains a failed start

    @abstractmethod
    def run(self, data_dir: Path) -> ProgramOutcome:
        """Create the engine, the nodes and the commands, call `_run_phases`, and end all processes."""

    @abstractmethod
    def _tick_engine(self) -> None:
        """Do the engine's periodic work."""

    def _create_generator(self, *arguments: Any, **options: Any) -> PlannedGenerator:
        """Create the workload's generator for the engine, which supplies the arguments of any `Generator`."""
        self._generator = PlannedGenerator(self._setup.operations, self._started, self._rngs, *arguments, **options)
        return self._generator

    # ---- phases -----------------------------------------------------------------------------------------------------

    def _run_phases(self, opened: LabOpened) -> ProgramOutcome:
        self._events.emit(opened)
        states = self._engine.states
        self._progress = ProgressWatch(
            self._setup.nodes, self._events, states.tracker, self.clock, infers_leader=self._launcher.kind.has_messages
        )
        self._events.listen(self._progress.handle_event)
        states.listeners.append(self._progress.handle_state)
        result = None
        try:
            self._start_nodes()
            self._run_workload()
            self._heal()
            self._run_final_reads()
            result = self._checkers.finish_blocking(self._election_failure)
            self._enter_phase(traffic.PHASE_FINISHED)
            undecided = self._find_undecided(result)
        except (RunStopped, NodeHung) as error:
            undecided = error.finding if isinstance(error, RunStopped) else self._report_hang(error)
            self._tick(must_report=True)
            if undecided.code == CUT_SHORT and "linearizable" in self._violated_us:
                result = self._checkers.find_witness()
        stop_reason = undecided.evidence if undecided and undecided.code else ""
        self._events.emit(LabClosed(self.clock.lab_us, True, stop_reason or "finished"))
        return self._build_outcome(result, stop_reason, undecided)

    def _report_hang(self, error: NodeHung) -> Finding:
        finding = Finding(UNKNOWN, HANG, f"at {self.clock.lab_us / SECOND:.3f} s: {error}", error.stack, error.node)
        if self._nodes.is_starting:
            raise EnvironmentFailed(format_hang(self._setup.seed, finding)) from None
        self._log(error.node, error.turn.stderr[:_HANG_STDERR_LINES_MAX])
        return finding

    def _describe_lab(self) -> LabOpened:
        setup = self._setup
        opened = build_opened_event(run="sim", seed=setup.seed, nodes=setup.nodes, voters=setup.nodes, policy=Policy())
        runtime = self._launcher.runtime
        program = os.path.basename(runtime.program) or shlex.join(mask_arguments(runtime.command, self._secrets))
        return replace(
            opened,
            at_us=0,
            tuning=None,
            kind=traffic.KIND_USER_NODES,
            workload=setup.options.workload,
            consistency=setup.options.consistency,
            checks=self._launcher.kind.checks,
            program=program[:LINE_CHARS_MAX],
        )

    def _start_nodes(self) -> None:
        self._nodes.start(self._setup.nodes)
        self._run_until(lambda: self._nodes.are_ready)

    def _run_workload(self) -> None:
        self._nodes.is_starting = False
        self._began_us = self.clock.lab_us
        self._enter_phase(traffic.PHASE_RUNNING)
        self._engine.set_rate(1)
        self._commands.begin()
        self._run_until(self._ends_early, self._began_us + self._setup.duration_us)
        self._ended_us = self.clock.lab_us - self._began_us

    def _ends_early(self) -> bool:
        return self._is_history_violated()

    def _is_history_violated(self) -> bool:
        # Other violations do not end the run, so that a frequent, harmless one cannot hide this one.
        check = self._events.view.checks.get("linearizable")
        return check is not None and check.state == VIOLATED and not self._setup.script

    def _heal(self) -> None:
        self._enter_phase(traffic.PHASE_FINISHING)
        self._engine.set_rate(0)
        self._commands.stop()
        self._await_recovery()

    def _await_recovery(self) -> None:
        self._run_until(lambda: self._nodes.are_ready, self.clock.lab_us + self._setup.options.init_timeout_us)

    def _describe_cluster(self) -> Cluster:
        return Cluster(
            set_rate=self._generator.continue_past_plan,
            is_violated=lambda: bool(self._violated_us),
            has_missing_node=lambda: not self._nodes.are_ready,
            report=self._handle_problem,
        )

    def _perform(self, waits: Iterable[Wait]) -> None:
        for wait in waits:
            self._run_until(wait.until, self.clock.lab_us + wait.timeout_us)

    def _run_final_reads(self) -> None:
        self._engine.execute(control.RunCommand(_FINISH_REQUEST, Finish().canonical()))
        self._run_until(lambda: self._are_final_reads_done)

    def _enter_phase(self, phase: str) -> None:
        self._events.emit(traffic.PhaseChanged(self.clock.lab_us, phase))

    # ---- steps ------------------------------------------------------------------------------------------------------

    def _run_until(self, is_done: Callable[[], bool], deadline_us: Micros = sys.maxsize) -> None:
        clock = self.clock
        while not is_done() and clock.lab_us < deadline_us:
            tick_us = (self._ticks + 1) * _TICK_US
            now_us = tick_us
            # This runs at every step, where `min` with a generator costs several times as much.
            for due_us in (deadline_us, self._commands.next_due_us, self._engine.next_due_us, self._nodes.next_due_us):
                if due_us is not None and due_us < now_us:
                    now_us = due_us
            if now_us > clock.lab_us:
                self._set_time(now_us)
            self._commands.advance()
            self._engine.advance()
            self._nodes.advance()
            self._handle_reports()
            if now_us >= tick_us:
                self._ticks += 1
                self._tick(must_report=self._ticks % _TICKS_PER_REPORT == 0)
                if self._launcher.cutoff:
                    self._apply_cutoff(self._launcher.cutoff)
                if time.monotonic() >= self._launcher.deadline_s:
                    raise OutOfTime

    def _apply_cutoff(self, cutoff: Cutoff) -> None:
        deadline_us = self._began_us + self._ended_us + cutoff.wait_us
        if self._began_us and (cutoff.check in self._violated_us or self.clock.lab_us > deadline_us):
            raise RunStopped("the rest of the run is not needed", CUT_SHORT)

    def _set_time(self, now_us: Micros) -> None:
        self.clock.lab_us = self.clock.machine_us = now_us

    def _tick(self, *, must_report: bool) -> None:
        for invariant in self._invariants:
            if isinstance(invariant.error, InvariantTimeout):  # every other seed and rerun would wait as long
                raise UsageError(invariant.describe_failure())
        self._tick_engine()
        self._handle_reports()
        self._progress.update()
        if must_report or self._engine.unconfirmed_finish_request is not None:
            self._events.emit(self._engine.count_traffic(), self._checkers.stats.build_event(self.clock.lab_us))
            self._checkers.tick(self.clock.lab_us)
            self._engine.confirm_finish()
            self._handle_reports()

    def _record_turn(self, node: NodeId, turn: Turn) -> None:
        now_us = self.clock.lab_us
        self._turns += 1
        if turn.lines:
            self.trace.add(now_us, node, turn.lines)
        if turn.has_reports:
            self._record_reports(node, turn, now_us)
        if turn.busy_thread or turn.is_polling:
            self._busy_node = self._busy_node or node
        if turn.is_polling and "spin" not in self._notes:
            self._notes["spin"] = f"{node} woke up hundreds of times a second without input, which slows the simulation"
        if turn.stderr:
            self._log(node, turn.stderr)
            for line in turn.stderr if node in self._setup.nodes else ():
                self._dead_threads.feed(now_us, node, mask_passwords(line, self._secrets))
        if self._watch is not None:
            self._watch(now_us, node, turn)

    def _record_reports(self, node: NodeId, turn: Turn, now_us: Micros) -> None:
        for feature in turn.unsimulated:
            text = f"{node} uses {feature}, which cannot be simulated; results that depend on it are unreliable"
            self._problems.setdefault((control.ProblemKind.WARNING, feature), text)
        for feature in turn.missing:
            self._notes.setdefault(feature, f"{node} tried {feature}, which the simulated host does not have")
        if turn.busy_thread:
            text = f"{turn.busy_thread} looped without waiting at {now_us / SECOND:.3f} s, and was preempted"
            if not self._spins:  # it replaces the vaguer note about polling
                self._notes["spin"] = f"{node}'s {text}; such a loop slows the simulation"
            self._spins[node] = f"its {text}"
        if turn.skipped_breakpoint:
            text = f"skipped breakpoint() at {turn.skipped_breakpoint}; to stop there, add --pdb"
            self._notes.setdefault(BREAKPOINT_NOTE, text)
        self._stalls += turn.stalls
        self._imports.update(turn.imports)

    def _log(self, node: NodeId, texts: Iterable[str]) -> None:
        if self._listener is None:
            return
        now_us = self.clock.lab_us
        masked = (mask_passwords(text, self._secrets) for text in texts)
        if lines := tuple(traffic.StderrLine(now_us, node, text[: self.log_chars_max]) for text in masked):
            self._listener(traffic.StderrLogged(now_us, lines))

    def _log_disk(self, node: NodeId, entries: Iterable[object]) -> None:
        self._log(node, (f"{traffic.DISK_TAG} {entry}" for entry in entries))

    def _report_crash(self, node: NodeId, point: str, lost: Sequence[FileChange]) -> None:
        if self._listener is None or not (point or lost):
            return
        newest = tuple(
            traffic.LostChange(each.at_us, each.text, each.emptied, each.ext4_rule)
            for each in lost[-traffic.LOST_CHANGES_MAX :]
        )
        self._listener(traffic.CrashObserved(self.clock.lab_us, node, point, newest, len(lost)))
        self._log_disk(node, [f"stopped {point}"] if point else [])
        self._log_disk(node, (f"lost: {each.text}, from {each.at_us / SECOND:.4f} s" for each in lost))

    def _record_violation(self, event: Event) -> None:
        if isinstance(event, CheckStatusChanged) and event.state == VIOLATED:
            self._violated_us.setdefault(event.check_name, self.clock.lab_us - self._began_us)
        elif isinstance(event, ProcessChanged) and event.state == "down":
            self._exited_us[event.node] = event.at_us
        elif isinstance(event, StateViolated):
            self._hint = self._hint or explain_lost_term(event, self._exited_us.get(event.node, 0))

    def _record_line(self, line: HistoryLine) -> None:
        is_planned = not self._checkers.recovery_wait.is_probing
        self._invocations.record(line, line.at_us - self._began_us, is_planned=is_planned)
        self._progress.handle_line(line)
        if self._listener is not None:
            self._listener(line)

    def _handle_reports(self) -> None:
        for report in self._engine.outbox.take():
            match report:
                case control.Operations(lines=lines, latencies_us=latencies_us):
                    self._checkers.add_history(HistoryBatch(tuple(lines), tuple(latencies_us)), self.clock.lab_us)
                # The view must not see a watched state, because it decides the targets of faults.
                case control.Telemetry(event=MessagesLogged() | StateReported() as event):
                    if self._listener is not None:
                        self._listener(event)
                case control.Telemetry(event=event):
                    self._events.emit(event)
                    if isinstance(event, NodeReady):
                        self._nodes.mark_ready(event.node)
                case control.WorkCounted(work=work):
                    self._checkers.application.record_work(work)
                case control.Problem():
                    self._handle_problem(report)
                case control.Response() if report.request_id == _FINISH_REQUEST:
                    self._are_final_reads_done = True
                case control.Response():
                    self._commands.handle_response(report)

    def _handle_problem(self, problem: control.Problem) -> None:
        if problem.kind is control.ProblemKind.FATAL:
            spin = f"; {self._spins[problem.node]}" if problem.node in self._spins else ""
            raise EnvironmentFailed(problem.text + spin + self._nodes.save_log(problem.node))
        self._problems.setdefault((problem.kind, problem.code), problem.text)
        self._checkers.report_problem(problem)

    # ---- the outcome ------------------------------------------------------------------------------------------------

    def _build_outcome(self, result: FinalResult | None, stop_reason: str, undecided: Finding | None) -> ProgramOutcome:
        view = self._events.view
        verdict = derive_user_node_verdict(view, ())  # the sweep merges the script's results over all seeds
        findings = self._list_findings(result)
        vacuous_reason = view.traffic.result.vacuous_reason if view.traffic.result else ""
        durability = self._checkers.durability
        cited = {each.request_id for each in (result.cited if result else ())} | durability.cite_missed()
        notes = _index_remarks(view.traffic.result.notes if view.traffic.result else (), {})
        deaths = self._dead_threads
        if death := deaths.find_last() if self._checkers.is_unrecovered else deaths.find_unexpected():
            notes[DEAD_THREAD_NOTE] = death.describe()
        machines = self._nodes.machines.values()
        details = [detail for machine in machines for detail in machine.details]
        lost_changes = tuple(change for machine in machines for change in machine.lost_changes)
        state_checks, state_gaps = self._engine.states.summarize()
        progress_notes = self._progress.list_notes()
        if any(each.check in _LIVENESS_CHECKS for each in findings):
            self._hint = self._hint or next(iter(progress_notes.values()), "")
        return ProgramOutcome(
            setup=self._commands.striker.resolve_setup(),
            verdict=verdict.kind,
            reason="" if findings else stop_reason or vacuous_reason or verdict.reason,
            findings=findings,
            undecided=undecided,
            fails_if_strict=not findings and self._checkers.has_oddity,
            trace_hash=self.trace.digest(),
            virtual_us=self.clock.lab_us,
            began_us=self._began_us,
            ended_us=self._ended_us,
            turns=self._turns,
            messages=view.traffic.counts.messages,
            cost=self._estimate_cost(has_hung=undecided is not None and undecided.code == HANG),
            dropped=view.traffic.counts.dropped,
            succeeded=self._checkers.stats.counts["ok"],
            answered=view.traffic.counts.answered,
            work=view.traffic.result.work if view.traffic.result else None,
            started=tuple(self._started),
            cited=self._invocations.select(cited),
            related=self._invocations.select(cited | self._invocations.find_writes(cited)),
            writes=self._invocations.list_writes(),
            violated_us=self._violated_us,
            has_lost_write=bool(durability.count_lost()),
            injected=tuple(self._commands.injected),
            script_results=tuple(self._commands.results.snapshot()),
            warnings=self._list_warnings(),
            notes=progress_notes
            | notes
            | self._notes
            | list_disk_notes(
                self._launcher.runtime, machines, {line.command.verb for line in self._commands.injected}
            ),
            situations={**self._reach.situations, Situation.LOST_CHANGE: len(lost_changes)},
            milestones=self._reach.milestones,
            stalls=tuple(self._stalls),
            lost_changes=lost_changes,
            crash_details=tuple(text for _, text in sorted(details, key=lambda detail: detail[0])),
            imports=tuple(sorted(self._imports)),
            downtime_us=self._checkers.recovery.downtime_us,
            outages=view.traffic.result.outages if view.traffic.result else (),
            state_checks=tuple(state_checks),
            state_gaps=state_gaps,
            hint=self._hint,
            busy_node=self._busy_node,
            idle_faults=self._checkers.effects.index_requested(),
            unusable_code=self._engine.states.describe_unusable_code(),
            invariant_mistakes={each.name: each.describe_mistake() for each in self._invariants},
            incomplete_invariants={each.name: each.describe_incompleteness() for each in self._invariants},
            key_notes={key: text for each in self._invariants for key, text in each.list_key_notes().items()},
            known_keys=frozenset(key for each in self._invariants for key in each.known_literals if key),
        )

    def _estimate_cost(self, *, has_hung: bool) -> int:
        steps = max(self._turns, self._events.view.traffic.counts.messages)
        cost = steps + self._nodes.start_count * self._launcher.runtime.start_cost
        if self._launcher.servers and any(path.endswith(".jar") for path in self._imports):
            cost *= _JVM_COST_FACTOR
        return cost + (_HANG_COST if has_hung else 0)

    def _find_undecided(self, result: FinalResult) -> Finding | None:
        for name in (RECOVERY, *self._launcher.kind.checks):
            check = self._events.view.checks.get(name)
            if check and check.state == UNKNOWN:
                return Finding(UNKNOWN, "", f"{name}: {check.evidence}")
        if result.status.state != UNKNOWN or result.vacuous_reason:
            return None
        return Finding(UNKNOWN, "", f"{self._setup.options.workload}: {result.status.evidence}")

    def _list_findings(self, result: FinalResult | None) -> tuple[Finding, ...]:
        # A wrong state comes before the wrong responses that it causes.
        of_states = {each.check_name: each for each in self._events.view.traffic.state_violations}
        findings = [
            Finding(name, _name_state_check(name), each.evidence, format_facts(each.facts), is_of_state=True)
            for name, each in of_states.items()
        ]
        revisions = self._checkers.revisions
        for name, check in self._events.view.checks.items():
            if check.state != VIOLATED or name in of_states or name == revisions.name:
                continue
            if result is not None and name in ("linearizable", self._setup.options.workload):
                witness = (self._events.view.traffic.result or result).witness
                findings.append(Finding(name, result.anomaly, check.evidence, witness))
                continue
            problems = [
                Finding(name, code, text)
                for (kind, code), text in self._problems.items()
                if name == PROTOCOL and kind is control.ProblemKind.VIOLATION
            ]
            code = ""
            if name == NO_CRASHES and self._setup.is_explored:
                target = self._launcher.kind
                code = name_crash(check.evidence, target.list_private_values(), is_application=target.is_application)
            findings += problems or [Finding(name, code, check.evidence, output=check.output)]
        if violation := revisions.violation:  # last, because a lost write or a stale read also has a wrong revision
            findings.append(Finding(revisions.name, "", violation.status.evidence, violation.witness))
        return tuple(findings)

    def _list_warnings(self) -> dict[str, str]:
        warnings = {code: text for (kind, code), text in self._problems.items() if kind is control.ProblemKind.WARNING}
        if self._checkers.leader_warning:
            warnings["two leaders"] = self._checkers.leader_warning
        texts = [each.text for each in list_warnings(self._events.view) if not each.node]
        others = [text for text in texts if text not in warnings.values()]
        return warnings | _index_remarks(others, self._checkers.idle_faults.index_commands())


def _name_state_check(check: str) -> str:
    """Return the code of a state check's finding. It names the repro file, if the check's stored name is unsuitable."""
    return "" if display_check(check) == check else display_check(check).replace(" ", "-")


def _index_remarks(texts: Iterable[str], known_keys: dict[str, str]) -> dict[str, str]:
    """Give each remark of the final checks its own key, by which a sweep groups it with those of other seeds."""
    remarks: dict[str, str] = {}
    for text in dict.fromkeys(texts):
        # Between seeds, a remark differs in its numbers and in the error that it quotes at its end.
        key = known_keys.get(text) or "".join(filter(str.isalpha, text))[:20]
        while key in remarks:
            key += "+"
        remarks[key] = text
    return remarks
