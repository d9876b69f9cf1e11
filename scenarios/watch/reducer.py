"""Builds the dashboard's snapshot of an incident run (`RunView`) from the updates that the run sends.

Most updates carry a batch of records from one of the run's files. There are two groups of files:
- *Runner records* (`phases.jsonl`, `supervisor.jsonl`, `faults.jsonl`) update the run's phase, processes and faults.
- *Workload records* update the dashboard's table, counters, charts and timeline. They come from `ledger/`, `history/`
  and `trace/`.

Records are not validated here. They are validated when the verdict is computed.
"""

from collections import Counter
from collections.abc import Callable, Iterable
from typing import NamedTuple

import msgspec
from msgspec.structs import replace

from scenarios.spec.links import PROXY_STARTED_EVENT
from scenarios.spec.sources import KIND_FIELD_BY_FOLDER, format_value, kind_of, parse_source, record_field
from scenarios.spec.view_matching import meets_conditions, parse_show
from scenarios.watch.messages import (
    Clock,
    CommandResponse,
    Record,
    RecordLines,
    RunDescription,
    RunFinished,
    RunUpdate,
    record_time_ns,
)
from scenarios.watch.picture.records import keep_picture_records
from scenarios.watch.run_view import (
    FAULTS_MAX,
    ROWS_MAX,
    SPANS_MAX,
    TIMELINE_SLOT_NS,
    TRACE_EVENTS_MAX,
    Cell,
    CommandResult,
    ObservedFault,
    ObservedProcess,
    PendingFault,
    RunView,
    Sample,
    Span,
    TraceEvent,
)
from scenarios.watch.table import update_table
from scenarios.watch.window import update_window_times

_STATE_BY_SUPERVISOR_EVENT = {"started": "up", "continued": "up", "stopped": "paused", "exited": "gone"}
_INSTANT_FAULTS = ("set", "type", "heal", "restart")  # the fault log has no "ended" line for these
_ENVELOPE_FIELDS = frozenset({"mono_ns", "process", "event"})  # present in every trace record
SAMPLES_MAX = 2_000  # per curve


class _FaultId(NamedTuple):
    """The fields of an `ObservedFault` that the later records about the same fault repeat."""

    step: int
    fault_type: str
    target: str


def apply_updates(run: RunView, updates: Iterable[RunUpdate]) -> RunView:
    """Return the snapshot after applying the updates in order."""
    for update in updates:
        match update:
            case RunDescription():
                run = _apply_description(run, update)
            case RecordLines():
                run = _apply_batch(run, update)
            case Clock():
                run = replace(
                    run,
                    now_ns=max(run.now_ns, update.mono_ns),
                    unsent_bytes=update.unsent_bytes,
                    frozen_ns=update.frozen_for_ns,
                )
            case CommandResponse(request=request, ok=ok, text=text):
                run = replace(run, last_response=CommandResult(request, ok, text))
            case RunFinished(outcome=outcome):
                run = replace(run, outcome=outcome)
    return run


def _apply_description(run: RunView, description: RunDescription) -> RunView:
    counters = tuple(
        Cell(None if counter.stage or parse_show(counter)[0] == "newest" else 0, 0)
        for counter in description.view_spec.counter
    )
    processes = {member.name: ObservedProcess(member.name) for member in description.processes}
    rows: dict[str, dict[int, Cell]] = {row: {} for row in description.initial_row_ids[:ROWS_MAX]}
    return replace(
        run,
        description=description,
        settings=description.settings,
        processes=processes,
        rows=rows,
        counters=counters,
        curves=((),) * len(description.view_spec.curve),
    )


def _apply_batch(run: RunView, batch: RecordLines) -> RunView:
    """Apply a batch of records according to the file that they come from."""
    match batch.file:
        case "phases.jsonl":
            return _apply_runner_records(run, batch, _apply_phase)
        case "supervisor.jsonl":
            return _apply_runner_records(run, batch, _apply_process_event)
        case "faults.jsonl":
            return keep_picture_records(_apply_runner_records(run, batch, _apply_fault), batch)
    if batch.file.startswith("picture/"):
        return keep_picture_records(run, batch)
    return _apply_workload_records(run, batch) if batch.file.partition("/")[0] in KIND_FIELD_BY_FOLDER else run


