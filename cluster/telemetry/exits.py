"""The event for a process exit that no command, script or lab shutdown caused. It is part of `events.Event`."""

from __future__ import annotations

from typing import Final

import msgspec

from cluster.core.types import Micros

EXIT_DEFECT: Final = 1  # the exit code of a node that detected a violation of its own invariants


class UnexpectedExit(msgspec.Struct, frozen=True, array_like=True, tag="exit"):
    """The supervisor's report that a node or workload client exited unexpectedly.

    Attributes:
        how: A description for display, such as "SIGKILL from outside".
        signal: The signal name, or "".
        exit_code: None after a signal, or if the process could not be started.
        last_words: The last lines of its standard error.
        by_itself: Whether the process failed by itself, rather than being killed from outside.
    """

    at_us: Micros
    process: str
    pid: int
    how: str
    signal: str
    exit_code: int | None
    last_words: tuple[str, ...]
    by_itself: bool
