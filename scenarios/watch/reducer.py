"""Builds the dashboard's snapshot of an incident run (`RunView`) from the messages that the run sends.

Most messages carry a batch of new *records* from one of the run's log files. A record is one line of JSON, so a
parameter that holds a record is named `line`. The dashboard shows the records in a table, counters, curves and a
timeline. For example, a `charged` record from `ledger/payd.jsonl` adds 1 to a cell in its order's row of the table, and
puts a mark on the timeline.

The file determines what a record updates:
- `phases.jsonl`, `supervisor.jsonl` and `faults.jsonl` update the run's phase, its processes and its faults.
- Files in `ledger/` (a service's actions), `history/` (a client's requests) and `trace/` (a process's internal events)
  update the table, counters and curves that the incident spec defines.

The spec has two ways to fill a column of the table (`scenarios.spec.view`). A plain `Column` aggregates records, for
example by counting them. Alternatively, the column lists `ColumnStage`s, such as "sent" and "paid", and shows the stage
that a row reached last. A `Cell` is a value with a timestamp: a table cell, a counter or a point of a curve.

This module does not validate records. They are validated when the verdict is computed.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import Counter
from collections.abc import Callable, Iterable
from typing import Any

import msgspec
from msgspec.structs import replace

from scenarios.spec.links import PROXY_STARTED_EVENT
from scenarios.spec.view import (
    KIND_FIELD_BY_FOLDER,
    Column,
    ColumnStage,
    column_part_for,
    concerns_file,
    field,
    format_value,
    kind_of,
    meets_conditions,
    parse_show,
    parse_source,
    retracts_value,
    stage_text,
    stage_value,
)
from scenarios.watch import run_view
from scenarios.watch.messages import Clock, CommandResponse, RecordLines, RunDescription, RunFinished, RunUpdate

_STATE_BY_SUPERVISOR_EVENT = {"started": "up", "continued": "up", "stopped": "paused", "exited": "gone"}
_INSTANT_FAULTS = ("set", "type", "heal", "restart")  # the fault log has no "ended" line for these
_ENVELOPE_FIELDS = frozenset({"mono_ns", "process", "event"})  # present in every trace record


def apply_updates(run: run_view.RunView, updates: Iterable[RunUpdate]) -> run_view.RunView:
    """Return the snapshot after applying the messages in order."""
    for update in updates:
        match update:
            case RunDescription():
                run = _apply_description(run, update)
            case RecordLines():
                run = _apply_lines(run, update)
            case Clock():
                run = replace(
                    run,
                    now_ns=max(run.now_ns, update.mono_ns),
                    unsent_bytes=update.unsent_bytes,
                    frozen_ns=update.frozen_ns,
                )
            case CommandResponse(request=request, ok=ok, text=text):
                run = replace(run, last_response=run_view.CommandResult(request, ok, text))
            case RunFinished(outcome=outcome):
                run = replace(run, outcome=outcome)
    return run


def _apply_description(run: run_view.RunView, description: RunDescription) -> run_view.RunView:
    empty = tuple(
        run_view.Cell(None if counter.stage or parse_show(counter)[0] == "newest" else 0, 0)
        for counter in description.view.counter
    )
    processes = {member.name: run_view.ObservedProcess(member.name) for member in description.processes}
    rows: dict[str, dict[int, run_view.Cell]] = {row: {} for row in description.rows[: run_view.ROWS_MAX]}
    return replace(
        run,
        description=description,
        settings=description.settings,
        processes=processes,
        rows=rows,
        counters=empty,
        curves=((),) * len(description.view.curve),
    )


def _apply_lines(run: run_view.RunView, batch: RecordLines) -> run_view.RunView:
    match batch.file:
        case "phases.jsonl":
            return _apply_each_line(run, batch, _apply_phase)
        case "supervisor.jsonl":
            return _apply_each_line(run, batch, _apply_process_event)
        case "faults.jsonl":
            return _apply_each_line(run, batch, _apply_fault)
    return _apply_records(run, batch) if batch.file.partition("/")[0] in KIND_FIELD_BY_FOLDER else run


def _apply_each_line(
    run: run_view.RunView,
    batch: RecordLines,
    apply_line: Callable[[run_view.RunView, dict[str, Any]], run_view.RunView],
) -> run_view.RunView:
    """Call `apply_line` for each record that has a timestamp, and advance the snapshot's time. Skip the others."""
    for line in batch.lines:
        if isinstance(line.get("mono_ns"), int):
            run = apply_line(run, line)
            run = replace(run, now_ns=max(run.now_ns, line["mono_ns"]))
    return run


