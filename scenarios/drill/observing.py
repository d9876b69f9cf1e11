"""From what a run tells to what somebody on call sees of it, while it goes on and after.

Law 1: what stands between processes to strike them is left out: an operator sees a link. So are the places where a fault strikes.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator
from itertools import pairwise
from pathlib import Path
from typing import Any

from scenarios.card.model import Card
from scenarios.card.view import KINDS, field, words
from scenarios.drill.deeds import processes_of
from scenarios.drill.seen import NS, SeenBatch, SeenLine, SeenProcess
from scenarios.verdict.figures import SourceRecord, read_record
from scenarios.watch.messages import RecordLines
from scenarios.watch.tail import Tail

_PLAIN = frozenset({"time", "process", "prev_sha", "seq", "row", "index", "request", *KINDS.values()})
_UP = {
    "started": True,
    "continued": True,
    "stopped": True,
    "exited": False,
}  # who stands still is there: it only says nothing
_ASKED = {"invoke": "request sent", "ok": "request ok", "fail": "rejected", "info": "no response"}
_STEADY = frozenset({"raft.state"})
# What a process writes because something is done to it: a plan of cuts has arrived, its clock was set wrong.
_STRUCK = frozenset({"raft.plan", "clock.skewed"})
VALUE_MAX = 240  # characters of one field
_SUMS = ("served", "refused", "dropped")  # of requests that are sent on many at a time, and answered together


class Observer:
    """`take(told)` for all that a run tells of its files; `seen(now_ns)` is what came of it by then."""

    def __init__(self, card: Card) -> None:
        self._known = frozenset(processes_of(card))
        self._failpoints = frozenset(fault.on.removeprefix("failpoint:").partition("@")[0] for fault in card.fault)
        self._opened_ns = self._began_ns = self._ended_ns = 0
        self._lines: list[SeenLine] = []
        self._counts = Counter[str]()
        self._process_events: list[dict[str, Any]] = []
        self._times_written: dict[str, list[int]] = {}

    def take(self, told: RecordLines) -> None:
        folder, _, name = told.file.removesuffix(".jsonl").partition("/")
        if told.file == "phases.jsonl":
            for line in filter(None, told.lines):
                self._phase(str(line.get("phase", "")), int(line.get("mono_ns", 0)))
        elif told.file == "supervisor.jsonl":
            self._process_events += [line for line in told.lines if line.get("process") in self._known]
        elif folder in KINDS and name in self._known:
            for said in (read_record(folder, name, line) for line in told.lines if line):
                if said.kind not in self._failpoints | _STRUCK:
                    self._say(said)

    def _phase(self, phase: str, at_ns: int) -> None:
        self._opened_ns = self._opened_ns or at_ns
        if phase == "running":
            self._began_ns = self._began_ns or at_ns
        elif phase == "ending":
            self._ended_ns = at_ns

    def _say(self, said: SourceRecord) -> None:
        verb = _ASKED.get(said.kind, said.kind.replace(".", " ")).removeprefix(f"{said.process} ")
        steady = said.kind in _STEADY
        text = f"{verb} {_fields(said.line)}".strip()
        self._lines.append(SeenLine(said.at_ns, f"{said.folder}/{said.process}", text, steady))
        if not steady:
            self._counts[f"{said.process} {verb}"] += 1
        for name in _SUMS:
            if isinstance(many := field(said.line, name), int) and said.kind == "ok":
                self._counts[f"{said.process} {name}"] += many
        self._times_written.setdefault(said.process, []).append(said.at_ns)

    def seen(self, now_ns: int = 0) -> SeenBatch:
        """`now_ns`: for a run that goes on."""
        until_ns = self._ended_ns or now_ns
        self._lines.sort(key=lambda line: line.at_ns)
        written = {line.file for line in self._lines}
        files = tuple(sorted(written, key=lambda file: (list(KINDS).index(file.partition("/")[0]), file)))
        processes = tuple(self._processes(until_ns))
        opened_ns = self._opened_ns or next((line.at_ns for line in self._lines), 0)
        counts = dict(sorted(self._counts.items()))
        return SeenBatch(self._began_ns, self._ended_ns, tuple(self._lines), processes, counts, files, opened_ns)

    def _processes(self, until_ns: int) -> Iterator[SeenProcess]:
        starts = Counter(line["process"] for line in self._process_events if line["event"] == "started")
        states: dict[str, tuple[bool, int]] = {}
        for line in self._process_events:
            if line["event"] in _UP and (not until_ns or line["mono_ns"] <= until_ns):
                _, known = states.get(line["process"], (False, 0))
                states[line["process"]] = _UP[line["event"]], line.get("pid") or known
        for name, (up, pid) in states.items():
            times = [self._began_ns, *sorted(self._times_written.get(name, ())), until_ns]
            longest_ns = max((after - before for before, after in pairwise(times)), default=0)
            told = name in self._times_written and self._began_ns > 0
            yield SeenProcess(name, up, pid, starts[name], longest_ns / NS if told else None)


def observed(run_dir: Path, card: Card) -> SeenBatch:
    """What is seen of a run that is over."""
    observer = Observer(card)
    tail = Tail(run_dir)
    while news := tail.news():
        for told in news:
            observer.take(told)
    return observer.seen()


def _fields(line: dict[str, Any]) -> str:
    """What a record carries, without what only files need: moments by the machine's clock (`_ns`) are told by the time of the line."""
    carried = line.get("value") if isinstance(line.get("value"), dict) else {}
    assert isinstance(carried, dict), "nothing else comes through the line above"
    told = {
        name: value for name, value in {**line, **carried}.items() if name not in _PLAIN and not name.endswith("_ns")
    }
    fields = {name: value for name, value in told.items() if not isinstance(value, dict)}
    return re.sub(r"\s+", " ", " ".join(f"{name}={_shortened(words(value))}" for name, value in fields.items()))


def _shortened(value: str) -> str:
    """What two texts differ by is often at their end: only what no pane has room for is left out, with a sign."""
    return value if len(value) <= VALUE_MAX else f"{value[: VALUE_MAX - 1]}…"
