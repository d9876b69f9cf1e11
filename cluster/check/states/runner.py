"""`RunnerOutput`: follows what a test runner prints, to learn which tests are running and which have failed.

`go test -v` announces each test, but prints the results of subtests only after their parent's:

    === RUN   TestAgree
    === RUN   TestAgree/a
        raft_test.go:9: no agreement        a message of TestAgree/a
    === RUN   TestAgree/b                   TestAgree/a has ended
    --- FAIL: TestAgree (0.10s)
        --- FAIL: TestAgree/a (0.05s)       the only failure that counts

Without -v, only a failure names its test, and 6.5840's tester prints "... Passed". A test that ends its process, as
`log.Fatalf` does, has no result of its own. Of other runners, only the start and the summary are recognized.
"""

# allow-file(prose): parses the output of test runners

import re
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

from cluster.check.invariants.monitor import forget_oldest
from cluster.core.types import Micros

NAME_CHARS_MAX: Final = 80
_MESSAGE_CHARS_MAX: Final = 200
_CASES_MAX: Final = 10_000  # the failure of an older subtest still counts, but loses its message
FAILURES_MAX: Final = 100  # further failed tests are only counted

# What CI services and Docker put before each line: `job<tab>step<tab>`, a time, `[name]`, `name |` or `#12`.
_PREFIX: Final = r"\ufeff?(?:(?:[^\t]+\t[^\t]+\t)?\d[\d:.,/TZ+-]+ |\[[^\]]*\] |[\w.-]+ +\| |#\d+ ){0,4}"
_ANNOUNCEMENT: Final = re.compile(r"=== (RUN|PAUSE|CONT|NAME) +(\S+)")
_RESULT: Final = re.compile(r"--- (PASS|FAIL|SKIP): (\S+)(?: \((\d{1,9}(?:\.\d+)?) ?s)?")
_COURSE_RESULT: Final = "... Passed --"
# A package's last line. Copying it from a terminal turns its tabs into spaces, up to column 8.
_SUMMARY: Final = re.compile(
    r"^(ok|FAIL) *\t(\S*)"
    r"|\b(ok(?=  \t| {6}\S)|FAIL(?=\t| {4}\S))\s+(\S+)\s+(?:\d+\.\d+s|\(cached\)|\[\w+ failed\])"
)
_MESSAGE: Final = re.compile(rf"{_PREFIX}(?: +[\w.-]+\.go:\d+: |Fatal: )(.+)")
_CERTAIN_FAILURE: Final = re.compile(r"^panic: .*|^WARNING: DATA RACE")
_OTHER_RUNNER_FAILURE: Final = re.compile(
    rf"{_PREFIX}(?:=+ )?("
    r"FAILED \((?:failures|errors)=\d.*"  # unittest
    r"|FAILED \S+\.py::.*|(?:\d+ \w+, )*[1-9]\d* (?:failed|errors?)(?:, \d+ \w+)* in \d+\.\d+s"  # pytest
    r"|Tests run: \d+, +Failures: (?:[1-9]|0, Errors: [1-9]).*|BUILD FAILURE$"  # Maven, JUnit 4
    r"|\S+ > .+ FAILED$|BUILD FAILED(?: in \d.*)?$"  # Gradle, Ant
    r"|\[ +[1-9]\d* (?:tests|containers) failed +\]"  # JUnit's console launcher
    r"|[#ℹ] (?:fail|cancelled) +[1-9]\d*$|not ok \d+(?!.*# (?i:todo|skip)).*"  # node --test, TAP
    r"| *(?:Tests|Test Suites|Test Files):? +[1-9]\d* failed.*| +[1-9]\d* failing$"  # Jest, Vitest, Mocha
    r"|\[  FAILED  \] .+|\d+% tests passed, [1-9]\d* tests? failed.*"  # GoogleTest, CTest
    r"|Failed! +- Failed: +[1-9].*|\d+ (?:examples?|tests?), [1-9]\d* failures?.*"  # dotnet, RSpec, ExUnit
    r"|test \S+ \.\.\. FAILED|test result: FAILED\. \d+ passed; \d+ failed|error: test failed(?=, to rerun))"  # Cargo
)
_OTHER_RUNNER_PASS: Final = re.compile(
    rf"{_PREFIX}(?:"
    r"Ran [1-9]\d* tests? in \d+\.\d+s$"  # unittest, whose next line is OK or FAILED
    r"|(?:=+ )?[1-9]\d* passed(?:, \d+ (?!errors?\b)\w+(?: passed)?)* in \d+\.\d+s"  # pytest
    r"|Tests run: [1-9]\d*, Failures: 0, Errors: 0|OK \([1-9]\d* tests?\)|BUILD SUCCESS(?:FUL)?\b"  # Java
    r"|\[ +[1-9]\d* tests successful +\]|[#ℹ] pass +[1-9]| *Tests:? .*\b[1-9]\d* passed| +[1-9]\d* passing\b"
    r"|\[  PASSED  \] [1-9]|100% tests passed|Passed! +- Failed: +0|[1-9]\d* (?:examples?|tests?), 0 failures"
    r"|test result: ok\. [1-9]\d* passed)"  # Cargo, which prints `0 passed` for a target without tests
)
_OTHER_RUNNER_START: Final = re.compile(
    rf"{_PREFIX}(?:=+ test session starts =+|running [1-9]\d* tests?| *T E S T S)$"
)  # pytest, Cargo, Maven
_OTHER_RUNNER_END: Final = re.compile(rf"{_PREFIX}(?:=+ .* in \d+\.\d+s|test result: |BUILD (?:SUCC|FAIL))")
# A test can also print these about another process, so a later pass overrules them.
_CRASH: Final = re.compile(rf"{_PREFIX}((?:panic|fatal error): .+|(?:\^C)?signal: [a-z ()]+$)")
_HANG: Final = re.compile(r"panic: test timed out|(?:\^C)?signal: (?:interrupt|killed|terminated)")
_EXIT: Final = re.compile(rf"{_PREFIX}(?:exit status [1-9]\d*|FAIL)$")
_PASS: Final = re.compile(rf"{_PREFIX}PASS$")
_TEXT: Final = re.compile(rf"{_PREFIX}(.*)")


