"""A finished run, told once more in the order in which it happened.

Law 1: whoever has heard all of it knows what he would know had he been there.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import groupby
from typing import Any, NamedTuple

from scenarios.watch.fold import fold_all, time_of
from scenarios.watch.messages import Clock, Judged, News, RecordLines
from scenarios.watch.run_view import RunView


class _Line(NamedTuple):
    at_ns: int
    file: str
    number: int
    line: dict[str, Any]


class Playback:
    """`until(at_ns)`: what was told since it was last asked. `went_ns`: when the workload began."""

    def __init__(self, news: Iterable[News]) -> None:
        news = tuple(news)
        whole = fold_all(RunView(), news)
        self.went_ns = whole.went_ns
        self.scale = whole.opened.scale if whole.opened is not None else 1.0
        self._first = [one for one in news if not isinstance(one, RecordLines | Clock | Judged)]
        self._last = [one for one in news if isinstance(one, Judged)]
        self._lines = sorted(_lines(one for one in news if isinstance(one, RecordLines)), key=lambda line: line.at_ns)
        self._end_ns = max((line.at_ns for line in self._lines), default=0)
        self._at = 0
        self.over = False

    def until(self, at_ns: int) -> tuple[News, ...]:
        begin = self._at
        while self._at < len(self._lines) and self._lines[self._at].at_ns <= at_ns:
            self._at += 1
        told = [
            RecordLines(file, lines[0].number, tuple(line.line for line in lines))
            for file, lines in _by_file(self._lines[begin : self._at])
        ]
        first = self._first
        self._first = []
        self.over = self._at == len(self._lines)
        return (*first, *told, Clock(min(at_ns, self._end_ns), 0), *(self._last if self.over else ()))


def _lines(news: Iterable[RecordLines]) -> Iterator[_Line]:
    """A line without a time, or that was written late, comes with the one before it: the order of a file stays."""
    newest: dict[str, int] = {}
    for told in news:
        for number, line in enumerate(told.lines, told.first):
            newest[told.file] = max(newest.get(told.file, 0), time_of(line))
            yield _Line(newest[told.file], told.file, number, line)


def _by_file(lines: list[_Line]) -> Iterator[tuple[str, list[_Line]]]:
    for file, found in groupby(sorted(lines, key=lambda line: (line.file, line.number)), key=lambda line: line.file):
        yield file, [*found]
