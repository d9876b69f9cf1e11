"""Collects what the trainee of a server drill can observe: the logs, the processes and the application's metrics."""

import re
from collections import Counter, defaultdict, deque
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from statistics import fmean

from cluster.server_file.passwords import mask_credentials
from cluster.telemetry.view import ClusterView
from cluster.text.escaping import escape_controls, escape_line
from cluster.user_systems.servers.matching import search
from scenarios.drill.model.log_lines import Level, ObservedLine
from scenarios.drill.servers.log_names import APPLICATION
from scenarios.drill.servers.orders.application import Application, Load
from scenarios.drill.servers.outcome.measurements import SHELL_LOG
from scenarios.drill.servers.traffic import Request
from scenarios.drill.trainee.observations import (
    ATTEMPTS,
    NS,
    POOL_QUEUE,
    POOL_USE,
    BatchObservation,
    ObservedProcess,
    Outcomes,
    Signal,
)
from scenarios.drill.trainee.routes import QueueState, RouteState
from scenarios.drill.trainee.signals import SignalMeter

LINES_MAX = 1_000  # per process and batch in the console; the log files have every line
LINE_CHARS_MAX = 500
RECENT_S = 5.0  # as many seconds as the console's error rate covers
_RESTARTS_RECENT_S = 20.0  # two turns of a crash loop, even if the program starts slowly
_READ_BYTES_MAX = 1 << 20
_LEVEL_PATTERNS: dict[Level, re.Pattern[str]] = {
    "ERROR": re.compile(r'\b(ERROR|FATAL|PANIC|CRITICAL)\b|"level":"(error|fatal|panic)"| [EC] \| |^[\w.]+Error: '),
    "WARN": re.compile(r'\bWARN(ING)?\b|"level":"warn"| W \| |^[0-9]+:[A-Z] .{24} # '),
}
# The console has columns for the time and the level, so it omits them from the lines of PostgreSQL, Redis and etcd.
_PREFIX = re.compile(
    r"^(?:[0-9]{4}-[0-9-]{5}[ T][0-9:.,]{8,}Z?(?: [A-Z]{3,4}(?= \[))? "
    r"|[0-9]+:[A-Z] .{24} [#*.-] )"
    r'|(?<=^\{)"level":"[a-z]+","ts":[^,]+,(?:"(?:logger|caller)":"[^"]*",)*'
)


def format_for_console(text: str) -> str:
    """Mask, shorten and escape the text of a log line."""
    return escape_line(mask_credentials(text)[:LINE_CHARS_MAX])  # PostgreSQL logs a failed statement


