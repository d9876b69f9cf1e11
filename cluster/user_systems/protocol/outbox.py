"""The router's clock, and the buffer for the reports that the router sends to the lab's supervisor process.

A *report* is any message from the router to the supervisor, for example:
- A telemetry event.
- A batch of history lines.
- A *problem*: a node's misbehavior, such as output that violates the protocol.
"""

from msgspec.structs import replace

from cluster.core.types import SECOND, Micros
from cluster.telemetry.event_types.violations import ViolationDetail
from cluster.telemetry.events import Event
from cluster.telemetry.history.history_line import HistoryLine
from cluster.text.phrases import shorten
from cluster.user_systems.protocol.control import FromRouter, Operations, Problem, ProblemKind, Telemetry

_NO_DETAIL = ViolationDetail()
_PROBLEM_INTERVAL_US: Micros = SECOND  # the minimum time between two reports of the same problem on a node
_HISTORY_BATCH_BYTES_MAX = 512 * 1024
_LINE_OVERHEAD_BYTES = 400  # the estimated size of a history line without its value


class Clock:
    """The current time, which the router's main loop sets.

    `lab_us` is used for timeouts and delays. It stops while the user has frozen the lab. `machine_us` is used for
    timestamps, and never stops.
    """

    __slots__ = ("lab_us", "machine_us")

    def __init__(self) -> None:
        self.lab_us: Micros = 0
        self.machine_us: Micros = 0


class Outbox:
    """Collects reports in order. `is_urgent` is set while it holds a report that must not wait."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._reports: list[FromRouter] = []
        self._history = Operations([], [])
        self._history_bytes = 0
        self._reported_us: dict[tuple[str, str], Micros] = {}
        self._suppressed: dict[tuple[str, str], Problem] = {}
        self.is_urgent = False

    def send(self, report: FromRouter) -> None:
        """Queue an urgent report, after the history lines that were recorded before it."""
        self._end_history_batch()
        self._reports.append(report)
        self.is_urgent = True

    def emit(self, event: Event) -> None:
        """Queue a telemetry event as an urgent report."""
        self.send(Telemetry(event))

    def emit_later(self, event: Event) -> None:
        """Queue a telemetry event without setting `is_urgent`. Use this for frequent events."""
        self._reports.append(Telemetry(event))

    def record_history(self, line: HistoryLine, latency_us: Micros | None = None) -> None:
        """Queue a history line, and the operation's latency if given."""
        size_bytes = _LINE_OVERHEAD_BYTES + sum(len(part or "") for part in line.value)
        if self._history_bytes + size_bytes > _HISTORY_BATCH_BYTES_MAX:
            self._end_history_batch()
        self._history_bytes += size_bytes
        self._history.lines.append(line)
        if latency_us is not None:
            self._history.latencies_us.append(latency_us)

    def report_problem(
        self,
        node: str,
        code: str,
        text: str,
        severity: ProblemKind = ProblemKind.VIOLATION,
        detail: ViolationDetail = _NO_DETAIL,
    ) -> None:
        """Report a node's problem, at most once per second for each node and kind of problem (`code`).

        A repeat within that second is suppressed: it is counted, and included in a later report.
        """
        key = (node, code)
        waiting = self._suppressed.get(key)
        suppressed = 0 if waiting is None else waiting.suppressed + 1
        self._suppressed[key] = Problem(node, severity, text, suppressed, code, detail)
        self._flush_problem(key)

    def flush_problems(self, *, force: bool = False) -> None:
        """Report the suppressed problems whose rate-limit interval has passed. With `force`, report all of them."""
        if force:
            self._reported_us.clear()
        for key in list(self._suppressed):
            self._flush_problem(key)

    def _flush_problem(self, key: tuple[str, str]) -> None:
        reported_us = self._reported_us.get(key)
        if reported_us is None or self._clock.machine_us - reported_us >= _PROBLEM_INTERVAL_US:
            self._reported_us[key] = self._clock.machine_us
            problem = self._suppressed.pop(key)
            self.send(replace(problem, text=shorten(problem.text, 1_000)))

    def take(self) -> list[FromRouter]:
        """Return and clear the queued reports."""
        self._end_history_batch()
        reports = self._reports
        self._reports = []
        self.is_urgent = False
        return reports

    def _end_history_batch(self) -> None:
        if self._history.lines:
            self._reports.append(self._history)
            self._history = Operations([], [])
            self._history_bytes = 0
