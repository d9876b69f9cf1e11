"""`Verdict`: the result of a run, a sweep or a history check, with its exit code and its released names.

Logic compares the enum. A verdict becomes a word only in the output, where each command keeps the words that it has
released. Two public types store their words instead: `HistoryResult`, and the `Outcome` of an incident.
"""

from enum import IntEnum, StrEnum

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

    `abort_code` replaces the exit code if the command could not finish. For example, an interrupted sweep keeps the
    verdict of its finished seeds, so only `code` shows whether a command has passed.
    """

    kind: Verdict
    reason: str = ""
    abort_code: ExitCode | None = None

    @property
    def code(self) -> ExitCode:
        return self.abort_code or self.kind.exit_code

    def document(self) -> dict[str, object]:
        return {"exit_code": int(self.code), "reason": self.reason}
