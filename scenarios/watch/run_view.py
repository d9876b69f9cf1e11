"""What a seat knows of a run: a frozen value, made from what it was told and from nothing else.

Law 1: pure; however the lines of different files are interleaved, the same lines make the same run.
Law 2: everything is bounded; what was left out is counted.
Law 3: cells and counters come from the records as they are tailed; the verdict comes with `Judged`, and nothing here foretells it.
"""

from __future__ import annotations

from collections import deque
from typing import Any, Literal

import msgspec

from scenarios.card.view import View
from scenarios.records.outcome import Outcome
from scenarios.watch.messages import Opened

ROWS_MAX = 2_000
MARKS_MAX = 400
OPEN_LEAST_NS = 200_000_000
SPANS_MAX = 200
BEATS_MAX = 2_000
FAULTS_MAX = 200
EACH_MAX = 100
WORDS_CHARS_MAX = 200  # of which the first are kept
CURVE_MAX = 2_000
BEAT_NS = 50_000_000  # records closer together than this are one mark on a lane


class Cell(msgspec.Struct, frozen=True):
    """`value` of the newest record, at `at_ns`; or a count or sum. `known`: what its records said, where repeats are counted.

    `code`: the `value` of the stage whose display text the cell holds.
    """

    value: Any
    at_ns: int
    known: frozenset[str] = frozenset()
    code: str | None = None

    @property
    def compared(self) -> Any:
        """Return what tests and comparisons use, which does not depend on a stage's wording."""
        return self.value if self.code is None else self.code


class Span(msgspec.Struct, frozen=True):
    """From `from_ns` on a process was "up", "paused" or "gone"."""

    from_ns: int
    state: str


class ProcessSeen(msgspec.Struct, frozen=True):
    """A process as its parent knows it. `status`: how it ended; `lives`: how often it was started. `between`: of a proxy, its two ends."""

    name: str
    pid: int = 0
    state: str = "waiting"  # "waiting" | "up" | "paused" | "gone"
    status: int = 0
    lives: int = 0
    between: tuple[str, ...] = ()
    spans: tuple[Span, ...] = ()


class FaultSeen(msgspec.Struct, frozen=True):
    """A fault that landed; `step` is -1 for one made by hand, `ended_ns` 0 while it lasts; `hits`: how often one that waits has struck.

    `who`: the processes that it reached, where `target` has a role for a name.
    """

    step: int
    do: str
    target: str
    on: str
    ms: float | None
    landed_ns: int
    ended_ns: int = 0
    hits: int = 0
    who: tuple[str, ...] = ()


class Mark(msgspec.Struct, frozen=True):
    """Something that a process traced."""

    at_ns: int
    process: str
    event: str
    text: str


class AskedFault(msgspec.Struct, frozen=True):
    """What would happen now, were nobody asked."""

    do: str
    target: str
    ms: float | None = None
    why: str = ""


class Answer(msgspec.Struct, frozen=True):
    request: int
    ok: bool
    text: str


