"""`Timeline`: a run's operations, faults, leaders and logs on one time scale, and the witnesses among them."""

from collections.abc import Iterable
from typing import NamedTuple

from msgspec.structs import replace

from cluster.commands import display_command
from cluster.commands.script import ScriptLine
from cluster.failure_story.missed_writes import list_missed_writes
from cluster.failure_story.records import StoryRecords
from cluster.telemetry import events as e
from cluster.telemetry.display.server_names import name_servers
from cluster.telemetry.event_types import traffic
from cluster.telemetry.event_types.messages import MessagesLogged
from cluster.telemetry.event_types.reported_state import StateReported
from cluster.telemetry.event_types.run_results import RunChecked
from cluster.telemetry.fold import fold
from cluster.telemetry.history.history_line import NOT_SWAPPED, HistoryLine
from cluster.telemetry.reducers.freeze import lab_us
from cluster.telemetry.view import EMPTY

_CLOCK_ERROR_S = 0.05  # the checker measures a freeze with its own clock


class Span(NamedTuple):
    """Something that happened, with its times in seconds. `style` is a CSS class."""

    begin: float
    end: float
    text: str
    style: str = ""
    source: str = ""


class Operation(NamedTuple):
    begin: float
    end: float
    request: HistoryLine
    result: HistoryLine

    @property
    def outcome(self) -> str:
        return "ok" if self.result.error == NOT_SWAPPED else self.result.kind


class Timeline:
    def __init__(self, items: Iterable[e.Event | HistoryLine]) -> None:
        self.view = EMPTY
        self.records = StoryRecords()
        self.logs: list[Span] = []
        self.events: list[Span] = []
        self.injected: dict[int, e.FaultBegan] = {}
        self.skipped_lines = 0
        self.violated_at: dict[str, float] = {}
        self.end = 0.001
        self._periods: list[Span] = []
        self._open: dict[int | str, Span] = {}  # faults by ID, and leaders by node
        history = []
        for item in items:
            self.records.add(item)
            if isinstance(item, HistoryLine):
                history.append(item)
            elif isinstance(item, traffic.StderrLogged):
                self.skipped_lines += item.skipped
                for line in item.lines:
                    at = self.to_seconds(line.at_us)
                    self.logs.append(Span(at, at, line.text, source=self.view.name_of(line.node)))
            elif not isinstance(item, MessagesLogged | traffic.StdinWritten | StateReported):
                self.view = fold(self.view, item)
                self._add_event(item)
        periods = sorted([*self._periods, *(span._replace(end=self.end) for span in self._open.values())])
        self.faults = [span for span in periods if span.style == "fault"]
        self.leaders = [span for span in periods if span.style == "leader"]
        self.result = self.view.traffic.result or RunChecked(0)
        self.operations = self._pair(history)
        started_us = self.view.traffic.started_us
        self.workload_start = self.to_seconds(started_us) if started_us else 0.0

    def to_seconds(self, at_us: int) -> float:
        return (lab_us(self.view, at_us) - (self.view.lab.at_us if self.view.lab else 0)) / 1e6

    def format_script_line(self, line: ScriptLine) -> str:
        """Add a comment with the line's time on this scale, because a script counts from the workload's start."""
        text = name_servers(self.view, display_command(line.text))
        return f"{text}  # due at {self.workload_start + line.at_us / 1e6:.3f} s of this run"

    def _add_event(self, event: e.Event) -> None:
        at = self.to_seconds(event.at_us)
        if self.view.traffic.phase != traffic.PHASE_FINISHED:  # a dashboard can stay open long after that
            self.end = max(self.end, at)
        match event:
            case e.FaultBegan() if event.id not in self._open:
                self.injected[event.id] = event
                self._begin(event.id, at, f"fault #{event.id}: {display_command(event.text)}", "fault")
            case e.FaultEnded() if event.id in self._open:
                self._finish(
                    event.id, at, ", healed early" * (event.reason == "healed" and self.injected[event.id].until_us > 0)
                )
            case e.RoleReported():
                self._finish(event.node, at)
                if event.role == "leader":
                    term = f" (term {event.term})" if event.term else ""
                    self._begin(event.node, at, f"{event.node} as leader{term}", "leader")
            case e.ProcessChanged():
                self.events.append(Span(at, at, f"{self.view.name_of(event.node)} is {event.state}", "event"))
                if event.state == "down":
                    self._finish(event.node, at)
            case e.CheckStatusChanged(state="violated"):
                self.violated_at.setdefault(event.check_name, at)

    def _begin(self, key: int | str, at: float, text: str, style: str) -> None:
        span = self._open[key] = Span(at, at, name_servers(self.view, text), style)
        self.events.append(span._replace(text=f"start of {span.text}"))

    def _finish(self, key: int | str, at: float, remark: str = "") -> None:
        if span := self._open.pop(key, None):
            self._periods.append(span._replace(end=min(at, self.end), text=span.text + remark))
            self.events.append(Span(at, at, f"end of {span.text}", span.style))

    def _pair(self, history: list[HistoryLine]) -> list[Operation]:
        operations: list[Operation] = []
        pending: dict[int, int] = {}
        for line in history:
            at = self.to_seconds(line.at_us)
            if line.kind == "invoke":
                pending[line.process] = len(operations)
                operations.append(Operation(at, max(at, self.end), line, replace(line, kind="info")))
            elif (index := pending.pop(line.process, None)) is not None:
                operations[index] = operations[index]._replace(end=at, result=line)
        return operations

    def describe(self, operation: Operation, *, is_wrong: bool = False) -> Span:
        result = operation.result
        value = " → ".join("no value" if each is None else each for each in result.value)
        success = "acknowledged by" if result.is_write else "answered by"
        outcome = {"ok": success, "fail": "rejected by"}.get(result.kind, "outcome unknown on")
        action = f"{'final ' * result.is_final}{result.f}{f' of key {result.key}' if result.key else ''}"
        text = f"client c{result.process}, {action}: {value}, {outcome} {self.view.name_of(result.node)}"
        end = self.end if result.kind == "info" else operation.end  # it can still take effect after its timeout
        return Span(operation.begin, end, text, "fail" if is_wrong else operation.outcome)

    def list_faults_near(self, begin: float, end: float) -> list[Span]:
        """Return the faults during a period, and the last one before it, whose effects can outlast it."""
        since = max((fault.end for fault in self.faults if fault.end < begin), default=begin)
        return [fault for fault in self.faults if fault.begin <= end and fault.end >= since]

    def list_cited(self) -> list[Span]:
        """Return the operations of the checker's witness."""
        spans = []
        for cited in self.result.cited:
            # In real time, requests to servers all have the ID 0, so the time decides.
            errors = {
                abs(each.begin - cited.invoked_us / 1e6): each
                for each in self.operations
                if each.request.message_id == cited.request_id and f"c{each.request.process}" == cited.client
            }
            if errors and (cited.request_id or min(errors) <= _CLOCK_ERROR_S):
                spans.append(self.describe(errors[min(errors)], is_wrong=cited.is_culprit))
        return spans

    def list_missed_writes(self) -> tuple[str, list[list[Span]]]:
        """Return a heading, and each write that fails `DurabilityCheck` followed by the reads that missed it."""
        operations = {each.result: each for each in sorted(self.operations, key=lambda each: each.end)}
        missed, _ = list_missed_writes(operations)
        heading = "Writes that only some reads returned" if missed and missed[0].hits else "Lost writes"
        return heading, [
            [self.describe(operations[write]), *(self.describe(operations[read], is_wrong=True) for read in misses)]
            for write, misses, _ in missed
        ]
