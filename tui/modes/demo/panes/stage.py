"""The main pane of the demo, with one layout per step: question, broken run, fixes, fixed run and lesson.

All content comes from the incident spec and from real runs. When space is short, blank lines are dropped before text.
"""

from collections.abc import Callable, Sequence

from scenarios.spec.questions import FIX_QUESTION, Answer, letter_of
from tui.modes.demo.panes.agenda import render_agenda
from tui.modes.demo.panes.steps import hide_runs_during_restart
from tui.modes.demo.state import DemoState
from tui.modes.incidents.details import IncidentDetails
from tui.modes.incidents.panes.drawings.picture import render_comparison, render_picture
from tui.modes.incidents.setting_values import describe_changes
from tui.modes.incidents.state import BROKEN, FIXED
from tui.modes.incidents.view import IncidentView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit, width_of, wrap_to_rows

MARGIN_WIDTH = 3  # cells
TEXT_WIDTH_MAX = 90  # longer lines are hard to read from a distance
_EXPLANATION_HEIGHT = 2  # what a built-in explanation needs at 80 columns
_EXPLANATION_LINES_MAX = 5
_CHANGED_LABEL = " Changed: "
_LESSON_LINES_MAX = 6
_LESSON_STYLE = "title+tinted"
_PICTURES_HEIGHT = 22  # enough for the cards and eight spaced steps
Lines = list[Row]


def rows(view: IncidentView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the current step, or the agenda if it is open."""
    state = ui.mode_state(DemoState)
    if state.agenda_cursor >= 0:
        return fit(render_agenda(state, width, height), width, height, ascii=ui.ascii)
    if not state.slugs or view.incident is None or view.incident.slug != state.slug:
        return fit([[], [Span(" " * MARGIN_WIDTH), Span("Loading the next incident.", "dim")]], width, height)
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
            [_render_line(question.opening[0], "title")],
            *_render_answers(question.causes, width),
        ],
        height,
    )


def _render_run_step(view: IncidentView, incident: IncidentDetails, ui: UiState, width: int, height: int) -> Lines:
    """Draw the picture of the step's run, at the moment that the presenter has stepped to."""
    state = ui.mode_state(DemoState)
    changed = _render_changed_settings(view, width) if state.step == FIXED else []
    return _put_above(render_picture(view, state.step, ui, width, height - len(changed), state.moment), changed, height)


def _render_fixes_step(view: IncidentView, incident: IncidentDetails, ui: UiState, width: int, height: int) -> Lines:
    """Lay out the root cause and the candidate fixes, or draw the trial of one of them."""
    state = ui.mode_state(DemoState)
    if state.trial is not None:
        position = state.chosen_fixes[-1]
        label = f" Trying {letter_of(position)}: "
        tried = wrap_to_rows(incident.questions.fixes[position].text, width, "warn", label, lines_max=2)
        picture = render_picture(state.trial, BROKEN, ui, width, height - len(tried), state.moment)
        return _put_above(picture, tried, height)
    causes = _render_correct_answers(incident.questions.causes, width)
    cause_lines = [_render_line("Root cause:", "dim"), *causes] if causes else []
    if incident.questions.outcome_question:
        cause_lines = [
            *_render_paragraph(incident.questions.outcome_question, "dim", width),
            *_render_correct_answers(incident.questions.outcomes, width),
            *_render_correct_cause(incident, width),
        ]
    question = [_render_line(FIX_QUESTION, "title")]
    fixes = incident.questions.fixes
    answers = _render_answers(fixes, width)
    for position in state.chosen_fixes:
        answers[position] = _render_marked_fix(fixes[position], position, width)
    explanation: Lines = []
    if chosen := state.find_chosen_fix(view):
        explanation = _render_explanation(view, chosen, width)
        answers[state.chosen_fixes[-1]] += explanation
    # Rows are reserved for the explanation, so that the spacing does not change when it appears.
    reserved_height = max(0, _EXPLANATION_HEIGHT - len(explanation))
    parts = [cause_lines, question, *answers]
    if explanation and sum(map(len, parts)) > height:
        parts.remove(cause_lines)
    return _with_blank_lines(parts, height - reserved_height)


def render_explained_fixes(view: IncidentView, ui: UiState, width: int, height: int) -> Lines:
    """Lay out every candidate fix with its explanation, for a reader who has no presenter to ask."""
    assert view.incident is not None
    parts = []
    for position, fix in enumerate(view.incident.questions.fixes):
        parts.append(_render_marked_fix(fix, position, width) + _render_explanation(view, fix, width))
    return fit(_with_blank_lines(parts, height), width, height, ascii=ui.ascii)


def _render_marked_fix(fix: Answer, position: int, width: int) -> Lines:
    mark, style = Span("✓", "good") if fix.right else ("✖", "bad")
    return _render_paragraph(fix.text, style, width, f"{letter_of(position)} {mark} ", style)


def _render_explanation(view: IncidentView, fix: Answer, width: int) -> Lines:
    text = fix.explanation
    if fix.right:
        text = f"In the fixed run: {'; '.join(describe_changes(view))}."
    return _render_paragraph(text, "text", width, prefix="    ", lines_max=_EXPLANATION_LINES_MAX)


def _render_lesson_step(view: IncidentView, incident: IncidentDetails, ui: UiState, width: int, height: int) -> Lines:
    """Lay out both pictures above the lesson. The references are shown only if the pictures can spare their rows."""
    # The tint sets the text apart from the picture, which may need every other row.
    text = wrap_to_rows(incident.lesson, width, _LESSON_STYLE, " ", _LESSON_STYLE, _LESSON_LINES_MAX)
    lines: Lines = [(*row, Span(" " * (width - width_of(row)), _LESSON_STYLE)) for row in text]
    if incident.references and height - len(lines) > _PICTURES_HEIGHT:
        lines += wrap_to_rows("; ".join(incident.references), width - 2, "dim", " See also: ", lines_max=2)
    return _put_above(render_comparison(view, ui, width, height - len(lines)), lines, height)


def _put_above(picture: Lines, lines: Lines, height: int) -> Lines:
    return [*picture, *[()] * (height - len(lines) - len(picture)), *lines]


_RENDERER_BY_STEP: dict[str, Callable[[IncidentView, IncidentDetails, UiState, int, int], Lines]] = {
    "question": _render_question_step,
    BROKEN: _render_run_step,
    "remedies": _render_fixes_step,
    FIXED: _render_run_step,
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


def _render_changed_settings(view: IncidentView, width: int) -> Lines:
    """List every setting that differs between the two runs, including any that the correct fix does not mention."""
    changes = describe_changes(view)
    if not changes:
        return []
    return wrap_to_rows("; ".join(changes), width, "text", _CHANGED_LABEL, lines_max=len(changes) + 1)


def _render_correct_cause(incident: IncidentDetails, width: int) -> Lines:
    cause = next((answer.text for answer in incident.questions.causes if answer.right), "")
    return _render_paragraph(cause, "dim", width, prefix="   Cause: ") if cause else []


# ---- texts -----------------------------------------------------------------------------------------------------------


def _indent(line: Sequence[Span]) -> Row:
    return (Span(" " * MARGIN_WIDTH), *line)


def _render_line(text: str, style: str) -> Row:
    return _indent([Span(text, style)])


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