# ---- runner records --------------------------------------------------------------------------------------------------


def _apply_runner_records(
    run: RunView,
    batch: RecordLines,
    apply_record: Callable[[RunView, Record], RunView],
) -> RunView:
    """Call `apply_record` for each record that has a timestamp, and advance the snapshot's time. Skip the others."""
    for record in batch.lines:
        if isinstance(record.get("mono_ns"), int):
            run = apply_record(run, record)
            run = replace(run, now_ns=max(run.now_ns, record["mono_ns"]))
    return run


def _apply_phase(run: RunView, record: Record) -> RunView:
    """Apply a record of `phases.jsonl`.

    Most records start a new phase. The others open or close a prompt that asks the user whether to inject a fault.
    """
    phase = str(record.get("phase", ""))
    if phase == "stands":  # a manual run has frozen, and asks the user whether to inject these faults
        return replace(run, pending_faults=tuple(msgspec.convert(record["asks"], tuple[PendingFault, ...])))
    # allow(prose): an enumerated value, although it looks like words
    if phase == "goes on":  # the user has answered, and the run has resumed
        return replace(run, pending_faults=(), answers=(*run.answers, str(record.get("answer", ""))))
    if phase == "running":
        return replace(run, phase=phase, workload_start_ns=record["mono_ns"])
    if phase == "ending":
        return replace(run, phase=phase, ended_ns=record["mono_ns"])
    return replace(run, phase=phase)


def _apply_process_event(run: RunView, record: Record) -> RunView:
    name = str(record.get("process", ""))
    state = _STATE_BY_SUPERVISOR_EVENT.get(str(record.get("event", "")))
    if state is None:
        return run
    before = run.processes.get(name, ObservedProcess(name))
    spans = (*before.spans, Span(record["mono_ns"], state))[-SPANS_MAX:]
    after = replace(
        before, state=state, pid=record.get("pid", before.pid), exit_status=record.get("status", 0), spans=spans
    )
    if record["event"] == "started":
        after = replace(after, start_count=before.start_count + 1)
    return replace(run, processes={**run.processes, name: after})


def _apply_fault(run: RunView, record: Record) -> RunView:
    """Apply a record of `faults.jsonl`, which starts, ends or updates one fault (see `scenarios.faults.log`)."""
    step = record.get("step", -1)
    fault_type = str(record.get("do", ""))
    target = str(record.get("target", ""))
    at_ns = record["mono_ns"]
    if record.get("phase") == "chosen":
        return run
    if record.get("phase") == "ended":
        return replace(
            run,
            faults=_update_active_fault(
                run.faults, _FaultId(step, fault_type, target), lambda fault: replace(fault, ended_ns=at_ns)
            ),
        )
    if record.get("phase") == "hit":
        return replace(
            run,
            faults=_update_active_fault(
                run.faults, _FaultId(step, fault_type, target), lambda fault: replace(fault, hits=fault.hits + 1)
            ),
        )
    if fault_type == "set" and "=" in target:
        setting, _, value = target.partition("=")
        run = replace(run, settings={**run.settings, setting: value})
    affected = tuple(map(str, record["who"])) if isinstance(record.get("who"), list) else ()
    ms = record.get("ms")
    instant = fault_type in _INSTANT_FAULTS or (fault_type == "reset" and ms is None)
    seen = ObservedFault(
        step, fault_type, target, str(record.get("on", "")), ms, at_ns, at_ns if instant else 0, affected=affected
    )
    return replace(run, faults=(*run.faults, seen)[-FAULTS_MAX:])


def _update_active_fault(
    faults: tuple[ObservedFault, ...],
    fault_id: _FaultId,
    update: Callable[[ObservedFault], ObservedFault],
) -> tuple[ObservedFault, ...]:
    """Apply `update` to the newest active fault that has this ID."""
    active = [
        i
        for i, fault in enumerate(faults)
        if (fault.step, fault.fault_type, fault.target) == fault_id and not fault.ended_ns
    ]
    if not active:
        return faults
    index = active[-1]
    return (*faults[:index], update(faults[index]), *faults[index + 1 :])


