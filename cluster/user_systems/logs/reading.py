"""`LogReader`: passes each line of a log to the `GroupReader` of its process, and finds the line's time."""

import re
from collections import defaultdict, deque
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from cluster.check.states.groups import Group, GroupReader, Reading
from cluster.check.states.runner import Case, RunnerOutput
from cluster.core.types import SECOND, Micros
from cluster.user_systems.logs.framing import OutputLine, restore_lines

_TIME: Final = re.compile(r"(?<![\d:])(\d\d):(\d\d):(\d\d(?:\.\d+)?)")
_PREFIX_CHARS_MAX: Final = 60  # a later time is part of the message
_OTHER_GAP_MAX_US: Final[Micros] = 60 * SECOND  # other lines can have another time zone, or a time of another event
_DAY_US: Final[Micros] = 24 * 3_600 * SECOND
_LINES_AHEAD_MAX: Final = 10_000  # enough for an election, even among much other output


class LogLine(NamedTuple):
    """`at_us` is the test's latest time so far, and `stamp_us` the line's own. The line has already changed `group`."""

    number: int
    text: str
    package: str
    at_us: Micros | None
    stamp_us: Micros | None
    case: Case
    group: Group
    reading: Reading | None


def _read_time(text: str) -> Micros | None:
    stamp = _TIME.search(text, 0, _PREFIX_CHARS_MAX)
    if stamp is None:
        return None
    return round((int(stamp[1]) * 3_600 + int(stamp[2]) * 60 + float(stamp[3])) * SECOND)


@dataclass
class _Process:
    reader: GroupReader = field(default_factory=GroupReader)
    at_us: Micros | None = None

    def read(self, line: OutputLine, upcoming: Iterable[str]) -> LogLine:
        group = self.reader.group
        reading = self.reader.read_line(line.text, line.number, upcoming)
        if self.reader.group is not group and group.cluster.is_closed:  # the logs of parallel runs can be concatenated
            self.at_us = None
        stamp_us = _read_time(line.text)
        time_us = _read_time(line.time) if stamp_us is None else stamp_us
        if time_us is not None:
            self._advance_time(time_us, is_state=reading is not None)
        return LogLine(
            number=line.number,
            text=line.text,
            package=line.package,
            at_us=self.at_us,
            stamp_us=stamp_us,
            case=self.reader.runner.current,
            group=self.reader.group,
            reading=reading,
        )

    def _advance_time(self, time_us: Micros, *, is_state: bool) -> None:
        if self.at_us is None:
            self.at_us = time_us if is_state else None
            return
        # Midnight is a step forward, and a line that is slightly late is none.
        gap_us = (time_us - self.at_us) % _DAY_US
        if gap_us < (_DAY_US // 2 if is_state else _OTHER_GAP_MAX_US):
            self.at_us += gap_us


class LogReader:
    """Iterate over it once."""

    def __init__(self, lines: Iterable[str]) -> None:
        self._lines = restore_lines(lines)
        self._ahead = deque[OutputLine]()
        self._processes = defaultdict[str, _Process](_Process)  # by package

    @property
    def runners(self) -> list[RunnerOutput]:
        return [process.reader.runner for process in self._processes.values()]

    def __iter__(self) -> Iterator[LogLine]:
        number = 0
        while self._ahead or self._read_ahead():
            line = self._ahead.popleft()
            number = line.number
            yield self._processes[line.package].read(line, self._peek(line.package))
        for runner in self.runners:
            runner.finish(number)

    def _read_ahead(self) -> bool:
        line = next(self._lines, None)
        if line:
            self._ahead.append(line)
        return line is not None

    def _peek(self, package: str) -> Iterator[str]:
        for position in range(_LINES_AHEAD_MAX):
            if position == len(self._ahead) and not self._read_ahead():
                return
            if self._ahead[position].package == package:
                yield self._ahead[position].text
