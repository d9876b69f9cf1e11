"""Checks a run of message nodes or servers from what the router observes, and decides whether it tested anything.

The main check verifies the client history, for example for linearizability. The constants below name the other checks.
With servers, `DurabilityCheck` also verifies the acknowledged writes, and two leaders without terms cause only a
warning, because some systems allow them.

A run is *vacuous* if it proves nothing, for example because too few operations succeeded.
"""

from __future__ import annotations

import asyncio
from array import array
from collections.abc import Callable, Sequence
from typing import Final

from msgspec.structs import replace

from cluster.check.violation import OK, UNKNOWN, VIOLATED, CheckStatus
from cluster.check.workloads.registry import WORKLOADS
from cluster.clock.lab_clock import LabClock
from cluster.clock.monotonic import now_us
from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.external.application.ending import Ending
from cluster.external.application.evidence import SUCCESSES_MIN, Evidence
from cluster.external.application.exits import ExitPolicy
from cluster.external.application.faults import NEMESIS, FaultHistory
from cluster.external.checking.durability import DurabilityCheck
from cluster.external.checking.final_result import FinalResult, omit_message_ids
from cluster.external.checking.history_checks import create_history_check
from cluster.external.checking.idle_faults import CLIENT_ADVICE, IdleFaults
from cluster.external.checking.leader_overlaps import LeaderOverlaps, Overlap
from cluster.external.checking.missed_clients import MissedClients
from cluster.external.checking.outages import OutageFinder
from cluster.external.checking.partition_tracker import PartitionTracker
from cluster.external.checking.recovery import RecoveryCheck
from cluster.external.checking.revisions import RevisionCheck
from cluster.external.protocol.control import Problem, ProblemKind
from cluster.external.targets import kind_of
from cluster.server_file.model import ServerFile
from cluster.supervisor.checkers import Checkers, Publish
from cluster.supervisor.operation_stats import quantile
from cluster.telemetry.check_names import NO_CRASHES as NO_CRASHES
from cluster.telemetry.control import HistoryBatch
from cluster.telemetry.events import (
    CheckStatusChanged,
    Event,
    FaultBegan,
    FaultEnded,
    LabOpened,
    NodeWarning,
    ProcessChanged,
    RoleReported,
)
from cluster.telemetry.history_line import (
    INVALID_RESPONSE,
    NOT_SUPPORTED,
    NOT_SWAPPED,
    SINGLE_WRITER_KEY_PREFIX,
    HistoryLine,
)
from cluster.telemetry.log_lines import LINE_CHARS_MAX
from cluster.telemetry.reported_state import StateViolated
from cluster.telemetry.skips import INCOMPLETE_FILE
from cluster.telemetry.specs import UserNodeOptions
from cluster.telemetry.traffic import MessagesManipulated, RunChecked, TrafficCounted, WarningGroup
from cluster.telemetry.work import Work
from cluster.text.phrases import join_words

PROTOCOL: Final = "protocol"  # violated if a message node or an adapter breaks the protocol, or a node crashes
RECOVERY: Final = "recovery"  # violated if an application or simulated servers never work again after the faults
AVAILABILITY: Final = "availability"  # optional; violated if too small a share of the operations succeeds
ELECTION_SAFETY: Final = "election safety"  # violated if two leaders are observed in one term
STRICT: Final = "strict"  # only with `--strict`; violated by any warning

_CHECK_BY_PROBLEM_KIND = {
    ProblemKind.VIOLATION: PROTOCOL,
    ProblemKind.TWO_LEADERS: ELECTION_SAFETY,
    ProblemKind.CRASH: NO_CRASHES,
    ProblemKind.DEAD: RECOVERY,
}
_SHARD_ADVICE = "; check that only a leader matches role.leader, or set role.shard if each leads its own shard"
_LATENCIES_MAX = 2_000_000
_WARNINGS_MAX = 200  # of different kinds
_PARTITION_COMMANDS = ("cut", "isolate")
_WITNESS_LINES_MAX = 60  # a witness is the part of the history that proves a violation
# If a larger share of the operations times out in a run without faults, the nodes are too slow for the request rate.
_OVERLOAD_RATIO = 0.1


