"""Applies new records to the table and counters that the dashboard shows while an incident runs.

A snapshot is immutable, so each batch of records produces a new one. For example, a "charged" record adds 1 to the
"charges" cell in its order's row, and to the counter of all charges. A record that updates a cell or a counter may also
get a mark on the dashboard's timeline.
"""

from bisect import bisect_left

from msgspec.structs import replace

from scenarios.spec.sources import format_value, kind_of, record_field
from scenarios.spec.view import Column, ColumnStage
from scenarios.spec.view_matching import concerns_file, matching_selector, parse_show, stage_text
from scenarios.watch.cells import update_cell
from scenarios.watch.messages import Record, RecordLines, record_time_ns
from scenarios.watch.run_view import (
    ROWS_MAX,
    TIMELINE_SLOT_NS,
    TIMELINE_SLOTS_MAX,
    Cell,
    RecordKey,
    RunView,
    ValueSource,
)


class TimelineMarks:
    """A mutable copy of the timeline of an immutable `RunView`. It collects the marks for newly read records.

    The timeline marks events, such as a charge or a change of leader. It omits the records that a process writes
    periodically: gauge readings, and repeats of the previous value.
    """

    def __init__(self, run: RunView) -> None:
        self.slots = dict(run.timeline_slots)
        self.previous_values = dict(run.previous_values)

    def observe(self, source: ValueSource, definition: Column | ColumnStage, row_name: str, record: Record) -> bool:
        """Return whether `record` should get a mark, and remember its value in order to detect repeats.

        The record updates the dashboard's table, in the row `row_name` and the column that `definition` describes.
        """
        value: object
        if isinstance(definition, ColumnStage):
            value = stage_text(definition, record)
        else:
            function, field_name = parse_show(definition)
            if function != "newest":
                return True  # an aggregate, such as a count or sum, marks every record
            value = record_field(record, field_name)
        if isinstance(value, int | float | dict):
            return False  # a number or an object is a gauge
        current = row_name, format_value(value)
        changed = self.previous_values.get(source) != current
        self.previous_values[source] = current
        return changed

    def add(self, key: RecordKey, at_ns: int) -> None:
        """Add a mark at `at_ns`. Each kind of record (`key`) gets at most one mark per `TIMELINE_SLOT_NS`."""
        slots = self.slots.get(key, ())
        slot = at_ns // TIMELINE_SLOT_NS
        index = bisect_left(slots, slot)
        if index == len(slots) or slots[index] != slot:
            self.slots[key] = (*slots[:index], slot, *slots[index:])[-TIMELINE_SLOTS_MAX:]


def update_table(run: RunView, batch: RecordLines) -> RunView:
    """Return the snapshot with the batch applied to its table, counters, record counts and timeline."""
    draft = _Draft(run, batch.file)
    for record in batch.lines:
        draft.apply(record)
    return draft.to_snapshot()


class _Draft:
    """A mutable copy of the parts of a snapshot that the records of `file` can change."""

    def __init__(self, run: RunView, file: str) -> None:
        self._run = run
        self._file = file
        spec = run.view_spec
        self._row_field = spec.rows
        self._columns = [(i, column) for i, column in enumerate(spec.column) if concerns_file(column, file)]
        self._counters = [(i, counter) for i, counter in enumerate(spec.counter) if concerns_file(counter, file)]
        self._rows = dict(run.rows)
        self._copied_rows: set[str] = set()
        self._omitted_rows = run.omitted_rows
        self._counter_cells = list(run.counters)
        self._record_counts = dict(run.record_counts)
        self._first_record_ns = dict(run.first_record_ns)
        self._open_requests = dict(run.open_requests.get(file, {}))
        self._marks = TimelineMarks(run)
        self._now_ns = run.now_ns

    def apply(self, record: Record) -> None:
        kind = kind_of(self._file, record)
        at_ns = record_time_ns(record)
        key = f"{self._file}:{kind}"
        self._now_ns = max(self._now_ns, at_ns)
        self._record_counts[key] = self._record_counts.get(key, 0) + 1
        self._first_record_ns.setdefault(key, at_ns)
        is_counter_event = self._update_counters(key, kind, record)
        is_table_event = self._update_rows(key, kind, record)
        if is_counter_event or is_table_event:
            self._marks.add(key, at_ns)

    def _update_counters(self, key: RecordKey, kind: str, record: Record) -> bool:
        """Update the counters that `record` matches. Return whether it gets a timeline mark."""
        is_event = False
        for i, counter in self._counters:
            if (definition := matching_selector(counter, self._file, kind, record)) is not None:
                self._counter_cells[i] = update_cell(self._counter_cells[i], definition, kind, record)
                is_event |= self._marks.observe(ValueSource(key, "counter", i), definition, "", record)
        return is_event

    def _update_rows(self, key: RecordKey, kind: str, record: Record) -> bool:
        """Update the table cells that `record` matches. Return whether it gets a timeline mark."""
        is_event = False
        request_row = self._track_request(kind, record) if self._file.startswith("history/") else None
        for i, column in self._columns:
            definition = matching_selector(column, self._file, kind, record)
            if definition is None:
                continue
            row_id = record_field(record, definition.row or self._row_field)
            row_name = request_row if row_id is None else str(row_id)
            if row_name is None:
                continue
            if row_name not in self._rows and len(self._rows) >= ROWS_MAX:
                self._omitted_rows += 1
                continue
            row = self._writable_row(row_name)
            row[i] = update_cell(row.get(i), definition, kind, record)
            is_event |= self._marks.observe(ValueSource(key, "column", i), definition, row_name, record)
        return is_event

    def _writable_row(self, name: str) -> dict[int, Cell]:
        """Return a row's cells, copied on first use so that the previous snapshot does not change."""
        if name not in self._copied_rows:
            self._rows[name] = dict(self._rows.get(name, {}))
            self._copied_rows.add(name)
        return self._rows[name]

    def _track_request(self, kind: str, record: Record) -> str | None:
        """Remember the table row of a client's request. Return that row if `record` is the request's outcome."""
        # A history has an `invoke` record for each request, and a later record with the same index for its outcome. The
        # outcome may not name the row.
        index = record.get("index")
        if not isinstance(index, int):
            return None
        if kind == "invoke":
            row_id = record_field(record, self._row_field)
            if row_id is not None and len(self._open_requests) < ROWS_MAX:
                self._open_requests[index] = str(row_id)
            return None
        return self._open_requests.pop(index, None)

    def to_snapshot(self) -> RunView:
        open_requests = self._run.open_requests
        if self._open_requests or self._file in open_requests:
            open_requests = {**open_requests, self._file: self._open_requests}
        return replace(
            self._run,
            rows=self._rows,
            omitted_rows=self._omitted_rows,
            counters=tuple(self._counter_cells),
            record_counts=self._record_counts,
            first_record_ns=self._first_record_ns,
            timeline_slots=self._marks.slots,
            previous_values=self._marks.previous_values,
            now_ns=self._now_ns,
            open_requests=open_requests,
        )