def _apply_phase(run: run_view.RunView, line: dict[str, Any]) -> run_view.RunView:
    """Apply a record of `phases.jsonl`: a new phase of the run, or a freeze in which the user decides on faults."""
    phase = str(line.get("phase", ""))
    if phase == "stands":  # a manual run has frozen, and asks the operator whether to inject these faults
        return replace(run, pending_faults=tuple(msgspec.convert(line["asks"], tuple[run_view.PendingFault, ...])))
    if phase == "goes on":  # the operator has answered, and the run has resumed
        return replace(run, pending_faults=(), answers=(*run.answers, str(line.get("answer", ""))))
    if phase == "running":
        return replace(run, phase=phase, workload_start_ns=line["mono_ns"])
    if phase == "ending":
        return replace(run, phase=phase, ended_ns=line["mono_ns"])
    return replace(run, phase=phase)


def _apply_process_event(run: run_view.RunView, line: dict[str, Any]) -> run_view.RunView:
    name = str(line.get("process", ""))
    state = _STATE_BY_SUPERVISOR_EVENT.get(str(line.get("event", "")))
    if state is None:
        return run
    before = run.processes.get(name, run_view.ObservedProcess(name))
    spans = (*before.spans, run_view.Span(line["mono_ns"], state))[-run_view.SPANS_MAX :]
    after = replace(
        before, state=state, pid=line.get("pid", before.pid), exit_status=line.get("status", 0), spans=spans
    )
    if line["event"] == "started":
        after = replace(after, start_count=before.start_count + 1)
    return replace(run, processes={**run.processes, name: after})


def _apply_fault(run: run_view.RunView, line: dict[str, Any]) -> run_view.RunView:
    """Apply a record of `faults.jsonl`, which starts, ends or updates one fault (see `scenarios.faults.log`)."""
    step = line.get("step", -1)
    fault_type = str(line.get("do", ""))
    target = str(line.get("target", ""))
    at_ns = line["mono_ns"]
    if line.get("phase") == "chosen":
        return run
    if line.get("phase") == "ended":
        return replace(
            run,
            faults=_update_active_fault(
                run.faults, (step, fault_type, target), lambda fault: replace(fault, ended_ns=at_ns)
            ),
        )
    if line.get("phase") == "hit":
        return replace(
            run,
            faults=_update_active_fault(
                run.faults, (step, fault_type, target), lambda fault: replace(fault, hits=fault.hits + 1)
            ),
        )
    if fault_type == "set" and "=" in target:
        setting, _, value = target.partition("=")
        run = replace(run, settings={**run.settings, setting: value})
    affected = tuple(map(str, line["who"])) if isinstance(line.get("who"), list) else ()
    ms = line.get("ms")
    instant = fault_type in _INSTANT_FAULTS or (fault_type == "reset" and ms is None)
    seen = run_view.ObservedFault(
        step, fault_type, target, str(line.get("on", "")), ms, at_ns, at_ns if instant else 0, affected=affected
    )
    return replace(run, faults=(*run.faults, seen)[-run_view.FAULTS_MAX :])


def _update_active_fault(
    faults: tuple[run_view.ObservedFault, ...],
    identity: tuple[int, str, str],
    update: Callable[[run_view.ObservedFault], run_view.ObservedFault],
) -> tuple[run_view.ObservedFault, ...]:
    """Apply `update` to the newest active fault that matches `identity`: (index in the plan, type, target)."""
    active = [
        i
        for i, fault in enumerate(faults)
        if (fault.step, fault.fault_type, fault.target) == identity and not fault.ended_ns
    ]
    if not active:
        return faults
    index = active[-1]
    return (*faults[:index], update(faults[index]), *faults[index + 1 :])


