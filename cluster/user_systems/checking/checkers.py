"""Checks a run of message nodes or servers from what the router observes, and decides whether it tested anything.

The main check verifies the client history, for example for linearizability. `problems` names most other checks.
With servers, `DurabilityCheck` also verifies the acknowledged writes, and two leaders without terms are a
violation only if they last, because some systems allow them for a while.
"""

import asyncio
from collections.abc import Callable, Sequence
from typing import Final

from msgspec.structs import replace

from cluster.check.violation import VIOLATED, CheckStatus
from cluster.check.workloads.registry import WORKLOADS
from cluster.clock.lab_clock import LabClock
from cluster.clock.monotonic import now_us
from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.lab.supervisor.checkers import Checkers, Publish
from cluster.server_file.model import ServerFile
from cluster.telemetry.control import HistoryBatch
from cluster.telemetry.display.check_names import NO_CRASHES as NO_CRASHES
from cluster.telemetry.event_types.messages import MessagesManipulated
from cluster.telemetry.event_types.reported_state import StateViolated
from cluster.telemetry.event_types.run_results import RunChecked
from cluster.telemetry.event_types.traffic import TrafficCounted
from cluster.telemetry.events import (
    CheckStatusChanged,
    Event,
    FaultBegan,
    FaultEnded,
    LabOpened,
    ProcessChanged,
    RoleReported,
)
from cluster.telemetry.history.history_line import (
    INVALID_RESPONSE,
    NOT_SWAPPED,
    SINGLE_WRITER_KEY_PREFIX,
    HistoryLine,
)
from cluster.telemetry.reducers.log_lines import LINE_CHARS_MAX
from cluster.telemetry.specs import UserNodeOptions
from cluster.text.phrases import shorten
from cluster.user_systems.application.evidence import SUCCESSES_MIN
from cluster.user_systems.application.faults import FaultHistory
from cluster.user_systems.checking.application import ApplicationCheck
from cluster.user_systems.checking.durability import DurabilityCheck
from cluster.user_systems.checking.fault_effects import FaultEffects
from cluster.user_systems.checking.final_result import FinalResult, omit_message_ids
from cluster.user_systems.checking.history_checks import create_history_check
from cluster.user_systems.checking.idle_faults import IdleFaults
from cluster.user_systems.checking.leader_overlaps import LeaderOverlaps, Overlap
from cluster.user_systems.checking.missed_clients import MissedClients
from cluster.user_systems.checking.outages import OutageFinder
from cluster.user_systems.checking.performance import Performance
from cluster.user_systems.checking.problems import ELECTION_SAFETY, STRICT, ProblemLog
from cluster.user_systems.checking.problems import PROTOCOL as PROTOCOL
from cluster.user_systems.checking.problems import RECOVERY as RECOVERY
from cluster.user_systems.checking.recovery import RecoveryCheck
from cluster.user_systems.checking.recovery_wait import RecoveryWait
from cluster.user_systems.checking.revisions import RevisionCheck
from cluster.user_systems.checking.successes import SuccessCounter, describe_failed_type
from cluster.user_systems.checking.vacuity import VacuityCode, VacuousRun
from cluster.user_systems.protocol.control import Problem, ProblemKind
from cluster.user_systems.targets import kind_of

AVAILABILITY: Final = "availability"  # optional; violated if too small a share of the operations succeeds

_SHARD_ADVICE = "; check that only a leader matches role.leader, or set role.shard if each leads its own shard"
_WITNESS_LINES_MAX = 60  # a witness is the part of the history that proves a violation


