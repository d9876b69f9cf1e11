"""The main pane of the demo, with one layout per step: question, broken run, fixes, fixed run and lesson.

All content comes from the incident spec and from real runs. When space is short, blank lines are dropped before text.
A side is one of the two runs: "broken", or "canonical" for the fixed variant.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from itertools import chain, zip_longest

from scenarios.spec.questions import Answer, letter_of
from tui.modes.demo.panes.agenda import agenda_rows
from tui.modes.demo.panes.impact import IMPACT_LINES, side_lines
from tui.modes.demo.panes.lanes import lanes
from tui.modes.demo.panes.steps import visible_view
from tui.modes.demo.state import DemoState
from tui.modes.incidents.panes.run_panel import render_diagram
from tui.modes.incidents.panes.timeline import DEMO_LEGEND_ENTRIES, legend
from tui.modes.incidents.state import IncidentState
from tui.modes.incidents.view import SIDES, IncidentDetails, IncidentView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit, width_of, wrap_to_rows

MARGIN = 3  # cells
SMALL_HEIGHT = 18  # the pane's height in a 24-row terminal
NO_BREAK_SPACE = "\u00a0"  # keeps a setting and its values on one line
TEXT_CELLS_MAX = 90  # longer lines are hard to read from a distance
Lines = list[Row]


def rows(view: IncidentView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the current step, or the agenda if it is open."""
    state = ui.of(DemoState)
    if state.agenda_cursor >= 0:
        return fit(agenda_rows(state, width, height), width, height, ascii=ui.ascii)
    if not state.slugs or view.incident is None or view.incident.slug != state.slug:
        return fit([[], [(" " * MARGIN, ""), ("Loading the next incident.", "dim")]], width, height)
    return fit(
        _STEPS[state.step](visible_view(view, ui), view.incident, ui, width, height), width, height, ascii=ui.ascii
    )


def _question_step(view: IncidentView, incident: IncidentDetails, ui: UiState, width: int, height: int) -> Lines:
    """Lay out the opening question and its candidate answers."""
    question = incident.questions
    if question.headline:
        return _with_blank_lines([*_question_texts(incident, width), *_answers(question.outcomes, width)], height - 1)
    requirement = (
        _text(question.objective, "title", width, lead="Requirement: ")
        if question.objective
        else _text(incident.title, "title", width)
    )
    alerts = [row for alert in question.alerts for row in _text(alert, "warn", width, lead="▲ ")]
    return _with_blank_lines(
        [requirement, alerts, [_line("What is the root cause?", "title")], *_answers(question.causes, width)], height
    )


def _broken_run_step(view: IncidentView, incident: IncidentDetails, ui: UiState, width: int, height: int) -> Lines:
    """Lay out the broken run: its impact number and its diagram or timeline."""
    texts = _question_texts(incident, width)
    # A small terminal omits the headline to leave room for the diagram.
    question = [(), *chain(*texts)] if height > SMALL_HEIGHT else [*chain(*texts[1:])]
    above = [*question, (), *(_indented(line) for line in side_lines(view, "broken")), ()]
    drawn, is_timeline = _drawing_by_side(view, ("broken",), ui, width - 2 * MARGIN, height - len(above))
    lines = [*above, *map(_indented, drawn["broken"])]
    return _with_legend(lines, width, height) if is_timeline else lines


def _fixes_step(view: IncidentView, incident: IncidentDetails, ui: UiState, width: int, height: int) -> Lines:
    """Lay out the root cause and the candidate fixes."""
    causes = _correct_answers(incident.questions.causes, width)
    cause_lines = [_line("Root cause:", "dim"), *causes] if causes else []
    if incident.questions.outcome_question:
        cause_lines = [
            *_text(incident.questions.outcome_question, "dim", width),
            *_correct_answers(incident.questions.outcomes, width),
            *_correct_cause(incident, width),
        ]
    question = [_line("Which change fixes the failure?", "title")]
    return _with_blank_lines([cause_lines, question, *_answers(incident.questions.fixes, width)], height)


