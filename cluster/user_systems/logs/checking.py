"""Checks a log, test by test, in bounded memory."""

from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple

from cluster.check.invariants.election_safety import ElectionSafety
from cluster.check.states.advice import DAMAGE, Doubt
from cluster.check.states.groups import Group, Reading, Tally
from cluster.check.states.lines import quotes_update
from cluster.check.states.members import Ignored
from cluster.check.states.raft import LOG_CHECKS
from cluster.check.states.runner import FAILURES_MAX, Case, RunnerOutput
from cluster.core.errors import UsageError
from cluster.core.types import Micros
from cluster.failure_story.model import FailureStory
from cluster.telemetry.verdict import Finding, FindingKind, Verdict, decide
from cluster.text.phrases import format_count
from cluster.user_systems.logs.files import INSTRUCTIONS
from cluster.user_systems.logs.journal import Journal
from cluster.user_systems.logs.mistakes import Mistake
from cluster.user_systems.logs.reading import LogLine, LogReader

_OTHER_VIOLATIONS_MAX: Final = 5
_LINE_DIGITS_MAX: Final = 18  # `int` rejects a very long number
# Go prints the results of subtests after the last of them. An older one's failure is still reported, without its story.
_WAITING_TESTS_MAX: Final = 100


class FailedTest(NamedTuple):
    """`line` selects the test. `summary` is "" and `liveness` None if no state line is known to belong to it."""

    name: str
    line: int
    case: Case
    summary: str = ""
    liveness: dict[str, Any] | None = None
    has_violation: bool = False


