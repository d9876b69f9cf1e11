"""The verdict of the chosen run: violations with their records, coverage, figures; all of it from the sealed files."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import chain

from scenarios.card.view import View, rule_in_words
from scenarios.records.outcome import Outcome
from tui.modes.incidents.panes.run_status import NAMES, run_state_text
from tui.modes.incidents.state import IncidentState
from tui.modes.incidents.view import IncidentView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.blocks import whole_ones
from tui.widgets.drawing.spans import figure, fit, grouped, width_of, wrapped

LINES_MAX = 8
VIOLATIONS_LEAST = 3


def rows(view: IncidentView, ui: UiState, width: int, height: int) -> list[Row]:
    """The verdict stands first; of the violations as many as fit, the chosen one among them."""
    state = ui.of(IncidentState)
    said, style = run_state_text(view, state.side)
    head: list[Span] = [(f" {NAMES[state.side].lower()} ", "dim"), (said, style)]
    run = view.runs.get(state.side)
    if run is None or run.outcome is None:
        why = run.lost if run is not None and run.lost else "the verdict is computed from the records after the run"
        return fit(
            [head, *wrapped(why, width - 1, "bad" if run is not None and run.lost else "dim", " ")],
            width,
            height,
            ascii=ui.ascii,
        )
    outcome = run.outcome
    told = [*head, *_rules(run.view, outcome, width - width_of(head))]
    figures: list[Span] = [(f"   {name} {figure(f'{value:g}')}", "dim") for name, value in outcome.metrics.items()]
    lines: list[Sequence[Span]] = [_with_room([*told, *figures], width, kept=len(told))]
    found = _violations(outcome, ui, width)
    least = min(len(found), VIOLATIONS_LEAST)  # they matter more than what was exercised
    for part in _conditions_that_fit(outcome, width, height - len(lines) - least):
        lines += part
    room = height - len(lines)
    if found:
        shown = whole_ones(found, min(state.finding, len(found) - 1), room)
        lines += chain(*(found[i] for i in shown))
    return fit(lines, width, height, ascii=ui.ascii)


def _conditions_that_fit(outcome: Outcome, width: int, room: int) -> list[list[Row]]:
    """What made it a trial, each whole; where there is no room for all, what was not met stands first, and the rest is counted."""
    told = [(trouble, " ! ", "bad", "bad") for trouble in outcome.troubles()]
    told += [
        (name, *((" ✓ ", "good", "dim") if met else (" ✗ ", "bad", ""))) for name, met in outcome.conditions().items()
    ]
    most = max(1, min(LINES_MAX, room))
    parts = [wrapped(text, width, style, sign, sign_style, lines_max=most) for text, sign, sign_style, style in told]
    if sum(map(len, parts)) <= room:
        return parts
    met = [sign_style == "good" for _, _, sign_style, _ in told]
    parts = [parts[i] for i in sorted(range(len(parts)), key=met.__getitem__)]
    met.sort()
    kept = next((n for n in range(len(parts), 0, -1) if sum(map(len, parts[:n])) < room), 0)
    if kept:
        sign = (" ✓ ", "good") if met[kept] else (" … ", "dim")
        return [*parts[:kept], [(sign, (f"{len(parts) - kept} more", "dim"))]]
    return [] if outcome.violations.evidence else parts[:1]


def _rules(view: View, outcome: Outcome, room: int) -> list[Span]:
    """What was violated, the most frequent first; those that find no room are counted: half a name says nothing."""
    rules = sorted(outcome.violations.by_rule.items(), key=lambda rule: -rule[1])
    for shown in range(len(rules), 0, -1):
        said = "   " + ", ".join(f"{grouped(count)} × {rule_in_words(view, rule)}" for rule, count in rules[:shown])
        said += f" +{len(rules) - shown}" if shown < len(rules) else ""
        if width_of([(said, "")]) <= room:
            return [(said, "bad")]
    return []


def _with_room(spans: list[Span], width: int, kept: int) -> list[Span]:
    """Whole ones only: half a number would be another one. The first `kept` are there in any case."""
    while len(spans) > kept and width_of(spans) > width:
        spans = spans[:-1]
    return spans


def _violations(outcome: Outcome, ui: UiState, width: int) -> list[list[Row]]:
    """Each in full: folded where it has no room in one row, and with its records where they have room beside it."""
    found: list[list[Row]] = []
    for i, evidence in enumerate(outcome.violations.evidence):
        chosen = i == min(ui.of(IncidentState).finding, len(outcome.violations.evidence) - 1)
        first, *more = wrapped(
            evidence.text, width, "text+cursor" if chosen else "text", "   ", lines_max=LINES_MAX if chosen else 3
        )
        head: list[Span] = [("▸" if chosen else " ", "cursor" if chosen else ""), ("✖ ", "bad"), *first[1:]]
        beside = [] if more else [(f"  {record}", "dim") for record in evidence.records]
        found.append([tuple(_with_room([*head, *beside], width, kept=len(head))), *more])
    return found
