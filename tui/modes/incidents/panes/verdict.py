"""The verdict pane of the run screen: the selected run's verdict, metrics, coverage conditions and violations.

Coverage conditions are the events that must occur for a run to pass. A violation is one instance of customer impact,
such as a duplicate charge, and names the correctness rule that was broken.
"""

from collections.abc import Sequence
from itertools import chain

from scenarios.records.outcome import Outcome
from scenarios.spec.view import View, rule_display_name
from tui.modes.incidents.panes.run_status import VARIANT_LABELS, describe_run_state
from tui.modes.incidents.state import IncidentState
from tui.modes.incidents.view import IncidentView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.blocks import visible_blocks
from tui.widgets.drawing.spans import fit, format_number, group_digits, width_of, wrap_to_rows

ITEM_LINES_MAX = 8  # per condition or violation
VIOLATION_LINES_MIN = 3  # lines that are reserved for violations


def rows(view: IncidentView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the verdict, its conditions, and the violations around the selected one."""
    state = ui.mode_state(IncidentState)
    summary, style = describe_run_state(view, state.variant)
    head: list[Span] = [Span(f" {VARIANT_LABELS[state.variant].lower()} ", "dim"), Span(summary, style)]
    run = view.runs.get(state.variant)
    if run is None or run.outcome is None:
        explanation = (
            run.lost_reason
            if run is not None and run.lost_reason
            else "the verdict is computed from the records after the run"
        )
        return fit(
            [head, *wrap_to_rows(explanation, width - 1, "bad" if run is not None and run.lost_reason else "dim", " ")],
            width,
            height,
            ascii=ui.ascii,
        )
    outcome = run.outcome
    entries = [*head, *_render_violated_rules(run.view_spec, outcome, width - width_of(head))]
    metrics: list[Span] = [
        Span(f"   {name} {group_digits(f'{value:g}')}", "dim") for name, value in outcome.metrics.items()
    ]
    lines: list[Sequence[Span]] = [_drop_overflow([*entries, *metrics], width, spans_min=len(entries))]
    blocks = _render_violations(outcome, ui, width)
    reserved_lines = min(len(blocks), VIOLATION_LINES_MIN)  # violations take priority over conditions
    for part in _render_conditions(outcome, width, height - len(lines) - reserved_lines):
        lines += part
    free_lines = height - len(lines)
    if blocks:
        shown = visible_blocks(blocks, min(state.violation_index, len(blocks) - 1), free_lines)
        lines += chain(*(blocks[i] for i in shown))
    return fit(lines, width, height, ascii=ui.ascii)


def _render_conditions(outcome: Outcome, width: int, height: int) -> list[list[Row]]:
    """Render the coverage conditions. If not all fit, put unmet ones first and show how many are omitted."""
    entries = [(problem, " ! ", "bad", "bad") for problem in outcome.problems()]
    entries += [
        (name, *((" ✓ ", "good", "dim") if met else (" ✗ ", "bad", "")))
        for name, met in outcome.labelled_coverage().items()
    ]
    lines_max = max(1, min(ITEM_LINES_MAX, height))
    parts = [
        wrap_to_rows(text, width, style, glyph, glyph_style, lines_max=lines_max)
        for text, glyph, glyph_style, style in entries
    ]
    if sum(map(len, parts)) <= height:
        return parts
    met = [glyph_style == "good" for _, _, glyph_style, _ in entries]
    parts = [parts[i] for i in sorted(range(len(parts)), key=met.__getitem__)]
    met.sort()
    kept = next((n for n in range(len(parts), 0, -1) if sum(map(len, parts[:n])) < height), 0)
    if kept:
        glyph = Span(" ✓ ", "good") if met[kept] else Span(" … ", "dim")
        return [*parts[:kept], [(glyph, Span(f"{len(parts) - kept} more", "dim"))]]
    return [] if outcome.violations.evidence else parts[:1]


def _render_violated_rules(view: View, outcome: Outcome, max_width: int) -> list[Span]:
    """List the violated rules that fit completely, most frequent first, and show how many are omitted."""
    rules = sorted(outcome.violations.by_rule.items(), key=lambda rule: -rule[1])
    for shown in range(len(rules), 0, -1):
        summary = "   " + ", ".join(
            f"{format_number(count)} × {rule_display_name(view, rule)}" for rule, count in rules[:shown]
        )
        summary += f" +{len(rules) - shown}" if shown < len(rules) else ""
        if width_of([Span(summary)]) <= max_width:
            return [Span(summary, "bad")]
    return []


def _drop_overflow(spans: list[Span], width: int, spans_min: int) -> list[Span]:
    """Drop trailing spans until the row fits, so that no number is truncated. Always keep the first `spans_min`."""
    while len(spans) > spans_min and width_of(spans) > width:
        spans = spans[:-1]
    return spans


def _render_violations(outcome: Outcome, ui: UiState, width: int) -> list[list[Row]]:
    """Render each violation, wrapped, with its record locations if they fit on the same row."""
    blocks: list[list[Row]] = []
    for i, evidence in enumerate(outcome.violations.evidence):
        is_selected = i == min(ui.mode_state(IncidentState).violation_index, len(outcome.violations.evidence) - 1)
        first, *more = wrap_to_rows(
            evidence.text,
            width,
            "text+selected" if is_selected else "text",
            "   ",
            lines_max=ITEM_LINES_MAX if is_selected else 3,
        )
        head: list[Span] = [
            Span("▸" if is_selected else " ", "selected" if is_selected else ""),
            Span("✖ ", "bad"),
            *first[1:],
        ]
        locations = [] if more else [Span(f"  {record}", "dim") for record in evidence.records]
        blocks.append([tuple(_drop_overflow([*head, *locations], width, spans_min=len(head))), *more])
    return blocks
