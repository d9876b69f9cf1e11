"""Groups the repeated lines of a drill's log, such as 34 failures that differ only in their order IDs."""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from itertools import chain

import msgspec
from msgspec.structs import replace

from scenarios.drill.model.log_lines import LogEntry, ObservedLine
from scenarios.drill.trainee.observations import BatchObservation

SEARCH_WORDS_MAX = 8  # enough to tell groups apart, and few enough to read in the search prompt


class LogGroup(msgspec.Struct, frozen=True):
    """The lines that have the same `ObservedLine.pattern`. Times are seconds since the drill started."""

    count: int
    first_s: float
    latest: LogEntry
    processes: frozenset[str]

    @property
    def pattern(self) -> str:
        return self.latest.line.pattern

    @property
    def origin(self) -> str:
        """The process that logged the lines, or the service if several did. A sample always has its process."""
        line = self.latest.line
        return line.process if len(self.processes) == 1 or line.value is not None else line.service

    @property
    def search_phrase(self) -> str:
        """A search that finds every line of the group."""
        return " ".join(self.pattern.split()[:SEARCH_WORDS_MAX])


def group_lines(batch: int, observation: BatchObservation) -> tuple[LogGroup, ...]:
    """Group the log lines of the batch with the number `batch`."""
    by_pattern = defaultdict[str, list[ObservedLine]](list)
    for line in observation.lines:
        by_pattern[line.pattern].append(line)
    return tuple(
        LogGroup(
            len(lines),
            observation.at_s(lines[0]),
            LogEntry(batch, observation.at_s(lines[-1]), _pick_latest(lines)),
            frozenset(file.partition("/")[2] for file in {line.file for line in lines}),
        )
        for lines in by_pattern.values()
    )


def _pick_latest(lines: Sequence[ObservedLine]) -> ObservedLine:
    """Return the last line. Of a metric's simultaneous samples, return the highest, such as the lagging node's."""
    last = lines[-1]
    if last.value is None:
        return last
    simultaneous = [line for line in lines if line.at_ns == last.at_ns]
    return max(simultaneous, key=lambda line: line.value or 0)


def merge_groups(batches: Iterable[Iterable[LogGroup]]) -> list[LogGroup]:
    """Combine the groups of several batches, which must be in time order.

    A group that a whole batch lacked starts again, so that an early hiccup does not seem to be the incident's start.
    """
    merged: dict[str, LogGroup] = {}
    for group in chain(*batches):
        if (earlier := merged.get(group.pattern)) is None or group.latest.batch > earlier.latest.batch + 1:
            merged[group.pattern] = group
        else:
            count, processes = earlier.count + group.count, earlier.processes | group.processes
            merged[group.pattern] = replace(earlier, count=count, latest=group.latest, processes=processes)
    return list(merged.values())