class UserNodeCheckers(Checkers):
    def __init__(
        self,
        options: UserNodeOptions,
        publish: Publish,
        record_line: Callable[[HistoryLine], None],
        clock: LabClock,
        read_time_us: Callable[[], Micros] = now_us,
        file: ServerFile | None = None,
    ) -> None:
        """Pass `file` if `options` has only its outline, as in a simulated setup."""
        super().__init__(publish, record_line, clock)
        self._read_time_us = read_time_us
        self._is_simulated = read_time_us is not now_us
        self._options = options
        self._check = create_history_check(options)
        self._kind = kind_of(options.servers)
        servers = kind_of(file or options.servers).servers
        self._servers = self._kind.servers
        self.durability = DurabilityCheck(self._kind.names)
        self.revisions = RevisionCheck(servers, is_simulated=self._is_simulated)
        self._overlaps = LeaderOverlaps()
        self.leader_warning = ""  # about the first two leaders without a term
        self.election_failure = ""  # why state lines alone prove nothing; the caller can set it
        self.allows_idle_partitions = False  # the caller sets it if partitions can strike nodes that are down or idle
        self._first_bypass = ""
        self._opened_us: Micros = 0
        self._last_line_us: Micros = 0
        self._is_finishing = False
        self._all_latencies_us = array("q")
        self._violations: dict[str, tuple[Problem, int]] = {}  # check -> its first problem, and their number
        self._warnings: dict[tuple[str, str], WarningGroup] = {}  # by node and kind of problem
        self._state_violations: list[StateViolated] = []
        self.successes = SuccessCounter()
        self._unsupported = ""
        self._terms_seen = 0
        self._traffic = TrafficCounted(0)
        self._faults = FaultHistory(clock.past_lab_time)
        # The proxies between servers attribute a drop to every partition that blocks the link.
        self._partitions = PartitionTracker(blames_one_partition=self._kind.has_messages)
        self._healthy_timeouts = 0
        self.recovery = RecoveryCheck()
        self.exits = ExitPolicy(servers, self._faults, is_application=self._kind.is_application)
        self.ending = Ending(servers, self._faults, self.exits, options.init_timeout_us)
        self.work = Work()  # the latest that the router has reported
        self._process_states: dict[NodeId, str] = {}
        self._outages = OutageFinder()
        self._were_messages_manipulated = False
        self._has_nemesis_acted = False
        self._were_requests_blocked = False  # by something that Maelstrom cannot do
        self._has_clock_fault = False
        self.idle_faults = IdleFaults(has_servers=bool(self._servers))
        self._missed_clients = MissedClients()

    def add_history(self, history: HistoryBatch, now: Micros) -> None:
        # The router sends the whole history in real-time order, so the lines need no sorting.
        for line in history.lines:
            self._record_line(line)
            # In lab time, a freeze is neither an outage nor a slow read. Witnesses show the time since the lab opened.
            # The times must also stay distinct, because the batch checkers order by them.
            self._last_line_us = max(self._clock.past_lab_time(line.at_us) - self._opened_us, self._last_line_us + 1)
            in_lab_time = replace(line, at_us=self._last_line_us)
            if not self._is_finishing:
                self._feed_check(in_lab_time)
                self.successes.feed(line)
                is_excused = self._were_messages_manipulated or self._faults.is_recent(line.at_us)
                is_starting = "starting" in self._process_states.values()  # an overdue start has its own warning
                self.recovery.feed(in_lab_time, is_excused=is_excused or is_starting or line.is_final)
            if not line.is_final and line.f != "assign":
                self.stats.count(line)
                self._outages.feed(in_lab_time, "write" if line.is_write else "read")
                self.stats.gaps.feed(replace(in_lab_time, kind="ok") if line.error == NOT_SWAPPED else in_lab_time)
                if line.kind == "ok" and line.is_write:
                    self.stats.notify_write_acked(line.at_us)
        self.stats.latencies_us += history.latencies_us
        self._all_latencies_us.extend(history.latencies_us[: _LATENCIES_MAX - len(self._all_latencies_us)])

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
            self.revisions.handle_event(event, self._clock.past_lab_time(event.at_us) - self._opened_us)
        match event:
            case LabOpened():
                self._opened_us = event.at_us
            case TrafficCounted():
                if not self._faults.is_recent(event.at_us):
                    self._healthy_timeouts += event.timeouts - self._traffic.timeouts
                self._traffic = event
                self.idle_faults.record_traffic(event)
                for overlap in self._overlaps.feed(event, self._clock.past_lab_time(event.at_us) - self._opened_us):
                    self._report_overlap(overlap)
            case StateViolated():
                problem = Problem(event.node, ProblemKind.VIOLATION, event.evidence)
                self._violations.setdefault(event.check_name, (problem, 1))
                self._state_violations.append(event)
                self._emit_problem_statuses(event.at_us)
            case ProcessChanged() if self._servers:
                self._process_states[event.node] = event.state
                self.exits.record_process(event)
            case MessagesManipulated():
                self._were_requests_blocked = True
                self._were_messages_manipulated = True
            case RoleReported(role="leader") if event.term:
                self._terms_seen += 1
            case FaultBegan() if event.kind != "every":  # only the faults that it injects can excuse a failure
                self._faults.handle_event(event)
                began_us = self._clock.past_lab_time(event.at_us) - self._opened_us
                self._outages.faults.setdefault(event.id, replace(event, at_us=began_us))
                self._has_nemesis_acted |= event.by == NEMESIS
                self._were_requests_blocked |= event.kind not in _PARTITION_COMMANDS or not self._kind.has_messages
                self._has_clock_fault |= event.kind in ("skew", "drift")
                self._partitions.record_began(event)
            case FaultEnded() if event.id in self._faults:
                self._faults.handle_event(event)
                self.recovery.healed_us = self._clock.past_lab_time(event.at_us) - self._opened_us
                self._outages.healed_us[event.id] = self.recovery.healed_us
                self._partitions.record_ended(event.id)
                self.idle_faults.record_ended(event.id)

    def _record_file_check(self, event: Event) -> None:
        """Store the status of one of the server file's own checks, which the router runs and publishes."""
        if isinstance(event, CheckStatusChanged) and event.check_name in self._kind.checks:
            self._statuses[event.check_name] = (event.state, event.evidence, event.checked_count)

    def _report_overlap(self, overlap: Overlap) -> None:
        kind = ProblemKind.TWO_LEADERS if overlap.term else ProblemKind.WARNING
        advice = "" if self._faults.has_begun else _SHARD_ADVICE
        self.report_problem(Problem(overlap.nodes[-1], kind, self._describe_leaders(overlap) + advice))
        if not overlap.term and not self.leader_warning:
            self.leader_warning = self._describe_leaders(overlap) + advice

    def _describe_leaders(self, overlap: Overlap) -> str:
        count = "two" if len(overlap.nodes) == 2 else len(overlap.nodes)
        term = f" in term {overlap.term}" if overlap.term else ""
        return f"{count} leaders{term}: {join_words([self._kind.names[node] for node in overlap.nodes])}"

    def report_problem(self, problem: Problem) -> None:
        """Log a node's misbehavior. If `_CHECK_BY_PROBLEM_KIND` has a check for its kind, mark that check violated."""
        suppressed = f" (and {problem.suppressed} similar)" if problem.suppressed else ""
        text = problem.text.removeprefix(f"{problem.node}: ")
        now = self._read_time_us()
        key = (problem.node, problem.code or text)
        if key in self._warnings or len(self._warnings) < _WARNINGS_MAX or self._is_finishing:
            code = INCOMPLETE_FILE if problem.kind is ProblemKind.INCOMPLETE_FILE else ""
            earlier = self._warnings.get(key) or WarningGroup(now, problem.node, text[:LINE_CHARS_MAX], 0, code)
            self._warnings[key] = replace(earlier, count=earlier.count + 1 + problem.suppressed)
        self._publish(NodeWarning(problem.node, now, text + suppressed))
        if problem.kind is ProblemKind.UNSUPPORTED:
            self._unsupported = self._unsupported or problem.text
        elif problem.kind is ProblemKind.BYPASS:
            self._first_bypass = self._first_bypass or problem.text
        elif problem.kind is ProblemKind.WARNING and self._options.is_strict:
            self._fail_check(STRICT, problem)
        elif check := _CHECK_BY_PROBLEM_KIND.get(problem.kind):
            self._fail_check(check, problem)

    def _fail_check(self, check: str, problem: Problem) -> None:
        if any(each.check_name == check for each in self._state_violations):  # the messages show it once more
            return
        first, count = self._violations.get(check, (problem, 0))
        self._violations[check] = (first, count + 1 + problem.suppressed)
        self._emit_problem_statuses(self._read_time_us())

    def tick(self, now: Micros, received_until_us: Micros | None = None) -> None:
        """Emit the statuses that changed. `received_until_us` is unused, because the history arrives in order."""
        if self._options.workload and not self._is_finishing:
            self._emit_status(self._check.name, self._check.status(), now)
        self._emit_problem_statuses(now)

    def _emit_status(self, check: str, status: CheckStatus, now: Micros) -> None:
        self._set_status(check, status.state, status.evidence[:LINE_CHARS_MAX], status.checked, now, status.detail)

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
        for check in dict.fromkeys((*counts, *self._violations)):
            checked = counts.get(check, 0)
            if check in self._violations:
                first, count = self._violations[check]
                detail = replace(first.detail, nodes=(first.node,) if first.node else ())
                more = f" (and {count - 1} more)" if count > 1 else ""
                self._emit_status(check, CheckStatus(VIOLATED, checked, first.text + more, detail), now)
            else:
                self._emit_status(check, CheckStatus(OK, checked, ""), now)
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
        has_true_clocks = not self._has_clock_fault and not self._clock.speed_changes
        return self._check.finish(were_requests_blocked=self._were_requests_blocked, has_true_clocks=has_true_clocks)

    def finish_blocking(self) -> FinalResult:
        """Do the same as `finish` in this thread, and return the result of the history check."""
        self._is_finishing = True
        result = self._finish_check()
        self._publish_result(result, ())
        return self._add_revision_witness(result)

    def _add_revision_witness(self, result: FinalResult) -> FinalResult:
        violation = self.revisions.violation
        if violation is None or result.witness:  # a run has one witness, and a wrong value matters more
            return result
        return result._replace(witness=violation.witness, cited=violation.cited)

    def find_witness(self) -> FinalResult:
        """Return the result of a history check that has already failed, without running the final checks."""
        return self._check.finish()

    def _publish_result(self, result: FinalResult, notes: Sequence[str]) -> None:
        unrecovered = [] if RECOVERY in self._violations else self.recovery.describe()
        warnings = [*self.idle_faults.describe(), *unrecovered, *result.warnings]
        guesses = self._missed_clients.describe()
        if self._options.is_strict:  # a warning would fail the run
            notes = [*guesses, *notes]
        else:
            warnings += guesses
        for text in warnings:
            self.report_problem(Problem("", ProblemKind.WARNING, text))
        for line in self.successes.last_failures.values():
            if line.error == INVALID_RESPONSE:
                warning = self._warnings.get((line.node, line.f))
                text = describe_failed_type(line) + (f": {warning.text}" if warning else "")
                self._fail_check(PROTOCOL, Problem(line.node, ProblemKind.VIOLATION, text))
        now = self._read_time_us()
        self._publish(self.stats.build_event(now))
        if self._options.workload:
            self._emit_status(self._check.name, result.status, now)
        self._emit_final_statuses(now)
        if not self._kind.has_messages:
            result = omit_message_ids(self._add_revision_witness(result))
        if (omitted := len(result.witness) - _WITNESS_LINES_MAX) > 0:
            notes = [*notes, f"the witness omits its last {omitted} rows; `faultline check` of a recording shows all"]
        is_violated = any(state == VIOLATED for state, _, _ in self._statuses.values())
        vacuity = None
        if self._kind.is_application:
            evidence = self._collect_evidence()
            vacuity = None if is_violated else evidence.find_vacuity()
            notes = [*evidence.list_notes(), *([] if vacuity else self.ending.notes), *notes]
        if vacuity:
            vacuous_reason = vacuity.reason
        else:
            vacuous_reason = "" if is_violated else self._explain_vacuity(result.vacuous_reason)
        if vacuous_reason and not self._faults.is_active and not self._were_messages_manipulated:
            vacuous_reason = self.recovery.describe_downtime() or vacuous_reason
        self._publish(
            RunChecked(
                now,
                vacuous_reason=vacuous_reason[:LINE_CHARS_MAX],
                witness=tuple(line[:LINE_CHARS_MAX] for line in result.witness[:_WITNESS_LINES_MAX]),
                notes=(*result.notes, *self._build_notes(), *notes),
                metrics={**self._compute_metrics(), **(result.metrics or {})},
                cited=tuple(each for each in result.cited if each.row < _WITNESS_LINES_MAX),
                warnings=tuple(self._warnings.values()),
                outages=self._outages.finish(),
                work=replace(self.work, doubt=self.ending.doubt) if self._kind.is_application else None,
                hint=vacuity.hint if vacuity else "",
                misses=dict(self.idle_faults.misses),
            )
        )

    def _collect_evidence(self) -> Evidence:
        return Evidence(
            self.work,
            self._faults,
            broken_driver=self.ending.broken_driver,
            has_checks=bool(self._kind.checks),
            has_drivers=bool(self._kind.drivers),
            has_workload=bool(self._options.workload or self._traffic.state_checks),
            sees_only_proxies=not self._is_simulated,
        )

    def _emit_final_statuses(self, now: Micros) -> None:
        self._emit_problem_statuses(now)
        if self._options.availability:
            self._emit_status(AVAILABILITY, self._check_availability(), now)
        if self._servers and self._options.workload == "lin-kv":
            self._emit_status(self.durability.name, self.durability.finish(), now)

    def _check_availability(self) -> CheckStatus:
        invoked = self.stats.counts["invoke"] - self.successes.unsupported
        succeeded = self.successes.available
        if not invoked:
            return CheckStatus(UNKNOWN, 0, "no operation was invoked")
        required = self._options.availability
        evidence = f"{succeeded} of {invoked} operations succeeded ({succeeded / invoked:.2%}; required {required:.2%})"
        return CheckStatus(OK if succeeded / invoked >= required else VIOLATED, invoked, evidence)

    def _explain_vacuity(self, checker_reason: str) -> str:
        """Return why the run is vacuous, or "". `checker_reason` is the history check's own reason, if it has one."""
        if not self._options.workload:
            return self.election_failure or self._describe_missing_fault()
        if self._unsupported:
            return self._unsupported
        workload = WORKLOADS.get(self._options.workload)
        rare = workload.rare if workload else ()  # the history check knows how often these may fail
        for name, line in self.successes.last_failures.items():
            if name not in self._traffic.state_gaps and name not in rare:
                return describe_failed_type(line)
        if self.stats.counts["ok"] < SUCCESSES_MIN:
            return f"only {self.stats.counts['ok']} operations succeeded; at least {SUCCESSES_MIN} are needed"
        return checker_reason or self._describe_missing_fault()

    def _describe_missing_fault(self) -> str:
        if self._options.nemesis and not self._has_nemesis_acted:
            return "the run ended before the nemesis injected a fault; use a longer --for"
        if self._first_bypass:
            return self._first_bypass
        if reason := self.idle_faults.explain_vacuity():
            return reason
        number = self._partitions.find_without_drops(self._traffic.drops_by_fault)
        if number in self._partitions.on_clients:
            return f"partition #{number} blocked no traffic; {CLIENT_ADVICE}"
        if self._traffic.node_messages:
            effect = "blocked no traffic between servers" if self._servers else "dropped no message between nodes"
            return "" if number is None or self.allows_idle_partitions else f"partition #{number} {effect}"
        if (file := self._options.servers) and self._partitions.has_partitions:
            if self._is_simulated:  # every port is reachable
                return "no server connected to another"
            if file.has_private_networks:
                return "no server connected to another; on a private network, they can reach only each other's `ports`"
            return (
                "no connection between servers passed through a proxy; to affect an application, write "
                "'partition client | SERVER'; servers that connect to each other must use {PORT.proxy} ports"
            )
        return ""

    def _build_notes(self) -> tuple[str, ...]:
        """Return caveats about the result, for example that many operations timed out without a fault."""
        notes = [
            f"{self._describe_leaders(overlap)} "
            f"from {overlap.began_us / SECOND:.1f} to {overlap.last_seen_us / SECOND:.1f} s"
            for overlap in self._overlaps.confirmed
        ]
        notes += [*self._missed_clients.describe_unconfirmed(), *self._traffic.state_notes, *self.exits.list_notes()]
        if not (self._options.workload or self._kind.checks):
            notes.append("no workload ran, so no client history was checked")
        notes += self.idle_faults.describe_unconfirmed()
        if self._partitions.has_partitions and not self._traffic.node_messages:
            notes.append("the nodes sent no messages to each other, so partitions had no effect")
        if corrupted := self._traffic.count_effects("corrupt"):
            notes.append(
                f"messages corrupted: {corrupted}; "
                "a system without checksums can fail because of this, even if it tolerates all other faults"
            )
        invoked = self.stats.counts["invoke"]
        is_down_since_fault = self.recovery.healed_us and self.recovery.downtime_us  # a lower rate would not help
        if self._healthy_timeouts > max(SUCCESSES_MIN, _OVERLOAD_RATIO * invoked) and not is_down_since_fault:
            notes.append(
                f"{self._healthy_timeouts} of {invoked} operations timed out while no fault was active; "
                "timeouts can hide bugs, so try a lower --rate"
            )
        return tuple(notes)

    def _compute_metrics(self) -> dict[str, float]:
        metrics = {}
        invoked = self.stats.counts["invoke"]
        if invoked and self._kind.has_messages:
            metrics["server_messages_per_op"] = round(self._traffic.non_client_messages / invoked, 2)
        if latencies := sorted(self._all_latencies_us):
            for name, fraction in (("p50", 0.5), ("p99", 0.99), ("max", 1.0)):
                metrics[f"latency_{name}_ms"] = quantile(latencies, fraction) / MS
        if self._overlaps.total_us:
            metrics["two_leaders_ms"] = self._overlaps.total_us // MS
        return metrics | {f"lost_writes.{node}": count for node, count in self.durability.count_lost().items()}


