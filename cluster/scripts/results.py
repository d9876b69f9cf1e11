"""Collects the outcome of every line of a lab script, for the report and the exit code.

A line may be executed many times: the script command `every` repeats a command, and `faultline sim` runs the script
once per seed. Each execution has a *result*, which includes its *outcome*, such as done or rejected. The line's overall
outcome is the first of these that applies:
1. Missed, if the line is an `expect` whose condition was not met in some execution, or else undecided if one was.
2. Successful, if any execution succeeded. Other executions may have been rejected because of their timing, for example
   `crash leader` at a moment without a leader.
3. The unsuccessful outcome that comes first in `_OUTCOME_PRECEDENCE`.
"""

from collections.abc import Container, Iterable, Mapping, Sequence
from typing import Any

import msgspec

from cluster.commands import display_command, model
from cluster.commands.script import ScriptLine
from cluster.core.types import SECOND, Micros
from cluster.scripts.schedule import executed_command, fault_duration_us
from cluster.telemetry.event_types.command_outcome import CommandOutcome, CommandResult
from cluster.telemetry.events import CommandDone, Event, FaultEnded
lazy from cluster.server_file.secret_references import is_hidden_form

VALUES_MAX = 20  # the most distinct values that are counted for a repeated `get`
NO_RESPONSE = CommandResult(CommandOutcome.NO_RESPONSE, "no response before the run ended")
NOT_RUN = CommandResult(CommandOutcome.NOT_RUN, "the run ended before this line was reached")
UNFINISHED_OUTCOMES = (CommandOutcome.NOT_RUN, CommandOutcome.NO_RESPONSE, CommandOutcome.CANCELLED)
_OUTCOME_PRECEDENCE = (
    CommandOutcome.MISSED,
    CommandOutcome.UNDECIDED,
    CommandOutcome.MET,
    CommandOutcome.DONE,
    CommandOutcome.NEEDLESS,
    CommandOutcome.FAILED,
    CommandOutcome.REJECTED,
    CommandOutcome.NO_RESPONSE,
    CommandOutcome.CANCELLED,
    CommandOutcome.NOT_RUN,
)


class LineResult(msgspec.Struct):
    """All executions of one script line."""

    line: ScriptLine
    outcome_counts: dict[CommandOutcome, int] = {}
    first_results: dict[CommandOutcome, CommandResult] = {}  # the first result with each outcome
    read_values: dict[str | None, int] = {}  # how often a `get` read each value
    note: str = ""  # of the first execution that has one
    idle_count: int = 0  # of its faults that had no effect
    idle_reason: str = ""  # of the first of those

    def add(self, result: CommandResult) -> None:
        self.outcome_counts[result.outcome] = self.outcome_counts.get(result.outcome, 0) + 1
        self.first_results.setdefault(result.outcome, result)
        if result.outcome is CommandOutcome.DONE and self._is_read:
            self._count_value(result.value, 1)

    def merge(self, other: LineResult) -> None:
        """Add the executions of the same line in another run."""
        self.note = self.note or other.note
        self.idle_count += other.idle_count
        self.idle_reason = self.idle_reason or other.idle_reason
        for outcome, count in other.outcome_counts.items():
            self.outcome_counts[outcome] = self.outcome_counts.get(outcome, 0) + count
            self.first_results.setdefault(outcome, other.first_results[outcome])
        for value, count in other.read_values.items():
            self._count_value(value, count)

    def _count_value(self, value: str | None, count: int) -> None:
        if value in self.read_values or len(self.read_values) < VALUES_MAX:
            self.read_values[value] = self.read_values.get(value, 0) + count

    @property
    def _is_read(self) -> bool:
        return isinstance(executed_command(self.line.command), model.Get)

    @property
    def is_idle(self) -> bool:
        """Whether it has started faults, and none of them had an effect."""
        return self.idle_count == self.outcome_counts.get(CommandOutcome.DONE)

    @property
    def has_uncounted_values(self) -> bool:
        return sum(self.read_values.values()) < self.outcome_counts[CommandOutcome.DONE]

    @property
    def outcomes(self) -> list[CommandOutcome]:
        """The outcomes that occurred, in order of precedence."""
        return [outcome for outcome in _OUTCOME_PRECEDENCE if outcome in self.first_results]

    @property
    def overall(self) -> CommandResult:
        """The result that represents the whole line."""
        return next((self.first_results[outcome] for outcome in self.outcomes), NOT_RUN)

    def describe(self) -> str:
        """Return the line with its overall result, for an error message."""
        return f"line {self.line.number}: {display_command(self.line.text)}: {self.overall.detail}"

    def document(self) -> dict[str, Any]:
        """Return the entry of this line in a JSON report."""
        entry: dict[str, Any] = {
            "line": self.line.number,
            "at_s": self.line.at_us / SECOND,
            "text": self.line.text,
            "outcome": self.overall.outcome.value,
            "detail": self.overall.detail,
            "counts": {outcome.value: self.outcome_counts[outcome] for outcome in self.outcomes},
            "details": {outcome.value: self.first_results[outcome].detail for outcome in self.outcomes},
        }
        if self._is_read and CommandOutcome.DONE in self.outcome_counts:
            entry["value"] = self.overall.value
            entry["values"] = [{"value": value, "count": count} for value, count in self.read_values.items()]
            entry["values_truncated"] = self.has_uncounted_values
        return entry