class UserNodeCheckers(Checkers):
    """Passes the history and the events to each check, and publishes the statuses and the result.

    Args:
        file: Pass it if `options` has only its outline, as in a simulated setup.
        allows_idle_partitions: See `FaultEffects`.

    Attributes:
        leader_warning: Describes the first two leaders without a term.
        vacuity: Set by the final checks if the run is vacuous.
    """

    def __init__(
        self,
        options: UserNodeOptions,
        publish: Publish,
        record_line: Callable[[HistoryLine], None],
        clock: LabClock,
        read_time_us: Callable[[], Micros] = now_us,
        file: ServerFile | None = None,
        *,
        allows_idle_partitions: bool = False,
    ) -> None:
        super().__init__(publish, record_line, clock)
        self._read_time_us = read_time_us
        self._options = options
        self._kind = kind_of(options.servers)
        self._servers = self._kind.servers
        servers = kind_of(file or options.servers).servers
        is_simulated = read_time_us is not now_us

        self._check = create_history_check(options)
        self.durability = DurabilityCheck(self._kind.names)
        self.revisions = RevisionCheck(servers, is_simulated=is_simulated)
        self.recovery = RecoveryCheck()
        self.successes = SuccessCounter()
        self._outages = OutageFinder()
        self._overlaps = LeaderOverlaps()
        self._missed_clients = MissedClients()
        self._problems = ProblemLog(publish, read_time_us, self._emit_problem_statuses, is_strict=options.is_strict)
        self._faults = FaultHistory(clock.past_lab_time)
        self.idle_faults = IdleFaults(has_servers=bool(self._servers))
        self.effects = FaultEffects(
            options, self.idle_faults, is_simulated=is_simulated, allows_idle_partitions=allows_idle_partitions
        )
        self.recovery_wait = RecoveryWait(options, self.recovery, self._overlaps, self._faults)
        self._performance = Performance(self.stats, self._faults, has_messages=self._kind.has_messages)
        self.application = ApplicationCheck(options, servers, self._faults, is_simulated=is_simulated)

        self._opened_us: Micros = 0
        self._last_line_us: Micros = 0
        self._is_finishing = False
        self._terms_seen = 0
        self._probing_processes: set[int] = set()  # the clients that have worked during the wait for recovery
        self._traffic = TrafficCounted(0)
        self._process_states: dict[NodeId, str] = {}
        self.leader_warning = ""
        self.vacuity: VacuousRun | None = None

    def _to_lab_time(self, at_us: Micros) -> Micros:
        return self._clock.past_lab_time(at_us) - self._opened_us

    def add_history(self, history: HistoryBatch, now: Micros) -> None:
        # The router sends the whole history in real-time order, so the lines need no sorting.
        for line in history.lines:
            self._record_line(line)
            # In lab time, a freeze is neither an outage nor a slow read. Witnesses show the time since the lab opened.
            # The times must also stay distinct, because the batch checkers order by them.
            self._last_line_us = max(self._to_lab_time(line.at_us), self._last_line_us + 1)
            in_lab_time = replace(line, at_us=self._last_line_us)
            if line.kind == "invoke" and self.recovery_wait.is_probing:
                self._probing_processes.add(line.process)
            is_probe = line.process in self._probing_processes
            if not self._is_finishing:
                self._feed_check(in_lab_time)
                self._feed_recovery(in_lab_time)
                if not is_probe:
                    self.successes.feed(line)
            if not (line.is_final or is_probe) and line.f != "assign":
                self.stats.count(line)
                self._outages.feed(in_lab_time, "write" if line.is_write else "read")
                self.stats.gaps.feed(replace(in_lab_time, kind="ok") if line.error == NOT_SWAPPED else in_lab_time)
                self.stats.service.feed(in_lab_time)
                if line.kind == "ok" and line.is_write:
                    self.stats.notify_write_acked(line.at_us)
        self.stats.latencies_us += history.latencies_us
        self._performance.record_latencies(history.latencies_us)

    def _feed_recovery(self, line: HistoryLine) -> None:
        is_starting = "starting" in self._process_states.values()
        self.recovery.feed(line, is_under_fault=self._faults.is_active or is_starting)

    def _feed_check(self, line: HistoryLine) -> None:
        self.revisions.feed(line)
        if self._servers and line.key.startswith(SINGLE_WRITER_KEY_PREFIX):
            self.durability.feed(line)
        else:
            self._check.feed(line)

    def handle_event(self, event: Event) -> None:
        self._missed_clients.record(event)
        self._record_file_check(event)
        if isinstance(event, FaultBegan | FaultEnded | ProcessChanged):
            self.revisions.handle_event(event, self._to_lab_time(event.at_us))
        match event:
            case LabOpened():
                self._opened_us = event.at_us
            case TrafficCounted():
                self._performance.record_traffic(event)
                self._traffic = event
                self.stats.service.advance(self._to_lab_time(event.at_us))  # it follows the history up to its time
                self.effects.record_traffic(event)
                for overlap in self._overlaps.feed(event, self._to_lab_time(event.at_us)):
                    self._report_overlap(overlap)
            case StateViolated():
                self._problems.record_state_violation(event)
            case ProcessChanged() if self._servers:
                self._process_states[event.node] = event.state
                self.application.exits.record_process(event)
            case MessagesManipulated():
                self.effects.record_manipulation()
            case RoleReported(role="leader") if event.term:
                self._terms_seen += 1
            case FaultBegan() if event.kind != "every":  # only the faults that it injects can excuse a failure
                self._faults.handle_event(event)
                began_us = self._to_lab_time(event.at_us)
                self.recovery_wait.record_fault(began_us)
                self._outages.faults.setdefault(event.id, replace(event, at_us=began_us))
                self.effects.record_began(event)
            case FaultEnded() if event.id in self._faults:
                self._faults.handle_event(event)
                self.recovery.healed_us = self._to_lab_time(event.at_us)
                self._outages.healed_us[event.id] = self.recovery.healed_us
                self.effects.record_ended(event.id)

    def _record_file_check(self, event: Event) -> None:
        """Store the status of one of the server file's own checks, which the router runs and publishes."""
        if isinstance(event, CheckStatusChanged) and event.check_name in self._kind.checks:
            self._statuses[event.check_name] = (event.state, event.evidence, event.checked_count)
            self.application.record_check(event)

    def _report_overlap(self, overlap: Overlap) -> None:
        kind = ProblemKind.TWO_LEADERS if overlap.term else ProblemKind.WARNING
        advice = "" if self._faults.has_begun else _SHARD_ADVICE
        self.report_problem(Problem(overlap.nodes[-1], kind, overlap.describe(self._kind.names) + advice))
        if not overlap.term and not self.leader_warning:
            self.leader_warning = overlap.describe(self._kind.names) + advice

    def report_problem(self, problem: Problem) -> None:
        """Log a node's misbehavior. If its kind has a check, mark that check violated."""
        # `faultline app` names an unused server itself, and a run without faults does not claim to test anything.
        is_tested = self._options.observes_recovery and self._faults.has_begun and not self._options.is_cell
        if problem.kind is ProblemKind.UNUSED and is_tested:
            self.effects.unused_servers[problem.code] = problem.text
        else:
            self._problems.report(problem, is_final=self._is_finishing)

    @property
    def is_violated(self) -> bool:
        return any(state == VIOLATED for state, _, _ in self._statuses.values())

    @property
    def is_unrecovered(self) -> bool:
        return RECOVERY in self._problems.undecided

    @property
    def has_oddity(self) -> bool:
        """Whether `--strict` would fail the run."""
        return self._problems.has_oddity

    def tick(self, now: Micros, received_until_us: Micros | None = None) -> None:
        """Emit the statuses that changed. `received_until_us` is unused, because the history arrives in order."""
        if self._options.workload and not self._is_finishing:
            self._emit_status(self._check.name, self._check.status(), now)
        self._emit_problem_statuses(now)

    def _emit_status(self, check: str, status: CheckStatus, now: Micros) -> None:
        self._set_status(
            check, status.state, shorten(status.evidence, LINE_CHARS_MAX), status.checked, now, status.detail
        )

    def _count_checked(self) -> dict[str, int]:
        """Return how many items (messages, servers, requests or terms) each check has examined."""
        checked = {PROTOCOL: self._traffic.messages} if self._kind.has_messages else {}
        if started := sum(not server.is_attached for server in self._servers):  # no other exit can be observed
            checked[NO_CRASHES] = started
        if any(server.client and server.client.kind == "adapter" for server in self._servers):
            checked[PROTOCOL] = self.stats.counts["invoke"]
        # A check of the nodes' state loses its cases if a field turns out to be invalid.
        checked |= {check: 0 for check in self._traffic.state_gaps if check in self._statuses}
        if self._terms_seen:
            checked[ELECTION_SAFETY] = self._terms_seen
        return checked | self._traffic.state_checks

    def _emit_problem_statuses(self, now: Micros) -> None:
        """Publish the status of the checks that `report_problem` can fail."""
        counts = self._count_checked()
        if self._options.is_strict:
            counts[STRICT] = self._traffic.messages
        counts |= dict.fromkeys(self._problems.undecided, 0)
        for check in dict.fromkeys((*counts, *self._problems.violations)):
            status = self._problems.build_status(check, counts.get(check, 0))
            self._emit_status(check, status, now)
        if self.revisions.checked:
            self._emit_status(self.revisions.name, self.revisions.status(), now)

    # ---- the end of the run -----------------------------------------------------------------------------------------

    async def finish(self, notes: Sequence[str] = ()) -> None:
        """Run the final checks, and publish their statuses and the run's summary (`RunChecked`), with these `notes`."""
        self._is_finishing = True
        result = await asyncio.to_thread(self._finish_check)
        self._publish_result(result, notes)

    def _finish_check(self) -> FinalResult:
        # A freeze stops the history's clock, but not a server's.
        has_true_clocks = not self.effects.has_clock_fault and not self._clock.speed_changes
        return self._check.finish(
            were_requests_blocked=self.effects.were_requests_blocked, has_true_clocks=has_true_clocks
        )

    def finish_blocking(self, election_failure: str = "") -> FinalResult:
        """Do the same as `finish` in this thread, and return the result of the history check.

        `election_failure` is the reason why the state lines alone prove nothing, if there is one.
        """
        self._is_finishing = True
        result = self._finish_check()
        self._publish_result(result, (), election_failure)
        return self._add_revision_witness(result)

    def _add_revision_witness(self, result: FinalResult) -> FinalResult:
        violation = self.revisions.violation
        if violation is None or result.witness:  # a run has one witness, and a wrong value matters more
            return result
        return result._replace(witness=violation.witness, cited=violation.cited)

    def find_witness(self) -> FinalResult:
        """Return the result of a history check that has already failed, without running the final checks."""
        return self._check.finish()

    def _publish_result(self, result: FinalResult, notes: Sequence[str], election_failure: str = "") -> None:
        self._report_final_warnings(result)
        self._report_invalid_responses()
        now = self._read_time_us()
        self.finish_stats()
        self._publish(self.stats.build_event(now))
        if self._options.workload:
            self._emit_status(self._check.name, result.status, now)
        self._emit_final_statuses(now)
        if not self._kind.has_messages:
            result = omit_message_ids(self._add_revision_witness(result))
        if (omitted := len(result.witness) - _WITNESS_LINES_MAX) > 0:
            notes = [*notes, f"the witness omits its last {omitted} rows; `faultline check` of a recording shows all"]
        is_decided = self.is_violated or self.is_unrecovered  # an outage explains a lack of work
        vacuity, application_notes = self.application.assess(self._traffic, is_violated=is_decided)
        if vacuity is None and not is_decided:
            vacuity = self._find_vacuity(result, election_failure)
        if vacuity:
            vacuity = self._blame_downtime(vacuity)
        self.vacuity = vacuity
        self._publish(
            RunChecked(
                now,
                vacuous_reason=shorten(vacuity.reason, LINE_CHARS_MAX) if vacuity else "",
                witness=tuple(shorten(line, LINE_CHARS_MAX) for line in result.witness[:_WITNESS_LINES_MAX]),
                notes=(*result.notes, *self._build_notes(), *application_notes, *notes),
                metrics={**self._compute_metrics(), **(result.metrics or {})},
                cited=tuple(each for each in result.cited if each.row < _WITNESS_LINES_MAX),
                warnings=tuple(self._problems.warnings.values()),
                outages=self._outages.finish(),
                work=self.application.summarize_work(),
                hint=vacuity.hint if vacuity else "",
                misses=dict(self.idle_faults.misses),
            )
        )

    def _report_final_warnings(self, result: FinalResult) -> None:
        for text in (*self.idle_faults.describe(), *self._missed_clients.describe()):  # no flaw of the system
            self._problems.warn(Problem("", ProblemKind.WARNING, text), is_final=True)
        for text in result.warnings:
            self.report_problem(Problem("", ProblemKind.WARNING, text))

    def _report_invalid_responses(self) -> None:
        for line in self.successes.last_failures.values():
            if line.error == INVALID_RESPONSE:
                warning = self._problems.warnings.get((line.node, line.f))
                text = describe_failed_type(line) + (f": {warning.text}" if warning else "")
                self._problems.fail_check(PROTOCOL, Problem(line.node, ProblemKind.VIOLATION, text))

    def _emit_final_statuses(self, now: Micros) -> None:
        self._emit_problem_statuses(now)
        if self._options.availability:
            status = self.successes.check_availability(self.stats.counts["invoke"], self._options.availability)
            self._emit_status(AVAILABILITY, status, now)
        if self._servers and self._options.workload == "lin-kv":
            self._emit_status(self.durability.name, self.durability.finish(), now)

    def _find_vacuity(self, result: FinalResult, election_failure: str) -> VacuousRun | None:
        if self._problems.first_unsupported:  # an invariant function can be unusable in a run without a workload, too
            return VacuousRun(VacuityCode.FEW_SUCCESSES, self._problems.first_unsupported)
        if self._options.workload:
            if reason := self._describe_lack_of_successes():
                return VacuousRun(VacuityCode.FEW_SUCCESSES, reason)
            if result.vacuous_reason:
                return VacuousRun(VacuityCode.WEAK_HISTORY, result.vacuous_reason)
        elif election_failure:
            return VacuousRun(VacuityCode.NO_ELECTION, election_failure)
        return self.effects.find_vacuity(self._problems.first_bypass)

    def _blame_downtime(self, vacuity: VacuousRun) -> VacuousRun:
        """Replace the reason if the service stayed down without a fault, which explains any other reason."""
        if self._faults.is_active or self.effects.were_messages_manipulated:
            return vacuity
        if downtime := self.recovery.describe_downtime():
            return vacuity._replace(code=VacuityCode.DOWNTIME, reason=downtime)
        return vacuity

    def _describe_lack_of_successes(self) -> str:
        workload = WORKLOADS.get(self._options.workload)
        rare = workload.rare if workload else ()  # the history check knows how often these may fail
        for name, line in self.successes.last_failures.items():
            if name not in self._traffic.state_gaps and name not in rare:
                return describe_failed_type(line)
        if self.stats.counts["ok"] < SUCCESSES_MIN:
            return f"only {self.stats.counts['ok']} operations succeeded; at least {SUCCESSES_MIN} are needed"
        return ""

    def _build_notes(self) -> tuple[str, ...]:
        """Return caveats about the result, for example that many operations timed out without a fault."""
        notes = [
            f"{overlap.describe(self._kind.names)} "
            f"from {overlap.began_us / SECOND:.1f} to {overlap.last_seen_us / SECOND:.1f} s"
            for overlap in self._overlaps.confirmed
        ]
        notes += self.recovery_wait.notes
        notes += self._missed_clients.describe_unconfirmed()
        notes += self._traffic.state_notes
        notes += self.application.exits.list_notes()
        if not (self._options.workload or self._kind.is_application):
            notes.append("no workload ran, so no client history was checked")
        elif not (self._options.workload or self._kind.checks):
            notes.append("the file has no [check.NAME], so only exits and recovery were checked")
        notes += self.effects.list_notes()
        is_down_since_fault = self.recovery.healed_us and self.recovery.downtime_us
        if not is_down_since_fault:  # otherwise a lower rate would not help
            notes += self._performance.describe_overload()
        return tuple(notes)

    def _compute_metrics(self) -> dict[str, float]:
        metrics = self._performance.compute_metrics()
        if self._overlaps.total_us:
            metrics["two_leaders_ms"] = self._overlaps.total_us // MS
        return metrics | {f"lost_writes.{node}": count for node, count in self.durability.count_lost().items()}