def _fixed_run_step(view: IncidentView, incident: IncidentDetails, ui: UiState, width: int, height: int) -> Lines:
    """Lay out the fixed run beside the broken run, below the settings that changed."""
    changed = _changed_settings(view, width, "Changed: ")
    numbers = _impact_of_both_sides(view, width)
    above = [(), *changed, *numbers] if height > SMALL_HEIGHT else [*changed, *numbers[1:]]
    drawn, is_timeline = _drawing_by_side(view, SIDES, ui, width // 2 - MARGIN - 1, height - len(above))
    lines = [*above, *_two_columns([drawn[side] for side in SIDES], width)]
    return _with_legend(lines, width, height) if is_timeline else lines


def _lesson_step(view: IncidentView, incident: IncidentDetails, ui: UiState, width: int, height: int) -> Lines:
    """Lay out the impact of both runs, the fix and the lesson."""
    fix = [*_correct_answers(incident.questions.fixes, width), *_changed_settings(view, width, "   Changed: ")]
    references = _text("; ".join(incident.references), "dim", width, lead="See also: ") if incident.references else []
    return [
        *_impact_of_both_sides(view, width),
        *_with_blank_lines(
            [fix, _text(incident.lesson, "title", width, lines_max=6), references], height - IMPACT_LINES - 2
        ),
    ]


_STEPS: dict[str, Callable[[IncidentView, IncidentDetails, UiState, int, int], Lines]] = {
    "question": _question_step,
    "broken": _broken_run_step,
    "remedies": _fixes_step,
    "canonical": _fixed_run_step,
    "lesson": _lesson_step,
}
assert tuple(_STEPS) == DemoState.STEPS, "every step needs a layout"


def _question_texts(incident: IncidentDetails, width: int) -> list[Lines]:
    """Render the headline and the audience question, if the spec has them."""
    return (
        [_text(incident.questions.headline, "title", width), _text(incident.questions.outcome_question, "warn", width)]
        if incident.questions.headline
        else []
    )


def _changed_settings(view: IncidentView, width: int, label: str) -> Lines:
    """List every setting that differs between the runs. The fixed run may change more than the quiz answer names."""
    changes = [
        f"{name} {before} → {after}".replace(" ", NO_BREAK_SPACE)
        for name, (before, after) in view.changed_settings().items()
    ]
    lines = (
        _text(f"{NO_BREAK_SPACE}· ".join(changes), "text", width, lead=label, lines_max=len(changes) + 1)
        if changes
        else []
    )
    return [tuple((text.replace(NO_BREAK_SPACE, " "), style) for text, style in row) for row in lines]


def _correct_cause(incident: IncidentDetails, width: int) -> Lines:
    cause = next((answer.text for answer in incident.questions.causes if answer.right), "")
    return _text(cause, "dim", width, lead="   Cause: ") if cause else []


# ---- texts -----------------------------------------------------------------------------------------------------------


def _indented(line: Sequence[Span]) -> Row:
    return ((" " * MARGIN, ""), *line)


def _line(text: str, style: str) -> Row:
    return _indented([(text, style)])


def _text(text: str, style: str, width: int, lead: str = "", lead_style: str = "dim", lines_max: int = 3) -> Lines:
    """Wrap and indent a paragraph. `lead` is a prefix for the first line."""
    text_width = min(TEXT_CELLS_MAX, width - 2 * MARGIN)
    return [_indented(row) for row in wrap_to_rows(text, text_width, style, lead, lead_style, lines_max)]


def _answers(answers: Sequence[Answer], width: int) -> list[Lines]:
    """Render the options of a multiple-choice question, each with its letter."""
    return [_text(answer.text, "text", width, f"{letter_of(i)}   ", "key") for i, answer in enumerate(answers)]


def _correct_answers(answers: Sequence[Answer], width: int) -> Lines:
    return [
        row
        for i, answer in enumerate(answers)
        if answer.right
        for row in _text(answer.text, "title", width, f"{letter_of(i)}  ", "good")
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


def _drawing_by_side(
    view: IncidentView, sides: Sequence[str], ui: UiState, width: int, height: int
) -> tuple[dict[str, Sequence[Sequence[Span]]], bool]:
    """Draw each started run as the incident's diagram if it fits, or else as a timeline.

    Return the drawings by side, and whether they are timelines.
    """
    started = {side: view.runs[side] for side in sides if side in view.runs and view.runs[side].workload_start_ns}
    runs = list(started.values())
    diagrams = [render_diagram(run, runs, ui.changed(IncidentState, process=""), width, height) for run in runs]
    # A row may use the spare cell to the right of its column.
    shown = [drawn for drawn in diagrams if drawn is not None and all(width_of(row) <= width + 1 for row in drawn)]
    if is_timeline := len(shown) < len(runs):
        shown = lanes(runs, [width] * len(runs), height - 1)  # one row is for the legend
    return {**dict.fromkeys(sides, ()), **dict(zip(started, shown, strict=True))}, is_timeline


def _with_legend(lines: Lines, width: int, height: int) -> Lines:
    """Append the timeline's legend. A double-spaced timeline gives up its trailing blank row if necessary."""
    return [*lines[: height - 1], ((" ", ""), *legend(width - 1, DEMO_LEGEND_ENTRIES))]


def _impact_of_both_sides(view: IncidentView, width: int) -> Lines:
    """Render the impact numbers of both runs side by side."""
    return [(), *_two_columns([side_lines(view, side) for side in SIDES], width), ()]


def _two_columns(columns: Sequence[Sequence[Sequence[Span]]], width: int) -> Lines:
    lines: Lines = []
    for left, right in zip_longest(*columns, fillvalue=()):
        spans = list(fit([_indented(left)], width // 2, 1)[0])
        spans.append((" " * (width // 2 - width_of(spans)), ""))
        lines.append((*spans, *_indented(right)))
    return lines
