"""Value types for what the trainee can observe of a batch (one run of the service's workload), and the change log.

Invariant: they hold only what an operator of the service could see. Injected faults, failpoints and the spec's
descriptions of them never appear.
"""

from __future__ import annotations

from typing import Literal

import msgspec

NS = 1_000_000_000


class ObservedLine(msgspec.Struct, frozen=True):
    """One log line.

    Attributes:
        file: The log file without its suffix, such as "history/w1".
        is_periodic: The line is periodic noise, and is shown only when the trainee filters by process or text.
        number: The 1-based position of the line in its file.
    """

    at_ns: int
    file: str
    text: str
    is_periodic: bool = False
    number: int = 0

    @property
    def process(self) -> str:
        return self.file.partition("/")[2]


class ObservedProcess(msgspec.Struct, frozen=True):
    """The state of one process.

    Attributes:
        starts: How many times it was started.
        longest_gap_s: The longest gap in its log; None if it writes no log.
    """

    name: str
    up: bool
    pid: int
    starts: int
    longest_gap_s: float | None


class Change(msgspec.Struct, frozen=True):
    """A change to the service.

    Attributes:
        at_s: When it was made, in seconds since the drill started.
        delayed_until_s: When it took effect, if that was later; otherwise 0.
    """

    at_s: float
    author: Literal["trainee", "release"]
    text: str
    delayed_until_s: float = 0.0

    @property
    def author_label(self) -> str:
        """Name the author for display."""
        return "you" if self.author == "trainee" else "release"

    @property
    def effective_s(self) -> float:
        """When the change took effect."""
        return max(self.at_s, self.delayed_until_s)


class BatchObservation(msgspec.Struct, frozen=True):
    """Everything that the trainee can observe of one batch.

    Attributes:
        began_ns: When the workload started; 0 if it has not.
        counts: Occurrences per event, keyed like "payd charged".
        files: The log files that have records.
        setup_ns: When the batch was set up, on the clock of its records.
        setup_s: The same moment, in seconds since the drill started.
    """

    began_ns: int = 0
    ended_ns: int = 0
    lines: tuple[ObservedLine, ...] = ()  # in time order
    processes: tuple[ObservedProcess, ...] = ()
    counts: dict[str, int] = {}
    files: tuple[str, ...] = ()
    setup_ns: int = 0
    setup_s: float = 0.0

    def at_s(self, line: ObservedLine) -> float:
        """Convert a line's timestamp to seconds since the drill started."""
        return self.setup_s + (line.at_ns - self.setup_ns) / NS

    def matching(self, phrase: str = "", process: str = "") -> tuple[ObservedLine, ...]:
        """Return the lines whose text or process name contains `phrase`, ignoring case, optionally of one process.

        Without any filter, periodic lines are left out.
        """
        phrase = phrase.strip("/\"'“” ").lower()
        if not phrase and not process:
            return tuple(line for line in self.lines if not line.is_periodic)
        return tuple(
            line
            for line in self.lines
            if process in ("", line.process) and (not phrase or phrase in f"{line.process} {line.text}".lower())
        )
