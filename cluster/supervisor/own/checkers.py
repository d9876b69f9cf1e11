"""Checks a run of user-supplied nodes (`faultline own`), and decides whether the run tested anything.

The nodes are either *Maelstrom nodes*, which exchange JSON messages on stdin and stdout, or *servers* such as etcd.
The checks use what the *router* observes: the process that carries the nodes' traffic and runs the clients. The main
check verifies the client history, for example for linearizability. The constants below name the other checks.

A run is *vacuous* if it proves nothing, for example because too few operations succeeded.
"""

from __future__ import annotations

import asyncio
from array import array
from collections.abc import Callable
from typing import Final

from msgspec.structs import replace

from cluster.check.violation import OK, UNKNOWN, VIOLATED, CheckStatus
from cluster.clock.lab_clock import LabClock
from cluster.clock.monotonic import now_us
from cluster.core.types import MS, Micros
from cluster.maelstrom.control import Problem, ProblemKind
from cluster.supervisor.checkers import Checkers, Publish
from cluster.supervisor.operation_stats import quantile
from cluster.supervisor.own.final_result import FinalResult
from cluster.supervisor.own.history_checks import create_history_check
from cluster.supervisor.own.partition_tracker import NEMESIS, PartitionTracker
from cluster.telemetry.control import HistoryBatch
from cluster.telemetry.events import Event, FaultBegan, FaultEnded, LabOpened, NodeWarning, RoleReported
from cluster.telemetry.history_line import NOT_SWAPPED, HistoryLine
from cluster.telemetry.log_lines import LINE_CHARS_MAX
from cluster.telemetry.specs import UserNodeOptions
from cluster.telemetry.traffic import RunChecked, TrafficCounted
from cluster.telemetry.violations import ViolationDetail

PROTOCOL: Final = "protocol"  # violated if a Maelstrom node breaks the protocol or crashes
NO_CRASHES: Final = "no crashes"  # violated if a server crashes
AVAILABILITY: Final = "availability"  # optional; violated if too small a share of the operations succeeds
ELECTION_SAFETY: Final = "election safety"  # violated if two leaders are observed in one term

SUCCESSES_MIN: Final = 10  # a run with fewer successful operations is vacuous

_CHECK_BY_PROBLEM_KIND = {
    ProblemKind.VIOLATION: PROTOCOL,
    ProblemKind.TWO_LEADERS: ELECTION_SAFETY,
    ProblemKind.CRASH: NO_CRASHES,
}
_READ_OPERATIONS = ("read", "poll", "list_committed_offsets")
_LATENCIES_MAX = 2_000_000
_WITNESS_LINES_MAX = 60  # a witness is the part of the history that proves a violation
# If a larger share of the operations times out in a run without faults, the nodes are too slow for the request rate.
_OVERLOAD_RATIO = 0.1


