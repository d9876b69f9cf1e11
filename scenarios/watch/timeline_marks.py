"""Decides which records of an incident run get a mark on the dashboard's timeline.

A *record* is a JSON line that one of the run's processes wrote. The timeline marks events, such as a charge or a change
of leader. It omits the records that a process writes periodically: gauge readings, and repeats of the previous value.
"""

from __future__ import annotations

from bisect import bisect_left

from scenarios.spec.sources import format_value, record_field
from scenarios.spec.view import Column, ColumnStage
from scenarios.spec.view_matching import parse_show, stage_text
from scenarios.watch.messages import Record
from scenarios.watch.run_view import TIMELINE_SLOT_NS, TIMELINE_SLOTS_MAX, RecordKey, RunView, ValueSource


class TimelineMarks:
    """A mutable copy of the timeline of an immutable `RunView`. It collects the marks for newly read records."""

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