# ---- workload records ------------------------------------------------------------------------------------------------


def _apply_workload_records(run: RunView, batch: RecordLines) -> RunView:
    """Apply records from a ledger, history or trace file."""
    run = keep_picture_records(update_curves(update_table(run, batch), batch), batch)
    if batch.file.startswith("trace/"):
        run = _append_trace_events(run, batch)
    return update_window_times(run, batch)


def _append_trace_events(run: RunView, batch: RecordLines) -> RunView:
    """Add a batch of trace records to the most recent trace events."""
    name = batch.file.partition("/")[2].removesuffix(".jsonl")
    events = [
        TraceEvent(record_time_ns(record), name, str(record["event"]), _format_fields(record))
        for record in batch.lines
        if "event" in record
    ]
    if not events:
        return run
    run = _store_proxy_link(run, name, batch)
    newest = sorted((*run.trace_events, *events), key=lambda event: (event.at_ns, event.process))[-TRACE_EVENTS_MAX:]
    return replace(run, trace_events=tuple(newest))


def _store_proxy_link(run: RunView, proxy: str, batch: RecordLines) -> RunView:
    """If the batch shows that `proxy` started as a network proxy, store the two processes that it connects."""
    ends = [
        (str(record.get("src", "")), str(record.get("dst", "")))
        for record in batch.lines
        if record.get("event") == PROXY_STARTED_EVENT
    ]
    if not ends:
        return run
    return replace(
        run,
        processes={
            **run.processes,
            proxy: replace(run.processes.get(proxy, ObservedProcess(proxy)), link_ends=ends[-1]),
        },
    )


def _format_fields(record: Record) -> str:
    """Format a trace event's fields as `name=value`. Omit nested objects, which only the diagrams use."""
    return " ".join(
        f"{name}={format_value(value)}"
        for name, value in record.items()
        if name not in _ENVELOPE_FIELDS and not isinstance(value, dict)
    )


def update_curves(run: RunView, batch: RecordLines) -> RunView:
    """Return `run` with `batch` added to its curves. The incident's spec selects the records for each curve."""
    if not run.view_spec.curve:
        return run
    curves = list(run.curves)
    for i, curve in enumerate(run.view_spec.curve):
        source = parse_source(curve.of)
        if source.matches_file(batch.file):
            records = [
                record
                for record in batch.lines
                if kind_of(batch.file, record) == source.kind and meets_conditions(curve, record)
            ]
            if curve.show == "count":
                curves[i] = _add_counts(curves[i], records, curve.by)
            else:
                curves[i] = _add_field_values(curves[i], records, curve.show)
    return replace(run, curves=tuple(curves))


def _add_field_values(samples: tuple[Sample, ...], records: list[Record], field_name: str) -> tuple[Sample, ...]:
    """Add a sample for each record in which `field_name` is a number. Keep the newest `SAMPLES_MAX` samples."""
    added = [
        Sample(value, record_time_ns(record))
        for record in records
        if isinstance(value := record_field(record, field_name), int | float)
    ]
    return tuple(sorted((*samples, *added), key=lambda sample: sample.at_ns)[-SAMPLES_MAX:])


def _add_counts(samples: tuple[Sample, ...], records: list[Record], group_field: str) -> tuple[Sample, ...]:
    """Add records to a curve whose samples count the records of each group in each interval of `TIMELINE_SLOT_NS`."""
    counts = Counter({(sample.at_ns, sample.group): int(sample.value) for sample in samples})
    for record in records:
        group = record_field(record, group_field)
        slot_ns = record_time_ns(record) // TIMELINE_SLOT_NS * TIMELINE_SLOT_NS
        counts[slot_ns, "" if group is None else format_value(group)] += 1
    keys = sorted(counts)
    if dropped := keys[:-SAMPLES_MAX]:  # count them at the oldest kept time, so that the total stays correct
        oldest_ns, _ = keys[len(dropped)]
        total = sum(counts.pop(key) for key in dropped)
        counts[oldest_ns, ""] += total
    return tuple(Sample(count, *key) for key, count in sorted(counts.items()))
