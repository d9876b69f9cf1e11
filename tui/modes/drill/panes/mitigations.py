"""The debrief's MITIGATIONS pane: the effect of the trainee's changes, and the measured effect of each setting.

Every rating comes with its metrics: the violation count, and the share of requests served where that matters.
"""

from __future__ import annotations

from scenarios.drill.impact import Impact
from tui.modes.drill.panes.marks import scrolled
from tui.modes.drill.view import Debrief, DrillView, Mitigation
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import count, fit, listed, pad, width_of, wrapped

IMPACT_STYLES = {
    Impact.FIXES: "good",
    Impact.PART_OF_FIX: "good",
    Impact.MITIGATES: "text",
    Impact.NONE: "dim",
    Impact.WORSENS: "bad",
}
MEASURE_HINT = "Run `faultline matrix {} --save` to measure each mitigation for the next debrief."


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    debrief = view.debrief
    if debrief is None:
        return fit([((" No debrief available.", "dim"),)], width, height, ascii=ui.ascii)
    lines: list[Row] = [] if debrief.mitigations else [((" You applied no mitigations.", "dim"),)]
    for entry in debrief.mitigations:
        lines += [*_mitigation_rows(entry, width), *wrapped(entry.help, width - 2, "dim", "   ", lines_max=6)]
    lines += [(), *_single_setting_rows(debrief, width)]
    return fit(scrolled(ui, "mitigations", lines, height), width, height, ascii=ui.ascii)


def _mitigation_rows(entry: Mitigation, width: int) -> list[Row]:
    """Render a change and its result on one line, or wrapped if they do not fit."""
    style = {True: "good", False: "bad", None: "dim"}[entry.helped]
    name = (f" {entry.setting}", "title")
    result = (f"   {entry.came_to}", style)
    if width_of([name, result]) < width:
        return [(name, result)]
    return [*wrapped(entry.setting, width - 2, "title", " "), *wrapped(entry.came_to, width - 2, style, "   ")]


def _single_setting_rows(debrief: Debrief, width: int) -> list[Row]:
    """Render the measured effect of each setting on its own, followed by the minimal fix."""
    if not debrief.measurable:
        return []
    warnings = [row for text in debrief.warnings for row in wrapped(text, width - 2, "warn", " ")]
    if not debrief.alone:
        return [*warnings, *wrapped(MEASURE_HINT.format(debrief.slug), width - 2, "dim", " ")]
    name_cells = 3 + max(len(entry.setting) for entry in debrief.alone)
    source = "measured on this host" if debrief.here else "reference measurement"
    lines: list[Row] = [
        *warnings,
        ((" EACH SETTING", "heading"), (f"  unmitigated: {count(debrief.untouched, 'violation')}", "dim")),
    ]
    for entry in debrief.alone:
        spans: list[Span] = [("●" if entry.yours else " ", "accent"), (entry.setting, "text")]
        pad(spans, name_cells)
        effect_row: Row = (
            *spans,
            (f"{entry.violations:>5}  ", "text"),
            (entry.impact.text, IMPACT_STYLES[entry.impact]),
        )
        why: Row = ((f": {entry.why}", "dim"),) if entry.why else ()
        lines += (
            [(*effect_row, *why)]
            if width_of([*effect_row, *why]) <= width
            else [effect_row, *wrapped(entry.why, width - 2, "dim", "   ")]
        )
    return [*lines, *wrapped(f"Minimal fix ({source}): {listed(debrief.cure) or 'none found'}", width - 2, "good", " ")]
