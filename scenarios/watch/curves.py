"""Updates the curves of an incident run, such as a queue's length over time.

The input is a batch of *records*, the JSON lines that the run's processes write. The output is a new `RunView`, the
immutable snapshot that the dashboard draws.
"""

from __future__ import annotations

from collections import Counter

from msgspec.structs import replace

from scenarios.spec.sources import kind_of, parse_source, record_field
from scenarios.spec.view_matching import meets_conditions
from scenarios.watch.messages import Record, RecordLines, record_time_ns
from scenarios.watch.run_view import TIMELINE_SLOT_NS, RunView, Sample

SAMPLES_MAX = 2_000  # per curve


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
                curves[i] = _add_counts(curves[i], records)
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


def _add_counts(samples: tuple[Sample, ...], records: list[Record]) -> tuple[Sample, ...]:
    """Add records to a curve whose samples count the records in each interval of `TIMELINE_SLOT_NS`."""
    counts = Counter({sample.at_ns: int(sample.value) for sample in samples})
    counts.update(record_time_ns(record) // TIMELINE_SLOT_NS * TIMELINE_SLOT_NS for record in records)
    slots = sorted(counts)
    dropped = slots[:-SAMPLES_MAX]
    kept = slots[len(dropped) :]
    if dropped:  # merge them into the oldest kept sample, so that the total stays correct
        counts[kept[0]] += sum(counts[slot] for slot in dropped)
    return tuple(Sample(counts[slot], slot) for slot in kept)
