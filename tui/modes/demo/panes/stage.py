"""The main pane of the demo, with one layout per step: question, broken run, fixes, fixed run and lesson.

All content comes from the incident spec and from real runs. When space is short, blank lines are dropped before text.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from itertools import chain, zip_longest

from scenarios.spec.questions import Answer, letter_of
from tui.modes.demo.panes.agenda import render_agenda
from tui.modes.demo.panes.impact import IMPACT_HEIGHT, render_impact
from tui.modes.demo.panes.lanes import render_timelines
from tui.modes.demo.panes.steps import hide_runs_during_restart
from tui.modes.demo.state import DemoState
from tui.modes.incidents.details import IncidentDetails
from tui.modes.incidents.panes.run_panel import render_diagram
from tui.modes.incidents.panes.timeline import DEMO_LEGEND_ENTRIES, render_legend
from tui.modes.incidents.setting_values import differing_values
from tui.modes.incidents.state import BROKEN, FIXED, VARIANTS, IncidentState
from tui.modes.incidents.view import IncidentView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit, width_of, wrap_to_rows

MARGIN_WIDTH = 3  # cells
SMALL_PANE_HEIGHT = 18  # the pane's height in a 24-row terminal
NO_BREAK_SPACE = "\u00a0"  # keeps a setting and its values on one line
TEXT_WIDTH_MAX = 90  # longer lines are hard to read from a distance
RING_WIDTH_MIN = 70  # in a narrower ring, the servers' status texts run into the outline
Lines = list[Row]


def rows(view: IncidentView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the current step, or the agenda if it is open."""
    state = ui.mode_state(DemoState)
    if state.agenda_cursor >= 0:
        return fit(render_agenda(state, width, height), width, height, ascii=ui.ascii)
    if not state.slugs or view.incident is None or view.incident.slug != state.slug:
        return fit([[], [(" " * MARGIN_WIDTH, ""), ("Loading the next incident.", "dim")]], width, height)
    return fit(
        _RENDERER_BY_STEP[state.step](hide_runs_during_restart(view, ui), view.incident, ui, width, height),
        width,
        height,
        ascii=ui.ascii,
    )


def _render_question_step(view: IncidentView, incident: IncidentDetails, ui: UiState, width: int, height: int) -> Lines:
    """Lay out the opening question and its candidate answers."""
    question = incident.questions
    if question.headline:
        return _with_blank_lines(
            [*_render_question_texts(incident, width), *_render_answers(question.outcomes, width)], height - 1
        )
    requirement = (
        _render_paragraph(question.objective, "title", width, prefix="Requirement: ")
        if question.objective
        else _render_paragraph(incident.title, "title", width)
    )
    alerts = [row for alert in question.alerts for row in _render_paragraph(alert, "warn", width, prefix="▲ ")]
    return _with_blank_lines(
        [
            requirement,
            alerts,
            [_render_line("What is the root cause?", "title")],
            *_render_answers(question.causes, width),
        ],
        height,
    )


def _render_broken_run_step(
    view: IncidentView, incident: IncidentDetails, ui: UiState, width: int, height: int
) -> Lines:
    """Lay out the broken run: its impact number and its diagram or timeline."""
    texts = _render_question_texts(incident, width)
    # A small terminal omits the headline to leave room for the diagram.
    question = [(), *chain(*texts)] if height > SMALL_PANE_HEIGHT else [*chain(*texts[1:])]
    above = [*question, (), *(_indent(line) for line in render_impact(view, BROKEN)), ()]
    drawn, is_timeline = _draw_runs(view, (BROKEN,), ui, width - 2 * MARGIN_WIDTH, height - len(above))
    lines = [*above, *map(_indent, drawn[BROKEN])]
    return _with_legend(lines, width, height) if is_timeline else lines


def _render_fixes_step(view: IncidentView, incident: IncidentDetails, ui: UiState, width: int, height: int) -> Lines:
    """Lay out the root cause and the candidate fixes."""
    causes = _render_correct_answers(incident.questions.causes, width)
    cause_lines = [_render_line("Root cause:", "dim"), *causes] if causes else []
    if incident.questions.outcome_question:
        cause_lines = [
            *_render_paragraph(incident.questions.outcome_question, "dim", width),
            *_render_correct_answers(incident.questions.outcomes, width),
            *_render_correct_cause(incident, width),
        ]
    question = [_render_line("Which change fixes the failure?", "title")]
    return _with_blank_lines([cause_lines, question, *_render_answers(incident.questions.fixes, width)], height)