class RunView(msgspec.Struct, frozen=True):
    """`rows`: name -> cells by column. `counts`: "ledger/payd.jsonl:charged" -> how many. `firsts`: the same key -> when the first of them
    was. `beats`: the same key -> when, in `BEAT_NS`, of those records that the picture of the incident is made of."""

    opened: Opened | None = None
    phase: str = ""  # "servers" | "processes" | "waiting" (for somebody's word) | "running" | "ending"
    went_ns: int = 0  # when the workload began; 0: not yet
    ended_ns: int = 0
    now_ns: int = 0
    behind: int = 0
    processes: dict[str, ProcessSeen] = {}
    faults: tuple[FaultSeen, ...] = ()
    toggles: dict[str, str] = {}
    rows: dict[str, dict[int, Cell]] = {}
    rows_left_out: int = 0
    asked: dict[str, dict[int, str]] = {}  # history -> index -> the row of what was asked and has no outcome yet
    counters: tuple[Cell, ...] = ()
    curves: tuple[tuple[Cell, ...], ...] = ()  # the values of each, in the order of their times; counted: in each beat
    counts: dict[str, int] = {}
    firsts: dict[str, int] = {}
    beats: dict[str, tuple[int, ...]] = {}
    before: dict[
        str, tuple[str, str]
    ] = {}  # "trace/w1.jsonl:lock.acquired.0" -> row and words of the newest record there, for column 0
    marks: tuple[Mark, ...] = ()
    opens: tuple[int, ...] = ()
    closes: tuple[int, ...] = ()
    outcome: Outcome | None = None
    answer: Answer | None = None
    lost: str = ""  # why the run ended without a verdict
    asks: tuple[AskedFault, ...] = ()  # it stands still, and this is what somebody has to decide
    answers: tuple[str, ...] = ()  # what was decided before
    stood_ns: int = 0  # for how long it stands still now
    struck: frozenset[tuple[str, int]] = frozenset()  # (row, column), or ("", counter): bad on the other side, too

    @property
    def over(self) -> bool:
        return self.outcome is not None or bool(self.lost)

    @property
    def ran_out(self) -> bool:
        """Its time was over before its work was done, and nothing came of it, though nobody at the keyboard keeps it from its work."""
        is_vacuous = self.outcome is not None and self.outcome.verdict == "VACUOUS"
        if any(fault.step < 0 and not fault.ended_ns for fault in self.faults):
            return False
        return (
            is_vacuous
            and self.opened is not None
            and not self.opened.fills_time
            and self.worked_s >= self.opened.duration_s
        )

    @property
    def worked_s(self) -> float:
        """For how long its workload goes on, or went on."""
        return max(0, (self.ended_ns or self.now_ns) - self.went_ns) / 1e9 if self.went_ns else 0.0

    @property
    def view(self) -> View:
        return self.opened.view if self.opened is not None else View()


def windows_of(run: RunView) -> list[tuple[int, int]]:
    """When it opened, and when it closed after that (0: it is open still). What opens again before that is the same one."""
    windows: list[tuple[int, int]] = []
    closes = deque(sorted(run.closes))
    for opened in sorted(run.opens):
        if windows and (not windows[-1][1] or opened <= windows[-1][1]):
            continue
        while closes and closes[0] <= opened:
            closes.popleft()
        windows.append((opened, closes[0] if closes else 0))
    return windows


def is_open(run: RunView) -> bool:
    """For longer than one look takes: what closed it may only not have been read yet."""
    windows = windows_of(run)
    return bool(windows) and not windows[-1][1] and run.now_ns - windows[-1][0] >= OPEN_LEAST_NS


class WindowPosition(msgspec.Struct, frozen=True):
    """When a fault landed relative to the vulnerable window. `distance_ns` is None inside it, and if no window ever opened."""

    relation: Literal["before", "inside", "after"]
    distance_ns: int | None = None


def window_position(run: RunView, fault: FaultSeen) -> WindowPosition | None:
    """Locate a fault relative to the window. Return None if the run has no window or the fault targets another process."""
    window = run.opened.window if run.opened is not None else None
    if window is None or fault.target != window.process:
        return None
    windows = windows_of(run)
    last = next((one for one in reversed(windows) if one[0] <= fault.landed_ns), None)
    if last is None:
        return WindowPosition("before", windows[0][0] - fault.landed_ns if windows else None)
    if last[1] and fault.landed_ns > last[1]:
        return WindowPosition("after", fault.landed_ns - last[1])
    return WindowPosition("inside")


def position_to_window(run: RunView, fault: FaultSeen) -> str:
    """Describe `window_position`, such as "38 ms after the window". Return "" if there is none."""
    position = window_position(run, fault)
    if position is None:
        return ""
    text = {"before": "before the window", "inside": "inside the window", "after": "after the window"}[
        position.relation
    ]
    return text if position.distance_ns is None else f"{_apart(position.distance_ns)} {text}"


def _apart(span_ns: int) -> str:
    ms = span_ns // 1_000_000
    return f"{ms} ms" if ms < 1_000 else f"{ms / 1_000:.1f} s"
