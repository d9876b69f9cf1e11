"""Replays a finished incident run in time order, so that the UI can show the run as it unfolded.

Invariant: a complete replay produces the same `RunView` as watching the run live.
"""

from collections.abc import Iterable, Iterator
from itertools import groupby
from typing import Any, NamedTuple

from scenarios.watch.messages import Clock, RecordLines, RunFinished, RunUpdate, record_time_ns
from scenarios.watch.reducer import apply_updates
from scenarios.watch.run_view import RunView


class _TimedLine(NamedTuple):
    """A record (`line`), with its replay time, its file and its line number."""

    at_ns: int
    file: str
    number: int
    line: dict[str, Any]


class Playback:
    """A cursor over a finished run's updates.

    Attributes:
        workload_start_ns: When the workload began.
        is_over: Whether every record has been returned.
    """

    def __init__(self, updates: Iterable[RunUpdate]) -> None:
        updates = tuple(updates)
        final_view = apply_updates(RunView(), updates)
        self.workload_start_ns = final_view.workload_start_ns
        self.scale = final_view.description.scale if final_view.description is not None else 1.0
        self._first = [update for update in updates if not isinstance(update, RecordLines | Clock | RunFinished)]
        self._last = [update for update in updates if isinstance(update, RunFinished)]
        self._lines = sorted(
            _timestamp_lines(update for update in updates if isinstance(update, RecordLines)),
            key=lambda line: line.at_ns,
        )
        self._end_ns = max((line.at_ns for line in self._lines), default=0)
        self._position = 0
        self.is_over = False

    def advance_to(self, at_ns: int) -> tuple[RunUpdate, ...]:
        """Advance to `at_ns` and return the updates since the previous call."""
        begin = self._position
        while self._position < len(self._lines) and self._lines[self._position].at_ns <= at_ns:
            self._position += 1
        batch = [
            RecordLines(file, lines[0].number, tuple(line.line for line in lines))
            for file, lines in _group_by_file(self._lines[begin : self._position])
        ]
        first = self._first
        self._first = []
        self.is_over = self._position == len(self._lines)
        return (*first, *batch, Clock(min(at_ns, self._end_ns), 0), *(self._last if self.is_over else ()))


def _timestamp_lines(updates: Iterable[RecordLines]) -> Iterator[_TimedLine]:
    """Yield the records with replay times that never decrease within a file, so that sorting keeps their order."""
    newest: dict[str, int] = {}
    for batch in updates:
        for number, line in enumerate(batch.lines, batch.first):
            newest[batch.file] = max(newest.get(batch.file, 0), record_time_ns(line))
            yield _TimedLine(newest[batch.file], batch.file, number, line)


def _group_by_file(lines: list[_TimedLine]) -> Iterator[tuple[str, list[_TimedLine]]]:
    for file, found in groupby(sorted(lines, key=lambda line: (line.file, line.number)), key=lambda line: line.file):
        yield file, [*found]