def _render_fixed_run_step(
    view: IncidentView, incident: IncidentDetails, ui: UiState, width: int, height: int
) -> Lines:
    """Lay out the fixed run beside the broken run, below the settings that changed."""
    changed = _render_changed_settings(view, width, "Changed: ")
    numbers = _render_impact_of_both_variants(view, width)
    above = [(), *changed, *numbers] if height > SMALL_PANE_HEIGHT else [*changed, *numbers[1:]]
    drawn, is_timeline = _draw_runs(view, VARIANTS, ui, width // 2 - MARGIN_WIDTH - 1, height - len(above))
    lines = [*above, *_join_two_columns([drawn[variant] for variant in VARIANTS], width)]
    return _with_legend(lines, width, height) if is_timeline else lines


def _render_lesson_step(view: IncidentView, incident: IncidentDetails, ui: UiState, width: int, height: int) -> Lines:
    """Lay out the impact of both runs, the fix and the lesson."""
    fix = [
        *_render_correct_answers(incident.questions.fixes, width),
        *_render_changed_settings(view, width, "   Changed: "),
    ]
    references = (
        _render_paragraph("; ".join(incident.references), "dim", width, prefix="See also: ")
        if incident.references
        else []
    )
    return [
        *_render_impact_of_both_variants(view, width),
        *_with_blank_lines(
            [fix, _render_paragraph(incident.lesson, "title", width, lines_max=6), references],
            height - IMPACT_HEIGHT - 2,
        ),
    ]


_RENDERER_BY_STEP: dict[str, Callable[[IncidentView, IncidentDetails, UiState, int, int], Lines]] = {
    "question": _render_question_step,
    BROKEN: _render_broken_run_step,
    "remedies": _render_fixes_step,
    FIXED: _render_fixed_run_step,
    "lesson": _render_lesson_step,
}
assert tuple(_RENDERER_BY_STEP) == DemoState.STEPS, "every step needs a layout"


def _render_question_texts(incident: IncidentDetails, width: int) -> list[Lines]:
    """Render the headline and the audience question, if the spec has them."""
    return (
        [
            _render_paragraph(incident.questions.headline, "title", width),
            _render_paragraph(incident.questions.outcome_question, "warn", width),
        ]
        if incident.questions.headline
        else []
    )


def _render_changed_settings(view: IncidentView, width: int, label: str) -> Lines:
    """List every setting that differs between the two runs, including any that the correct fix does not mention."""
    changes = [
        f"{name} {before} → {after}".replace(" ", NO_BREAK_SPACE)
        for name, (before, after) in differing_values(view).items()
    ]
    lines = (
        _render_paragraph(f"{NO_BREAK_SPACE}· ".join(changes), "text", width, prefix=label, lines_max=len(changes) + 1)
        if changes
        else []
    )
    return [tuple((text.replace(NO_BREAK_SPACE, " "), style) for text, style in row) for row in lines]


def _render_correct_cause(incident: IncidentDetails, width: int) -> Lines:
    cause = next((answer.text for answer in incident.questions.causes if answer.right), "")
    return _render_paragraph(cause, "dim", width, prefix="   Cause: ") if cause else []


# ---- texts -----------------------------------------------------------------------------------------------------------


def _indent(line: Sequence[Span]) -> Row:
    return ((" " * MARGIN_WIDTH, ""), *line)


def _render_line(text: str, style: str) -> Row:
    return _indent([(text, style)])


def _render_paragraph(
    text: str, style: str, width: int, prefix: str = "", prefix_style: str = "dim", lines_max: int = 3
) -> Lines:
    """Wrap and indent a paragraph. `prefix` precedes the first line."""
    text_width = min(TEXT_WIDTH_MAX, width - 2 * MARGIN_WIDTH)
    return [_indent(row) for row in wrap_to_rows(text, text_width, style, prefix, prefix_style, lines_max)]


def _render_answers(answers: Sequence[Answer], width: int) -> list[Lines]:
    """Render the options of a multiple-choice question, each with its letter."""
    return [
        _render_paragraph(answer.text, "text", width, f"{letter_of(i)}   ", "key") for i, answer in enumerate(answers)
    ]


def _render_correct_answers(answers: Sequence[Answer], width: int) -> Lines:
    return [
        row
        for i, answer in enumerate(answers)
        if answer.right
        for row in _render_paragraph(answer.text, "title", width, f"{letter_of(i)}  ", "good")
    ]


def _with_blank_lines(parts: Sequence[Lines], height: int) -> Lines:
    """Join the non-empty parts, with up to two blank lines above each as `height` allows."""
    parts = [part for part in parts if part]
    used = sum(map(len, parts))
    blank_count = min(2, (height - used) // max(1, len(parts)))
    lines: Lines = []
    for part in parts:
        lines += [()] * max(0, blank_count)
        lines += part
    return lines


# ---- runs ------------------------------------------------------------------------------------------------------------


def _draw_runs(
    view: IncidentView, variants: Sequence[str], ui: UiState, width: int, height: int
) -> tuple[dict[str, Sequence[Sequence[Span]]], bool]:
    """Draw each started run as the incident's diagram if it fits, or else as a timeline.

    Return the drawings by variant, and whether they are timelines.
    """
    started = {
        variant: view.runs[variant]
        for variant in variants
        if variant in view.runs and view.runs[variant].workload_start_ns
    }
    runs = list(started.values())
    diagrams = [
        render_diagram(run, runs, ui.with_mode_fields(IncidentState, process=""), width, height)
        for run in runs
        if not run.view_spec.ring or width >= RING_WIDTH_MIN
    ]
    # A row may use the spare cell to the right of its column.
    shown = [drawn for drawn in diagrams if drawn is not None and all(width_of(row) <= width + 1 for row in drawn)]
    if is_timeline := len(shown) < len(runs):
        shown = render_timelines(runs, [width] * len(runs), height - 1)  # one row is for the legend
    return {**dict.fromkeys(variants, ()), **dict(zip(started, shown, strict=True))}, is_timeline


def _with_legend(lines: Lines, width: int, height: int) -> Lines:
    """Append the timeline's legend. A double-spaced timeline gives up its trailing blank row if necessary."""
    return [*lines[: height - 1], ((" ", ""), *render_legend(width - 1, DEMO_LEGEND_ENTRIES))]


def _render_impact_of_both_variants(view: IncidentView, width: int) -> Lines:
    """Render the impact numbers of both runs side by side."""
    return [(), *_join_two_columns([render_impact(view, variant) for variant in VARIANTS], width), ()]


def _join_two_columns(columns: Sequence[Sequence[Sequence[Span]]], width: int) -> Lines:
    lines: Lines = []
    for left, right in zip_longest(*columns, fillvalue=()):
        spans = list(fit([_indent(left)], width // 2, 1)[0])
        spans.append((" " * (width // 2 - width_of(spans)), ""))
        lines.append((*spans, *_indent(right)))
    return lines
