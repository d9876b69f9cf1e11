"""The exceptions of the Python API. All derive from `FaultlineError`."""


def is_deliberate(caught: object) -> bool:
    """Return whether `caught`, a pytest `ExceptionInfo`, holds a `FaultlineError`.

    The API's modules assign this function to `__tracebackhide__`. pytest then hides their frames from the traceback of
    such an error, so that the traceback ends in the user's test.
    """
    return isinstance(getattr(caught, "value", None), FaultlineError)


class FaultlineError(Exception):
    """Base class of all errors that the API raises deliberately."""


class UsageError(FaultlineError):
    """An argument, a command or a file is invalid, or the lab is not running."""


class EnvironmentFailed(FaultlineError):
    """A program is missing, a node did not start, or the machine lacks a resource."""


class LabStopped(EnvironmentFailed):
    """The lab stopped while it was in use, for example because its supervisor process was killed."""


class WaitTimeout(FaultlineError, TimeoutError):
    """The cluster did not reach the awaited state in time."""


class CommandError(FaultlineError):
    """A valid command did not succeed. `command` is its text, and `detail` is the lab's explanation."""

    def __init__(self, command: str, detail: str) -> None:
        super().__init__(command, detail)
        self.command = command
        self.detail = detail

    def __str__(self) -> str:
        return f"{self.command[:200]}: {self.detail}"


class CommandRejected(CommandError):
    """The command had no effect, because its target matched no node or a precondition did not hold."""


class CommandFailed(CommandError):
    """The command was attempted but not confirmed. A write or a membership change may still take effect."""


class ExpectationMissed(CommandError, AssertionError):
    """The condition of an `expect` command did not hold."""


class IdleFaultWarning(FaultlineError, UserWarning):
    """A network fault on servers affected no traffic, so it tested nothing.

    The lab of a pytest fixture raises this warning, and so does a `strict` lab.
    """