@dataclass(eq=False, slots=True)
class Case:
    """One run of a test or subtest. It has no name if the runner has not said which test it is.

    Attributes:
        start_us: When it started or, after `t.Parallel`, continued.
        is_parallel: Whether it has called `t.Parallel`.
        failure: The case itself if it has failed, or its first failed subtest.
        message: The last text that it logged, or the last words of its process.
        is_message_unsure: Whether another text may be the reason of its failure. Go prints errors and logs alike.
        is_aborted: Whether it failed by a panic, a data race or an exit, rather than by an assertion or a hang.
    """

    name: str
    start_us: Micros
    parent: Case | None = None
    is_parallel: bool = False
    has_nodes: bool = False
    has_ended: bool = False
    has_result: bool = False
    failure: Case | None = None
    message: str = ""
    is_message_unsure: bool = False
    is_aborted: bool = False
    duration_s: float = 0

    def list_lineage(self) -> Iterator[Case]:
        """Yield the case, its parent, and so on."""
        case: Case | None = self
        while case:
            yield case
            case = case.parent

    @property
    def root(self) -> Case:
        return list(self.list_lineage())[-1]


def is_boundary(line: str) -> bool:
    """Return whether a test or a subtest starts or ends at `line`."""
    if announcement := _ANNOUNCEMENT.search(line):
        return announcement[1] != "NAME"
    return _COURSE_RESULT in line or bool(_RESULT.search(line) or _SUMMARY.search(line))