class SuccessCounter:
    """Counts successful operations. A response that came late or that Maelstrom would reject is not a success.

    Attributes:
        available: The successes before the final reads. Here a compare-and-set that found another value counts too.
        unsupported: The optional operations before the final reads that a server did not have.
        last_failures: The last result of each operation type that has never succeeded.
    """

    def __init__(self) -> None:
        self.available = 0
        self.unsupported = 0
        self._succeeded_types: set[str] = set()
        self.last_failures: dict[str, HistoryLine] = {}

    def feed(self, line: HistoryLine) -> None:
        if line.kind == "invoke" or line.f == "assign":  # `assign` sends no request
            return
        is_success = line.kind == "ok" and not line.error
        self.available += (is_success or line.error == NOT_SWAPPED) and not line.is_final
        self.unsupported += line.error == NOT_SUPPORTED and not line.is_final
        if is_success:
            self._succeeded_types.add(line.f)
            self.last_failures.pop(line.f, None)
        elif line.f not in self._succeeded_types:
            self.last_failures[line.f] = line


def describe_failed_type(last_failure: HistoryLine) -> str:
    outcome = "counts as a success" if last_failure.kind == "ok" else "succeeded"
    return f"no {last_failure.f} operation {outcome}; the last one, on {last_failure.node}: {last_failure.error}"
