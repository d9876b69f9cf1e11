"""Builds the report of a *headless* run, a lab with no dashboard, from the lab's events.

The report lists the faults, suspicions, check results and script results. For example, after `crash leader` it shows
when the fault began, which nodes suspected the leader and when a new leader was elected.

A metric that was not measured is `None`, never zero. A list that grows too long keeps its first entries; the report's
`totals` key has the full count, and its `truncated` key has the number of omitted entries.
"""

from collections import Counter
from collections.abc import Iterable
from typing import Any, NamedTuple, Self

import msgspec

from cluster.core.types import Micros, NodeId
from cluster.reports.base_report import Report
from cluster.reports.capped_list import CappedList
from cluster.reports.skips import RunWarning, Skips, list_file_warnings
from cluster.reports.stalls import StallReport, StallSummary
from cluster.reports.tuning_report import TuningReport
from cluster.reports.unchecked import find_unchecked, list_unjudged_silences
from cluster.reports.zone_report import ZoneReport
from cluster.scripts.expectation import CHECK_NAME as EXPECTATIONS
from cluster.scripts.results import NO_RESPONSE, ScriptTracker, list_line_notes, repetition_client_name
from cluster.telemetry import events as e
from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.event_types.command_outcome import CommandOutcome
from cluster.telemetry.event_types.exits import EXIT_DEFECT
from cluster.telemetry.event_types.run_results import RunChecked
from cluster.telemetry.event_types.service_report import ServiceReport
from cluster.telemetry.event_types.traffic import CrashObserved, StderrLogged
from cluster.telemetry.fold import fold
from cluster.telemetry.reducers.rumours import measure_spread_us
from cluster.telemetry.verdict import RunVerdict
from cluster.telemetry.view import EMPTY, EXITS_MAX, ClassifiedSuspicion, ClusterView, SuspicionCause
from cluster.text.dead_threads import DeadThreads

SUSPICIONS_REPORTED_MAX = 1_000
VIOLATIONS_REPORTED_MAX = 200
REJECTED_COMMANDS_REPORTED_MAX = 200
EXPECTATIONS_REPORTED_MAX = 1_000
OTHER_COMMANDS_REPORTED_MAX = 200
# The report has a separate key for each of these checks. All others are listed under "invariants".
_CHECKS_WITH_OWN_KEY = ("linearizable", "acked", EXPECTATIONS)

ReportEntry = dict[str, object]  # only for the JSON report


class FaultRecord(msgspec.Struct):
    began: e.FaultBegan
    ended_us: Micros | None = None
    target_ended_us: dict[NodeId, Micros] = {}  # for the targets that were restarted or resumed early
    point: str = ""  # of an aimed fault

    def find_end_us(self, node: NodeId) -> Micros | None:
        return self.target_ended_us.get(node, self.ended_us)


class OperationCounts(NamedTuple):
    invoked: int = 0
    ok: int = 0
    failed: int = 0
    unknown: int = 0


class ServerSuspicion(msgspec.Struct):
    """A state that a server gave a peer, with the keys of the JSON report."""

    observer: NodeId
    subject: NodeId
    state: str
    level: float | None
    cause: str
    at_ms: float
    detection_ms: float | None
    cleared_ms: float | None = None