class ServerObserver:
    """Collects the lines and requests of the current batch, and keeps the trainee's copy of each log in `log_dir`.

    Attributes:
        hidden: Matches the log lines to withhold, because they would reveal the injection.
        mask: Takes a process and a line of its output, and returns the line to keep.
        measure_routes: Returns the present state of an application's routes.
        list_queues: Returns the latest state of its queues.
    """

    def __init__(
        self, log_dir: Path, on_write_error: Callable[[OSError], None], request_log: str = APPLICATION
    ) -> None:
        self._request_log = request_log
        self._on_write_error = on_write_error
        self._log_dir = log_dir
        self._offsets = Counter[str]()
        self._logged_s: dict[str, float] = {}  # the time of each process's latest line
        self._recent: deque[Request] = deque()  # even those of the previous batch
        self._started_s = defaultdict[str, list[float]](list)  # when each start of each process was first seen
        self.hidden = ""
        self.mask: Callable[[str, str], str] = lambda process, line: line
        self.measure_routes: Callable[[], tuple[RouteState, ...]] = tuple
        self.list_queues: Callable[[], tuple[QueueState, ...]] = tuple
        self.begin_batch(0.0)

    def begin_batch(self, at_s: float) -> None:
        self.began_s = at_s
        self.requests: list[Request] = []
        self._lines: list[ObservedLine] = []
        self._line_counts = Counter[str]()
        self._event_counts = Counter[str]()
        self._longest_gaps_s: dict[str, float] = {}
        self._meter = SignalMeter(None)
        self._loads: list[Load] = []

    def watch(self, application: Application, clock: Callable[[], float]) -> None:
        """Collect the application's retries, load and changes."""
        application.on_retry = self._add_retry
        application.on_load = lambda load: self._add_load(load, clock())
        application.deployment.on_change = lambda line: self.add_event(APPLICATION, clock(), "INFO", line, "changed")

    def add_request(self, request: Request) -> None:
        self.requests.append(request)
        if request.is_missed:  # the charts show only what was really sent
            return
        self._recent.append(request)
        while self._recent[0].answered_s < request.answered_s - RECENT_S:
            self._recent.popleft()
        self._meter.add_response(round(request.answered_s * NS), 1000 * request.latency_s, is_error=bool(request.error))

    def log_order(self, request: Request) -> None:
        level: Level = "INFO" if request.operation == "write" else "DEBUG"
        outcome = "ok"
        if request.has_failed:
            level, outcome = ("ERROR", "failed") if request.error else ("WARN", "slow")
        event = f"{request.operation} {outcome}"
        text = f"{event}: {request.error}" if request.error else event
        text += f" order-{request.order} {1000 * request.latency_s:.0f} ms"
        if request.attempts > 1:
            text += f", {request.attempts} attempts"
        self.add_event(APPLICATION, request.answered_s, level, text, event)

    def _add_retry(self, failed: Request) -> None:
        event = f"{failed.operation} retry"
        text = f"{event} {failed.attempts} of order-{failed.order}: {failed.error}"
        if failed.attempts == 1:
            self.add_event(APPLICATION, failed.answered_s, "WARN", text, event)
        else:  # in a retry storm, these would crowd all other lines out of the console
            self._save(APPLICATION, [f"{failed.answered_s:.3f} s WARN {text}"])
            self.count_event(APPLICATION, event)

    def _add_load(self, load: Load, at_s: float) -> None:
        self._loads.append(load)
        if load.queued >= 1:
            self.add_event(APPLICATION, at_s, "WARN", f"pool full: {load.describe()}", "pool full")

    def add_event(self, process: str, at_s: float, level: Level, text: str, event: str) -> None:
        """Add a line that faultline itself logs. The metrics count it under the name `event`."""
        self._save(process, [f"{at_s:.3f} s {level} {text}"])
        self._add_line(process, at_s, level, text, event)

    def count_event(self, process: str, event: str) -> None:
        """Count an event that gets no line."""
        self._event_counts[f"{process} {event}"] += 1

    def add_output(self, process: str, lines: list[str], at_s: float) -> None:
        lines = [line for line in lines if line.strip() and not (self.hidden and search(self.hidden, line))]
        lines = [self.mask(process, line) for line in lines]
        self._save(process, lines)
        for line in lines:
            level = next((level for level, pattern in _LEVEL_PATTERNS.items() if pattern.search(line)), None) or "INFO"
            self._add_line(process, at_s, level, _PREFIX.sub("", line), level)

    def add_shell_output(self, lines: list[str], at_s: float) -> list[ObservedLine]:
        """Add a command's output, and return the lines that the console shows."""
        count = len(self._lines)
        self.add_output(SHELL_LOG, lines, at_s)
        return self._lines[count:]

    def read_logs(self, view: ClusterView, at_s: float) -> None:
        """Add the complete lines that the servers have logged since the last call."""
        assert view.lab is not None
        for server in view.lab.servers:
            path = Path(view.lab.log_dir, f"{server.name}.log")
            with suppress(FileNotFoundError):
                size = path.stat().st_size
                if size == self._offsets[server.name]:
                    continue
                offset = self._offsets[server.name] if size > self._offsets[server.name] else 0  # it was rotated
                with path.open("rb") as file:
                    file.seek(offset)
                    data = file.read(_READ_BYTES_MAX)
                if len(data) < _READ_BYTES_MAX:
                    data = data[: data.rfind(b"\n") + 1]
                self._offsets[server.name] = offset + len(data)
                self.add_output(server.name, data.decode(errors="replace").splitlines(), at_s)

    def record_starts(self, view: ClusterView, at_s: float) -> None:
        assert view.lab is not None
        for server in view.lab.servers:
            started_s = self._started_s[server.name]
            started_s += [at_s] * (view.nodes[server.node].epoch - len(started_s))

    def _count_recent_restarts(self, process: str, at_s: float) -> int:
        return sum(at_s - started_s <= _RESTARTS_RECENT_S for started_s in self._started_s[process][1:])

    def _save(self, process: str, lines: list[str]) -> None:
        try:
            with (self._log_dir / f"{process}.log").open("a", encoding="utf-8") as file:
                file.writelines(f"{escape_controls(line)}\n" for line in lines)
        except OSError as error:
            self._on_write_error(error)

    def _add_line(self, process: str, at_s: float, level: Level, text: str, event: str) -> None:
        self.count_event(process, event)
        self._longest_gaps_s[process] = self._gap_s(process, at_s)
        self._logged_s[process] = at_s
        self._line_counts[process] += 1
        number = self._line_counts[process]
        if number > LINES_MAX:
            return
        if number == LINES_MAX:
            text = f"too many lines, so some are omitted; read them in the shell, in logs/{process}.log"
        text = format_for_console(text)
        self._lines.append(ObservedLine(round(at_s * NS), f"trace/{process}", text, level == "DEBUG", number, level))

    def snapshot(self, view: ClusterView, at_s: float, missing_count: int = 0) -> BatchObservation:
        """Summarize the batch until `at_s`."""
        assert view.lab is not None
        processes = []
        for server in view.lab.servers:
            if self._request_log != APPLICATION and server.is_driver:  # it stands for the customers
                continue
            node = view.nodes[server.node]
            is_up = node.process != "down"
            gap_s = self._gap_s(server.name, at_s)
            role = next((each.role for each in view.traffic.counts.nodes if each.node == server.node), "")
            silent_s = at_s - self._logged_s[server.name]
            restarts = self._count_recent_restarts(server.name, at_s)
            processes.append(ObservedProcess(server.name, is_up, node.pid, node.epoch, gap_s, role, silent_s, restarts))
        names = (self._request_log, *(process.name for process in processes), *self._line_counts)
        began_ns = round(self.began_s * NS)
        failed_s = [request.answered_s for request in self.requests if request.has_failed]
        return BatchObservation(
            began_ns=began_ns,
            lines=tuple(sorted(self._lines, key=lambda line: line.at_ns)),
            processes=tuple(processes),
            counts=dict(self._event_counts),
            files=tuple(f"trace/{name}" for name in dict.fromkeys(names)),
            setup_ns=began_ns,
            setup_s=self.began_s,
            signals=self._measure(began_ns, round(at_s * NS)),
            impact=len(failed_s),
            counted_s=at_s - self.began_s,
            outcomes=Outcomes(self._measure_errors(), max(failed_s, default=0.0), missing_count),
            routes=self.measure_routes(),
            queues=self.list_queues(),
        )

    def _measure_errors(self) -> dict[str, float]:
        totals = Counter(request.operation for request in self._recent)
        errors = Counter(request.operation for request in self._recent if request.error)
        return {operation: 100 * errors[operation] / total for operation, total in totals.items()}

    def _measure(self, began_ns: int, until_ns: int) -> tuple[Signal, ...]:
        signals = self._meter.measure(began_ns, until_ns)
        if not signals or not self._loads:
            return signals
        attempts, in_use, queued, _ = zip(*self._loads, strict=True)
        series = (ATTEMPTS, "/s", attempts), (POOL_USE, "", in_use), (POOL_QUEUE, "", queued)
        return (*signals, *(Signal(name, unit, round(fmean(samples), 1), samples) for name, unit, samples in series))

    def _gap_s(self, process: str, at_s: float) -> float:
        """Return the longest silence that reaches into this batch."""
        return max(self._longest_gaps_s.get(process, 0.0), at_s - self._logged_s.setdefault(process, self.began_s))
