"""The event for a process exit that no command, script or lab shutdown caused. It is part of `events.Event`."""

from typing import Final

import msgspec

from cluster.core.types import Micros

EXIT_DEFECT: Final = 1  # the exit code of a node that detected a violation of its own invariants


class UnexpectedExit(msgspec.Struct, frozen=True, array_like=True, tag="exit"):
    """The supervisor's report that a node or workload client exited unexpectedly.

    Attributes:
        description: A description for display, such as "SIGKILL from outside".
        signal: The signal name, or "".
        exit_code: None after a signal, or if the process could not be started.
        log_tail: The last lines of its standard error.
        crashed: Whether the process failed by itself, rather than being killed from outside.
    """

    at_us: Micros
    process: str
    pid: int
    description: str = msgspec.field(name="how")
    signal: str
    exit_code: int | None
    log_tail: tuple[str, ...] = msgspec.field(name="last_words")
    crashed: bool = msgspec.field(name="by_itself")
