"""The result of a lab command: outcome codes, which recordings and JSON reports store, and the matching exceptions."""

from __future__ import annotations

from enum import StrEnum

import msgspec

from cluster.core.errors import UsageError


class CommandOutcome(StrEnum):
    DONE = "done"
    NEEDLESS = "needless"  # the requested state already held
    REJECTED = "rejected"  # not attempted: a precondition did not hold
    FAILED = "failed"  # attempted, but not confirmed before its timeout
    MET = "met"  # the condition of an `expect` command held
    MISSED = "missed"  # the condition of an `expect` command did not hold
    CANCELLED = "cancelled"  # a repeated `expect` was still undecided when its `every` was healed
    NO_RESPONSE = "no_response"  # the run ended first
    NOT_RUN = "not_run"  # the run ended before the line was due
    RECORDING_STOPPED = "recording_stopped"  # reported by the recorder, as is the next code
    HISTORY_STOPPED = "history_stopped"

    @property
    def succeeded(self) -> bool:
        return self in (CommandOutcome.DONE, CommandOutcome.NEEDLESS, CommandOutcome.MET)


class CommandResult(msgspec.Struct, frozen=True):
    """The result of one execution of a command. `detail` is for display only."""

    outcome: CommandOutcome
    detail: str = ""
    value: str | None = None  # read by `get`; None if the key does not exist
    fault: int = 0  # the ID of the fault or `every` that the command started, or 0


class Needless(UsageError):
    """The state that the command requests already holds."""


class CommandFailed(UsageError):
    """The command was attempted and did not succeed in time."""


def classify_error(error: UsageError) -> CommandResult:
    """Return the result of a command that raised `error`."""
    if isinstance(error, Needless):
        return CommandResult(CommandOutcome.NEEDLESS, str(error))
    if isinstance(error, CommandFailed):
        return CommandResult(CommandOutcome.FAILED, str(error))
    return CommandResult(CommandOutcome.REJECTED, str(error))
