"""What somebody on call sees, as values: lines of records, processes, how often each thing happened, and what was changed.

Law 1: it is what an operator of such a service could see; faults, failpoints and the card's own words for them are not in it.
"""

from __future__ import annotations

from typing import Literal

import msgspec

NS = 1_000_000_000


class SeenLine(msgspec.Struct, frozen=True):
    """A record. `file`: "history/w1". `steady`: it comes several times a second whatever happens, and is shown to whoever asks for it."""

    at_ns: int
    file: str
    text: str
    steady: bool = False

    @property
    def process(self) -> str:
        return self.file.partition("/")[2]


class SeenProcess(msgspec.Struct, frozen=True):
    """`starts`: how often it was started. `silence_s`: for how long it wrote nothing, at the longest; None: it writes no records."""

    name: str
    up: bool
    pid: int
    starts: int
    silence_s: float | None


class Change(msgspec.Struct, frozen=True):
    """`at_s`: since the drill began.

    `since_s`: when it was in force, if that took a while.
    """

    at_s: float
    author: Literal["trainee", "release"]
    text: str
    since_s: float = 0.0

    @property
    def who(self) -> str:
        """Name the author for display."""
        return "you" if self.author == "trainee" else "release"

    @property
    def in_force_s(self) -> float:
        return max(self.at_s, self.since_s)


class SeenBatch(msgspec.Struct, frozen=True):
    """`began_ns`: when its work began; 0: it has not. `counts`: "payd charged" -> how often. `files`: those with records.

    `opened_ns`: when it was set up, by the clock of its records; `opened_s`: the same moment, since the drill began.
    """

    began_ns: int = 0
    ended_ns: int = 0
    lines: tuple[SeenLine, ...] = ()  # by their times
    processes: tuple[SeenProcess, ...] = ()
    counts: dict[str, int] = {}
    files: tuple[str, ...] = ()
    opened_ns: int = 0
    opened_s: float = 0.0

    def at_s(self, line: SeenLine) -> float:
        """Since the drill began, as all other times of it."""
        return self.opened_s + (line.at_ns - self.opened_ns) / NS

    def matching(self, wanted: str = "", process: str = "") -> tuple[SeenLine, ...]:
        """The lines that have a text in them, of one process or of all."""
        wanted = wanted.strip("/\"'“” ").lower()
        if not wanted and not process:
            return tuple(line for line in self.lines if not line.steady)
        return tuple(
            line
            for line in self.lines
            if process in ("", line.process) and (not wanted or wanted in f"{line.process} {line.text}".lower())
        )
