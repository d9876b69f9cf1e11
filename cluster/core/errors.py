"""The exceptions that faultline raises, classified by who is at fault and whether the outcome is definite.

After a definite error the operation has had no effect and never will. After an indefinite one (`OutcomeUnknown`) it
may have taken effect, or may do so later. A client must record that as unknown (Jepsen's `:info`): recording it as a
failure makes the history invalid.
"""

from typing import Final

import msgspec

# Errors that msgspec raises for invalid input: wrong structure, invalid UTF-8, or excessive nesting.
UNDECODABLE: Final = (msgspec.DecodeError, UnicodeDecodeError, RecursionError)


class FaultlineError(Exception):
    """Base class of all errors that faultline raises deliberately."""


class ProtocolError(FaultlineError):
    """A peer sent data that violates the protocol. The receiver closes the connection and counts the error."""


class OutcomeUnknown(FaultlineError):
    """No response arrived, so the operation may or may not have taken effect, and may still do so."""


class CorruptLog(FaultlineError):
    """The write-ahead log has damage other than an incomplete last write. Such a log is not repaired automatically."""

    def __init__(self, path: str, offset: int, reason: str) -> None:
        super().__init__(f"{path}: corrupt record at offset {offset}: {reason}")
        self.path = path
        self.offset = offset
        self.reason = reason


class LineError(FaultlineError):
    """An input is invalid at `line`, which counts from 1."""

    def __init__(self, line: int, reason: str) -> None:
        super().__init__(f"line {line}: {reason}")
        self.line = line
        self.reason = reason


class UsageError(FaultlineError):
    """The operator's request is invalid or cannot be carried out. The message is shown as one line."""


class TemporarilyUnavailable(UsageError):
    """The request is valid but cannot be carried out at the moment. A retry may succeed."""


class NewerFormat(UsageError):
    """A stored file has a newer format version than this program reads. It must not be treated as corrupt."""

    def __init__(self, where: str, what: str, version: int, known: int) -> None:
        super().__init__(
            f"{where}: unsupported {what} version {version} (this faultline reads up to {known}): upgrade faultline"
        )


class InvariantViolation(FaultlineError):
    """A state machine detected a violation of one of its own invariants, and stops.

    Attributes:
        invariant: The invariant's name. Names appear in recordings and JSON output, so do not reword them.
        evidence: The values that show the violation.
    """

    def __init__(self, invariant: str, evidence: str) -> None:
        super().__init__(f"{invariant}: {evidence}")
        self.invariant = invariant
        self.evidence = evidence


class EnvironmentFailed(FaultlineError):
    """The host environment failed, through no fault of the user or the cluster. The message is shown as one line."""


def innermost_error(error: BaseException) -> BaseException:
    """Return the first leaf of an exception group, or the exception itself."""
    while isinstance(error, BaseExceptionGroup):
        error = error.exceptions[0]
    return error
