"""The one rule for verdicts: checkers return findings, and `decide` turns them into the result of a command.

For example, a run in which a requested fault met no traffic has an *untested* finding, and is vacuous. If a check has
also failed, the *violated* finding takes precedence. A run passes only if all of its findings are remarks.

Logic compares the enum. A verdict becomes a word only in the output, where each command keeps the words that it has
released. Two public types store their words instead: `HistoryResult`, and the `Outcome` of an incident.
"""

from collections.abc import Iterable
from enum import Enum, IntEnum, StrEnum

import msgspec


class ExitCode(IntEnum):
    PASS = 0
    VIOLATION = 1
    USAGE = 2
    UNKNOWN = 3
    ENVIRONMENT = 4
    INTERRUPTED = 130


class Verdict(StrEnum):
    """The values are the words of `faultline own`, of a single seed, and of the Python API."""

    PASS = "pass"  # noqa: S105 - not a password
    VIOLATION = "violation"
    VACUOUS = "vacuous"  # too little happened to prove anything
    UNKNOWN = "unknown"  # a checker could not decide
    ERROR = "error"  # the environment failed

    @property
    def exit_code(self) -> ExitCode:
        return _EXIT_CODES.get(self, ExitCode.UNKNOWN)

    @property
    def sweep_word(self) -> str:
        """The name in the JSON report of `faultline sim`."""
        return {Verdict.PASS: "good", Verdict.VIOLATION: "violated"}.get(self, self.value)

    @property
    def history_word(self) -> str:
        """The name in the reports of `faultline check`, for every workload but lin-kv."""
        return {Verdict.PASS: "valid", Verdict.VIOLATION: "invalid"}.get(self, self.value)


_EXIT_CODES = {Verdict.PASS: ExitCode.PASS, Verdict.VIOLATION: ExitCode.VIOLATION, Verdict.ERROR: ExitCode.ENVIRONMENT}


class RunVerdict(msgspec.Struct, frozen=True):
    """A verdict, and its `reason` for standard error ("" if there is nothing to explain).

    `abort_code` replaces the exit code if the command could not finish, as after an interruption.
    """

    kind: Verdict
    reason: str = ""
    abort_code: ExitCode | None = None

    @property
    def code(self) -> ExitCode:
        return self.abort_code or self.kind.exit_code

    def document(self) -> dict[str, object]:
        return {"exit_code": int(self.code), "reason": self.reason}


class FindingKind(Enum):
    """The kinds of finding in order of precedence, each with the verdict that it gives."""

    VIOLATED = Verdict.VIOLATION  # a check failed, or the system provably stays broken
    ERROR = Verdict.ERROR  # the environment failed, so nothing else is evidence
    UNEXPLAINED = Verdict.UNKNOWN  # the run ends unlike it should, or its evidence is damaged or incomplete
    UNTESTED = Verdict.VACUOUS  # a requested fault, route, request or model met nothing
    REMARK = Verdict.PASS  # casts no doubt on the result


class Finding(msgspec.Struct, frozen=True):
    """What a checker has found. `text` becomes the verdict's reason, and says what would settle an open question."""

    kind: FindingKind
    text: str = ""
    abort_code: ExitCode | None = None


def decide(findings: Iterable[Finding]) -> RunVerdict:
    """Return the verdict of the first finding of the kind that takes precedence, or a pass if there is none."""
    findings = list(findings)
    abort_code = next((finding.abort_code for finding in findings if finding.abort_code), None)
    for kind in FindingKind:
        for finding in findings:
            if finding.kind is kind:
                return RunVerdict(kind.value, finding.text, abort_code)
    return RunVerdict(Verdict.PASS)
