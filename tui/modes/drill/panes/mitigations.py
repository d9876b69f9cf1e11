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
    for one in debrief.mitigations:
        lines += [*_own_change(one, width), *wrapped(one.help, width - 2, "dim", "   ", lines_max=6)]
    lines += [(), *_measured_alone(debrief, width)]
    return fit(scrolled(ui, "mitigations", lines, height), width, height, ascii=ui.ascii)


def _own_change(one: Mitigation, width: int) -> list[Row]:
    """Render a change and its result on one line, or wrapped if they do not fit."""
    style = {True: "good", False: "bad", None: "dim"}[one.helped]
    name = (f" {one.setting}", "title")
    came = (f"   {one.came_to}", style)
    if width_of([name, came]) < width:
        return [(name, came)]
    return [*wrapped(one.setting, width - 2, "title", " "), *wrapped(one.came_to, width - 2, style, "   ")]


def _measured_alone(debrief: Debrief, width: int) -> list[Row]:
    if not debrief.measurable:
        return []
    warnings = [row for text in debrief.warnings for row in wrapped(text, width - 2, "warn", " ")]
    if not debrief.alone:
        return [*warnings, *wrapped(MEASURE_HINT.format(debrief.slug), width - 2, "dim", " ")]
    names = 3 + max(len(one.setting) for one in debrief.alone)
    where = "measured on this host" if debrief.here else "reference measurement"
    lines: list[Row] = [
        *warnings,
        ((" EACH SETTING", "heading"), (f"  unmitigated: {count(debrief.untouched, 'violation')}", "dim")),
    ]
    for one in debrief.alone:
        spans: list[Span] = [("●" if one.yours else " ", "accent"), (one.setting, "text")]
        pad(spans, names)
        does: Row = (*spans, (f"{one.violations:>5}  ", "text"), (one.impact.text, IMPACT_STYLES[one.impact]))
        why: Row = ((f": {one.why}", "dim"),) if one.why else ()
        lines += (
            [(*does, *why)] if width_of([*does, *why]) <= width else [does, *wrapped(one.why, width - 2, "dim", "   ")]
        )
    return [*lines, *wrapped(f"Minimal fix ({where}): {listed(debrief.cure) or 'none found'}", width - 2, "good", " ")]