class Reporter:
    """Accumulates the facts of a `LabReport`. Feed it every event, and read it at any time.

    Attributes:
        view: The lab's state after all events so far.
        script: The submitted script lines and their results.
        stalls: Provides the fields of the report that depend on the verdict.
        violated: Whether a check failed, a write was lost, or a node crashed because of a defect.
    """

    def __init__(self, initial: ClusterView = EMPTY, script: ScriptTracker | None = None) -> None:
        self.view = initial
        self.script = script or ScriptTracker()
        self._initial_nodes: tuple[NodeId, ...] = ()
        self._ready: dict[NodeId, Micros] = {}
        self.leaders: list[e.RoleReported] = []
        self.faults: dict[int, FaultRecord] = {}
        self.suspicions = CappedList[ReportEntry | ServerSuspicion](SUSPICIONS_REPORTED_MAX)
        self.suspicions_by_cause = Counter({each.value: 0 for each in SuspicionCause if each != SuspicionCause.DISK})
        self.tunings = TuningReport()
        self.zones = ZoneReport()
        self.violations = CappedList[e.CheckStatusChanged](VIOLATIONS_REPORTED_MAX)
        self.exits = CappedList[e.UnexpectedExit](EXITS_MAX)
        self._rejected = CappedList[ReportEntry](REJECTED_COMMANDS_REPORTED_MAX)
        self._needless = CappedList[ReportEntry](REJECTED_COMMANDS_REPORTED_MAX)
        self._expectations = CappedList[ReportEntry](EXPECTATIONS_REPORTED_MAX)
        self._missed = 0
        self.other_commands = CappedList[e.CommandDone](OTHER_COMMANDS_REPORTED_MAX)
        self._repetitions: dict[str, bool] = {}  # client name of an `every` -> whether its command ever succeeded
        self._rejected_repetitions: dict[str, ReportEntry] = {}  # the first rejection of those that never did
        self._acked_lost_max = 0
        self._skips = Skips.from_view(initial)
        self.stalls = StallReport()
        self.dead_threads = DeadThreads()
        self.violated = False
        self.has_failed_process = False  # a process ended without a signal from outside
        self._load_initial_view(initial)

    def _load_initial_view(self, initial: ClusterView) -> None:
        """Record the state from before the first event was fed: nodes may already be up, and a leader elected."""
        self.zones.update(initial)
        self._initial_nodes = initial.lab.nodes if initial.lab else ()
        self._ready |= {name: node.since_us for name, node in initial.nodes.items() if node.process == "up"}
        self.leaders += [e.RoleReported(x.node, x.began_us, "leader", x.term, x.node, "") for x in initial.leader_terms]
        for active in initial.faults.values():
            self._record_fault(active.fault)
        for period in initial.tunings:
            self.tunings.begin_period(initial, period)
        for suspicion in initial.verdicts if initial.servers else ():
            self._record_server_suspicion(suspicion)
        for exit in initial.exits:
            self._record_exit(exit)
        for check in initial.checks.values():
            self._record_check(check, None)

    def feed(self, batch: Iterable[e.Event]) -> None:
        """Record events in arrival order."""
        for event in batch:
            before = self.view.checks
            tunings_before = self.view.tunings
            self.view = fold(self.view, event)
            self._record_event(event)
            self._skips.feed(event)
            self.zones.update(self.view)
            for line in event.lines if isinstance(event, StderrLogged) else ():
                self.dead_threads.feed(line.at_us, line.node, line.text)
            if not (isinstance(event, e.ProcessDelayed) and self._is_injected_pause(event)):
                self.stalls.feed(event)
            if self.view.tunings is not tunings_before and self.view.tunings:
                self.tunings.begin_period(self.view, self.view.tunings[-1])
            if isinstance(event, e.CheckStatusChanged):
                self._record_check(event, before.get(event.check_name))
            elif isinstance(event, RunChecked):
                self.script.results.record_misses(event.misses)

    def _record_event(self, event: e.Event) -> None:
        match event:
            case e.LabOpened():
                self._initial_nodes = event.nodes
            case e.NodeReady():
                self._ready.setdefault(event.node, event.at_us)
            case e.RoleReported(role="leader"):
                self.leaders.append(event)
            case e.FaultBegan():
                self._record_fault(event)
            case CrashObserved() if event.request and self.faults:  # it follows its `FaultBegan`
                next(reversed(self.faults.values())).point = event.point
            case e.FaultEnded() if event.id in self.faults:
                self.faults[event.id].ended_us = event.at_us
                self.script.results.record_fault_end(event)
            case e.SuspicionChanged() if event.state is not None:
                self._record_server_suspicion(self.view.verdicts[-1])
            case e.SuspicionChanged(is_suspected=True):
                self.suspicions.append(self._suspicion_entry(event))
                self.suspicions_by_cause[str(self.view.verdicts[-1].cause)] += 1
                self.tunings.record_suspicion(self.view.verdicts[-1])
            case e.AckedWritesVerified():
                self._acked_lost_max = max(self._acked_lost_max, event.lost)
                self.violated |= event.lost > 0
            case e.UnexpectedExit():
                self._record_exit(event)
            case e.CommandDone():
                self._record_command(event)
            case _:
                pass

    def _record_fault(self, event: e.FaultBegan) -> None:
        """Record a fault.

        The event is sent again when a fault stops affecting some of its nodes. Record the end time for those nodes.
        """
        record = self.faults.setdefault(event.id, FaultRecord(event))
        for node in record.began.targets:
            if node not in event.targets:
                record.target_ended_us.setdefault(node, event.changed_us)
        if event.kind == "every":
            self._repetitions.setdefault(repetition_client_name(event.id), False)

    def _record_server_suspicion(self, suspicion: ClassifiedSuspicion) -> None:
        at_ms = self.to_ms(suspicion.at_us) or 0.0
        pair = (suspicion.observer, suspicion.subject)
        if not suspicion.is_suspected:
            for entry in self.server_suspicions:
                if (entry.observer, entry.subject) == pair and entry.cleared_ms is None:
                    entry.cleared_ms = at_ms
            return
        is_false = suspicion.cause is SuspicionCause.FALSE
        self.suspicions_by_cause[str(suspicion.cause)] += 1
        self.suspicions.append(
            ServerSuspicion(
                observer=suspicion.observer,
                subject=suspicion.subject,
                state=str(suspicion.state),
                level=suspicion.phi_tenths / 10 if suspicion.phi_tenths >= 0 else None,
                cause=str(suspicion.cause),
                at_ms=at_ms,
                detection_ms=None if is_false else round(suspicion.detection_us / 1000, 1),
            )
        )

    def _is_injected_pause(self, delay: e.ProcessDelayed) -> bool:
        for record in self.faults.values():
            if record.began.kind == "pause" and delay.node in record.began.targets:
                ended_us = record.find_end_us(delay.node)
                if record.began.at_us <= delay.at_us and (ended_us is None or ended_us >= delay.began_us):
                    return True
        return False

    def _record_exit(self, exit: e.UnexpectedExit) -> None:
        is_driver = any(server.node == exit.process and server.is_driver for server in self.view.servers)
        if is_driver and exit.exit_code == 0:  # it has done its work
            return
        self.exits.append(exit)
        self.has_failed_process |= exit.crashed
        # A defect in a node is a violation, as in the simulator. A disk or port failure is not.
        self.violated |= (
            exit.process in self.view.nodes and exit.crashed and bool(exit.signal or exit.exit_code == EXIT_DEFECT)
        )

    def _record_command(self, event: e.CommandDone) -> None:
        outcome = event.result.outcome
        at_ms = self.to_ms(event.at_us)
        if not self.script.record_response(event):
            if event.client_name == self.script.client_name:
                return  # the `thaw` and `heal` that end every headless run
            self.other_commands.append(event)
        if outcome in (CommandOutcome.MET, CommandOutcome.MISSED):
            self._expectations.append({"text": event.text, "at_ms": at_ms, "met": event.ok, "seen": event.answer})
            self._missed += outcome is CommandOutcome.MISSED
            return
        entry: ReportEntry = {"text": event.text, "answer": event.answer}
        if outcome is CommandOutcome.NEEDLESS:
            self._needless.append(entry)
        if event.client_name in self._repetitions:
            self._record_repetition(event, entry)
        elif not event.ok:
            self._rejected.append(entry)

    def _record_repetition(self, event: e.CommandDone, entry: ReportEntry) -> None:
        """Record one execution of a command that an `every` command repeats."""
        # The command is reported as rejected at most once, and only if none of its executions succeeded.
        if event.ok:
            self._repetitions[event.client_name] = True
            self._rejected_repetitions.pop(event.client_name, None)
        elif not self._repetitions[event.client_name]:
            self._rejected_repetitions.setdefault(event.client_name, entry)

    def _record_check(self, event: e.CheckStatusChanged, previous: e.CheckStatusChanged | None) -> None:
        """Record a check's status if it is a violation. `previous` is the same check's preceding status."""
        if event.state != "violated":
            return
        self.violated = True
        # A violation is not listed again if its evidence is unchanged.
        is_repeated = previous is not None and (previous.state, previous.evidence) == (event.state, event.evidence)
        if event.check_name not in _CHECKS_WITH_OWN_KEY and not is_repeated:
            self.violations.append(event)

    @property
    def has_leader(self) -> bool:
        """Whether a node announced leadership and has neither exited nor stepped down since."""
        return any(not leader_term.ended_us for leader_term in self.view.leader_terms)

    @property
    def all_ready(self) -> bool:
        """Whether every initial node has reported that it is ready. Nodes that join later do not count."""
        return bool(self._initial_nodes) and all(node in self._ready for node in self._initial_nodes)

    @property
    def inconclusive_reason(self) -> str:
        """The reason why the checks are inconclusive, or "" if they are complete."""
        if self.view.ops is None or not self.view.ops.ok:
            return "no client operation succeeded"
        inconclusive = [check for check in self.view.checks.values() if check.state == "unknown"]
        if inconclusive:
            return f"{display_check(inconclusive[0].check_name)}: {inconclusive[0].evidence or 'could not be checked'}"
        return "" if self.view.acked is not None else "the acknowledged writes were not verified in time"

    @property
    def write_errors(self) -> list[str]:
        """Why the recording or the history file ended before the lab."""
        return [warning.text for warning in list_file_warnings(self.view)]

    def list_warnings(self) -> list[RunWarning]:
        """List what the run did not test or did not record. Warnings do not change the verdict."""
        warnings = self._skips.list_warnings() + list_file_warnings(self.view)
        if self.view.lost:
            warnings.append(RunWarning("telemetry_lost", f"events that the checkers missed: {self.view.lost}"))
        return warnings

    def to_ms(self, at_us: Micros | None) -> float | None:
        """Convert machine time to milliseconds since the lab opened."""
        lab = self.view.lab
        return round((at_us - lab.at_us) / 1000, 1) if lab and at_us is not None else None

    @property
    def ready_ms(self) -> float | None:
        return self.to_ms(max(self._ready[node] for node in self._initial_nodes)) if self.all_ready else None

    @property
    def leader_ms(self) -> float | None:
        return self.to_ms(self.leaders[0].at_us) if self.leaders else None

    @property
    def longest_gap_ms(self) -> float | None:
        return round(self.view.ops.longest_gap_us / 1000, 1) if self.view.ops else None

    @property
    def unavailable_ms(self) -> float | None:
        return round(self.view.ops.unavailable_us / 1000, 1) if self.view.ops else None

    @property
    def service(self) -> ServiceReport | None:
        return self.view.ops.service if self.view.ops else None

    def _service_fields(self) -> dict[str, float | None]:
        service = self.service
        return {
            "outage_count": service.outage_count if service else None,
            "outage_total_ms": round(service.outage_us / 1000, 1) if service else None,
            "outage_longest_ms": round(service.longest_outage_us / 1000, 1) if service else None,
            "slow_total_ms": round(service.slow_us / 1000, 1) if service else None,
        }

    @property
    def acked_lost(self) -> int | None:
        # The maximum over all counts, because a later write to a slot hides an earlier loss.
        return self._acked_lost_max if self.view.acked else None

    @property
    def operations(self) -> OperationCounts:
        ops = self.view.ops
        return OperationCounts(ops.invoked, ops.ok, ops.failed, ops.unknown) if ops else OperationCounts()

    @property
    def invariants(self) -> list[e.CheckStatusChanged]:
        return [check for name, check in sorted(self.view.checks.items()) if name not in _CHECKS_WITH_OWN_KEY]

    @property
    def server_suspicions(self) -> list[ServerSuspicion]:
        return [each for each in self.suspicions.items if isinstance(each, ServerSuspicion)]

    def _suspicion_entry(self, event: e.SuspicionChanged) -> ReportEntry:
        classified = self.view.verdicts[-1]
        return {
            "observer": event.node,
            "subject": event.subject,
            "at_ms": self.to_ms(event.at_us),
            "phi": event.phi_tenths / 10,
            "truth": classified.outcome.value,
            "cause": str(classified.cause),
            "late_ms": round(classified.detection_us / 1000, 1),
        }

    def document(self) -> dict[str, object]:
        """Return the part of the JSON report that does not depend on the verdict."""
        view = self.view
        lab = self.view.lab
        unanswered = [{"text": line.command.canonical(), "answer": NO_RESPONSE.detail} for line in self.script.pending]
        rejected_at_end = [*self._rejected_repetitions.values(), *unanswered]
        # Some released keys differ from the terms in the documentation:
        # - verdicts: a failure detector's decisions to suspect a peer
        # - mistakes: injected bugs
        # - refused: commands that were rejected, failed or got no response
        # - needless: commands whose requested state already held
        capped: dict[str, CappedList[Any]] = {
            "verdicts": self.suspicions,
            "violations": self.violations,
            "unexpected_exits": self.exits,
            "refused": self._rejected,
            "needless": self._needless,
            "expectations": self._expectations,
            "other_commands": self.other_commands,
            "tunings": self.tunings.periods,
        }
        totals = {name: entries.total for name, entries in capped.items()}
        totals["refused"] += len(rejected_at_end)
        return {
            "run": lab.run if lab else None,
            "version": lab.version if lab else None,
            "seed": lab.seed if lab else None,
            "profile": lab.profile if lab else None,
            "nodes": len(lab.nodes) if lab else 0,
            "voters": len(lab.voters) if lab else 0,
            "mistakes": list(lab.injected_bugs) if lab else [],
            "ready_ms": self.ready_ms,
            "leader_ms": self.leader_ms,
            "leaders": [{"term": x.term, "node": x.node, "at_ms": self.to_ms(x.at_us)} for x in self.leaders],
            "faults": [self._fault_entry(record) for record in self.faults.values()],
            "unexpected_exits": [self._exit_entry(exit) for exit in self.exits.items],
            "script": [line.document() for line in self.script.results.snapshot()],
            "other_commands": [self._command_entry(done) for done in self.other_commands.items],
            "refused": [*self._rejected.items, *rejected_at_end],
            "needless": self._needless.items,
            "expectations": self._expectations.items,
            "ops": self.operations._asdict(),
            "acked": view.acked.acked if view.acked else None,
            "acked_lost": self.acked_lost,
            "linearizable": self.is_linearizable(),
            "invariants": self._invariants_section(),
            "unchecked": find_unchecked(view),
            "verdicts": msgspec.to_builtins(self.suspicions.items),
            "verdicts_by_cause": dict(self.suspicions_by_cause),
            "tunings": msgspec.to_builtins(self.tunings.list_entries(view)),
            "gossip": {"rounds": self._max_gossip_rounds(), "convergence_ms": self._convergence_ms()},
            "unavailable_ms": self.longest_gap_ms,
            "unavailable_total_ms": self.unavailable_ms,
            **self._service_fields(),
            "zones": msgspec.to_builtins(self.zones.list_entries()),
            "telemetry_lost": view.lost,
            "warnings": msgspec.to_builtins(self.list_warnings()),
            "closed": view.closed or None,
            "clean_exit": bool(view.closed) and view.clean,
            "totals": {
                **totals,
                "false_verdicts": self.suspicions_by_cause[SuspicionCause.FALSE],
                "missed_expectations": self._missed,
            },
            "truncated": {name: entries.omitted for name, entries in capped.items() if entries.omitted},
        }

    def _fault_entry(self, record: FaultRecord) -> ReportEntry:
        began = record.began
        return {
            "id": began.id,
            "what": began.text,
            "asked": began.requested_text,
            "at_ms": self.to_ms(began.at_us),
            "ended_ms": self.to_ms(record.ended_us),
            "targets": [{"node": node, "ended_ms": self.to_ms(record.find_end_us(node))} for node in began.targets],
        }

    def _command_entry(self, done: e.CommandDone) -> ReportEntry:
        return {
            "by": done.client_name,
            "text": done.text,
            "at_ms": self.to_ms(done.at_us),
            "outcome": done.result.outcome.value,
            "detail": done.answer,
        }

    def _exit_entry(self, exit: e.UnexpectedExit) -> ReportEntry:
        return {
            "process": exit.process,
            "pid": exit.pid,
            "at_ms": self.to_ms(exit.at_us),
            "how": exit.description,
            "signal": exit.signal or None,
            "exit_code": exit.exit_code,
            "last_words": list(exit.log_tail),
            "by_itself": exit.crashed,
        }

    def is_linearizable(self) -> bool | None:
        check = self.view.checks.get("linearizable")
        return None if check is None or check.state == "unknown" else check.state == "ok"

    def _invariants_section(self) -> ReportEntry:
        return {
            "checked": sum(check.checked_count for check in self.invariants),
            "states": {check.check_name: check.state for check in self.invariants},
            "violations": [
                {"light": each.check_name, "at_ms": self.to_ms(each.at_us), "evidence": each.evidence}
                for each in self.violations.items
            ],
        }

    def _max_gossip_rounds(self) -> int:
        states = [node.state for node in self.view.nodes.values() if node.state is not None]
        return max((state.gossip_rounds for state in states), default=0)

    def _convergence_ms(self) -> float | None:
        """Return the spread time of the newest rumour that has reached all nodes, or None."""
        finished = [rumour for rumour in self.view.rumours if not rumour.waiting]
        return round(measure_spread_us(self.view, finished[-1]) / 1000, 1) if finished else None


class LabReport(Report, kw_only=True):
    """The report of a lab that has ended."""

    reporter: Reporter
    stalls: StallSummary
    tuning: dict[str, str] = msgspec.field(default_factory=dict)  # the values of `--set`
    kept: str = ""  # the lab's name, if it keeps running

    @classmethod
    def build(cls, reporter: Reporter, verdict: RunVerdict) -> Self:
        script = reporter.script.results.snapshot()
        stalls = reporter.stalls.summarize(reporter.view, verdict.code)
        return cls(
            verdict=verdict,
            unchecked=find_unchecked(reporter.view),
            script=script,
            notes=reporter.zones.notes + stalls.notes + list_line_notes(script) + list_unjudged_silences(reporter.view),
            warnings=reporter.list_warnings(),
            reporter=reporter,
            stalls=stalls,
        )

    def document(self) -> dict[str, object]:
        return {
            **self.reporter.document(),
            "set": self.tuning,
            **({"kept": self.kept} if self.kept else {}),
            **msgspec.to_builtins(self.stalls),
            "notes": self.notes,
            **self.verdict.document(),
        }
