"""Checks a log, test by test, in bounded memory."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from cluster.check.invariants.election_safety import ElectionSafety
from cluster.check.states.groups import Group, GroupReader, Reading, Tally
from cluster.core.errors import UsageError
from cluster.core.types import SECOND, Micros
from cluster.external.logs.files import INSTRUCTIONS
from cluster.external.logs.journal import Journal
from cluster.telemetry.verdict import Verdict
from cluster.text.phrases import format_count

_TIME: Final = re.compile(r"(?<![\d:])(\d\d):(\d\d):(\d\d(?:\.\d+)?)")
_PREFIX_CHARS_MAX: Final = 60  # a later time is part of the message
_OTHER_GAP_MAX_US: Final[Micros] = 60 * SECOND  # other lines can have another time zone, or a time of another event
_OTHER_VIOLATIONS_MAX: Final = 5
_DAY_US: Final[Micros] = 24 * 3_600 * SECOND


class LogLine(NamedTuple):
    """`at_us` is the test's last timestamp so far, if any. `group` has already been changed by the line."""

    number: int
    text: str
    at_us: Micros | None
    group: Group
    reading: Reading | None


def read_log(lines: Iterable[str]) -> Iterator[LogLine]:
    reader = GroupReader()
    at_us = None
    for number, text in enumerate(lines, 1):
        group = reader.group
        reading = reader.read_line(text, number)
        if reader.group is not group:  # the logs of parallel runs can be concatenated
            at_us = None
        if (reading is not None or at_us is not None) and (stamp := _TIME.search(text, 0, _PREFIX_CHARS_MAX)):
            time_us = round((int(stamp[1]) * 3_600 + int(stamp[2]) * 60 + float(stamp[3])) * SECOND)
            # Midnight is a step forward, and a line that is slightly late is none.
            gap_us = 0 if at_us is None else (time_us - at_us) % _DAY_US
            gap_max_us = _OTHER_GAP_MAX_US if reading is None else _DAY_US // 2
            at_us = time_us if at_us is None else at_us + (gap_us if gap_us < gap_max_us else 0)
        yield LogLine(number, text, at_us, reader.group, reading)


@dataclass
class LogReport:
    """The results of all tests that have state lines.

    Attributes:
        shown: The first test with a violation, or else the first that failed or lost state, or else the last.
        warnings, warning_counts: The first text of each code, and the number of its lines.
        other_violations: The first violation of each of the next tests after `shown`.
        first_loss, loss_count: The restarts that lost state.
    """

    shown: Journal
    state_line_count: int = 0
    test_count: int = 0
    violated_count: int = 0
    failed_count: int = 0
    checks: Tally = field(default_factory=Tally)
    warnings: dict[str, str] = field(default_factory=dict)
    warning_counts: Counter[str] = field(default_factory=Counter)
    other_violations: list[str] = field(default_factory=list)
    first_loss: str = ""
    loss_count: int = 0

    def add_test(self, test: Journal) -> None:
        self.failed_count += test.has_failed
        if not test.group.names:
            return
        if _rank(test) > _rank(self.shown) or not _rank(self.shown):
            self.shown = test
        elif test.story and len(self.other_violations) < _OTHER_VIOLATIONS_MAX:
            self.other_violations.append(f"{test.test or 'a test'}, from line {test.first_line}: {test.story.headline}")
        if test.lacks_start and not self.test_count:
            self.warnings["start"] = "the log begins in the middle of a test, so earlier votes and entries are unknown"
        self.test_count += 1
        self.violated_count += bool(test.violations)
        self.checks.add(test.group)
        if test.losses and not self.first_loss:
            change, restart = test.describe_loss().lines
            self.first_loss = f"at {change.time}, {change.text}; at {restart.time}, {restart.text}"
        self.loss_count += len(test.losses)

    def list_warnings(self) -> list[str]:
        # Not a violation: a test can copy a node's disk just before the node's last step.
        loss = f"{format_count(self.loss_count, 'restart')} lost state, so a persist may be missing: {self.first_loss}"
        return [*self.list_line_warnings(), *([loss] if self.loss_count else [])]

    def list_line_warnings(self) -> list[str]:
        others = {code: count - 1 for code, count in self.warning_counts.items() if count > 1}
        return [
            f"{text} (and {format_count(others[code], 'more line')})" if code in others else text
            for code, text in self.warnings.items()
        ]

    def decide(self, *, is_strict: bool) -> tuple[Verdict, str]:
        """Return the verdict and its reason."""
        if self.violated_count:
            return (
                Verdict.VIOLATION,
                f"in {self.violated_count} of {self.test_count} tests" if self.test_count > 1 else "",
            )
        if is_strict and self.list_warnings():
            return Verdict.VIOLATION, "--strict makes warnings failures"
        if self.failed_count:
            return Verdict.UNKNOWN, f"no invariant was violated, but {format_count(self.failed_count, 'test')} failed"
        if not self.checks.counts[ElectionSafety.name]:
            return Verdict.VACUOUS, "no state line named a leader and its term"
        caveat = " (with warnings; --strict makes them failures)" if self.list_warnings() else ""
        return Verdict.PASS, f"no invariant was violated{caveat}"


def _rank(test: Journal) -> int:
    return 3 if test.violations else 2 if test.has_failed else 1 if test.losses else 0


def check_log(name: str, lines: Iterable[str]) -> LogReport:
    """Raise `UsageError` if no state line names its node."""
    test = Journal(Group("", is_whole_cluster=True), 1)
    report = LogReport(test)
    for line in read_log(lines):
        if line.group is not test.group:
            report.add_test(test)
            test = Journal(line.group, line.number)
        if line.reading is None:
            test.add_output(line.number, line.text)
            continue
        for code, text in line.reading.warnings.items():
            report.warnings.setdefault(code, f"line {line.number}: {text}")
            report.warning_counts[code] += 1
        if line.reading.node:
            report.state_line_count += 1
            test.add_reading(line.number, line.reading, line.at_us)
    report.add_test(test)
    if not report.test_count:
        problem = next(iter(report.warnings.values()), "no node reports its state")
        raise UsageError(f"{name}: {problem}; {INSTRUCTIONS}")
    return report
