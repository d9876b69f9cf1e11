"""Restores the lines that a test process printed, from a log that has framed, split or joined them.

`go test -json` wraps the output in events. It splits a line after 1,024 bytes, and interleaves the packages, each of
which is a process of its own. Python's `print` writes the line break separately, so two threads can share a line.
"""

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Final, NamedTuple

import msgspec

from cluster.check.states.lines import LINE_BYTES_MAX, split_joined
from cluster.core.errors import UNDECODABLE
from cluster.text.escaping import strip_colors

_EVENT_START: Final = re.compile(r'\{ ?"(?:Time|Action|ImportPath)":')


class OutputLine(NamedTuple):
    """`number` is the line of the file where it begins. `package` is "" unless the log is framed."""

    number: int
    text: str
    package: str = ""
    time: str = ""


class _Event(msgspec.Struct, rename="pascal"):
    """An event of `go doc test2json`."""

    action: str
    package: str = ""
    test: str = ""
    output: str = ""
    time: str = ""


_decode_event = msgspec.json.Decoder(_Event).decode


@dataclass
class _Package:
    test: str = ""  # of the last output
    unfinished: OutputLine | None = None

    def read(self, number: int, event: _Event) -> Iterator[OutputLine]:
        line = OutputLine(number, "", event.package, event.time)
        if event.action in ("start", "pass", "fail") and not event.test:
            yield from self.flush()
        if event.action != "output":
            return
        # Where the output returns to an earlier test, -v prints this line, and -json only changes the field.
        if event.test not in ("", self.test) and not self.unfinished and not event.output.startswith(("===", "---")):
            yield line._replace(text=f"=== NAME  {event.test}\n")
        self.test = event.test
        *endings, rest = event.output.split("\n")
        for ending in endings:
            self._append(line, f"{ending}\n")
            yield from self.flush()
        if rest:
            self._append(line, rest)

    def _append(self, empty_line: OutputLine, text: str) -> None:
        line = self.unfinished or empty_line
        if len(line.text) < 2 * LINE_BYTES_MAX:  # a longer one is truncated, but stays too long for a state
            self.unfinished = line._replace(text=line.text + text)

    def flush(self) -> Iterator[OutputLine]:
        if self.unfinished:
            yield self.unfinished
        self.unfinished = None


def restore_lines(lines: Iterable[str]) -> Iterator[OutputLine]:
    """Yield the printed lines. Their numbers never decrease within a package."""
    for line in _unframe(lines):
        for text in split_joined(line.text):
            yield line._replace(text=text)


def _unframe(lines: Iterable[str]) -> Iterator[OutputLine]:
    packages: dict[str, _Package] = {}
    for number, text in enumerate(lines, 1):
        if event := _read_event(text):
            yield from packages.setdefault(event.package, _Package()).read(number, event)
        else:
            yield OutputLine(number, text)
    for package in packages.values():
        yield from package.flush()


def _read_event(line: str) -> _Event | None:
    """Return None for any other line, such as a program's own JSON."""
    start = _EVENT_START.search(line)
    if start is None:
        return None
    try:
        event = _decode_event(strip_colors(line[start.start() :]))
    except UNDECODABLE:
        return None
    is_of_go = bool(event.package or event.test) or (event.action == "output" and bool(event.output))
    return event if is_of_go else None