class UserNodeCheckers(Checkers):
    """The checks of a lab of user-supplied nodes."""

    def __init__(
        self, options: UserNodeOptions, publish: Publish, record_line: Callable[[HistoryLine], None], clock: LabClock
    ) -> None:
        super().__init__(publish, record_line, clock)
        self._options = options
        self._check = create_history_check(options)
        self._opened_us: Micros = 0
        self._last_line_us: Micros = 0
        self._is_finishing = False
        self._all_latencies_us = array("q")
        self._violations: dict[str, tuple[Problem, int]] = {}  # check -> its first problem, and their number
        self._unsupported = ""
        self._terms_seen = 0
        self._traffic = TrafficCounted(0)
        self._active_fault_ids: set[int] = set()
        # The proxies between servers attribute a drop to every partition that blocks the link.
        self._partitions = PartitionTracker(blames_one_partition=options.servers is None)
        self._healthy_timeouts = 0
        self._has_nemesis_acted = False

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
            if not line.is_final and line.f != "assign":
                self.stats.count(line)
                self.stats.gaps.feed(replace(in_lab_time, kind="ok") if line.error == NOT_SWAPPED else in_lab_time)
                if line.kind == "ok" and line.f not in _READ_OPERATIONS:
                    self.stats.notify_write_acked(line.at_us)
        self.stats.latencies_us += history.latencies_us
        self._all_latencies_us.extend(history.latencies_us[: _LATENCIES_MAX - len(self._all_latencies_us)])

    def _feed_check(self, line: HistoryLine) -> None:
        self._check.feed(line)

    def handle_event(self, event: Event) -> None:
        match event:
            case LabOpened():
                self._opened_us = event.at_us
            case TrafficCounted():
                if not self._active_fault_ids:
                    self._healthy_timeouts += event.timeouts - self._traffic.timeouts
                self._traffic = event
            case RoleReported(role="leader") if event.term:
                self._terms_seen += 1
            case FaultBegan():
                self._active_fault_ids.add(event.id)
                self._has_nemesis_acted |= event.by == NEMESIS
                self._partitions.record_began(event)
            case FaultEnded():
                self._active_fault_ids.discard(event.id)
                self._partitions.record_ended(event.id)

    def report_problem(self, problem: Problem) -> None:
        """Log a node's misbehavior. If `_CHECK_BY_PROBLEM_KIND` has a check for its kind, mark that check violated."""
        suppressed = f" (and {problem.suppressed} similar)" if problem.suppressed else ""
        text = problem.text.removeprefix(f"{problem.node}: ")
        self._publish(NodeWarning(problem.node, now_us(), text + suppressed))
        if problem.kind is ProblemKind.UNSUPPORTED:
            self._unsupported = self._unsupported or problem.text
        elif check := _CHECK_BY_PROBLEM_KIND.get(problem.kind):
            first, count = self._violations.get(check, (problem, 0))
            self._violations[check] = (first, count + 1 + problem.suppressed)
            self._emit_problem_statuses(now_us())

    def tick(self, now: Micros, received_until_us: Micros | None = None) -> None:
        """Emit the statuses that changed. `received_until_us` is unused, because the history arrives in order."""
        if self._options.workload and not self._is_finishing:
            self._emit_status(self._check.name, self._check.status(), now)
        self._emit_problem_statuses(now)

    def _emit_status(self, check: str, status: CheckStatus, now: Micros) -> None:
        self._set_status(check, status.state, status.evidence[:LINE_CHARS_MAX], status.checked, now, status.detail)

    def _count_checked(self) -> dict[str, int]:
        """Return how many items each check has examined: messages for `PROTOCOL`, terms for `ELECTION_SAFETY`."""
        checked = {PROTOCOL: self._traffic.messages}
        if self._terms_seen:
            checked[ELECTION_SAFETY] = self._terms_seen
        return checked

    def _emit_problem_statuses(self, now: Micros) -> None:
        """Publish the status of the checks that `report_problem` can fail."""
        counts = self._count_checked()
        for check in dict.fromkeys((*counts, *self._violations)):
            checked = counts.get(check, 0)
            if check in self._violations:
                first, count = self._violations[check]
                more = f" (and {count - 1} more)" if count > 1 else ""
                self._emit_status(
                    check, CheckStatus(VIOLATED, checked, first.text + more, ViolationDetail((first.node,))), now
                )
            else:
                self._emit_status(check, CheckStatus(OK, checked, ""), now)

    # ---- the end of the run -----------------------------------------------------------------------------------------

    async def finish(self) -> None:
        """Run the final checks, and publish their statuses and the run's summary (`RunChecked`)."""
        self._is_finishing = True
        result = await asyncio.to_thread(self._check.finish)
        now = now_us()
        self._publish(self.stats.build_event(now))
        if self._options.workload:
            self._emit_status(self._check.name, result.status, now)
        self._emit_final_statuses(now)
        self._publish(
            RunChecked(
                now,
                vacuous_reason=self._explain_vacuity(result.vacuous_reason),
                witness=tuple(line[:LINE_CHARS_MAX] for line in result.witness[:_WITNESS_LINES_MAX]),
                notes=self._build_notes(result),
                metrics={**self._compute_metrics(), **(result.metrics or {})},
                cited=tuple(each for each in result.cited if each.row < _WITNESS_LINES_MAX),
            )
        )

    def _emit_final_statuses(self, now: Micros) -> None:
        self._emit_problem_statuses(now)
        if self._options.availability:
            self._emit_status(AVAILABILITY, self._check_availability(), now)

    def _check_availability(self) -> CheckStatus:
        invoked = self.stats.counts["invoke"]
        succeeded = self.stats.counts["ok"]
        if not invoked:
            return CheckStatus(UNKNOWN, 0, "no operation was invoked")
        required = self._options.availability
        evidence = f"{succeeded} of {invoked} operations succeeded ({succeeded / invoked:.2%}; required {required:.2%})"
        return CheckStatus(OK if succeeded / invoked >= required else VIOLATED, invoked, evidence)

    def _explain_vacuity(self, checker_reason: str) -> str:
        """Return why the run is vacuous, or "". `checker_reason` is the history check's own reason, if it has one."""
        if self._unsupported:
            return self._unsupported
        if self.stats.counts["ok"] < SUCCESSES_MIN:
            return f"only {self.stats.counts['ok']} operations succeeded; at least {SUCCESSES_MIN} are needed"
        return checker_reason or self._describe_ineffective_partition()

    def _describe_ineffective_partition(self) -> str:
        """Describe a partition that dropped no message although the nodes exchanged messages, or return ""."""
        number = (
            self._partitions.find_without_drops(self._traffic.drops_by_fault) if self._traffic.node_messages else None
        )
        return "" if number is None else f"partition #{number} dropped no message between nodes"

    def _build_notes(self, result: FinalResult) -> tuple[str, ...]:
        """Return caveats about the result, for example that the run ended before any fault was injected."""
        notes = []
        if self._options.nemesis and not self._has_nemesis_acted and result.status.state == OK:
            notes.append("the run ended before the nemesis injected a fault; use a longer --for")
        if result.status.state == OK and (unpolled := (result.metrics or {}).get("unpolled")):
            notes.append(f"the last {unpolled:.0f} acknowledged messages were never polled, so they may have been lost")
        if self._partitions.has_partitions and not self._traffic.node_messages:
            notes.append("the nodes sent no messages to each other, so partitions had no effect")
        invoked = self.stats.counts["invoke"]
        if self._healthy_timeouts > max(SUCCESSES_MIN, _OVERLOAD_RATIO * invoked):
            notes.append(
                f"{self._healthy_timeouts} of {invoked} operations timed out while no fault was active; "
                "timeouts can hide bugs, so try a lower --rate"
            )
        return tuple(notes)

    def _compute_metrics(self) -> dict[str, float]:
        metrics = {}
        if invoked := self.stats.counts["invoke"]:
            metrics["server_messages_per_op"] = round(self._traffic.non_client_messages / invoked, 2)
        if latencies := sorted(self._all_latencies_us):
            for name, fraction in (("p50", 0.5), ("p99", 0.99), ("max", 1.0)):
                metrics[f"latency_{name}_ms"] = quantile(latencies, fraction) / MS
        return metrics
