"""The outcome codes of operator commands, such as `crash leader`, and the exceptions that map to those codes.

Recordings and JSON reports store the codes.
"""

from enum import StrEnum

import msgspec

from cluster.core.errors import UsageError


class CommandOutcome(StrEnum):
    """How a command ended. In a script, `expect` asserts a condition, and `every` repeats another command."""

    DONE = "done"
    NEEDLESS = "needless"  # the requested state already held
    REJECTED = "rejected"  # not attempted: a precondition did not hold
    FAILED = "failed"  # attempted, but not confirmed before its timeout
    MET = "met"  # the condition of an `expect` command held
    MISSED = "missed"  # the condition of an `expect` command did not hold
    UNDECIDED = "undecided"  # the observations do not show whether the condition of an `expect` command held
    CANCELLED = "cancelled"  # a repeated `expect` was still undecided when its `every` schedule was cancelled
    NO_RESPONSE = "no_response"  # the run ended first
    NOT_RUN = "not_run"  # the run ended before the script line was due
    # The next two outcomes do not come from a command. They are reported like a failed command, so that the user sees
    # an error.
    RECORDING_STOPPED = "recording_stopped"  # the recording hit a write error or its size limit
    HISTORY_STOPPED = "history_stopped"  # the client history file hit a write error or its size limit

    @property
    def succeeded(self) -> bool:
        return self in (CommandOutcome.DONE, CommandOutcome.NEEDLESS, CommandOutcome.MET)


class CommandResult(msgspec.Struct, frozen=True):
    """The result of one execution of a command. `detail` is for display only."""

    outcome: CommandOutcome
    detail: str = ""
    value: str | None = None  # read by `get`; None if the key does not exist
    fault: int = 0  # the ID of the fault or the `every` schedule that the command started, or 0


# A command raises `UsageError` to reject its input. The two exceptions below are subclasses only so that one handler
# catches every way in which a command can end early. `classify_error` tells them apart.
class AlreadySatisfied(UsageError):
    """The command is unnecessary, because the state that it requests already holds. This counts as success."""


class CommandFailed(UsageError):
    """The command was attempted and did not succeed in time."""


def classify_error(error: UsageError) -> CommandResult:
    """Return the result of a command that raised `error`."""
    if isinstance(error, AlreadySatisfied):
        return CommandResult(CommandOutcome.NEEDLESS, str(error))
    if isinstance(error, CommandFailed):
        return CommandResult(CommandOutcome.FAILED, str(error))
    return CommandResult(CommandOutcome.REJECTED, str(error))
