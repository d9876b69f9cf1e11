"""`RunView`: an immutable snapshot of an incident run, as the dashboard draws it.

The run's processes write records, which are JSON lines, and the run streams them to the dashboard. `reducer` turns them
into snapshots. For example, a `charged` record adds 1 to a cell of the table, and a record that the worker w1 stopped
changes that process's state to "paused".

The `[view]` section of the incident spec (`scenarios.spec.view`) defines the table, counters and curves, and which of
their values are colored as good or bad. The spec may also define a vulnerable window: the period in which a fault
causes violations, such as the time for which w1 holds a lock.

A planned fault comes from the spec. A manual fault comes from a command of the operator (the user).

Invariants:
- The same records produce the same snapshot, however their files are interleaved.
- Every collection is bounded. Omitted rows are counted.
- The verdict comes only from the run, and is never predicted from the records.
"""

from __future__ import annotations

from collections import deque
from typing import Any, Literal

import msgspec

from scenarios.records.outcome import Outcome
from scenarios.spec.view import View
from scenarios.watch.messages import RunDescription

ROWS_MAX = 2_000
TRACE_EVENTS_MAX = 400
WINDOW_OPEN_MIN_NS = 200_000_000  # `is_window_open` ignores a window that opened more recently than this
SPANS_MAX = 200  # state changes kept per process
TIMELINE_SLOTS_MAX = 2_000
FAULTS_MAX = 200
EACH_CELL_CHARS_MAX = 100  # characters kept in a cell with `show = "each FIELD"`
WORDS_CELL_CHARS_MAX = 200  # characters kept, from the start, in a cell with `show = "words FIELD"`
CURVE_MAX = 2_000  # points kept per curve
TIMELINE_SLOT_NS = 50_000_000  # the timeline's resolution: records within one such interval are one mark


class Cell(msgspec.Struct, frozen=True):
    """The value of a table cell, a counter or a point of a curve.

    Attributes:
        value: The value to display, such as a count, a sum or the newest record's value.
        at_ns: The time of the newest record.
        seen_values: For a cell that counts duplicates, the values that earlier records had.
        code: A hidden value that is tested for good or bad instead of `value`, or None to test `value` itself.
    """

    value: Any
    at_ns: int
    seen_values: frozenset[str] = frozenset()
    # Set from the spec's `ColumnStage.value`, in a column that shows each row's latest state, such as "waiting".
    code: str | None = None

    @property
    def compared(self) -> Any:
        """The value that is tested for good or bad: `code` if it is set, and otherwise `value`."""
        return self.value if self.code is None else self.code


class Span(msgspec.Struct, frozen=True):
    """A process's state ("up", "paused" or "gone") from `from_ns` until the next span."""

    from_ns: int
    state: str


class ObservedProcess(msgspec.Struct, frozen=True):
    """A process's state, as the runner recorded it.

    Attributes:
        exit_status: The exit status while `state` is "gone"; otherwise 0.
        start_count: How often it was started.
        link_ends: For a proxy, the two ends of its link.
    """

    name: str
    pid: int = 0
    state: str = "waiting"  # "waiting" | "up" | "paused" | "gone"
    exit_status: int = 0
    start_count: int = 0
    link_ends: tuple[str, ...] = ()
    spans: tuple[Span, ...] = ()


class ObservedFault(msgspec.Struct, frozen=True):
    """A fault that was injected.

    Attributes:
        step: Its index among the planned faults, or -1 for a manual fault.
        fault_type: The fault type, such as "pause".
        trigger: What started it: the spec's trigger, such as "trace:lock.acquired@w1"; "time" for a timed fault; or
            "hand" for a manual fault.
        started_ns: When it took effect.
        ended_ns: 0 while the fault is active.
        hits: For a fault that applies repeatedly, such as dropping responses, how often it has applied so far.
        affected: The affected processes, if `target` is a role such as `kv.leader`.
    """

    step: int
    fault_type: str
    target: str
    trigger: str
    duration_ms: float | None
    started_ns: int
    ended_ns: int = 0
    hits: int = 0
    affected: tuple[str, ...] = ()


class TraceEvent(msgspec.Struct, frozen=True):
    """An event that a process reported about itself. `event` is its name, and `text` its formatted fields."""

    at_ns: int
    process: str
    event: str
    text: str


class PendingFault(msgspec.Struct, frozen=True):
    """A planned fault that is due and awaits the operator's approval. The run is frozen until the operator answers."""

    fault_type: str = msgspec.field(name="do")
    target: str
    duration_ms: float | None = msgspec.field(default=None, name="ms")
    reason: str = msgspec.field(default="", name="why")


class CommandResult(msgspec.Struct, frozen=True):
    """The response to a command. `request` is the number of the command."""

    request: int
    ok: bool
    text: str


