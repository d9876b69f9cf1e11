"""Runs one setup in virtual time, with the engine and the checkers of `faultline own`.

Each step advances the clock to the next moment at which a command, a message, an operation or a node's timer is due.

Invariants:
- A run depends only on its setup and the program. Listening to its events does not change it.
- The final checks run only after complete final reads. A truncated history would show false violations.
"""

from __future__ import annotations

import os
import shlex
import sys
from collections import Counter
from collections.abc import Callable, Iterable
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final, NamedTuple

import msgspec
from msgspec.structs import replace

from cluster.causes.own.diagnosis import HANG, UNRECOVERED, VACUOUS
from cluster.check.states.custom import InvariantTimeout
from cluster.check.violation import UNKNOWN, VIOLATED
from cluster.clock.lab_clock import LabClock
from cluster.commands.script import ScriptLine
from cluster.commands.verbs.user_nodes import Finish
from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.core.policy import Policy
from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.external.lab.checkers import PROTOCOL, UserNodeCheckers
from cluster.external.lab.final_result import FinalResult
from cluster.external.lab.recovery import RECOVERY_MAX_US
from cluster.external.maelstrom import control
from cluster.external.maelstrom.engine import Engine
from cluster.external.maelstrom.message import Message
from cluster.external.maelstrom.outbox import Clock, Outbox
from cluster.external.router.invariant_files import load_invariants
from cluster.external.sim.commands import CommandRunner
from cluster.external.sim.loops import LOOP, LoopDetector
from cluster.external.sim.nodes import Launcher, SimulatedNodes
from cluster.external.sim.operations import Invocations, KeyedRng, PlannedGenerator
from cluster.external.sim.pins import Pins
from cluster.external.sim.process import NodeHung, NodeRefused, Turn
from cluster.external.sim.setup import FileChange, PlannedOperation, ProgramSetup, Stall
from cluster.external.sim.watched_roles import WatchedRoles
from cluster.processes.limits import describe_full_disk
from cluster.sim.trace_hash import TraceHasher
from cluster.supervisor.event_hub import EventHub
from cluster.supervisor.opened_event import build_opened_event
from cluster.telemetry import traffic
from cluster.telemetry.check_names import display_check
from cluster.telemetry.control import HistoryBatch
from cluster.telemetry.events import CheckStatusChanged, Event, LabClosed, NodeReady
from cluster.telemetry.history_line import HistoryLine
from cluster.telemetry.log_lines import LINE_CHARS_MAX
from cluster.telemetry.reported_state import StateReported, format_facts
from cluster.telemetry.script.results import LineResult
from cluster.telemetry.user_node_report import derive_user_node_verdict, list_warnings, verdict_name

# Every message takes at least this long. Otherwise two nodes could exchange messages forever without time passing.
HOP_US: Final[Micros] = 100
BREAKPOINT_NOTE: Final = "breakpoint"
_START_US: Micros = 1 * MS  # events use a time of 0 for "never"
_TICK_US: Micros = 50 * MS
_TICKS_PER_REPORT = 10
# A run that exceeds these limits is a message storm or a busy timer, and is stopped.
_MESSAGES_PER_NODE_S_MAX = 500
_MESSAGES_PER_NODE_OPERATION_MAX = 50
_TURNS_PER_NODE_S_MAX = 5_000
_FINISH_ALLOWANCE_S = 20
_FORK_COST = 100
_START_COST = 500  # of a node that cannot be forked
_HANG_COST = 40_000
_HANG_STDERR_LINES_MAX = 100  # an endless loop can print millions
_FINISH_REQUEST = -1  # the script's requests are numbered from 0

RunListener = Callable[[Event | HistoryLine], None]
TurnWatcher = Callable[[Micros, NodeId, Turn], None]


class Output(NamedTuple):
    """A line that a node wrote to stdout."""

    at_us: Micros
    node: NodeId
    line: bytes


class Finding(msgspec.Struct, frozen=True):
    """A violated check. `code` distinguishes the ways to violate it, such as "lost" or "crash KeyError"."""

    check: str
    code: str
    evidence: str
    witness: tuple[str, ...] = ()
    node: NodeId = ""  # that hung
    is_of_state: bool = False  # whether the check reads the state that the nodes report

    @property
    def kind(self) -> tuple[str, str]:
        return self.check, self.code


