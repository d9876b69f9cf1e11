"""`ProblemLog`: the warnings of a run, and the checks that a reported problem violates."""

from collections.abc import Callable
from typing import Final

from msgspec.structs import replace

from cluster.check.violation import OK, UNKNOWN, VIOLATED, CheckStatus
from cluster.core.types import Micros
from cluster.lab.supervisor.checkers import Publish
from cluster.reports.skips import INCOMPLETE_FILE, UNUSED_SERVER
from cluster.telemetry.display.check_names import NO_CRASHES
from cluster.telemetry.event_types.reported_state import StateViolated
from cluster.telemetry.event_types.run_results import WarningGroup
from cluster.telemetry.events import (
    NodeWarning,
)
from cluster.telemetry.reducers.log_lines import LINE_CHARS_MAX
from cluster.user_systems.protocol.control import Problem, ProblemKind

PROTOCOL: Final = "protocol"  # violated if a message node or an adapter breaks the protocol, or a node crashes
RECOVERY: Final = "recovery"  # violated if the system never works again after the faults
ELECTION_SAFETY: Final = "election safety"  # violated if two leaders are observed in one term
STATE_COVERAGE: Final = "state coverage"  # unknown if some reported state could not be checked; otherwise absent
STRICT: Final = "strict"  # only with `--strict`; violated by a warning about the system's behavior

_CHECK_BY_PROBLEM_KIND = {
    ProblemKind.VIOLATION: PROTOCOL,
    ProblemKind.TWO_LEADERS: ELECTION_SAFETY,
    ProblemKind.CRASH: NO_CRASHES,
    ProblemKind.DEAD: RECOVERY,
}
_UNDECIDED_BY_PROBLEM_KIND = {ProblemKind.UNRECOVERED: RECOVERY, ProblemKind.UNCHECKED_STATE: STATE_COVERAGE}
_WARNING_CODES = {ProblemKind.INCOMPLETE_FILE: INCOMPLETE_FILE, ProblemKind.UNUSED: UNUSED_SERVER}
_WARNINGS_MAX = 200  # of different kinds


class ProblemLog:
    """Publishes each problem as a warning. It calls `on_violation` with the time whenever a status has changed.

    Attributes:
        violations: The first problem of each violated check, and the number of its problems.
        warnings: The problems, grouped by node and by code or else text.
        first_unsupported, first_bypass: The text of the first problem of that kind, or "".
        undecided: The first problem of each check that is unknown.
        has_oddity: Whether there is a warning that `--strict` makes a violation.
    """

    def __init__(
        self,
        publish: Publish,
        read_time_us: Callable[[], Micros],
        on_violation: Callable[[Micros], None],
        *,
        is_strict: bool,
    ) -> None:
        self._publish = publish
        self._read_time_us = read_time_us
        self._on_violation = on_violation
        self._is_strict = is_strict
        self._violated_by_state: set[str] = set()
        self.violations: dict[str, tuple[Problem, int]] = {}
        self.warnings: dict[tuple[str, str], WarningGroup] = {}
        self.first_unsupported = ""
        self.first_bypass = ""
        self.undecided: dict[str, Problem] = {}
        self.has_oddity = False

    def report(self, problem: Problem, *, is_final: bool) -> None:
        """Log a problem. One from the final checks (`is_final`) is kept even if the log is full."""
        if check := _UNDECIDED_BY_PROBLEM_KIND.get(problem.kind):
            self.undecided.setdefault(check, problem)
            self._on_violation(self._read_time_us())
            return
        self.warn(problem, is_final=is_final)
        self.has_oddity |= problem.kind is ProblemKind.WARNING
        if problem.kind is ProblemKind.UNSUPPORTED:
            self.first_unsupported = self.first_unsupported or problem.text
        elif problem.kind is ProblemKind.BYPASS:
            self.first_bypass = self.first_bypass or problem.text
        elif problem.kind is ProblemKind.WARNING and self._is_strict:
            self.fail_check(STRICT, problem)
        elif check := _CHECK_BY_PROBLEM_KIND.get(problem.kind):
            self.fail_check(check, problem)

    def warn(self, problem: Problem, *, is_final: bool) -> None:
        """Log a problem that fails no check, even with `--strict`."""
        text = problem.text.removeprefix(f"{problem.node}: ")
        now = self._read_time_us()
        key = (problem.node, problem.code or text)
        if key in self.warnings or len(self.warnings) < _WARNINGS_MAX or is_final:
            code = _WARNING_CODES.get(problem.kind, "")
            earlier = self.warnings.get(key) or WarningGroup(now, problem.node, text[:LINE_CHARS_MAX], 0, code)
            self.warnings[key] = replace(earlier, count=earlier.count + 1 + problem.suppressed)
        if problem.suppressed:
            text += f" (and {problem.suppressed} similar)"
        self._publish(NodeWarning(problem.node, now, text))

    def fail_check(self, check: str, problem: Problem) -> None:
        if check in self._violated_by_state:  # the messages show it once more
            return
        first, count = self.violations.get(check, (problem, 0))
        self.violations[check] = (first, count + 1 + problem.suppressed)
        self._on_violation(self._read_time_us())

    def record_state_violation(self, event: StateViolated) -> None:
        problem = Problem(event.node, ProblemKind.VIOLATION, event.evidence)
        self.violations.setdefault(event.check_name, (problem, 1))
        self._violated_by_state.add(event.check_name)
        self._on_violation(event.at_us)

    def build_status(self, check: str, checked_count: int) -> CheckStatus:
        if check not in self.violations and (problem := self.undecided.get(check)):
            return CheckStatus(UNKNOWN, checked_count, problem.text, problem.detail)
        if check not in self.violations:
            return CheckStatus(OK, checked_count, "")
        first, count = self.violations[check]
        detail = replace(first.detail, nodes=(first.node,) if first.node else ())
        more = f" (and {count - 1} more)" if count > 1 else ""
        return CheckStatus(VIOLATED, checked_count, first.text + more, detail)
