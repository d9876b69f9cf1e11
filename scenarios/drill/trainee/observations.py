"""What the trainee can see of the service during a drill: metrics, alerts, processes and changes.

A `BatchObservation` holds what is visible of one batch, such as the lines that the process w1 logged and the batch's
p99 latency.

Invariant: these types hold only what an operator of the service could see. They never reveal the injected faults
or failpoints, or how the incident's definition describes them.
"""

from collections.abc import Iterable, Mapping
from functools import cached_property
from typing import Literal

import msgspec

from scenarios.drill.model.log_lines import LogEntry, ObservedLine, find_matches, split_search_terms
from scenarios.drill.trainee.routes import QueueState, RouteState

NS = 1_000_000_000  # nanoseconds per second
# The names of the signals that every service with clients has.
TRAFFIC = "traffic"
ERRORS = "errors"
LATENCY = "p99 latency"
# Those of a server drill's application.
ATTEMPTS = "attempts"
POOL_USE = "pool in use"
POOL_QUEUE = "pool queue"
APPLICATION_SIGNALS = (ATTEMPTS, POOL_USE, POOL_QUEUE)


class Signal(msgspec.Struct, frozen=True):
    """One of the service's golden signals, such as traffic or latency, in one batch. None means "not measured".

    Attributes:
        unit: The suffix of a displayed value, such as " ms".
        value: The value for the whole batch.
        samples: One value for each second of the workload.
    """

    name: str
    unit: str
    value: float | None
    samples: tuple[float | None, ...] = ()


class AlertState(msgspec.Struct, frozen=True):
    """The present state of an alert that has fired at least once.

    Attributes:
        message: The alert's text, which includes a measurement that made it fire.
        current: The latest measurement, if there is a newer one; otherwise None.
    """

    name: str
    is_firing: bool
    message: str
    current: float | None = None

    def describe(self) -> str:
        """Return the message together with the current value."""
        current = "" if self.current is None else f"{self.current:.1f}".removesuffix(".0")
        if not self.is_firing:
            return f"now {current}; was: {self.message}" if current else f"was: {self.message}"
        return f"{self.message} (latest reading: {current})" if current else self.message


class AlertTracker:
    """Tracks the states of alerts that measure a sliding window.

    A cleared alert shows the worst measurement of its latest firing, because the last one is always near the threshold.
    """

    def __init__(self) -> None:
        self.states: dict[str, AlertState] = {}
        self._worst: dict[str, tuple[float, str]] = {}

    def update(self, firing: Mapping[str, tuple[float, str]]) -> None:
        """Set the alerts that are firing now. Each name maps to a measurement (higher is worse) and its message."""
        for name in self._worst.keys() - firing.keys():
            _, message = self._worst.pop(name)
            self.states[name] = AlertState(name, is_firing=False, message=message)
        for name, (value, message) in firing.items():
            self.states[name] = AlertState(name, is_firing=True, message=message)
            if name not in self._worst or value > self._worst[name][0]:
                self._worst[name] = value, message


class ObservedProcess(msgspec.Struct, frozen=True):
    """The state of one process.

    Attributes:
        starts: How many times it was started.
        longest_gap_s: The longest time without a log line, including the part of it before this batch; None if the
            process writes no log.
        role: The role that it reports, such as "leader"; "" for none.
        silent_s: With steady traffic, the time since its last log line; otherwise None.
        recent_restarts: In a server drill, how many times it was restarted in the last few seconds.
    """

    name: str
    up: bool
    pid: int
    starts: int
    longest_gap_s: float | None
    role: str = ""
    silent_s: float | None = None
    recent_restarts: int = 0


