"""`LogRun`: turns one test of a log into the events of a run of servers, so that the debugger can open it."""

import re
from array import array
from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator
from typing import Final

from msgspec.structs import replace

from cluster.check.states.fields import ProgramState
from cluster.check.violation import Violation
from cluster.core.errors import UsageError
from cluster.core.types import MS, Micros, NodeId
from cluster.debugger.debugger import CommandResult, NotReached, ReadOnlyDebugger
from cluster.debugger.user_systems.run import ObservedRun
from cluster.failure_story.model import FailureStory
from cluster.telemetry.event_types.reported_state import ID_FIELD
from cluster.telemetry.event_types.servers import ServerInfo
from cluster.telemetry.event_types.traffic import (
    ALL_CLIENTS,
    KIND_USER_NODES,
    STDERR_CHARS_MAX,
    StderrLine,
    StderrLogged,
)
from cluster.telemetry.events import CheckStatusChanged, LabOpened, ProcessChanged
from cluster.text.escaping import strip_colors
from cluster.user_systems.logs.checking import check_log
from cluster.user_systems.logs.files import Input
from cluster.user_systems.logs.journal import Journal
from cluster.user_systems.logs.reading import LogLine, LogReader
from cluster.user_systems.states.node_states import build_violation_event

_LINES_MAX: Final = 50_000  # more would take too long to open
_LINES_AFTER_VIOLATION: Final = 5_000
_LOGGER_TIME: Final = re.compile(
    r"^(?:\d{4}[/-]\d\d[/-]\d\d[ T])?\d\d:\d\d:\d\d[.,\d]*Z? +"
)  # the timeline has its own


class LogRun(ObservedRun):
    """The test that `faultline check` shows. Each line has its own time. `notice` says what is doubtful or omitted."""

    def __init__(self, source: Input, selector: str = "") -> None:
        report = check_log(source.name, source.read_lines(), selector)
        doubt = report.doubt.describe() if report.doubt else ""
        if report.shown is None:
            raise UsageError(f"{source.name}: {doubt}")
        test = self.test = report.shown
        self.other_failures = report.list_other_failures()
        super().__init__(_build_opening(test), over=True)
        last = (
            min(test.last_line, test.violations[0].at_us + _LINES_AFTER_VIOLATION)
            if test.violations
            else test.last_line
        )
        self._first_line = max(test.first_line, last - _LINES_MAX)
        is_whole = (self._first_line, last) == (test.first_line, test.last_line)
        notices = [report.mistake.describe() if report.mistake else doubt]
        if not is_whole:
            notices.append(f"this test is long, so only lines {self._first_line} to {last} are shown")
        self.notice = "\n".join(filter(None, notices))
        self._numbers = array("q")  # of the shown lines
        self._times = array("q")
        self._states: dict[NodeId, tuple[int, ProgramState]] = {}  # with their epochs
        self._add_lines(self._select_lines(source, last))
        self.merge_until(self._times[-1] + 1)
        self._evidence.story = self.build_story()

    @property
    def nodes(self) -> tuple[str, ...]:
        return self.opened.nodes

    def build_story(self) -> FailureStory:
        story = self.test.describe()
        return replace(story, lines=tuple(replace(line, at_us=self._find_time(line.at_us)) for line in story.lines))

    def find_line(self, step: int) -> int:
        position = bisect_left(self._times, self.at_us(step))
        return self._numbers[min(position, len(self._numbers) - 1)]

    def _find_time(self, number: int) -> Micros:
        return self._times[max(0, bisect_right(self._numbers, number) - 1)]

    def _select_lines(self, source: Input, last: int) -> Iterator[LogLine]:
        """Yield the lines of the test, without those of other processes and clusters."""
        for line in LogReader(source.read_lines()):
            if line.package != self.test.package or line.number < self._first_line:
                continue
            if line.number > last:
                return
            if line.reading is None or line.group.cluster.start_us == self.test.first_line:
                yield line

    def _add_lines(self, lines: Iterable[LogLine]) -> None:
        origin_us = None
        for line in lines:
            at_us = self._times[-1] if self._times else 0
            # The lines before the test's first state line still have the time of the previous test.
            if line.at_us is None or (origin_us is None and line.reading is None):
                at_us += MS
            else:
                origin_us = line.at_us - at_us - 1 if origin_us is None else origin_us
                at_us = max(at_us + 2, line.at_us - origin_us)  # a kill follows its line
            self._numbers.append(line.number)
            self._times.append(at_us)
            if line.reading is None:
                self._add_text(line.text, at_us)
            elif line.reading.node:
                self._add_state(line, line.reading.node, at_us)
                if line.reading.is_killed:
                    self.add_event(ProcessChanged(at_us + 1, line.reading.node, "down", 0, 0, "killed by the test"))
                for violation in line.reading.violations:
                    self._add_violation(violation)

    def _add_text(self, line: str, at_us: Micros) -> None:
        """Add a line that belongs to no node, because a guess from its text would often name the peer."""
        if text := _LOGGER_TIME.sub("", strip_colors(line).strip())[:STDERR_CHARS_MAX]:
            self.add_event(StderrLogged(at_us, (StderrLine(at_us, ALL_CLIENTS, text),)))

    def _add_state(self, line: LogLine, node: NodeId, at_us: Micros) -> None:
        epoch, state = line.group.epochs[node], line.group.tracker.read_reported(node).without(ID_FIELD)
        last_epoch, last = self._states.get(node, (0, ProgramState()))
        self._states[node] = (epoch, state)
        if epoch != last_epoch:
            last = ProgramState()
            for change in ("down", "up") if last_epoch else ("up",):
                self.add_event(ProcessChanged(at_us, node, change, 0, epoch, "a new instance replaces it"))
        if event := state.describe_change(last, at_us, node, epoch):
            self.add_event(event)

    def _add_violation(self, violation: Violation) -> None:
        proof = build_violation_event(violation)
        facts = tuple(replace(fact, at_us=self._find_time(fact.at_us)) for fact in proof.facts)
        at_us = self._find_time(proof.at_us)
        self.add_event(replace(proof, at_us=at_us, facts=facts))
        self.add_event(CheckStatusChanged(at_us, proof.check_name, "violated", proof.evidence, 1))


class LogDebugger(ReadOnlyDebugger[LogRun]):
    """Answers a question about the violation with the explanation of the failed test, if there is no violation."""

    def go_to_violation(self) -> CommandResult:
        test = self.run.test
        if test.failure and not test.violations:
            raise NotReached(f"no invariant is violated, but the test failed. {test.describe().headline}")
        return super().go_to_violation()


def _build_opening(test: Journal) -> LabOpened:
    nodes = tuple(test.group.names)
    return LabOpened(
        at_us=0,
        run=test.test,
        seed=0,
        nodes=nodes,
        voters=nodes,
        profile="",
        quorum=len(nodes) // 2 + 1,
        threshold=0,
        detector="",
        heartbeat_us=0,
        election_min_us=0,
        gossip_interval_us=0,
        fanout=0,
        started_wall_s=0,
        version="",
        injected_bugs=(),
        kind=KIND_USER_NODES,
        servers=tuple(ServerInfo(node, name, name) for node, name in test.group.names.items()),
    )
