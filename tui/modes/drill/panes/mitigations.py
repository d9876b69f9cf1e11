"""The debrief's MITIGATIONS pane, which shows the trainee which setting changes help against the incident.

The pane has two parts:
1. The changes that the trainee made during the drill, each with its result.
2. The effect of each setting on its own, measured in separate runs such as those of `faultline matrix --save`.

In the second part, each setting has a `Rating`, which ranges from fixing the incident to making it worse. The violation
count appears beside the rating, and so does the share of requests served if the setting changes it.
"""

from scenarios.drill.scoring.rating import Rating
from tui.modes.drill.debrief_view import Debrief, Mitigation, SettingEffect
from tui.modes.drill.panes.rendering import visible_rows, wrap_whole
from tui.modes.drill.view import DrillView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit, join_names, pad, width_of

RATING_STYLES = {
    Rating.FIXES: "good",
    Rating.PART_OF_FIX: "good",
    Rating.MITIGATES: "text",
    Rating.NONE: "dim",
    Rating.WORSENS: "bad",
}
NO_CHANGE = "no change"
MEASURE_HINT = "Run `faultline matrix {} --save` to measure each mitigation for the next debrief."


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    debrief = view.debrief
    if debrief is None:
        return fit([(Span(" No debrief available.", "dim"),)], width, height, ascii=ui.ascii)
    if debrief.servers is not None:
        return fit(visible_rows(ui, "mitigations", _repair_rows(debrief, width), height), width, height, ascii=ui.ascii)
    lines: list[Row] = [] if debrief.mitigations else [(Span(" You applied no mitigations.", "dim"),)]
    for entry in debrief.mitigations:
        lines += [*_mitigation_rows(entry, width), *wrap_whole(entry.help, width - 2, "dim", "   ")]
    lines += [(), *_single_setting_rows(debrief, width)]
    return fit(visible_rows(ui, "mitigations", lines, height), width, height, ascii=ui.ascii)


def _repair_rows(debrief: Debrief, width: int) -> list[Row]:
    return [
        row
        for label, text in debrief.repair_facts
        for row in wrap_whole(text, width - 2, "text", f" {label.capitalize():<11}")
    ]


def _mitigation_rows(entry: Mitigation, width: int) -> list[Row]:
    """Render a change and its result on one line, or wrapped if they do not fit."""
    style = {True: "good", False: "bad", None: "dim"}[entry.helped]
    name = Span(f" {entry.setting}", "title")
    result = Span(f"   {entry.result}", style)
    if width_of([name, result]) < width:
        return [(name, result)]
    return [*wrap_whole(entry.setting, width - 2, "title", " "), *wrap_whole(entry.result, width - 2, style, "   ")]


def _single_setting_rows(debrief: Debrief, width: int) -> list[Row]:
    """Render each setting's effect on its own, and then the smallest set of changes that fixes the incident."""
    effects = debrief.effects
    if effects is None:
        return []
    warnings = [row for text in effects.warnings for row in wrap_whole(text, width - 2, "warn", " ")]
    if debrief.cause:  # `matrix` measures only the incident's original cause
        return wrap_whole(f"Minimal fix: {join_names(effects.minimal_fix)}", width - 2, "good", " ")
    if not effects.settings:
        return [*warnings, *wrap_whole(MEASURE_HINT.format(debrief.command_argument), width - 2, "dim", " ")]
    name_cells = 3 + max(len(NO_CHANGE), *(len(entry.setting) for entry in effects.settings))
    source = "measured on this host" if effects.measured_locally else "reference measurement"
    lines: list[Row] = [
        *warnings,
        (Span(" VIOLATIONS WITH ONE SETTING CHANGED", "heading"),),
        (Span(f" {NO_CHANGE:<{name_cells - 1}}{effects.unmitigated_violations:>5}", "dim"),),
    ]
    for entry in effects.settings:
        lines += _setting_effect_rows(entry, name_cells, width)
    return [
        *lines,
        *wrap_whole(
            f"Minimal fix ({source}): {join_names(effects.minimal_fix) or 'none found'}", width - 2, "good", " "
        ),
    ]


def _setting_effect_rows(entry: SettingEffect, name_width: int, width: int) -> list[Row]:
    """Render a setting with its violation count and rating. The parts that do not fit move to further rows."""
    spans: list[Span] = [Span("●" if entry.was_applied else " ", "accent"), Span(entry.setting, "text")]
    pad(spans, name_width)
    spans.append(Span(f"{entry.violations:>5}  ", "text"))
    rating = Span(entry.rating.text, RATING_STYLES[entry.rating])
    if not entry.served_note:
        note: list[Row] = []
    elif width_of(whole := (*spans, rating, Span(f": {entry.served_note}", "dim"))) <= width:
        return [whole]
    else:
        note = wrap_whole(entry.served_note, width - 2, "dim", "   ")
    if width_of([*spans, rating]) <= width:
        return [(*spans, rating), *note]
    return [tuple(spans), (Span("   "), rating), *note]
