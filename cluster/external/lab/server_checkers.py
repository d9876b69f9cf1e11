"""Checks a lab that runs real servers, such as etcd, which the user describes in a TOML *server file*.

Besides the client history, these properties are checked:
- Durability (the check named "acked"): the key-value workload `lin-kv` loses no acknowledged write.
- `NO_CRASHES`: no server exits by itself.
- `ELECTION_SAFETY`: no two servers keep reporting that they lead the same term. If the servers report no terms,
  simultaneous leaders cause only a warning, because some systems allow them.
- `PROTOCOL`: every *adapter* follows the Maelstrom protocol. An adapter is a user's program that translates the
  workload's requests for a server.
"""

from __future__ import annotations

from collections.abc import Callable

from cluster.clock.lab_clock import LabClock
from cluster.core.types import MS, SECOND, Micros
from cluster.external.lab.checkers import ELECTION_SAFETY, NO_CRASHES, PROTOCOL, UserNodeCheckers
from cluster.external.lab.durability import DurabilityCheck
from cluster.external.lab.leader_overlaps import LeaderOverlaps, Overlap
from cluster.external.maelstrom.control import Problem, ProblemKind
from cluster.supervisor.checkers import Publish
from cluster.telemetry.events import Event
from cluster.telemetry.history_line import SINGLE_WRITER_KEY_PREFIX, HistoryLine
from cluster.telemetry.specs import UserNodeOptions
from cluster.telemetry.traffic import TrafficCounted


class ServerCheckers(UserNodeCheckers):
    """Adapts the checks for user-supplied nodes to real servers.

    `publish` receives the events that the checks emit, and `record_line` receives the lines of the client history.
    """

    def __init__(
        self, options: UserNodeOptions, publish: Publish, record_line: Callable[[HistoryLine], None], clock: LabClock
    ) -> None:
        assert options.servers is not None, "this class is only for server files"
        super().__init__(options, publish, record_line, clock)
        servers = options.servers.servers
        self._names = {server.node: server.name for server in servers}
        self._has_adapters = any(server.client and server.client.command for server in servers)
        self._durability = DurabilityCheck(self._names)
        self._overlaps = LeaderOverlaps()
        self._first_bypass = ""

    def _feed_check(self, line: HistoryLine) -> None:
        """Pass a history line to the durability check if its key has a single writer, else to the workload's check."""
        if line.key.startswith(SINGLE_WRITER_KEY_PREFIX):
            self._durability.feed(line)
        else:
            super()._feed_check(line)

    def handle_event(self, event: Event) -> None:
        super().handle_event(event)
        if isinstance(event, TrafficCounted):
            for overlap in self._overlaps.feed(event, self._clock.past_lab_time(event.at_us) - self._opened_us):
                severity = ProblemKind.TWO_LEADERS if overlap.term else ProblemKind.WARNING
                self.report_problem(Problem(overlap.nodes[-1], severity, self._describe_leaders(overlap)))

    def report_problem(self, problem: Problem) -> None:
        """Log a server's misbehavior, and fail the matching check if it is a violation."""
        super().report_problem(problem)
        if problem.kind is ProblemKind.BYPASS:
            self._first_bypass = self._first_bypass or problem.text

    def _describe_leaders(self, overlap: Overlap) -> str:
        count = "two" if len(overlap.nodes) == 2 else len(overlap.nodes)
        term = f" in term {overlap.term}" if overlap.term else ""
        return f"{count} leaders{term}: {' and '.join(self._names[node] for node in overlap.nodes)}"

    def _count_checked(self) -> dict[str, int]:
        """Return how many items (servers, requests or terms) each check has examined."""
        checked = {NO_CRASHES: len(self._names)}
        if self._has_adapters:
            checked[PROTOCOL] = self.stats.counts["invoke"]
        if self._terms_seen:
            checked[ELECTION_SAFETY] = self._terms_seen
        return checked

    def _emit_final_statuses(self, now: Micros) -> None:
        super()._emit_final_statuses(now)
        if self._options.workload == "lin-kv":
            self._emit_status(self._durability.name, self._durability.finish(), now)

    def _explain_vacuity(self, checker_reason: str) -> str:
        """Return why the run proves nothing, or "". `checker_reason` is the reason from the workload's check."""
        return super()._explain_vacuity(checker_reason) if self._options.workload else self._describe_missing_fault()

    def _describe_ineffective_partition(self) -> str:
        """Describe why an injected partition did not separate the servers, or return "" if all took effect."""
        if self._first_bypass:
            return self._first_bypass
        if self._partitions.has_partitions and not self._traffic.node_messages:
            return (
                "no connection between servers passed through a proxy; configure the servers to advertise their "
                "{PORT.proxy} ports"
            )
        number = self._partitions.find_without_drops(self._traffic.drops_by_fault)
        return "" if number is None else f"partition #{number} blocked no traffic between servers"

    def _build_notes(self) -> tuple[str, ...]:
        """Return the remarks for the run's final report, such as the periods with two leaders."""
        notes = [
            f"{self._describe_leaders(overlap)} "
            f"from {overlap.began_us / SECOND:.1f} to {overlap.last_seen_us / SECOND:.1f} s"
            for overlap in self._overlaps.confirmed
        ]
        if not self._options.workload:
            notes.append("no workload ran, so no client history was checked")
        return (*notes, *super()._build_notes())

    def _compute_metrics(self) -> dict[str, float]:
        metrics = super()._compute_metrics()
        metrics.pop("server_messages_per_op", None)  # a byte stream has no messages to count
        if self._overlaps.total_us:
            metrics["two_leaders_ms"] = self._overlaps.total_us // MS
        return metrics | {f"lost_writes.{node}": count for node, count in self._durability.count_lost().items()}