class ProgramOutcome(msgspec.Struct, frozen=True, kw_only=True):
    """The result of one run.

    Attributes:
        verdict: "pass", "violation", "vacuous" or "unknown", by the rules of `faultline own`.
        reason: Why the history is vacuous or could not be checked, or "".
        undecided: Why the run was stopped or a check could not decide, as a finding of the check `UNKNOWN`. Only a
            stopped run has a code.
        trace_hash: A hash of the time, node and bytes of all output.
        ended_us: When the faults were healed, on the setup's time scale. A violation can end the workload early.
        cost: An estimate of the real time that the run took, in steps. It is the same on every machine.
        started: The planned operations that were started.
        cited: Those of them that the witness shows.
        related: The cited ones, and the other writes to their keys that may have taken effect.
        violated_us: When each check was first violated, on the setup's time scale.
        injected: The faults that began, with their targets resolved to nodes.
        warnings, notes: The first text of each kind, by a code for that kind.
        lost_changes: The file operations that a power loss discarded or tore.
        crash_details: Where each crash inside a step struck, and what each power loss discarded.
        imports: The paths of the files that the nodes imported, apart from the standard library.
        downtime_us: See `RecoveryCheck.downtime_us`.
        state_checks: The checks of the nodes' reported state that examined anything.
        state_gaps: What each of the others lacked.
        unusable_code: Why a `--watch` expression or an `--invariant` function did not work, or "".
        invariant_mistakes, known_keys: See `list_mistakes` and `known_literals` of `CustomInvariant`.
    """

    setup: ProgramSetup
    verdict: str
    reason: str
    findings: tuple[Finding, ...]
    undecided: Finding | None = None
    fails_if_strict: bool = False
    trace_hash: str
    virtual_us: Micros
    ended_us: Micros
    turns: int
    messages: int
    cost: int
    dropped: int
    succeeded: int
    started: tuple[PlannedOperation, ...]
    cited: tuple[PlannedOperation, ...]
    related: tuple[PlannedOperation, ...] = ()
    violated_us: dict[str, Micros] = {}
    injected: tuple[ScriptLine, ...]
    script_results: tuple[LineResult, ...]
    warnings: dict[str, str]
    notes: dict[str, str]
    stalls: tuple[Stall, ...] = ()
    lost_changes: tuple[FileChange, ...] = ()
    crash_details: tuple[str, ...] = ()
    imports: tuple[str, ...] = ()
    downtime_us: Micros = 0
    state_checks: tuple[str, ...] = ()
    state_gaps: dict[str, str] = {}
    unusable_code: str = ""
    invariant_mistakes: dict[str, str] = {}
    known_keys: frozenset[str] = frozenset()

    def find(self, kind: tuple[str, str]) -> Finding | None:
        """Return the finding of this kind. A vacuous run has one of the kind `(UNKNOWN, VACUOUS)`."""
        is_unrecovered = kind == (UNKNOWN, UNRECOVERED) and self.downtime_us >= RECOVERY_MAX_US
        if (kind == (UNKNOWN, VACUOUS) or is_unrecovered) and self.verdict == VACUOUS:
            return Finding(*kind, self.reason)
        return next((each for each in (*self.findings, self.undecided) if each and each.kind == kind), None)


def format_hang(seed: int, finding: Finding) -> str:
    """Return the error message for a hung node, followed by its stack."""
    return "\n  ".join((f"seed {seed}, {finding.evidence}", *finding.witness))


class RunStopped(Exception):
    """Ends a run early. The message is the reason for its unknown verdict."""

    def __init__(self, reason: str, code: str = "stopped", witness: tuple[str, ...] = ()) -> None:
        super().__init__(reason)
        self.finding = Finding(UNKNOWN, code, reason, witness)


def run_program(
    launcher: Launcher,
    setup: ProgramSetup,
    listener: RunListener | None = None,
    outputs: list[Output] | None = None,
    watch: TurnWatcher | None = None,
) -> ProgramOutcome:
    """Run a setup. `listener` receives the events and the history, and all output is appended to `outputs`.

    `watch` is called after every turn, and may raise `RunStopped`.

    Raise `UsageError` if the program cannot be simulated, and `EnvironmentFailed` if a node fails to start.
    """
    if listener is not None and "role" in dict(launcher.state_options.watches):
        listener = WatchedRoles(setup.nodes, listener).forward
    parent = launcher.work_dir if os.path.isdir(launcher.work_dir) else None  # a Dask worker may not have it
    with TemporaryDirectory(prefix="faultline-sim-", dir=parent) as data_dir:
        run = _Run(launcher, setup, Path(data_dir), listener, outputs, watch)
        try:
            outcome = run.run()
            if outcome.findings and (full_disk := describe_full_disk(data_dir)):  # the host failed, not the program
                raise EnvironmentFailed(full_disk)
            return outcome
        except NodeRefused as error:
            raise UsageError(str(error)) from None
        finally:
            run.nodes.close()


