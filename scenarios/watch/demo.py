"""Computes what the demo screen shows for a run: the headline number and the current caption.

The headline number is the impact shown in large digits, such as the number of customers charged twice. The spec's
`[demo]` table defines this number and lists the captions. Each caption has a trigger, the event after which the caption
is shown (see `scenarios.spec.demo`).

Invariants:
- The number and the caption depend on the run's records and verdict, never on whether the broken or the fixed variant
  of the incident is running.
- A caption stays long enough to be read, and later captions wait. When the run ends, the last triggered caption is
  shown at once.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable

from scenarios.spec.demo import Caption, DemoSpec, HeadlineNumber, headline_number_test
from scenarios.spec.sources import evaluate_test, format_value, parse_source
from scenarios.watch.cells import format_cell
from scenarios.watch.ratings import Rating, rate_cell
from scenarios.watch.run_view import RunView

CAPTION_MIN_S = 3.0  # minimum display time of a caption
_NUMBER = re.compile(r"\d+")


def headline_number(run: RunView, definition: HeadlineNumber) -> int | None:
    """Return the headline number.

    Return None if the run lacks the counter or column that `definition` names, as a run of an older spec may.
    """
    found = _counter_total(run, definition) if definition.dashboard_counter else _column_total(run, definition)
    scale = run.description.scale if run.description is not None and definition.is_seconds else 1.0
    return None if found is None else int(found / scale)


def _counter_total(run: RunView, definition: HeadlineNumber) -> int | None:
    titles = [counter.title for counter in run.view_spec.counter]
    if definition.dashboard_counter not in titles:
        return None
    found = _NUMBER.match(format_cell(run.counters[titles.index(definition.dashboard_counter)].rated_value))
    return int(found[0]) if found is not None else 0  # a stage whose value is not a number


def _column_total(run: RunView, definition: HeadlineNumber) -> int | None:
    titles = [column.title for column in run.view_spec.column]
    if definition.dashboard_column not in titles:
        return None
    index = titles.index(definition.dashboard_column)
    if definition.aggregate == "bad":
        return sum(rate_cell(run, name, index) is Rating.BAD for name in run.rows)
    values = [cells[index].value for cells in run.rows.values() if index in cells]
    return (
        len({format_value(value) for value in values}) if definition.aggregate == "distinct" else sum(map(int, values))
    )


def current_caption(run: RunView, demo: DemoSpec, violation_rule: str) -> str:
    """Return the current caption, or "" before the first.

    In its text, `{number}` becomes the headline number, and `{bad}` the violation count of `violation_rule`.
    """
    caption = _select_caption(run, demo)
    if caption is None:
        return ""
    bad = run.outcome.violations.by_rule.get(violation_rule, 0) if run.outcome is not None else 0
    number = headline_number(run, demo.headline_number) or 0
    return caption.text.format(number=_format_with_digit_groups(number), bad=_format_with_digit_groups(bad))


def _select_caption(run: RunView, demo: DemoSpec) -> Caption | None:
    """Select the caption to show. A caption can be replaced only by one that comes later in the spec."""
    number = headline_number(run, demo.headline_number) or 0
    due: list[tuple[int, int]] = []  # (trigger time, index in the spec)
    for index, caption in enumerate(demo.captions):
        at_ns = _trigger_time_ns(run, caption.trigger, number)
        if at_ns is not None:
            previous_ns = due[-1][0] if due else run.workload_start_ns
            due.append((at_ns or previous_ns, index))
    if not due or run.is_over:
        return demo.captions[due[-1][1]] if due else None
    # A run recorded at a smaller scale is replayed at the demo's pace, so reading takes less of the run's own time.
    time_ratio = min(1.0, run.description.scale / demo.scale) if run.description is not None else 1.0
    shown = -1
    until_ns = 0
    for at_ns, index in sorted(due):
        if index > shown:
            if shown >= 0 and until_ns > run.now_ns:
                break
            shown = index
            until_ns = max(at_ns, until_ns) + round(CAPTION_MIN_S * time_ratio * 1e9)
    return demo.captions[shown]


def due_captions(run: RunView, demo: DemoSpec) -> tuple[Caption, ...]:
    """Return all captions whose trigger has occurred, in the order of the spec."""
    number = headline_number(run, demo.headline_number) or 0
    return tuple(caption for caption in demo.captions if _trigger_time_ns(run, caption.trigger, number) is not None)


def _format_with_digit_groups(number: int) -> str:
    """Format a number as the incident specs do: 12 345."""
    return f"{number:,}".replace(",", " ")


def _trigger_time_ns(run: RunView, trigger: str, headline_value: int) -> int | None:
    """Return when a trigger occurred: 0 if it has occurred at an unknown time, and None if it has not.

    `headline_value` is the current headline number, which some triggers compare with a threshold.
    """
    if test := headline_number_test(trigger):
        return 0 if run.workload_start_ns and evaluate_test(test, headline_value) else None
    kind, _, argument = trigger.partition(":")
    trigger_times: dict[str, Callable[[], Iterable[int]]] = {
        "begin": lambda: [run.workload_start_ns] if run.workload_start_ns else [],
        "window": lambda: run.window_opens_ns,
        "fault": lambda: [fault.started_ns for fault in run.faults if fault.fault_type == argument],
        "after": lambda: [fault.ended_ns for fault in run.faults if fault.fault_type == argument and fault.ended_ns],
        "verdict": lambda: [run.now_ns] if run.outcome is not None and run.outcome.verdict == argument else [],
    }
    return min(trigger_times[kind]() if kind in trigger_times else _first_record_times_ns(run, trigger), default=None)


def _first_record_times_ns(run: RunView, source_text: str) -> Iterable[int]:
    source = parse_source(source_text)
    for key, at_ns in run.first_record_ns.items():
        file, _, kind = key.partition(":")
        if source.matches_file(file) and source.kind == kind:
            yield at_ns