class RunnerOutput:
    """Reads the lines that are not state lines, without their colors.

    Attributes:
        current: The case that started or printed last.
        boundary_count, root_count, process_count: How many starts and ends of cases, starts of top-level tests, and
            ends of processes there have been.
        failed_count: The number of failed cases, without those that only have a failed subtest.
        has_result: Whether any test or run of tests has reported its result.
        first_unfinished: The first test whose output stops without a result.
        other_start_us: When another runner began the tests that it has not summarized yet.
    """

    def __init__(self) -> None:
        self.current = Case("", 0, has_ended=True)
        self.boundary_count = 0
        self.root_count = 0
        self.process_count = 0
        self.failed_count = 0
        self.has_result = False
        self.first_unfinished: Case | None = None
        self.other_start_us: Micros | None = None
        self._failed: list[Case] = []
        self._cases: dict[str, Case] = {}  # by name
        self._running: list[Case] = []  # without the paused ones
        self._has_process_failed = False
        self._last_line = ""
        self._last_words: str | None = None  # of a process that seems to have died

    @property
    def first_failure(self) -> Case | None:
        return self._failed[0].failure if self._failed else None

    def list_failures(self) -> list[Case]:
        """List the first of the cases that `failed_count` counts."""
        return [case for case in self._failed if case.failure is case]

    def list_running(self) -> list[Case]:
        """Return the running cases that are not waiting for a subtest. Several mean parallel tests."""
        parents = {case.parent for case in self._running}
        return [case for case in self._running if case not in parents]

    def begin_unannounced(self, at_us: Micros) -> Case:
        self._end(self.current)
        self.current = Case("", at_us)
        return self.current

    def read_line(self, line: str, at_us: Micros) -> None:
        line = line.rstrip()
        if announcement := _ANNOUNCEMENT.search(line):
            self._read_announcement(announcement[1], announcement[2], at_us)
        elif result := _RESULT.search(line):
            self._read_result(result[1], result[2], result[3], at_us)
        elif _COURSE_RESULT in line:
            self.has_result = True
            self.boundary_count += 1
            self.current.has_ended |= len(self.list_running()) <= 1  # the line does not name its test
        elif summary := _SUMMARY.search(line):
            self._read_summary(summary[1] or summary[3], summary[2] or summary[4] or "", line, at_us)
        elif line:
            self._follow_other_runner(line, at_us)
            self._read_text(line, at_us)

    def finish(self, at_us: Micros) -> None:
        """Count the death of the process, if nothing has overruled it. A log that just stops shows no failure."""
        # `go test ./...` ends with one more FAIL, which is about the earlier packages.
        if self._last_words is not None and (self._running or not self.failed_count):
            self._fail_running(self._last_words, at_us)
        unfinished = (case for case in self._running if not case.failure)
        self.first_unfinished = self.first_unfinished or next(unfinished, None)
        self._last_words = None

    def _read_announcement(self, verb: str, name: str, at_us: Micros) -> None:
        if verb == "RUN":
            self._start(name, at_us)
            return
        case = self.current = self._cases.get(name) or self._add_case(name, at_us)
        if verb == "PAUSE":
            case.is_parallel = True
            self._running = [each for each in self._running if each is not case]
            self.boundary_count += 1
        elif verb == "CONT" and case not in self._running:  # before Go 1.20, CONT also stood for NAME
            self._end_sequential(case)
            case.is_parallel = True
            case.start_us = at_us
            self._running.append(case)
            self.boundary_count += 1

    def _start(self, name: str, at_us: Micros) -> None:
        if "/" not in name:
            self.finish(at_us)
            self.root_count += 1
            self._end_running()  # even parallel tests do not run while a top-level test starts
        case = self._add_case(name, at_us)
        self._end_sequential(case)
        self.current = case
        self._running.append(case)
        self.boundary_count += 1

    def _add_case(self, name: str, at_us: Micros) -> Case:
        parent_name = name.rpartition("/")[0]
        while parent_name and parent_name not in self._cases:  # a subtest's own name can have a slash
            parent_name = parent_name.rpartition("/")[0]
        case = self._cases[name] = Case(name[:NAME_CHARS_MAX], at_us, self._cases.get(parent_name))
        forget_oldest(self._cases, _CASES_MAX)
        return case

    def _end_sequential(self, successor: Case) -> None:
        """End the siblings that cannot run beside `successor`, and their subtests."""
        if not self.current.name:
            self._end(self.current)
        for case in self._running:
            if case.parent is successor.parent and not case.is_parallel:
                self._end(case)

    def _end(self, ended: Case) -> None:
        ended.has_ended = True
        running = []
        for case in self._running:
            if ended in case.list_lineage():
                case.has_ended = True
            else:
                running.append(case)
        self._running = running

    def _end_running(self) -> None:
        for case in self._running:
            case.has_ended = True
        self._running = []

    def _read_result(self, result: str, name: str, seconds: str | None, at_us: Micros) -> None:
        case = self._cases.get(name)
        if case is None or case.has_result:
            case = self._name_unannounced(name, at_us)
        self.current = case  # without -v, its messages follow
        self._end(case)
        self.boundary_count += 1
        self._last_words = None
        self._last_line = ""
        self.has_result = True
        case.has_result = True
        case.duration_s = float(seconds or 0)
        if result == "FAIL" and seconds:  # Go always prints the duration
            self._fail(case)

    def _name_unannounced(self, name: str, at_us: Micros) -> Case:
        if self.current.name or self.current.has_ended:
            return self._add_case(name, at_us)
        self.current.name = name[:NAME_CHARS_MAX]
        self._cases[name] = self.current
        return self.current

    def _read_summary(self, result: str, package: str, line: str, at_us: Micros) -> None:
        if result == "FAIL" and (self._is_in_test() or not self._has_process_failed):
            message = self._last_words or self._read_last_line()
            if line.endswith("failed]"):
                message = "it did not build"
            self._fail_running(message, at_us, package)
        self._end_running()
        self._end(self.current)
        self._cases.clear()
        self._has_process_failed = False
        self._last_words = None
        self._last_line = ""
        self.has_result = True
        self.process_count += 1

    def _follow_other_runner(self, line: str, at_us: Micros) -> None:
        if self.other_start_us is None:
            if not self._running and _OTHER_RUNNER_START.match(line):
                self.other_start_us = at_us
        elif _OTHER_RUNNER_END.match(line):
            self.other_start_us = None

    def _read_text(self, line: str, at_us: Micros) -> None:
        if message := _MESSAGE.match(line):
            self.current.is_message_unsure = bool(self.current.message)
            self.current.message = message[1].strip()[:_MESSAGE_CHARS_MAX]
        elif failure := _CERTAIN_FAILURE.search(line):
            if self.current.failure:  # Go prints a test's result before its panic
                self.current.failure.message = failure[0][:_MESSAGE_CHARS_MAX]
                self.current.failure.is_aborted = not _HANG.match(failure[0])
            self._last_words = failure[0]
            self._fail_running(failure[0], at_us)
        elif not self._running and (summary := _OTHER_RUNNER_FAILURE.match(line)):
            if not self._has_process_failed:  # nothing links it to a cluster
                self._fail(Case("", at_us, message=summary[1][:_MESSAGE_CHARS_MAX]))
        elif crash := _CRASH.match(line):
            self._last_words = self._last_words or crash[1]
        elif _EXIT.match(line):
            self._last_words = self._last_words or self._read_last_line()
            return
        elif _PASS.match(line) or (not self._running and _OTHER_RUNNER_PASS.match(line)):
            self.has_result = True
            self._last_words = None
        self._last_line = line

    def _read_last_line(self) -> str:
        text = _TEXT.match(self._last_line)
        return text[1].strip() if text else ""

    def _is_in_test(self) -> bool:
        return bool(self._running) or not self.current.has_ended

    def _fail_running(self, message: str, at_us: Micros, package: str = "") -> None:
        """Record a failure that names no test. It is that of the running test, unless there are several or none."""
        running = self.list_running()
        if len(running) == 1:
            case = running[0]
        elif not running and not self.current.has_ended:
            case = self.current
        elif self._has_process_failed:
            return
        else:
            case = Case(package[:NAME_CHARS_MAX], at_us)
        if not case.failure:
            case.message = message[:_MESSAGE_CHARS_MAX]
            case.is_message_unsure = message == self._read_last_line()
            case.is_aborted = not _HANG.match(message)
        self._fail(case)

    def _fail(self, case: Case) -> None:
        self._has_process_failed = True
        if case.failure:
            return
        self.failed_count += 1
        if len(self._failed) < FAILURES_MAX:
            self._failed.append(case)
        ancestors = list(case.list_lineage())
        for each in ancestors:
            if each.failure is each:  # this subtest is the reason
                self.failed_count -= 1
            if each.failure is None or each.failure in ancestors:
                each.failure = case
