"""The differences pane, which compares an incident's broken and fixed runs.

Once both runs have finished, the pane shows, from top to bottom:
- The root cause.
- A table of the values that differ between the runs, such as the number of charges for each order.
- The *counters*, which are single values for a whole run.
- The settings of the fix.
- The *lesson*, a short conclusion from the incident's spec.

`scenarios.watch.differences` computes the differences; this module lays them out.

Invariants:
- A table column is never truncated. Columns that do not fit are omitted, and their number is shown.
- When space is short, the table is shortened rather than the lesson.
- The settings of the fix are shown with their descriptions only if all descriptions fit.
- Prose wraps at a readable width if the height allows it.
"""

from collections.abc import Mapping
from typing import NamedTuple

from msgspec.structs import replace

from scenarios.watch.differences import Differences
from scenarios.watch.ratings import Rating
from scenarios.watch.run_pair import Change, RatedValue
from tui.modes.incidents.details import IncidentDetails
from tui.modes.incidents.panes import scrolling
from tui.modes.incidents.panes.drawings import final_texts
from tui.modes.incidents.view import IncidentView
from tui.state import Line, Row, Span, UiState
from tui.widgets.drawing.spans import fit, group_digits, join_names, pad, width_of, wrap_to_rows

_MARK_BY_RATING = {Rating.BAD: Span(" ✖", "bad"), Rating.NEUTRAL: ("", ""), Rating.GOOD: Span(" ✓", "good")}
# A table line can stand for several items, such as orders, and starts with their names. This limits the names' width.
_ROW_NAMES_WIDTH_MAX = 30
_NAMES_LISTED_MAX = 3  # with more row names than this, show the first and count the others
_COLUMN_GAP = 2
# The table's minimum height while the pane fills the screen: the heading, one row, and the count of hidden rows.
_ZOOMED_TABLE_LINES_MIN = 3
_LABEL_WIDTH = 14  # width of the label column
_PROSE_WIDTH_MAX = 118  # preferred maximum width of prose, including its label


class _Sections(NamedTuple):
    """The lines of the pane, in three parts."""

    above: list[Line]  # the root cause
    table: list[Line]
    below: list[Line]  # the counters, the fix and the lesson