# ---- ledgers, histories, traces --------------------------------------------------------------------------------------


def _apply_records(run: run_view.RunView, batch: RecordLines) -> run_view.RunView:
    """Update the table, counters, timeline and curves with records of a ledger, history or trace file."""
    view = run.view
    columns = [(i, column) for i, column in enumerate(view.column) if concerns_file(column, batch.file)]
    counters = [(i, counter) for i, counter in enumerate(view.counter) if concerns_file(counter, batch.file)]
    rows = dict(run.rows)
    counter_cells = list(run.counters)
    omitted_rows = run.omitted_rows
    counts = dict(run.record_counts)
    first_record_ns = dict(run.first_record_ns)
    timeline_slots = dict(run.timeline_slots)
    previous_values = dict(run.previous_values)
    now_ns = run.now_ns
    open_requests = dict(run.open_requests.get(batch.file, {}))
    touched: set[str] = set()
    for line in batch.lines:
        kind = kind_of(batch.file, line)
        at_ns = record_time_ns(line)
        key = f"{batch.file}:{kind}"
        now_ns = max(now_ns, at_ns)
        counts[key] = counts.get(key, 0) + 1
        first_record_ns.setdefault(key, at_ns)
        is_on_timeline = False
        for i, counter in counters:
            if (part := column_part_for(counter, batch.file, kind, line)) is not None:
                counter_cells[i] = _cell_after_record(part, kind, counter_cells[i], line, at_ns)
                is_on_timeline |= _is_timeline_event(part, f"{key}+{i}", "", line, previous_values)
        request_row = (
            _track_request_row(open_requests, line, kind, view.rows) if batch.file.startswith("history/") else None
        )
        for i, column in columns:
            part = column_part_for(column, batch.file, kind, line)
            if part is not None:
                found = field(line, part.row or view.rows)
                name = str(found if found is not None else request_row)
                if found is None and request_row is None:  # the record belongs to no row
                    continue
                if name not in rows and len(rows) >= run_view.ROWS_MAX:
                    omitted_rows += 1
                    continue
                if name not in touched:  # copy once per batch, because the previous view must not change
                    rows[name] = dict(rows.get(name, {}))
                    touched.add(name)
                rows[name][i] = _cell_after_record(part, kind, rows[name].get(i), line, at_ns)
                is_on_timeline |= _is_timeline_event(part, f"{key}.{i}", name, line, previous_values)
        if is_on_timeline:
            timeline_slots[key] = _insert_slot(timeline_slots.get(key, ()), at_ns // run_view.TIMELINE_SLOT_NS)
    run = replace(
        run,
        rows=rows,
        omitted_rows=omitted_rows,
        counters=tuple(counter_cells),
        record_counts=counts,
        first_record_ns=first_record_ns,
        timeline_slots=timeline_slots,
        previous_values=previous_values,
        now_ns=now_ns,
        open_requests={**run.open_requests, batch.file: open_requests}
        if open_requests or batch.file in run.open_requests
        else run.open_requests,
    )
    run = _update_curves(run, batch) if view.curve else run
    return _record_window_times(_append_trace_events(run, batch) if batch.file.startswith("trace/") else run, batch)


def _update_curves(run: run_view.RunView, batch: RecordLines) -> run_view.RunView:
    """Add the batch's matching records to each curve."""
    curves = list(run.curves)
    for i, curve in enumerate(run.view.curve):
        source = parse_source(curve.of)
        if source.matches_file(batch.file):
            lines = [
                line
                for line in batch.lines
                if kind_of(batch.file, line) == source.kind and meets_conditions(curve, line)
            ]
            curves[i] = (
                _append_count_points(curves[i], lines)
                if curve.show == "count"
                else _append_value_points(curves[i], lines, curve.show)
            )
    return replace(run, curves=tuple(curves))


def _append_value_points(
    points: tuple[run_view.Cell, ...], lines: list[dict[str, Any]], field_name: str
) -> tuple[run_view.Cell, ...]:
    """Add the numeric values of the field `field_name` to a curve's points, and keep the newest `CURVE_MAX` points."""
    found = [
        run_view.Cell(value, record_time_ns(line))
        for line in lines
        if isinstance(value := field(line, field_name), int | float)
    ]
    return tuple(sorted((*points, *found), key=lambda cell: cell.at_ns)[-run_view.CURVE_MAX :])


def _append_count_points(points: tuple[run_view.Cell, ...], lines: list[dict[str, Any]]) -> tuple[run_view.Cell, ...]:
    """Add records to a curve that plots the number of records in each interval of `TIMELINE_SLOT_NS`."""
    counts = Counter({cell.at_ns: cell.value for cell in points})
    counts.update(record_time_ns(line) // run_view.TIMELINE_SLOT_NS * run_view.TIMELINE_SLOT_NS for line in lines)
    slots = sorted(counts)
    # Beyond `CURVE_MAX` points, merge the oldest points into one.
    early = slots[: -run_view.CURVE_MAX]
    counts.update({slots[len(early)]: sum(counts[slot] for slot in early)} if early else {})
    return tuple(run_view.Cell(counts[slot], slot) for slot in slots[len(early) :])


def _track_request_row(open_requests: dict[int, str], line: dict[str, Any], kind: str, row_field: str) -> str | None:
    """Remember the table row of a client's request, and return that row when the request's outcome arrives.

    Return None for any other record. `row_field` is the name of the record field that identifies a row.
    """
    # A history has an `invoke` record for each request, and a later record with the same index for its outcome. The
    # outcome may not name the row, so the row is kept in `open_requests` until then.
    index = line.get("index")
    if not isinstance(index, int):
        return None
    if kind == "invoke":
        name = field(line, row_field)
        if name is not None and len(open_requests) < run_view.ROWS_MAX:
            open_requests[index] = str(name)
        return None
    return open_requests.pop(index, None)


def record_time_ns(line: dict[str, Any]) -> int:
    """Return a record's timestamp: `mono_ns` in ledgers and traces, `time` in histories. Both use the same clock."""
    at_ns = line.get("mono_ns", line.get("time", 0))
    return at_ns if isinstance(at_ns, int) else 0


def _insert_slot(slots: tuple[int, ...], slot: int) -> tuple[int, ...]:
    """Insert a slot (a time in units of `TIMELINE_SLOT_NS`) into a sorted tuple, unless it is already there."""
    if slots and slots[-1] == slot:
        return slots
    index = bisect_left(slots, slot)
    if index < len(slots) and slots[index] == slot:
        return slots
    return (*slots[:index], slot, *slots[index:])[-run_view.TIMELINE_SLOTS_MAX :]


def _cell_after_record(
    part: Column | ColumnStage, kind: str, previous: run_view.Cell | None, line: dict[str, Any], at_ns: int
) -> run_view.Cell:
    """Return a cell's new content after a record of type `kind`, which matched the column or stage `part`.

    `previous` is None for a new cell.
    """
    if isinstance(part, ColumnStage):
        if previous is not None and at_ns < previous.at_ns:
            return previous
        return run_view.Cell(stage_text(part, line), at_ns, code=stage_value(part, line))
    if retracts_value(part, kind):
        return _clear_if_retracted(part, previous, line, at_ns)
    return _aggregate_cell(part, previous, line, at_ns)


def _is_timeline_event(
    part: Column | ColumnStage, key: str, row: str, line: dict[str, Any], previous_values: dict[str, tuple[str, str]]
) -> bool:
    """Return whether a record that matched the column or stage `part` gets a mark on the timeline.

    A record gets no mark if it only reports a gauge, or repeats the previous `row` and value. To detect repeats, the
    function stores both in `previous_values[key]`, where `key` identifies the file, the record type and the column.
    """
    if isinstance(part, Column) and parse_show(part)[0] != "newest":
        return True  # an aggregate, such as a count or sum, marks every record
    value = stage_text(part, line) if isinstance(part, ColumnStage) else field(line, parse_show(part)[1])
    if isinstance(value, int | float | dict):
        return False  # a number or an object is a gauge, which is reported repeatedly
    current = row, format_value(value)
    changed = previous_values.get(key) != current
    previous_values[key] = current
    return changed


def _aggregate_cell(column: Column, previous: run_view.Cell | None, line: dict[str, Any], at_ns: int) -> run_view.Cell:
    """Add one record to a cell, using the column's aggregate function (`show`), such as count or sum."""
    function, name = parse_show(column)
    newest_ns = max(at_ns, previous.at_ns if previous is not None else 0)
    old = previous.value if previous is not None else None
    if function == "count":
        return run_view.Cell((old or 0) + 1, newest_ns)
    if function == "repeats":
        values = format_value([field(line, field_name) for field_name in name.split()])
        known = previous.seen_values if previous is not None else frozenset()
        return run_view.Cell((old or 0) + (values in known), newest_ns, known | {values})
    value = field(line, name)
    if function == "sum":
        return run_view.Cell((old or 0) + (value if isinstance(value, int | float) else 0), newest_ns)
    if function == "each":
        return run_view.Cell(f"{old or ''}{format_value(value)[:1]}"[-run_view.EACH_CELL_CHARS_MAX :], newest_ns)
    if function == "words":
        return run_view.Cell(f"{old or ''} {format_value(value)}".lstrip()[: run_view.WORDS_CELL_CHARS_MAX], newest_ns)
    return run_view.Cell(value, at_ns) if previous is None or at_ns >= previous.at_ns else previous


def _clear_if_retracted(
    column: Column, previous: run_view.Cell | None, line: dict[str, Any], at_ns: int
) -> run_view.Cell:
    """Clear a cell if it shows the value that this record withdraws, as when a lock's holder releases it."""
    if previous is None or previous.value == field(line, parse_show(column)[1]):
        return run_view.Cell(None, at_ns)
    return previous


def _append_trace_events(run: run_view.RunView, batch: RecordLines) -> run_view.RunView:
    """Add a batch of trace records to the most recent trace events."""
    name = batch.file.partition("/")[2].removesuffix(".jsonl")
    marks = [
        run_view.TraceEvent(record_time_ns(line), name, str(line["event"]), _format_fields(line))
        for line in batch.lines
        if "event" in line
    ]
    if not marks:
        return run
    run = _record_proxy_link(run, name, batch)
    newest = sorted((*run.trace_events, *marks), key=lambda mark: (mark.at_ns, mark.process))[
        -run_view.TRACE_EVENTS_MAX :
    ]
    return replace(run, trace_events=tuple(newest))


def _record_proxy_link(run: run_view.RunView, proxy: str, batch: RecordLines) -> run_view.RunView:
    """If the batch shows that `proxy` started as a network proxy, store the two processes that it connects."""
    ends = [
        (str(line.get("src", "")), str(line.get("dst", "")))
        for line in batch.lines
        if line.get("event") == PROXY_STARTED_EVENT
    ]
    if not ends:
        return run
    return replace(
        run,
        processes={
            **run.processes,
            proxy: replace(run.processes.get(proxy, run_view.ObservedProcess(proxy)), link_ends=ends[-1]),
        },
    )


def _format_fields(line: dict[str, Any]) -> str:
    """Format a trace event's fields as `name=value`. Omit nested objects, which are data for drawings."""
    return " ".join(
        f"{name}={format_value(value)}"
        for name, value in line.items()
        if name not in _ENVELOPE_FIELDS and not isinstance(value, dict)
    )


def _record_window_times(run: run_view.RunView, batch: RecordLines) -> run_view.RunView:
    """Store the times at which the batch's records open or close the window in which a fault causes violations."""
    window = run.description.window if run.description is not None else None
    if window is None:
        return run

    def with_new_times(known_ns: tuple[int, ...], source_text: str) -> tuple[int, ...]:
        source = parse_source(source_text)
        if source.matches_file(batch.file) and (
            source.name or batch.file.partition("/")[2] == f"{window.process}.jsonl"
        ):
            times = [record_time_ns(line) for line in batch.lines if kind_of(batch.file, line) == source.kind]
            return tuple(sorted((*known_ns, *times))[: run_view.TRACE_EVENTS_MAX])
        return known_ns

    return replace(
        run,
        window_opens_ns=with_new_times(run.window_opens_ns, window.opens),
        window_closes_ns=with_new_times(run.window_closes_ns, window.closes),
    )
