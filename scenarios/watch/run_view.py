"""`RunView`: an immutable snapshot of an incident run, as the dashboard draws it.

`scenarios.watch.reducer` builds the snapshots. The dashboard's timeline shows a *mark* at the time of each notable
record.

Invariants:
- The same records produce the same snapshot, however their files are interleaved.
- Every collection is bounded. Omitted rows are counted.
- The verdict comes only from the run, and is never predicted from the records.
"""

from typing import Any, Literal, NamedTuple

import msgspec

from scenarios.records.outcome import Outcome
from scenarios.spec.view import View
from scenarios.watch.messages import RunDescription

ROWS_MAX = 2_000
TRACE_EVENTS_MAX = 400
SPANS_MAX = 200  # the state changes (`Span`) kept per process
TIMELINE_SLOTS_MAX = 2_000
FAULTS_MAX = 200
PICTURE_RECORDS_MAX = 4_000  # the earliest ones; each frame applies the rules to all
TIMELINE_SLOT_NS = 50_000_000  # the timeline's resolution: records within one such interval are one mark
COUNTER_ROW = ""  # the `CellRef.row_name` of a counter

RecordKey = str  # a file and a kind of record in it, such as "ledger/payd.jsonl:charged"


class Cell(msgspec.Struct, frozen=True):
    """The content of a table cell or a counter.

    Attributes:
        value: The value to display, such as a count, a sum or the newest record's value.
        at_ns: The time of the newest record.
        seen_values: For a cell that counts duplicates, the values that earlier records had.
        status_code: A short code for `value` if that is a phrase, such as "stuck" for "waiting for w1".
    """

    value: Any
    at_ns: int
    seen_values: frozenset[str] = frozenset()
    status_code: str | None = None

    @property
    def rated_value(self) -> Any:
        """The value on which the cell's rating is based: `status_code` if it is set, else `value`."""
        return self.value if self.status_code is None else self.status_code


class CellRef(NamedTuple):
    """The position of a table cell or a counter."""

    row_name: str
    column_index: int


class Sample(msgspec.Struct, frozen=True):
    value: float
    at_ns: int
    group: str = ""  # the value of the curve's `by` field, if it is known


class ValueSource(NamedTuple):
    """A kind of record, and the column or counter that it writes to."""

    record_key: RecordKey
    target_type: Literal["column", "counter"]
    target_index: int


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
        step: Its index among the faults that the spec plans, or -1 for a manual fault (one that the user injected).
        trigger: What started it. This is "time" for a timed fault and "hand" for a manual fault. Otherwise it is an
            event, such as "trace:lock.acquired@w1" (process w1 reported `lock.acquired`).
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


class PictureRecord(msgspec.Struct, frozen=True):
    """A record, its line number, and the indexes of the picture's rules that it may match."""

    at_ns: int
    file: str
    number: int
    fields: dict[str, Any]
    rule_indexes: tuple[int, ...]

    @property
    def where(self) -> str:
        return f"{self.file}:{self.number}"


class PendingFault(msgspec.Struct, frozen=True):
    """A planned fault that is due and awaits the user's approval. The run is frozen until the user answers.

    `name=` gives a field's key in the encoded message.
    """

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
    """Everything that the dashboard knows about a run. A timestamp is 0 until its event has occurred."""

    # Progress
    description: RunDescription | None = None  # None until the first update
    # "servers" | "processes" | "waiting" (for the UI's command to start the workload) | "running" | "ending"
    phase: str = ""
    workload_start_ns: int = 0
    ended_ns: int = 0
    now_ns: int = 0
    unsent_bytes: int = 0  # records that the run has written but not yet sent
    processes: dict[str, ObservedProcess] = {}
    faults: tuple[ObservedFault, ...] = ()
    settings: dict[str, str] = {}  # the current values

    # Table, counters and curves
    rows: dict[str, dict[int, Cell]] = {}  # row name -> column index -> cell
    omitted_rows: int = 0
    # Not displayed. Lets the reducer put a response in its request's row: history file -> request index -> row name.
    open_requests: dict[str, dict[int, str]] = {}
    counters: tuple[Cell, ...] = ()
    curves: tuple[tuple[Sample, ...], ...] = ()  # each in time order
    picture_records: tuple[PictureRecord, ...] = ()  # in time order

    # Timeline
    record_counts: dict[RecordKey, int] = {}
    first_record_ns: dict[RecordKey, int] = {}
    timeline_slots: dict[RecordKey, tuple[int, ...]] = {}  # the times of the marks, in units of `TIMELINE_SLOT_NS`
    # Not displayed. The (row name, value) that each source wrote last. A record that repeats both gets no mark.
    previous_values: dict[ValueSource, tuple[str, str]] = {}
    trace_events: tuple[TraceEvent, ...] = ()  # the most recent ones
    # The times at which the vulnerable window, the period in which a fault causes violations, opened and closed.
    window_opens_ns: tuple[int, ...] = ()
    window_closes_ns: tuple[int, ...] = ()

    # Result and user input
    outcome: Outcome | None = None
    last_response: CommandResult | None = None
    lost_reason: str = ""  # why the run ended without a verdict
    pending_faults: tuple[PendingFault, ...] = ()
    answers: tuple[str, ...] = ()  # what the user chose for earlier pending faults
    frozen_ns: int = 0  # how long the current freeze has lasted, or 0
    # The cells and counters that are rated bad in both the broken and the fixed run. Set when the runs are compared.
    bad_in_both: frozenset[CellRef] = frozenset()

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
        return max(0, (self.ended_ns or self.now_ns) - self.workload_start_ns) / 1e9 if self.workload_start_ns else 0.0

    @property
    def scale(self) -> float:
        """The factor by which the run's durations exceed the incident's."""
        return self.description.scale if self.description is not None else 1.0

    @property
    def view_spec(self) -> View:
        """The `[view]` section of the incident spec, which defines the table, counters and curves."""
        return self.description.view_spec if self.description is not None else View()