class _Run:
    def __init__(
        self,
        launcher: Launcher,
        setup: ProgramSetup,
        data_dir: Path,
        listener: RunListener | None,
        outputs: list[Output] | None,
        watch: TurnWatcher | None,
    ) -> None:
        self._launcher = launcher
        self._setup = setup
        self._listener = listener
        self._outputs = outputs
        self._watch = watch
        self.clock = clock = Clock()
        clock.lab_us = clock.machine_us = _START_US
        self._rngs = {
            name: KeyedRng(setup.seed, name) for name in ("commands", "services", "network", "workload", "rate")
        }
        self._started: list[PlannedOperation] = []
        self._invariants = load_invariants(launcher.state_options.invariant_paths, setup.nodes)
        self._engine = Engine(
            control.RouterSpec(options=setup.options, nodes=setup.nodes, clients=setup.clients, seed=setup.seed),
            clock,
            Outbox(clock),
            self._rngs.__getitem__,
            partial(PlannedGenerator, setup.operations, self._started, self._rngs["workload"]),
            self._invariants,
        )
        self._engine.network.choose_delay = self._choose_delay
        self._engine.network.log.set_rate_limit(0 if listener is None else sys.maxsize)
        self._engine.network.log.body_chars_max = traffic.SIMULATED_BODY_CHARS_MAX
        self._pins = Pins(setup.pins)
        self._loops = LoopDetector(setup.nodes, setup.loop_stop)
        self._overrides = {override.message: override.delay_us for override in setup.overrides}
        self._delayed: list[Message] = []  # by an override
        self._sent_this_step = Counter[tuple[str, str]]()
        self._events = EventHub()
        self._checkers = UserNodeCheckers(
            setup.options, self._events.emit, self._record_line, LabClock(), lambda: clock.lab_us
        )
        self._events.listen(self._checkers.handle_event)
        self._events.listen(self._record_violation)
        if listener is not None:
            self._events.listen(listener)
        self.nodes = SimulatedNodes(
            launcher, setup, data_dir, self._engine, clock, self._events.emit, self._record_turn, self._log_disk
        )
        self._commands = CommandRunner(setup, self._engine, self.nodes, self._checkers, self._events, clock)
        self._hasher = TraceHasher()
        self._problems: dict[tuple[control.ProblemKind, str], str] = {}  # the first text of each kind and code
        self._invocations = Invocations(self._started)
        self._violated_us: dict[str, Micros] = {}
        self._stalls: list[Stall] = []
        self._imports: set[str] = set()
        self._notes: dict[str, str] = {}
        self._ticks = 0
        self._turns = 0
        self._lines = 0
        self._began_us: Micros = 0
        self._ended_us: Micros = setup.duration_us
        self._are_final_reads_done = False
        node_s = len(setup.nodes) * (setup.duration_us // SECOND + _FINISH_ALLOWANCE_S)
        node_operations = len(setup.nodes) * len(setup.operations)
        self._lines_max = node_s * _MESSAGES_PER_NODE_S_MAX + node_operations * _MESSAGES_PER_NODE_OPERATION_MAX
        self._turns_max = node_s * _TURNS_PER_NODE_S_MAX + self._lines_max

    # ---- phases -----------------------------------------------------------------------------------------------------

    def run(self) -> ProgramOutcome:
        result = None
        try:
            self._start_nodes()
            self._run_workload()
            self._run_final_reads()
            result = self._checkers.finish_blocking()
            self._enter_phase(traffic.PHASE_FINISHED)
            undecided = self._find_undecided(result)
        except (RunStopped, NodeHung) as error:
            undecided = error.finding if isinstance(error, RunStopped) else self._report_hang(error)
            self._tick(must_report=True)
        stop_reason = undecided.evidence if undecided and undecided.code else ""
        self._events.emit(LabClosed(self.clock.lab_us, True, stop_reason or "finished"))
        return self._build_outcome(result, stop_reason, undecided)

    def _report_hang(self, error: NodeHung) -> Finding:
        finding = Finding(UNKNOWN, HANG, f"at {self.clock.lab_us / SECOND:.3f} s: {error}", error.stack, error.node)
        if self.nodes.is_starting:
            raise EnvironmentFailed(format_hang(self._setup.seed, finding)) from None
        self._log(error.node, error.turn.stderr[:_HANG_STDERR_LINES_MAX])
        return finding

    def _start_nodes(self) -> None:
        setup = self._setup
        opened = build_opened_event(run="sim", seed=setup.seed, nodes=setup.nodes, voters=setup.nodes, policy=Policy())
        runtime = self._launcher.runtime
        self._events.emit(
            replace(
                opened,
                at_us=0,
                tuning=None,
                kind=traffic.KIND_USER_NODES,
                workload=setup.options.workload,
                consistency=setup.options.consistency,
                program=(os.path.basename(runtime.program) or shlex.join(runtime.command))[:LINE_CHARS_MAX],
            )
        )
        self.nodes.start(setup.nodes)
        self._run_until(lambda: self.nodes.are_ready)
        self.nodes.is_starting = False

    def _run_workload(self) -> None:
        self._began_us = self.clock.lab_us
        self._enter_phase(traffic.PHASE_RUNNING)
        self._engine.set_rate(1)
        self._commands.begin()
        self._run_until(self._is_history_violated, self._began_us + self._setup.duration_us)
        self._ended_us = self.clock.lab_us - self._began_us

    def _is_history_violated(self) -> bool:
        # Other violations do not end the run, so that a frequent, harmless one cannot hide this one.
        check = self._events.view.checks.get("linearizable")
        return check is not None and check.state == VIOLATED and not self._setup.script

    def _run_final_reads(self) -> None:
        self._enter_phase(traffic.PHASE_FINISHING)
        self._engine.set_rate(0)
        self._commands.stop()
        self._run_until(lambda: self.nodes.are_ready, self.clock.lab_us + self._setup.options.init_timeout_us)
        # `Finish` ends all delays, which would silently shorten one that the user asked for.
        self._run_until(lambda: all(message.due_us <= self.clock.lab_us for message in self._delayed))
        self._engine.execute(control.RunCommand(_FINISH_REQUEST, Finish().canonical()))
        self._run_until(lambda: self._are_final_reads_done)

    def _enter_phase(self, phase: str) -> None:
        self._events.emit(traffic.PhaseChanged(self.clock.lab_us, phase))

    # ---- steps ------------------------------------------------------------------------------------------------------

    def _run_until(self, is_done: Callable[[], bool], deadline_us: Micros = sys.maxsize) -> None:
        clock = self.clock
        while not is_done() and clock.lab_us < deadline_us:
            tick_us = (self._ticks + 1) * _TICK_US
            due = (tick_us, deadline_us, self._commands.next_due_us, self._engine.next_due_us, self.nodes.next_due_us)
            now_us = min(each for each in due if each is not None)
            if now_us > clock.lab_us:
                clock.lab_us = clock.machine_us = now_us
                self._sent_this_step.clear()
                self._rngs["services"].restart(now_us)
            self._commands.advance()
            self._engine.advance()
            self.nodes.advance()
            self._handle_reports()
            if now_us >= tick_us:
                self._ticks += 1
                self._tick(must_report=self._ticks % _TICKS_PER_REPORT == 0)

    def _tick(self, *, must_report: bool) -> None:
        for invariant in self._invariants:
            if isinstance(invariant.error, InvariantTimeout):  # every other seed and rerun would wait as long
                raise UsageError(invariant.describe_failure())
        self._engine.tick(self.nodes.inspect_pipes)
        self._handle_reports()
        if must_report or self._engine.unconfirmed_finish_request is not None:
            self._events.emit(self._engine.count_traffic(), self._checkers.stats.build_event(self.clock.lab_us))
            self._checkers.tick(self.clock.lab_us)
            self._engine.confirm_finish()
            self._handle_reports()

    def _choose_delay(self, message: Message) -> Micros | None:
        self._commands.observe(message)
        link = (message.sender, message.dest)
        self._sent_this_step[link] += 1
        self._rngs["network"].restart(*link, *self._pins.apply(message, self.clock.lab_us, self._sent_this_step[link]))
        self._loops.record_send(message, self.clock.lab_us)
        if message.id not in self._overrides:
            return HOP_US
        message.is_manual = True
        delay_us = self._overrides[message.id]
        if delay_us is None:
            return None
        self._delayed.append(message)
        if message.forced_delay_us:
            message.forced_delay_us += max(0, delay_us)
        return HOP_US + max(0, delay_us)

    def _record_turn(self, node: NodeId, turn: Turn) -> None:
        now_us = self.clock.lab_us
        self._turns += 1
        self._lines += len(turn.lines)
        if turn.lines:
            self._hasher.add((now_us, node, turn.lines))
            if self._outputs is not None:
                self._outputs += [Output(now_us, node, line) for line in turn.lines]
        for feature in turn.unsimulated:
            text = f"{node} uses {feature}, which cannot be simulated; results that depend on it are unreliable"
            self._problems.setdefault((control.ProblemKind.WARNING, feature), text)
        for feature in turn.missing:
            self._notes.setdefault(feature, f"{node} tried {feature}, which the simulated host does not have")
        if turn.skipped_breakpoint:
            text = f"skipped breakpoint() at {turn.skipped_breakpoint}; to stop there, add --pdb"
            self._notes.setdefault(BREAKPOINT_NOTE, text)
        self._stalls += turn.stalls
        self._imports.update(turn.imports)
        self._log(node, turn.stderr)
        if self._watch is not None:
            self._watch(now_us, node, turn)
        self._loops.record_turn(node, now_us, turn.wake)
        self._check_limits(now_us)

    def _check_limits(self, now_us: Micros) -> None:
        lines_left = self._lines_max - self._lines
        end_us = self._began_us + self._setup.duration_us
        if lines_left < 0 or self._loops.should_stop(lines_left, end_us, has_faults=bool(self._events.view.faults)):
            busiest = max(self._engine.network.types.items(), key=lambda entry: entry[1].sent)[0]
            cycle = self._loops.find_cycle()
            code = LOOP if cycle else "storm"
            reason = f"message {code}: {self._lines:,} messages in {now_us / SECOND:.1f} s, mostly {busiest}"
            raise RunStopped(reason, code, cycle)
        if self._turns > self._turns_max:
            reason = f"the nodes woke up {self._turns:,} times in {now_us / SECOND:.1f} s; slow their timers"
            raise RunStopped(reason, "busy-timer")

    def _log(self, node: NodeId, texts: Iterable[str]) -> None:
        if self._listener is None:
            return
        now_us = self.clock.lab_us
        if lines := tuple(traffic.StderrLine(now_us, node, text[: traffic.STDERR_CHARS_MAX]) for text in texts):
            self._listener(traffic.StderrLogged(now_us, lines))

    def _log_disk(self, node: NodeId, entries: Iterable[object]) -> None:
        self._log(node, (f"{traffic.DISK_TAG} {entry}" for entry in entries))

    def _record_violation(self, event: Event) -> None:
        if isinstance(event, CheckStatusChanged) and event.state == VIOLATED:
            self._violated_us.setdefault(event.check_name, self.clock.lab_us - self._began_us)

    def _record_line(self, line: HistoryLine) -> None:
        self._invocations.record(line, line.at_us - self._began_us)
        if self._listener is not None:
            self._listener(line)

    def _handle_reports(self) -> None:
        for report in self._engine.outbox.take():
            match report:
                case control.Operations(lines=lines, latencies_us=latencies_us):
                    self._checkers.add_history(HistoryBatch(tuple(lines), tuple(latencies_us)), self.clock.lab_us)
                # The view must not see a watched state, because it decides the targets of faults.
                case control.Telemetry(event=traffic.MessagesLogged() | StateReported() as event):
                    if self._listener is not None:
                        self._listener(event)
                case control.Telemetry(event=event):
                    self._events.emit(event)
                    if isinstance(event, NodeReady):
                        self.nodes.mark_ready(event.node)
                case control.Problem(kind=control.ProblemKind.FATAL):
                    raise EnvironmentFailed(report.text + self.nodes.save_log(report.node))
                case control.Problem():
                    self._problems.setdefault((report.kind, report.code), report.text)
                    self._checkers.report_problem(report)
                case control.Response() if report.request_id == _FINISH_REQUEST:
                    self._are_final_reads_done = True
                case control.Response():
                    self._commands.handle_response(report)

    # ---- the outcome ------------------------------------------------------------------------------------------------

    def _build_outcome(self, result: FinalResult | None, stop_reason: str, undecided: Finding | None) -> ProgramOutcome:
        view = self._events.view
        verdict = derive_user_node_verdict(view, ())  # the sweep merges the script's results over all seeds
        findings = self._list_findings(result)
        vacuous_reason = view.traffic.result.vacuous_reason if view.traffic.result else ""
        cited = {each.request_id for each in (result.cited if result else ())}
        notes = {_derive_code(note): note for note in (view.traffic.result.notes if view.traffic.result else ())}
        machines = self.nodes.machines.values()
        details = [detail for machine in machines for detail in machine.details]
        state_checks, state_gaps = self._engine.states.summarize()
        return ProgramOutcome(
            setup=self._commands.striker.resolve_setup(),
            verdict=verdict_name(view, verdict.code),
            reason="" if findings else stop_reason or vacuous_reason or verdict.reason,
            findings=findings,
            undecided=undecided,
            fails_if_strict=not findings and bool(list_warnings(view)),
            trace_hash=self._hasher.digest(),
            virtual_us=self.clock.lab_us,
            ended_us=self._ended_us,
            turns=self._turns,
            messages=view.traffic.counts.messages,
            cost=self._estimate_cost(has_hung=undecided is not None and undecided.code == HANG),
            dropped=view.traffic.counts.dropped,
            succeeded=self._checkers.stats.counts["ok"],
            started=tuple(self._started),
            cited=self._invocations.select(cited),
            related=self._invocations.select(cited | self._invocations.find_writes(cited)),
            violated_us=self._violated_us,
            injected=tuple(self._commands.injected),
            script_results=tuple(self._commands.results.snapshot()),
            warnings=self._list_warnings(),
            notes=notes
            | self._notes
            | self.nodes.list_disk_notes({line.command.verb for line in self._commands.injected}),
            stalls=tuple(self._stalls),
            lost_changes=tuple(change for machine in machines for change in machine.lost_changes),
            crash_details=tuple(text for _, text in sorted(details, key=lambda detail: detail[0])),
            imports=tuple(sorted(self._imports)),
            downtime_us=self._checkers.recovery.downtime_us,
            state_checks=tuple(state_checks),
            state_gaps=state_gaps,
            unusable_code=self._engine.states.describe_unusable_code(),
            invariant_mistakes={key: text for each in self._invariants for key, text in each.list_mistakes().items()},
            known_keys=frozenset(key for each in self._invariants for key in each.known_literals if key),
        )

    def _estimate_cost(self, *, has_hung: bool) -> int:
        steps = max(self._turns, self._events.view.traffic.counts.messages)
        start_cost = _FORK_COST if self._launcher.runtime.name == "python" else _START_COST
        return steps + self.nodes.start_count * start_cost + (_HANG_COST if has_hung else 0)

    def _find_undecided(self, result: FinalResult) -> Finding | None:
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
        for name, check in self._events.view.checks.items():
            if check.state != VIOLATED or name in of_states:
                continue
            if result is not None and name in ("linearizable", self._setup.options.workload):
                witness = self._events.view.traffic.result.witness if self._events.view.traffic.result else ()
                findings.append(Finding(name, result.anomaly, check.evidence, witness))
                continue
            problems = [
                Finding(name, code, text)
                for (kind, code), text in self._problems.items()
                if name == PROTOCOL and kind is control.ProblemKind.VIOLATION
            ]
            findings += problems or [Finding(name, "", check.evidence)]
        return tuple(findings)

    def _list_warnings(self) -> dict[str, str]:
        warnings = {code: text for (kind, code), text in self._problems.items() if kind is control.ProblemKind.WARNING}
        for warning in list_warnings(self._events.view):
            if not warning.node and warning.text not in warnings.values():
                warnings.setdefault(_derive_code(warning.text), warning.text)
        return warnings


def _name_state_check(check: str) -> str:
    """Return the code of a state check's finding. It names the repro file, if the check's stored name is unsuitable."""
    return "" if display_check(check) == check else display_check(check).replace(" ", "-")


def _derive_code(text: str) -> str:
    """Return a key that groups a remark of the final checks with similar ones, which differ mainly in numbers."""
    return "".join(filter(str.isalpha, text))[:20]