class Change(msgspec.Struct, frozen=True):
    """A change to the service, made by the trainee, by a release, or in a server drill by a colleague ("ops").

    Attributes:
        at_s: When it was made, in seconds since the drill started.
        delayed_until_s: When it took effect, if that was later; otherwise 0.
        actor: The name of the trainee who made it, if several trainees share the drill.
        previous: The value that the setting had before; "" if it is unknown or no setting changed.
    """

    at_s: float
    author: Literal["trainee", "release", "ops"]
    text: str
    delayed_until_s: float = 0.0
    actor: str = ""
    previous: str = ""

    @property
    def summary(self) -> str:
        """The text, with the old value of a setting as well as the new one: `clock: ntp → wall`."""
        return self.text.replace("=", f": {self.previous} → ", 1) if self.previous else self.text

    @property
    def author_label(self) -> str:
        return (self.actor or "you") if self.author == "trainee" else self.author

    @property
    def effective_s(self) -> float:
        """When the change took effect."""
        return max(self.at_s, self.delayed_until_s)


class Outcomes(msgspec.Struct, frozen=True):
    """What has happened to the requests of a server drill's application.

    Attributes:
        error_percents: The share of the last few seconds' requests that had an error, by operation, such as "write".
        failed_s: When the batch's last failed or slow request ended; 0 if it has none.
        missing_count: The number of acknowledged orders that are known to be missing.
    """

    error_percents: dict[str, float] = {}
    failed_s: float = 0.0
    missing_count: int = 0


class BatchObservation(msgspec.Struct, frozen=True, dict=True):
    """Everything that the trainee can observe of one batch.

    Attributes:
        began_ns: When the workload started; 0 if it has not.
        counts: How often each process logged each event type, under keys such as "payd charged".
        files: The log files that are not empty.
        setup_ns: When the batch was set up, on the same clock as the log lines.
        setup_s: The same moment, in seconds since the drill started.
        scale: The batch's time scale; 0 if it is unknown.
        impact: With steady traffic, the batch's customer impact so far.
        counted_s: The period that `counts` covers, if they grow with it; otherwise 0.
        routes, queues: In a drill on a team's own application, their state at the end of the period.
    """

    began_ns: int = 0
    ended_ns: int = 0
    lines: tuple[ObservedLine, ...] = ()  # in time order
    processes: tuple[ObservedProcess, ...] = ()
    counts: dict[str, int] = {}
    files: tuple[str, ...] = ()
    setup_ns: int = 0
    setup_s: float = 0.0
    signals: tuple[Signal, ...] = ()
    scale: float = 0.0
    impact: int = 0
    counted_s: float = 0.0
    outcomes: Outcomes = Outcomes()
    routes: tuple[RouteState, ...] = ()
    queues: tuple[QueueState, ...] = ()

    def signal(self, name: str) -> Signal | None:
        """Return the signal with this name, if the batch has it."""
        return next((signal for signal in self.signals if signal.name == name), None)

    def at_s(self, line: ObservedLine) -> float:
        """Convert a line's timestamp to seconds since the drill started."""
        return self.setup_s + (line.at_ns - self.setup_ns) / NS

    def search_lines(self, phrase: str = "", process: str = "") -> tuple[ObservedLine, ...]:
        """Return the lines that match `phrase`, ignoring case. With `process`, search only that process's lines.

        If both arguments are empty, omit the lines that are logged periodically, such as Raft state reports.
        """
        terms = split_search_terms(phrase)
        if not terms and not process:
            return tuple(line for line in self.lines if not line.is_periodic)
        found = [self.lines[index] for index in find_matches(self._search_texts, terms)] if terms else self.lines
        return tuple(line for line in found if line.process == process) if process else tuple(found)

    @cached_property
    def _search_texts(self) -> list[str]:
        """The search text of each line. Scanning this list is several times faster than scanning the lines."""
        return [line.search_text for line in self.lines]

    def search_entries(self, batch: int, phrase: str = "", process: str = "") -> tuple[LogEntry, ...]:
        """Search like `search_lines`, and convert the lines with `to_entries`."""
        return self.to_entries(batch, self.search_lines(phrase, process))

    def to_entries(self, batch: int, lines: Iterable[ObservedLine]) -> tuple[LogEntry, ...]:
        """Label each line with `batch`, the number of this batch, and with its time since the drill started."""
        return tuple([LogEntry(batch, self.at_s(line), line) for line in lines])