class ScriptResults:
    """The results of one run of a script. Lines are addressed by their index in `lines`."""

    def __init__(self, lines: Sequence[ScriptLine]) -> None:
        self._results = [LineResult(line) for line in lines]
        self._started: set[int] = set()
        self._fault_lines: dict[int, int] = {}  # the index of the line that has started each active fault

    def start(self, index: int) -> None:
        """Mark a line as submitted, so that a missing result counts as `NO_RESPONSE` instead of `NOT_RUN`."""
        self._started.add(index)

    def add(self, index: int, result: CommandResult) -> None:
        self._results[index].add(result)
        if result.fault:
            self._fault_lines[result.fault] = index

    def record_fault_end(self, event: FaultEnded) -> None:
        index = self._fault_lines.pop(event.id, None)
        if index is not None and event.no_effect:
            result = self._results[index]
            result.idle_count += 1
            result.idle_reason = result.idle_reason or event.no_effect

    def record_misses(self, misses: Mapping[str, str]) -> None:
        """Apply `RunChecked.misses`. A lab confirms an aimed fault at once, but its line is done only if it strikes."""
        for index, result in enumerate(self._results):
            command = executed_command(result.line.command).canonical()
            for missed, reason in misses.items():
                if missed == command or is_hidden_form(missed, command):
                    self._results[index] = LineResult(result.line)
                    self.add(index, CommandResult(CommandOutcome.CANCELLED, reason))

    def record_end(self, length_us: Micros, active_faults: Container[int]) -> None:
        """Note each line whose first fault is still active, and has a `for` clause that exceeds the run's length."""
        for result in self._results:
            lasted_us = length_us - result.line.at_us
            if result.overall.fault in active_faults and lasted_us < fault_duration_us(result.line):
                result.note = f"the fault was cut short after {lasted_us / SECOND:.1f} s, because the run ended"

    def snapshot(self) -> list[LineResult]:
        """Return a result for every line, as if the run ended now."""
        results = []
        for index, known in enumerate(self._results):
            result = LineResult(known.line)
            result.merge(known)
            if not result.outcome_counts:
                result.add(NO_RESPONSE if index in self._started else NOT_RUN)
            results.append(result)
        return results


class ScriptTracker:
    """Matches the responses of a live lab to the script lines that the client `client_name` has submitted."""

    def __init__(self, lines: Sequence[ScriptLine] = (), client_name: str = "") -> None:
        self.lines = lines
        self.client_name = client_name
        self.results = ScriptResults(lines)
        self._pending: dict[int, int] = {}  # request -> line index
        self._repetitions: dict[str, int] = {}  # client name of a repetition -> line index

    @property
    def pending(self) -> list[ScriptLine]:
        """The submitted lines that have no response yet."""
        return [self.lines[index] for index in self._pending.values()]

    def record_submitted(self, index: int, request: int) -> None:
        self._pending[request] = index
        self.results.start(index)

    def feed(self, batch: Iterable[Event]) -> None:
        for event in batch:
            if isinstance(event, CommandDone):
                self.record_response(event)
            elif isinstance(event, FaultEnded):
                self.results.record_fault_end(event)

    def record_response(self, done: CommandDone) -> bool:
        """Record the response if it belongs to a script line, and return whether it does."""
        if done.client_name in self._repetitions:
            self.results.add(self._repetitions[done.client_name], done.result)
            return True
        if done.client_name != self.client_name or done.request not in self._pending:
            return False
        index = self._pending.pop(done.request)
        if isinstance(self.lines[index].command, model.Repeat) and done.fault:
            self._repetitions[repetition_client_name(done.fault)] = index
        else:
            self.results.add(index, done.result)
        return True


def list_line_notes(results: Iterable[LineResult]) -> list[str]:
    return [
        f"line {result.line.number}: {display_command(result.line.text)}: {result.note}"
        for result in results
        if result.note
    ]


def is_repetition(client_name: str) -> bool:
    return client_name.startswith("#")


def repetition_client_name(fault: int) -> str:
    """Return the client name under which an `every` command submits its repetitions.

    `fault` is the ID of the `every` command. The lab tracks such a command like a fault, so it has a fault ID.
    """
    return f"#{fault}"
