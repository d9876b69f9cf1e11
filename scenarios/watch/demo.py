"""Computes what the demo screen shows for a run: the headline number and the current caption.

The spec's `[demo]` table defines both (see `scenarios.spec.demo`).

Invariants:
- The number and the caption depend on the run's records, settings and verdict, never on whether the broken or the
  fixed variant of the incident is running.
- A caption's `{number}` is the headline number itself.
- A caption stays long enough to be read, and later captions wait. When the run ends, the last triggered caption is
  shown at once.
"""

import re
from collections.abc import Callable, Iterable

from scenarios.records.outcome import fault_name
from scenarios.spec.demo import Caption, DemoSpec, HeadlineNumber, headline_number_test
from scenarios.spec.sources import evaluate_test, format_value, parse_source
from scenarios.watch.cells import format_cell
from scenarios.watch.ratings import Rating, rate_cell
from scenarios.watch.run_view import RunView

CAPTION_MIN_S = 3.0  # minimum display time of a caption
UNKNOWN_NUMBER = "?"
_NUMBER = re.compile(r"\d+(\.\d+)?")


def headline_number(run: RunView, definition: HeadlineNumber) -> float | None:
    """Return the headline number, which is whole unless it is a duration or a metric.

    Return None if the number is not known yet, or if the run lacks its source, as a run of an older spec may.
    """
    if definition.rule or definition.metric:
        found = _oracle_result(run, definition)
    else:
        found = _counter_total(run, definition) if definition.dashboard_counter else _column_total(run, definition)
    if found is None or not definition.is_seconds:
        return found
    return found / (run.description.scale if run.description is not None else 1.0)


def format_headline_number(run: RunView, definition: HeadlineNumber) -> str:
    """Return the headline number as the picture and the captions show it: "4,995", "8.7" or "?"."""
    number = headline_number(run, definition)
    is_inconclusive = run.is_over and (run.outcome is None or run.outcome.verdict not in ("FAIL", "PASS"))
    return UNKNOWN_NUMBER if number is None or is_inconclusive else _format_with_digit_groups(number)


def _oracle_result(run: RunView, definition: HeadlineNumber) -> float | None:
    if run.outcome is None:
        return None
    if definition.rule:
        return run.outcome.violations.by_rule.get(definition.rule, 0)
    value = run.outcome.metrics.get(definition.metric)
    return value / 1_000 if value is not None and definition.is_seconds and definition.metric.endswith("_ms") else value


def _counter_total(run: RunView, definition: HeadlineNumber) -> float | None:
    titles = [counter.title for counter in run.view_spec.counter]
    if definition.dashboard_counter not in titles:
        return None
    found = _NUMBER.match(format_cell(run.counters[titles.index(definition.dashboard_counter)].rated_value))
    if found is None:
        return 0  # a stage whose value is not a number
    return float(found[0]) if definition.is_seconds else int(float(found[0]))


def _column_total(run: RunView, definition: HeadlineNumber) -> int | None:
    titles = [column.title for column in run.view_spec.column]
    if definition.dashboard_column not in titles:
        return None
    index = titles.index(definition.dashboard_column)
    if definition.aggregate == "bad":
        return sum(rate_cell(run, name, index) is Rating.BAD for name in run.rows)
    values = [cells[index].value for cells in run.rows.values() if index in cells]
    if definition.aggregate == "distinct":
        return len({format_value(value) for value in values})
    return max(map(int, values), default=0) if definition.aggregate == "max" else sum(map(int, values))


def current_caption(run: RunView, demo: DemoSpec, violation_rule: str, *, is_still: bool = False) -> str:
    """Return the current caption, or "" before the first. In a still picture, no caption waits for another to be read.

    In its text, `{number}` becomes the headline number, and `{bad}` the violation count of `violation_rule`.
    """
    caption = _select_caption(run, demo, is_still=is_still or run.is_over)
    if caption is None:
        return ""
    bad = run.outcome.violations.by_rule.get(violation_rule, 0) if run.outcome is not None else 0
    number = format_headline_number(run, demo.headline_number)
    values = {"{number}": number, "{bad}": _format_with_digit_groups(bad), "{{": "{", "}}": "}"}
    # Unlike `str.format`, this keeps a brace that has no partner.
    return re.sub("|".join(map(re.escape, values)), lambda found: values[found[0]], caption.text)


def _select_caption(run: RunView, demo: DemoSpec, *, is_still: bool) -> Caption | None:
    """Select the caption to show. A caption can be replaced only by one that comes later in the spec."""
    number = headline_number(run, demo.headline_number) or 0
    due: list[tuple[int, int]] = []  # (trigger time, index in the spec)
    for index, caption in enumerate(demo.captions):
        at_ns = _trigger_time_ns(run, caption, number)
        if at_ns is not None:
            previous_ns = due[-1][0] if due else run.workload_start_ns
            due.append((at_ns or previous_ns, index))
    if not due or is_still:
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
    return tuple(caption for caption in demo.captions if _trigger_time_ns(run, caption, number) is not None)


def _format_with_digit_groups(number: float) -> str:
    """Format a number as the incident specs do: 12,345, or 8.7."""
    return f"{number:,}" if isinstance(number, int) else f"{number:,.1f}"


def _trigger_time_ns(run: RunView, caption: Caption, headline_value: float) -> int | None:
    """Return when a caption became due: 0 if at an unknown time, and None if it is not due.

    `headline_value` is the current headline number, which some triggers compare with a threshold.
    """
    setting, _, value = caption.when.partition("=")
    if caption.when and run.settings.get(setting) != value:  # a run of an older spec may lack the setting
        return None
    trigger = caption.trigger
    if test := headline_number_test(trigger):
        return 0 if run.workload_start_ns and evaluate_test(test, headline_value) else None
    kind, _, argument = trigger.partition(":")
    faults = [fault for fault in run.faults if fault_name(fault.fault_type) == argument]
    trigger_times: dict[str, Callable[[], Iterable[int]]] = {
        "begin": lambda: [run.workload_start_ns] if run.workload_start_ns else [],
        "window": lambda: run.window_opens_ns,
        "fault": lambda: [fault.started_ns for fault in faults],
        "after": lambda: [fault.ended_ns for fault in faults if fault.ended_ns],
        "verdict": lambda: [run.now_ns] if run.outcome is not None and run.outcome.verdict == argument else [],
    }
    return min(trigger_times[kind]() if kind in trigger_times else _first_record_times_ns(run, trigger), default=None)


def _first_record_times_ns(run: RunView, source_text: str) -> Iterable[int]:
    source = parse_source(source_text)
    for key, at_ns in run.first_record_ns.items():
        file, _, kind = key.partition(":")
        if source.matches_file(file) and source.kind == kind:
            yield at_ns
