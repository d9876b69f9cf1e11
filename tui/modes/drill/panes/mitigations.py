"""MITIGATIONS, afterwards: the violations before each change was in force, and after; and each mitigation alone, where it was measured.

Law 1: whatever is said of a setting comes with its figures: harm, and how many were served where that makes the difference.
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
    """One's own first."""
    told = view.debrief
    if told is None:
        return fit([((" No debrief available.", "dim"),)], width, height, ascii=ui.ascii)
    lines: list[Row] = [] if told.mitigations else [((" You applied no mitigations.", "dim"),)]
    for one in told.mitigations:
        lines += [*_own_change(one, width), *wrapped(one.help, width - 2, "dim", "   ", lines_max=6)]
    lines += [(), *_measured_alone(told, width)]
    return fit(scrolled(ui, "mitigations", lines, height), width, height, ascii=ui.ascii)


def _own_change(one: Mitigation, width: int) -> list[Row]:
    """What came of it stands below several settings that leave no room for it."""
    style = {True: "good", False: "bad", None: "dim"}[one.helped]
    name = (f" {one.setting}", "title")
    came = (f"   {one.came_to}", style)
    if width_of([name, came]) < width:
        return [(name, came)]
    return [*wrapped(one.setting, width - 2, "title", " "), *wrapped(one.came_to, width - 2, style, "   ")]


def _measured_alone(told: Debrief, width: int) -> list[Row]:
    if not told.measurable:
        return []
    warnings = [row for text in told.warnings for row in wrapped(text, width - 2, "warn", " ")]
    if not told.alone:
        return [*warnings, *wrapped(MEASURE_HINT.format(told.slug), width - 2, "dim", " ")]
    names = 3 + max(len(one.setting) for one in told.alone)
    where = "measured on this host" if told.here else "reference measurement"
    lines: list[Row] = [
        *warnings,
        ((" EACH SETTING", "heading"), (f"  unmitigated: {count(told.untouched, 'violation')}", "dim")),
    ]
    for one in told.alone:
        spans: list[Span] = [("●" if one.yours else " ", "accent"), (one.setting, "text")]
        pad(spans, names)
        does: Row = (*spans, (f"{one.violations:>5}  ", "text"), (one.impact.text, IMPACT_STYLES[one.impact]))
        why: Row = ((f": {one.why}", "dim"),) if one.why else ()
        lines += (
            [(*does, *why)] if width_of([*does, *why]) <= width else [does, *wrapped(one.why, width - 2, "dim", "   ")]
        )
    return [*lines, *wrapped(f"Minimal fix ({where}): {listed(told.cure) or 'none found'}", width - 2, "good", " ")]
