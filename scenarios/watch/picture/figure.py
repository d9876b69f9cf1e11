"""Fills in the rows of a run's figure from its records, as `scenarios.spec.figure` declares them."""

import re
import sys
from collections.abc import Mapping
from typing import Any, NamedTuple

from scenarios.spec.figure import RowRule
from scenarios.spec.picture import PLACEHOLDER
from scenarios.watch.picture.builder import list_run_events
from scenarios.watch.picture.default import find_picture
from scenarios.watch.picture.records import meets_condition
from scenarios.watch.picture.rules import SHARED, Event, fill, to_number
from scenarios.watch.run_view import RunView

_HIGHLIGHTED = re.compile(r"(\[[^][]*\])")
_ITEMS_MAX = 16  # a record's list can be of any length, and a screen has no room for more cells or rows


class FigureRow(NamedTuple):
    """`record` is where its values come from, such as "picture/edge.jsonl:3". Every second text part is highlighted."""

    rule: RowRule
    record: str
    text_parts: tuple[str, ...]
    bar: tuple[float, ...]
    cells: tuple[str, ...]


def build_figure(run: RunView, subject: str = SHARED, until_ns: int = sys.maxsize) -> list[FigureRow]:
    """Return the rows that have a record by `until_ns`, in the declared order."""
    alternatives: dict[str, list[RowRule]] = {}
    for rule in find_picture(run.view_spec).row:
        alternatives.setdefault(rule.label, []).append(rule)
    events = [each for each in list_run_events(run) if each.at_ns <= until_ns and each.subject in (subject, SHARED)]
    rows: list[FigureRow] = []
    for rules in alternatives.values():
        rows += _fill_from_latest(rules, events)
    return rows


def explains_run(rows: list[FigureRow], run: RunView) -> bool:
    """Return whether a figure may be shown: it has begun, and it agrees with the verdict if there is one.

    Its rows cannot foresee every setting and fault, and an older recording can lack their records.
    """
    tones = {row.rule.tone for row in rows}
    if run.outcome and run.outcome.verdict == "FAIL":
        return "harm" in tones
    if run.outcome and run.outcome.verdict == "PASS":
        return "good" in tones and "harm" not in tones
    return bool(rows)


def _fill_from_latest(rules: list[RowRule], events: list[Event]) -> list[FigureRow]:
    for event in reversed(events):
        for rule in rules:
            if rule.source != event.source:
                continue
            scope = {**event.scope, "tone": event.step.tone}
            if all(meets_condition(test, fill(test, scope), scope.get(name)) for name, test in rule.where.items()):
                return [_fill_row(rule, event.step.record, each) for each in _list_scopes(rule, scope)]
    return []


def _list_scopes(rule: RowRule, scope: dict[str, Any]) -> list[dict[str, Any]]:
    items = scope.get(rule.each)
    if not isinstance(items, list):
        return [scope]
    return [scope | item for item in items[:_ITEMS_MAX] if isinstance(item, dict)]


def _fill_row(rule: RowRule, record: str, scope: Mapping[str, Any]) -> FigureRow:
    # The template is split before it is filled, so that brackets in a record stay plain text.
    text_parts = tuple(fill(part, scope) for part in _HIGHLIGHTED.split(rule.text))
    bar = tuple(max(0, to_number(fill(length, scope))) for length in rule.bar)
    cells: list[str] = []
    for template in rule.cells:
        cells += _fill_cells(template, scope)
    return FigureRow(rule, record, text_parts, bar, tuple(cells))


def _fill_cells(template: str, scope: Mapping[str, Any]) -> list[str]:
    for name, _ in PLACEHOLDER.findall(template):
        if isinstance(scope.get(name), list):
            return [fill(template, {**scope, name: item}) for item in scope[name][:_ITEMS_MAX]]
    return [fill(template, scope)]