@dataclass
class LogReport:
    """The results of all tests. Each node's state line counts in either `state_line_count` or `ignored`.

    Attributes:
        selector: The name of the test to show, or the number of one of its lines, or "" for any test.
        shown: Of the selected tests, the first with a violation, or else the first that failed or lost state, or else
            the last. It is None if no such test could be checked.
        failures: The first failed tests. Of a test with several clusters, each has the last.
        first_failure: The first failed test, which may have no state lines.
        warnings, warning_counts: The first text of each code, and the number of its lines.
        other_violations: The place and the story of the first violated tests other than `shown`.
        first_loss, loss_count: The restarts that lost state.
        damage: The first state line that could not be read in full, or else the first test without a result.
    """

    selector: str = ""
    shown: Journal | None = None
    failures: dict[Case, FailedTest] = field(default_factory=dict)
    state_line_count: int = 0
    ignored: Counter[Ignored] = field(default_factory=Counter)
    test_count: int = 0
    violated_count: int = 0
    failed_count: int = 0
    has_test_result: bool = False
    first_failure: Case | None = None
    checks: Tally = field(default_factory=Tally)
    warnings: dict[str, str] = field(default_factory=dict)
    warning_counts: Counter[str] = field(default_factory=Counter)
    other_violations: list[tuple[str, FailureStory]] = field(default_factory=list)
    first_loss: str = ""
    loss_count: int = 0
    damage: Doubt | None = None
    _cluster_doubt: Doubt | None = None
    _first_mistake: Mistake | None = None
    _has_violation_outside_logs: bool = False

    @property
    def doubt(self) -> Doubt | None:
        """Why the checks may have missed a violation."""
        return self._cluster_doubt or self.checks.shift or self.damage

    @property
    def mistake(self) -> Mistake | None:
        """A mistake in the reports that can explain the shown violation. All tests report with the same code."""
        if self.shown is None or not self.shown.violations:
            return None
        mistake = _name_mistake(self.shown) or self._first_mistake
        if shift := self.checks.shift:
            mistake = Mistake(shift.problem, shift.remedy, is_in_log=True)
        if mistake and mistake.is_in_log and self.shown.violations[0].check_name not in LOG_CHECKS:
            return None
        return mistake

    def add_reading(self, number: int, reading: Reading) -> None:
        for code, text in reading.warnings.items():
            self.warnings.setdefault(code, f"line {number}: {text}")
            self.warning_counts[code] += 1
            if code in DAMAGE and self.damage is None:
                self.damage = Doubt(f"line {number} {DAMAGE[code].problem}", DAMAGE[code].remedy)
        if reading.ignored:
            self.ignored[reading.ignored] += 1
        if reading.doubt and self._cluster_doubt is None:
            self._cluster_doubt = Doubt(f"{reading.doubt.problem} (line {number})", reading.doubt.remedy)

    def add_test(self, test: Journal) -> None:
        if test.group.cluster.is_mixed:
            self.ignored[Ignored.UNKNOWN_CLUSTER] += test.state_line_count
            return
        self.state_line_count += test.state_line_count
        self._first_mistake = self._first_mistake or _name_mistake(test)
        self._add_failure(test)
        if _is_selected(test, self.selector) and _should_replace(self.shown, test):
            self.shown = test
        elif test.story and len(self.other_violations) < _OTHER_VIOLATIONS_MAX:
            self.other_violations.append((f"{test.test or 'a test'}, from line {test.first_line}", test.story))
        if test.lacks_start and not self.test_count:
            self.warnings["start"] = "the log begins in the middle of a test, so earlier votes and entries are unknown"
        self.test_count += 1
        if test.violations:
            self.violated_count += 1
            self._has_violation_outside_logs |= test.violations[0].check_name not in LOG_CHECKS
        self.checks.add(test.group)
        if test.losses and not self.first_loss:
            change, restart = test.describe_loss().lines
            self.first_loss = f"at {change.time}, {change.text}; at {restart.time}, {restart.text}"
        self.loss_count += len(test.losses)

    def _add_failure(self, test: Journal) -> None:
        case = test.failure
        if case is None:
            return
        earlier = self.failures.get(case)
        has_room = earlier is not None or len(self.failures) < FAILURES_MAX
        if has_room and not (earlier and earlier.has_violation):
            self.failures[case] = FailedTest(
                name=test.name,
                line=test.first_line,
                case=case,
                summary=test.story.headline if test.story else test.name_nodes(test.word_failure().summary),
                liveness=test.document_stall(),
                has_violation=bool(test.violations),
            )

    def list_failures(self) -> list[FailedTest]:
        return sorted(self.failures.values(), key=lambda failure: failure.line)[:FAILURES_MAX]

    def list_other_failures(self) -> list[FailedTest]:
        shown = self.shown and self.shown.failure
        return [failure for failure in self.list_failures() if failure.case is not shown]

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
        verdict = decide(self._list_findings(is_strict=is_strict))
        return verdict.kind, verdict.reason

    def _list_findings(self, *, is_strict: bool) -> Iterator[Finding]:
        failures = f"{format_count(self.failed_count, 'test')} failed"
        has_oddities = bool(self.loss_count or self.warnings.keys() - DAMAGE.keys())
        if self.violated_count:
            yield self._judge_violations()
        if has_oddities and is_strict:
            yield Finding(FindingKind.VIOLATED, "--strict makes warnings failures")
        if self.doubt:
            also = f", and {failures}" if self.failed_count else ""
            yield Finding(FindingKind.UNEXPLAINED, f"the checks may have missed a violation{also}")
        if self.failed_count:
            yield Finding(FindingKind.UNEXPLAINED, f"no invariant was violated, but {failures}")
        if not self.checks.counts[ElectionSafety.name]:
            yield Finding(FindingKind.UNTESTED, "no state line named a leader and its term")
        caveat = " (with warnings; --strict makes them failures)" if has_oddities else ""
        scope = "" if self.has_test_result else "; no test result was found in the log"
        yield Finding(FindingKind.REMARK, f"no invariant was violated{caveat}{scope}")

    def _judge_violations(self) -> Finding:
        tests = f"in {self.violated_count} of {self.test_count} tests" if self.test_count > 1 else ""
        mistake = self.mistake
        if mistake is None or (mistake.is_in_log and self._has_violation_outside_logs):
            return Finding(FindingKind.VIOLATED, tests)
        violation = f"a violation {tests}".rstrip()
        return Finding(FindingKind.UNEXPLAINED, f"{violation}, unless the state lines are wrong")