class RunView(msgspec.Struct, frozen=True):
    """Everything that the dashboard knows about a run.

    Three fields have an entry per file and kind of record, with keys such as "ledger/payd.jsonl:charged":
    - `record_counts`: The number of such records.
    - `first_record_ns`: The time of the first one.
    - `timeline_slots`: The times at which the timeline marks them, in units of `TIMELINE_SLOT_NS`.

    Attributes:
        description: The description of the run; None until it has been received.
        unsent_bytes: Bytes of records that the run has not sent yet.
        settings: The current settings.
        rows: The table: each row's cells by column index.
        open_requests, previous_values: Working state of `reducer`, which is not displayed.
        curves: The points of each curve, in time order.
        trace_events: The most recent trace events.
        window_opens_ns, window_closes_ns: The times at which the vulnerable window opened and closed.
        last_response: The response to the latest command.
        lost_reason: Why the run ended without a verdict.
        pending_faults: The planned faults that await the operator's approval.
        answers: The operator's answers to earlier pending faults.
        frozen_ns: How long the run has been frozen; 0 if it is running.
        bad_in_both: When a broken and a fixed run are compared, the cells and counters that are bad in both. A cell is
            given as (row name, column index), and a counter as ("", counter index).
    """

    description: RunDescription | None = None
    # "servers" | "processes" | "waiting" (for the UI's command to start the workload) | "running" | "ending"
    phase: str = ""
    workload_start_ns: int = 0  # when the workload began; 0 before that
    ended_ns: int = 0
    now_ns: int = 0
    unsent_bytes: int = 0
    processes: dict[str, ObservedProcess] = {}
    faults: tuple[ObservedFault, ...] = ()
    settings: dict[str, str] = {}
    rows: dict[str, dict[int, Cell]] = {}
    omitted_rows: int = 0
    # History file -> operation index -> the row of that operation, for each operation that has no outcome yet.
    open_requests: dict[str, dict[int, str]] = {}
    counters: tuple[Cell, ...] = ()
    curves: tuple[tuple[Cell, ...], ...] = ()
    record_counts: dict[str, int] = {}
    first_record_ns: dict[str, int] = {}
    timeline_slots: dict[str, tuple[int, ...]] = {}
    # The row and text of the latest record, for detecting changes. The keys have the form "FILE:KIND.INDEX" for a
    # column and "FILE:KIND+INDEX" for a counter.
    previous_values: dict[str, tuple[str, str]] = {}
    trace_events: tuple[TraceEvent, ...] = ()
    window_opens_ns: tuple[int, ...] = ()
    window_closes_ns: tuple[int, ...] = ()
    outcome: Outcome | None = None
    last_response: CommandResult | None = None
    lost_reason: str = ""
    pending_faults: tuple[PendingFault, ...] = ()
    answers: tuple[str, ...] = ()
    frozen_ns: int = 0
    bad_in_both: frozenset[tuple[str, int]] = frozenset()  # from `differences.bad_in_both_runs`

    @property
    def is_over(self) -> bool:
        """Whether the run has ended, with or without a verdict."""
        return self.outcome is not None or bool(self.lost_reason)

    @property
    def timed_out(self) -> bool:
        """Whether the run was inconclusive (VACUOUS) because it reached its time limit."""
        is_vacuous = self.outcome is not None and self.outcome.verdict == "VACUOUS"
        # An active manual fault may explain the unfinished work, so the time limit is not blamed.
        if any(fault.step < 0 and not fault.ended_ns for fault in self.faults):
            return False
        return (
            is_vacuous
            and self.description is not None
            and not self.description.uses_full_duration
            and self.workload_elapsed_s >= self.description.duration_s
        )

    @property
    def workload_elapsed_s(self) -> float:
        """The elapsed time of the workload."""
        return max(0, (self.ended_ns or self.now_ns) - self.workload_start_ns) / 1e9 if self.workload_start_ns else 0.0

    @property
    def view(self) -> View:
        """The `[view]` section of the incident spec, which defines the table, counters and curves."""
        return self.description.view if self.description is not None else View()


def windows_of(run: RunView) -> list[tuple[int, int]]:
    """Return the vulnerable windows as (opened, closed), with 0 for one still open. Overlapping windows are merged."""
    windows: list[tuple[int, int]] = []
    closes = deque(sorted(run.window_closes_ns))
    for opened in sorted(run.window_opens_ns):
        if windows and (not windows[-1][1] or opened <= windows[-1][1]):
            continue
        while closes and closes[0] <= opened:
            closes.popleft()
        windows.append((opened, closes[0] if closes else 0))
    return windows


def is_window_open(run: RunView) -> bool:
    """Return whether the vulnerable window has been open for at least `WINDOW_OPEN_MIN_NS`.

    A window that opened more recently may already be closed by a record that has not been read yet.
    """
    windows = windows_of(run)
    return bool(windows) and not windows[-1][1] and run.now_ns - windows[-1][0] >= WINDOW_OPEN_MIN_NS


class WindowPosition(msgspec.Struct, frozen=True):
    """When a fault was injected relative to the vulnerable window.

    `distance_ns` is None inside the window, and if no window ever opened.
    """

    relation: Literal["before", "inside", "after"]
    distance_ns: int | None = None


def window_position(run: RunView, fault: ObservedFault) -> WindowPosition | None:
    """Return when a fault was injected relative to the vulnerable window.

    Return None if the spec defines no window, or if the fault's target is not the process that the window applies to.
    """
    window = run.description.window if run.description is not None else None
    if window is None or fault.target != window.process:
        return None
    windows = windows_of(run)
    last = next((period for period in reversed(windows) if period[0] <= fault.started_ns), None)
    if last is None:
        return WindowPosition("before", windows[0][0] - fault.started_ns if windows else None)
    if last[1] and fault.started_ns > last[1]:
        return WindowPosition("after", fault.started_ns - last[1])
    return WindowPosition("inside")


def describe_window_position(run: RunView, fault: ObservedFault) -> str:
    """Describe `window_position`, such as "38 ms after the window". Return "" if there is none."""
    position = window_position(run, fault)
    if position is None:
        return ""
    text = f"{position.relation} the window"
    return text if position.distance_ns is None else f"{_format_duration(position.distance_ns)} {text}"


def _format_duration(duration_ns: int) -> str:
    duration_ms = duration_ns // 1_000_000
    return f"{duration_ms} ms" if duration_ms < 1_000 else f"{duration_ms / 1_000:.1f} s"
