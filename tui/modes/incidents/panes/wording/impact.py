"""Measures a run's customer impact as one number, such as "10 customers charged twice".

An incident can define this number in the [demo.counter] section of its spec. Otherwise, a finished run shows its
violation count, and a run in progress shows a provisional number. If the spec's number does not explain a run's
verdict, as can happen with other settings, the rule that decided the verdict is named instead.

The provisional number comes from the spec's [view] section, which defines counters and a table for the run. A
counter or a table column can have a condition such as `bad = "> 10"` that says which values are wrong (see
`scenarios.spec.view`). The number is never drawn in red while the run is in progress, because a run can have wrong
values and still pass.
"""

import re

import msgspec

from cluster.text.phrases import pluralize
from scenarios.spec.demo import HeadlineNumber
from scenarios.spec.view import rule_display_name
from scenarios.watch.cells import format_cell
from scenarios.watch.demo import UNKNOWN_NUMBER, format_headline_number, headline_number
from scenarios.watch.ratings import Rating, rate_cell, rate_value
from scenarios.watch.run_view import RunView
from tui.modes.incidents.panes.run_status import VERDICT_STYLES

_WHOLE_NUMBER = re.compile(r"(?P<number>\d+)(?: (?=%))?(?P<unit>%?)\Z")
_ALLOWED_PHRASE_BY_OPERATOR = {
    ">": "at most",
    ">=": "below",
    "<": "at least",
    "<=": "above",
    "!=": "expected",
    "==": "not",
}


class Impact(msgspec.Struct, frozen=True):
    """An impact number with its caption and style."""

    number: int | str
    caption: str
    style: str


def measure_impact(run: RunView, demo_counter: HeadlineNumber | None = None, main_rule: str = "") -> Impact | None:
    """Return the run's impact, or None if there is nothing to count yet.

    `demo_counter` is [demo.counter], if any, and `main_rule` is the rule in [verdict].
    """
    if demo_counter is not None:
        if not run.workload_start_ns:
            return None
        return _impact_from_deciding_rule(run, demo_counter, main_rule) or _impact_from_spec(run, demo_counter)
    if run.outcome is not None:
        violations = run.outcome.violations.count
        return Impact(violations, f"{pluralize(violations, 'violation')} found", VERDICT_STYLES[run.outcome.verdict])
    return _impact_from_counters(run) or _impact_from_rows(run) if run.workload_start_ns else None


def _impact_from_deciding_rule(run: RunView, definition: HeadlineNumber, main_rule: str) -> Impact | None:
    """Name the rule that decided the verdict, or return None if the spec's number explains that verdict.

    Without retries, for example, no customer is charged twice, but the run fails because outcomes are unknown.
    """
    if run.outcome is None:
        return None
    counts = run.outcome.violations.by_rule
    measured_rule = definition.rule or main_rule
    if run.outcome.verdict == "FAIL" and counts:
        has_other_cause = bool(measured_rule) and measured_rule not in counts
        if has_other_cause or headline_number(run, definition) == 0:
            rule = max(counts, key=counts.__getitem__)
            return Impact(counts[rule], f"× {rule_display_name(run.view_spec, rule)}", "bad")
    if run.outcome.verdict == "PASS" and not counts and _does_counter_look_wrong(run, definition.dashboard_counter):
        return Impact("no", rule_display_name(run.view_spec, measured_rule) or "violations", "good")
    return None


def _does_counter_look_wrong(run: RunView, title: str) -> bool:
    """Return whether a counter would read as a failure, like a total that was never published and so shows 0."""
    for counter, cell in zip(run.view_spec.counter, run.counters, strict=True):
        if counter.title == title:
            shown = cell.rated_value if format_cell(cell.rated_value) else 0
            return rate_value(counter, shown) is Rating.BAD
    return False


def _impact_from_spec(run: RunView, definition: HeadlineNumber) -> Impact:
    number = format_headline_number(run, definition)
    title = definition.title.replace("(s)", "" if number == "1" else "s")
    if run.outcome is None:
        return Impact(number, title, "dim" if number == UNKNOWN_NUMBER else "text")
    if definition.metric and run.outcome.metrics and definition.metric not in run.outcome.metrics:
        return Impact(number, f"no metric named {definition.metric}", "warn")
    return Impact(number, title, VERDICT_STYLES[run.outcome.verdict])


def _impact_from_counters(run: RunView) -> Impact | None:
    """Return a provisional impact from the first whole-number counter that has a `bad` condition, or None."""
    for counter, cell in zip(run.view_spec.counter, run.counters, strict=True):
        match = _WHOLE_NUMBER.match(format_cell(cell.rated_value))
        if counter.bad and match is not None:
            style = "warn" if rate_value(counter, cell.rated_value) is Rating.BAD else "text"
            allowed = "" if counter.title.endswith(")") else f" ({describe_allowed_values(counter.bad)})"
            return Impact(int(match["number"]), f"{match['unit'] and '% '}{counter.title}{allowed}", style)
    return None


def describe_allowed_values(bad_condition: str) -> str:
    """Describe the values that a spec's `bad` condition allows: "> 10" becomes "at most 10"."""
    operator = bad_condition[: len(bad_condition) - len(bad_condition.lstrip("<>=!"))]
    return f"{_ALLOWED_PHRASE_BY_OPERATOR[operator]} {bad_condition[len(operator) :].strip()}"


def _impact_from_rows(run: RunView) -> Impact | None:
    """Return a provisional impact: the number of table rows, such as orders, that have a wrong value.

    Return None if the table is empty or has no condition for wrong values.
    """
    tested = [i for i, column in enumerate(run.view_spec.column) if (column.bad or column.same_as) and not column.strip]
    if not (tested and run.rows):
        return None
    affected = sum(any(rate_cell(run, name, i) is Rating.BAD for i in tested) for name in run.rows)
    return Impact(
        affected, f"of {len(run.rows)} {run.view_spec.title or 'rows'} affected", "warn" if affected else "text"
    )