def _is_selected(test: Journal, selector: str) -> bool:
    if selector.isascii() and selector.isdigit() and len(selector) <= _LINE_DIGITS_MAX:
        return test.first_line <= int(selector) <= test.last_line
    names = (case.name for case in test.group.cluster.owner.list_lineage())
    return selector in ("", test.name, test.test, *names)


def _should_replace(shown: Journal | None, test: Journal) -> bool:
    if shown is None or not _rank(shown):
        return True
    # A test that starts several clusters has failed with the last.
    if test.failure and test.failure is shown.failure and not shown.violations:
        return True
    return _rank(test) > _rank(shown)


def _rank(test: Journal) -> int:
    if test.violations:
        return 3
    if test.failure:
        return 2
    return 1 if test.losses else 0


def _name_mistake(test: Journal) -> Mistake | None:
    mistake = test.mistakes.mistake
    return mistake and mistake._replace(evidence=test.name_nodes(mistake.evidence))


def check_log(name: str, lines: Iterable[str], selector: str = "") -> LogReport:
    """Check all tests. Raise `UsageError` if no state line names its node, or if `selector` matches no test."""
    report = LogReport(selector)
    reader = LogReader(lines)
    journals: dict[Group, Journal] = {}  # the tests that are not in the report yet
    for line in reader:
        _add_line(report, journals, line)
    for test in journals.values():
        report.add_test(test)
    for runner in reader.runners:
        report.has_test_result |= runner.has_result
        report.failed_count += runner.failed_count
        report.first_failure = report.first_failure or runner.first_failure
        for failed in runner.list_failures():
            report.failures.setdefault(failed, FailedTest(failed.name, failed.start_us, failed))
        if not runner.failed_count:  # a panic also leaves the other running tests without a result
            report.damage = report.damage or _find_cut(runner)
    if not report.test_count and report.doubt is report.damage:  # only a doubt about the clusters explains that
        problem = next(iter(report.warnings.values()), "no node reports its state")
        raise UsageError(f"{name}: {problem}; {INSTRUCTIONS}")
    if selector and report.shown is None:
        problem = f"no test with checked state lines has the name or the line {selector!r}"
        raise UsageError(f"{name}: {problem}; without --test, `faultline check` lists the failed tests")
    return report


def _find_cut(runner: RunnerOutput) -> Doubt | None:
    if case := runner.first_unfinished:
        subject = f"the test {case.name}, from line {case.start_us},"
    elif runner.other_start_us is not None:
        subject = f"the test run from line {runner.other_start_us}"
    else:
        return None
    return Doubt(f"{subject} has no result, so it was killed or the log is cut off", "check the log of a finished run")


def _add_line(report: LogReport, journals: dict[Group, Journal], line: LogLine) -> None:
    if line.reading is None:
        if quotes_update(line.text):
            report.ignored[Ignored.QUOTED] += 1
        if line.group in journals and line.case in (line.group.cluster.owner, journals[line.group].failure):
            journals[line.group].last_line = line.number
        return
    report.add_reading(line.number, line.reading)
    if not line.reading.node:
        return
    if line.group not in journals:
        _add_finished_tests(report, journals)
        journals[line.group] = Journal(line.group, line.package, _find_elapsed_us(journals, line.group))
    journals[line.group].add_reading(line, line.reading)


def _find_elapsed_us(journals: dict[Group, Journal], group: Group) -> Micros:
    """Return how long the test that starts `group` has run with its earlier clusters."""
    earlier = (test for test in journals.values() if test.group.cluster.owner is group.cluster.owner)
    return max((test.elapsed_us for test in earlier), default=0)


def _add_finished_tests(report: LogReport, journals: dict[Group, Journal]) -> None:
    for group in list(journals):
        has_result = group.cluster.owner.root.has_ended
        if group.cluster.is_closed and (has_result or len(journals) > _WAITING_TESTS_MAX):
            report.add_test(journals.pop(group))