def rows(view: IncidentView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the comparison of the two runs, or nothing if `view` has none."""
    comparison = view.differences
    if comparison is None:
        return []
    parts = _render_sections(view, comparison, width, prose_width=min(width, _PROSE_WIDTH_MAX))
    if sum(map(len, parts)) > height:
        parts = _render_sections(view, comparison, width)
    above, table, below = _drop_blank_lines(parts, height, blank_lines_min=1)
    if len(above) + len(table) + len(below) > height:
        above, table, below = _drop_blank_lines(
            _render_sections(view, comparison, width, describe_settings=False), height
        )
    table_height = max(_ZOOMED_TABLE_LINES_MIN if ui.zoom else 2, height - len(above) - len(below))
    if len(table) > table_height:
        hidden = len(table) - table_height + 1
        visible = table[1 + scrolling.first_visible_row(ui, hidden) :][: table_height - 2]
        table = [table[0], *visible, [Span(f"  {scrolling.describe_hidden_rows(ui, hidden)}", "dim")]]
    return fit([*above, *table, *below], width, height, ascii=ui.ascii)


def preferred_height(view: IncidentView, width: int) -> int:
    """Return the height that the full comparison needs."""
    return sum(map(len, _render_sections(view, view.differences, width))) if view.differences is not None else 0


def _drop_blank_lines(sections: _Sections, height: int, blank_lines_min: int = 0) -> _Sections:
    """Remove blank lines until the sections fit in `height`, but keep `blank_lines_min` of them below the table."""
    above, table, below = (list(part) for part in sections)
    for part in (above, below):
        while (
            part.count([]) > (blank_lines_min if part is below else 0) and len(above) + len(table) + len(below) > height
        ):
            part.remove([])
    return _Sections(above, table, below)


def _render_sections(
    view: IncidentView, comparison: Differences, width: int, *, describe_settings: bool = True, prose_width: int = 0
) -> _Sections:
    """Render the whole pane.

    `describe_settings` adds the description of each setting of the fix. Prose wraps at `prose_width`, or at
    `width` if `prose_width` is 0.
    """
    prose_width = prose_width or width
    incident = view.incident if view.incident is not None else IncidentDetails("", 0, "", implemented=True, sections=())
    root_cause = _render_labelled_text(
        "root cause", incident.root_cause if _has_reproduced_incident(view) else "", prose_width
    )
    table = render_table(comparison, width)
    help_by_setting = {setting.name: setting.help for setting in incident.settings} if describe_settings else {}
    lesson = _render_labelled_text("lesson", incident.lesson, prose_width)
    above = [*root_cause, *([[]] if root_cause and table else [])]
    below = [
        *([[]] if table or root_cause else []),
        *_render_counters_and_settings(comparison, width, help_by_setting, prose_width),
        *([[]] if lesson else []),
        *lesson,
    ]
    return _Sections(above, table, below)


def _has_reproduced_incident(view: IncidentView) -> bool:
    """Return whether the broken run failed and the fixed run passed, without any action by the user.

    The spec's root cause applies only in that case. A fault that the user injected may have caused a different failure.
    """
    return (
        view.comparable_outcomes is not None
        and [outcome.verdict for outcome in view.comparable_outcomes] == ["FAIL", "PASS"]
        and not view.comparable_outcomes[0].manual_action_log
    )


def render_plain_text(comparison: Differences, width: int) -> list[str]:
    """Render the table and the counters as plain text, for the command line."""
    return [
        "".join(text for text, _ in line).rstrip()
        for line in [*render_table(comparison, width), *_render_counters_and_settings(comparison, width)]
    ]


def render_table(comparison: Differences, width: int) -> list[Line]:
    """Render the table rows that differ between the runs. Return no lines if only the counters differ.

    For a collaborative editing incident, render the final text of each editor instead.
    """
    if not comparison.rows:
        return (
            final_texts.render_final_texts(comparison.texts, width, _LABEL_WIDTH)
            if comparison.texts is not None
            else []
        )
    names = [_format_row_names(row.names) for row in comparison.rows]
    offsets = [2 + max(len(comparison.title), *map(len, names)) + _COLUMN_GAP]
    fitting = 0
    for i, title in enumerate(comparison.columns):
        widest = max(len(title), *(width_of(_render_change(row.changes[i])) for row in comparison.rows))
        if offsets[-1] + widest > width and fitting:
            break
        offsets.append(offsets[-1] + widest + _COLUMN_GAP)
        fitting += 1
    heading: list[Span] = [Span(f"  {comparison.title}", "axis")]
    for i, title in enumerate(comparison.columns[:fitting]):
        pad(heading, offsets[i])
        heading.append(Span(title.rstrip(":"), "axis"))
    if fitting < len(comparison.columns):
        heading.append(Span(f"  and {len(comparison.columns) - fitting} more", "dim"))
    lines = [heading]
    for name, row in zip(names, comparison.rows, strict=True):
        line: list[Span] = [Span(f"  {name}")]
        for i, change in enumerate(row.changes[:fitting]):
            pad(line, offsets[i])
            line += _render_change(change)
        lines.append(line)
    return lines


def _format_row_names(names: tuple[str, ...]) -> str:
    """List a few short names in full, or else name the first and count the others."""
    if len(names) <= _NAMES_LISTED_MAX and len(all_names := join_names(names)) <= _ROW_NAMES_WIDTH_MAX:
        return all_names
    first = names[0] if len(names[0]) <= _ROW_NAMES_WIDTH_MAX else "…" + names[0][1 - _ROW_NAMES_WIDTH_MAX :]
    return f"{first} and {len(names) - 1} more" if len(names) > 1 else first


def _render_counters_and_settings(
    comparison: Differences, width: int, help_by_setting: Mapping[str, str] | None = None, prose_width: int = 0
) -> list[Line]:
    """Render the counters and the changed settings. With `help_by_setting`, also describe each setting of the fix."""
    counters = {
        name: change
        for name, change in comparison.counters.items()
        if name != "violations" or not comparison.violations_by_rule
    }
    counted = {
        comparison.rule_names.get(name, name): change for name, change in comparison.violations_by_rule.items()
    } | counters
    totals = [[Span(f"{name} ", "dim"), *_render_change(_format_numbers(change))] for name, change in counted.items()]
    settings: dict[str, list[Span]] = {
        name: [Span(f"{name} ", "dim"), Span(f"{a} → {b}")] for name, (a, b) in comparison.settings.items()
    }
    runs_differ = comparison.rows or any(change.broken != change.fixed for change in comparison.counters.values())
    minimal_fix = tuple(name for name in settings if runs_differ and name in comparison.sufficient_settings)
    return [
        *_render_labelled_list("totals", totals, width),
        *(
            _describe_fix(minimal_fix, comparison.settings, help_by_setting, prose_width or width)
            if help_by_setting
            else _render_labelled_list("fixed by", [settings[name] for name in minimal_fix], width)
        ),
        *_render_labelled_list(
            "also set" if minimal_fix else "settings",
            [settings[name] for name in settings if name not in minimal_fix],
            width,
        ),
    ]


def _describe_fix(
    minimal_fix: tuple[str, ...],
    settings: Mapping[str, tuple[str, str]],
    help_by_setting: Mapping[str, str],
    width: int,
) -> list[Line]:
    """Render each setting of the fix with its description."""
    descriptions = (
        f"{name} {settings[name][0]} → {settings[name][1]}: {' '.join(help_by_setting[name].split())}".removesuffix(
            ": "
        )
        for name in minimal_fix
    )
    return [
        line
        for number, text in enumerate(descriptions)
        for line in _render_labelled_text("" if number else "fixed by", text, width)
    ]


def _render_labelled_text(label: str, text: str, width: int) -> list[Line]:
    """Wrap `text` beside a label. Return no lines if the text is empty."""
    wrapped = wrap_to_rows(text, width - _LABEL_WIDTH - 1, "text", "", lines_max=8) if text else []
    lines = ["".join(part for part, _ in row) for row in wrapped]
    return [
        [Span(f"  {'' if number else label:<{_LABEL_WIDTH - 2}}", "heading"), Span(line, "text")]
        for number, line in enumerate(lines)
    ]


def _render_labelled_list(label: str, parts: list[list[Span]], width: int) -> list[Line]:
    """Join `parts` with dots beside a label, breaking lines only between parts."""
    lines: list[Line] = []
    line: list[Span] = [Span(f"  {label:<{_LABEL_WIDTH - 2}}", "heading")]
    for part in parts:
        if width_of(line) > _LABEL_WIDTH and width_of(line) + 3 + width_of(part) >= width:
            lines.append(line)
            line = [Span(" " * _LABEL_WIDTH)]
        line += [Span(" · ", "faint"), *part] if width_of(line) > _LABEL_WIDTH else part
    return [*lines, line] if parts else []


def _format_numbers(change: Change) -> Change:
    return Change(*(replace(value, text=group_digits(value.text)) for value in (change.broken, change.fixed)))


def _render_change(change: Change) -> list[Span]:
    """Render a value's change from the broken run to the fixed run: "2 ✖ → 1"."""
    caused_by_fault = (
        change.broken.rating == change.fixed.rating == Rating.BAD
    )  # bad in both runs, so caused by the fault
    return [
        *_render_value(change.broken, caused_by_fault=caused_by_fault),
        Span(" → ", "faint"),
        *_render_value(change.fixed, caused_by_fault=caused_by_fault),
    ]


def _render_value(value: RatedValue, *, caused_by_fault: bool) -> list[Span]:
    glyph, style = (" ▒", "warn") if caused_by_fault else _MARK_BY_RATING[value.rating]
    return [Span(f"{value.text or '·'}{glyph}", style or ("" if value.text else "faint"))]
