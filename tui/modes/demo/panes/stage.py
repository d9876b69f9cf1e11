"""The main pane of the demo, with one layout per step: question, broken run, fixes, fixed run and lesson.

All content comes from the incident spec and from real runs. When space is short, blank lines are dropped before text.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from itertools import chain, zip_longest

from scenarios.card.questions import Answer, letter_of
from tui.modes.demo.panes.agenda import agenda_rows
from tui.modes.demo.panes.impact import LINES, side_lines
from tui.modes.demo.panes.lanes import lanes
from tui.modes.demo.panes.steps import visible_view
from tui.modes.demo.state import DemoState
from tui.modes.incidents.panes.run_panel import drawing
from tui.modes.incidents.panes.timeline import LANE_SYMBOLS, legend
from tui.modes.incidents.state import IncidentState
from tui.modes.incidents.view import SIDES, IncidentCard, IncidentView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit, width_of, wrapped

MARGIN = 3  # cells
SMALL = 18  # pane height in a 24-row terminal
KEPT_TOGETHER = "\u00a0"  # keeps a setting and its values on one line
TEXT_CELLS_MAX = 90  # longer lines are hard to read from a distance
Lines = list[Row]


def rows(view: IncidentView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the current step, or the agenda if it is open."""
    state = ui.of(DemoState)
    if state.chosen >= 0:
        return fit(agenda_rows(state, width, height), width, height, ascii=ui.ascii)
    if not state.stops or view.card is None or view.card.slug != state.slug:
        return fit([[], [(" " * MARGIN, ""), ("Loading the next incident.", "dim")]], width, height)
    return fit(_STEPS[state.step](visible_view(view, ui), view.card, ui, width, height), width, height, ascii=ui.ascii)


def _question(view: IncidentView, card: IncidentCard, ui: UiState, width: int, height: int) -> Lines:
    """Lay out the opening question and its candidate answers."""
    question = card.questions
    if question.headline:
        return _with_blank_lines([*_question_texts(card, width), *_answers(question.guesses, width)], height - 1)
    promise = _text(question.promise, "title", width, lead="Requirement: ")
    alerts = [row for alert in question.alerts for row in _text(alert, "warn", width, lead="▲ ")]
    return _with_blank_lines(
        [promise, alerts, [_line("What is the root cause?", "title")], *_answers(question.causes, width)], height
    )


def _broken(view: IncidentView, card: IncidentCard, ui: UiState, width: int, height: int) -> Lines:
    """Lay out the broken run: its impact number and its diagram or timeline."""
    texts = _question_texts(card, width)
    # A small terminal omits the headline to leave room for the diagram.
    question = [(), *chain(*texts)] if height > SMALL else [*chain(*texts[1:])]
    above = [*question, (), *(_indented(line) for line in side_lines(view, "broken")), ()]
    drawn, is_timeline = _drawing_by_side(view, ("broken",), ui, width - 2 * MARGIN, height - len(above))
    lines = [*above, *map(_indented, drawn["broken"])]
    return _with_legend(lines, width, height) if is_timeline else lines


def _remedies(view: IncidentView, card: IncidentCard, ui: UiState, width: int, height: int) -> Lines:
    """Lay out the root cause and the candidate fixes."""
    cause_lines = [_line("Root cause:", "dim"), *_correct_answers(card.questions.causes, width)]
    if card.questions.guess:
        cause_lines = [
            *_text(card.questions.guess, "dim", width),
            *_correct_answers(card.questions.guesses, width),
            *_correct_cause(card, width),
        ]
    question = [_line("Which change is the fix?", "title")]
    return _with_blank_lines([cause_lines, question, *_answers(card.questions.remedies, width)], height)


def _canonical(view: IncidentView, card: IncidentCard, ui: UiState, width: int, height: int) -> Lines:
    """Lay out the fixed run beside the broken run, below the settings that changed."""
    changed = _changed_settings(view, width, "Changed: ")
    numbers = _impact_of_both_sides(view, width)
    above = [(), *changed, *numbers] if height > SMALL else [*changed, *numbers[1:]]
    drawn, is_timeline = _drawing_by_side(view, SIDES, ui, width // 2 - MARGIN - 1, height - len(above))
    lines = [*above, *_two_columns([drawn[side] for side in SIDES], width)]
    return _with_legend(lines, width, height) if is_timeline else lines


def _lesson(view: IncidentView, card: IncidentCard, ui: UiState, width: int, height: int) -> Lines:
    """Lay out the impact of both runs, the fix and the lesson."""
    fix = [*_correct_answers(card.questions.remedies, width), *_changed_settings(view, width, "   Changed: ")]
    references = _text("; ".join(card.happened), "dim", width, lead="See also: ") if card.happened else []
    return [
        *_impact_of_both_sides(view, width),
        *_with_blank_lines([fix, _text(card.lesson, "title", width, lines_max=6), references], height - LINES - 2),
    ]


_STEPS: dict[str, Callable[[IncidentView, IncidentCard, UiState, int, int], Lines]] = {
    "question": _question,
    "broken": _broken,
    "remedies": _remedies,
    "canonical": _canonical,
    "lesson": _lesson,
}
assert tuple(_STEPS) == DemoState.STEPS, "every step needs a layout"


def _question_texts(card: IncidentCard, width: int) -> list[Lines]:
    """Render the headline and the audience question, if the spec has them."""
    return (
        [_text(card.questions.headline, "title", width), _text(card.questions.guess, "warn", width)]
        if card.questions.headline
        else []
    )


def _changed_settings(view: IncidentView, width: int, label: str) -> Lines:
    """List every setting that differs between the runs. The fixed run may change more than the quiz answer names."""
    changes = [
        f"{name} {before} → {after}".replace(" ", KEPT_TOGETHER)
        for name, (before, after) in view.changed_settings().items()
    ]
    lines = (
        _text(f"{KEPT_TOGETHER}· ".join(changes), "text", width, lead=label, lines_max=len(changes) + 1)
        if changes
        else []
    )
    return [tuple((text.replace(KEPT_TOGETHER, " "), style) for text, style in row) for row in lines]


def _correct_cause(card: IncidentCard, width: int) -> Lines:
    cause = next(answer.text for answer in card.questions.causes if answer.right)
    return _text(cause, "dim", width, lead="   Cause: ")


# ---- texts -----------------------------------------------------------------------------------------------------------


def _indented(line: Sequence[Span]) -> Row:
    return ((" " * MARGIN, ""), *line)


def _line(text: str, style: str) -> Row:
    return _indented([(text, style)])


def _text(text: str, style: str, width: int, lead: str = "", lead_style: str = "dim", lines_max: int = 3) -> Lines:
    room = min(TEXT_CELLS_MAX, width - 2 * MARGIN)
    return [_indented(row) for row in wrapped(text, room, style, lead, lead_style, lines_max)]


def _answers(answers: Sequence[Answer], width: int) -> list[Lines]:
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
    between = min(2, (height - used) // max(1, len(parts)))
    lines: Lines = []
    for part in parts:
        lines += [()] * max(0, between)
        lines += part
    return lines


# ---- runs ------------------------------------------------------------------------------------------------------------


def _drawing_by_side(
    view: IncidentView, sides: Sequence[str], ui: UiState, width: int, height: int
) -> tuple[dict[str, Sequence[Sequence[Span]]], bool]:
    """Draw each started run as the incident's diagram if it fits, or else as a timeline.

    Return the drawings by side, and whether they are timelines.
    """
    started = {side: view.runs[side] for side in sides if side in view.runs and view.runs[side].went_ns}
    runs = list(started.values())
    diagrams = [drawing(run, runs, ui.changed(IncidentState, process=""), width, height) for run in runs]
    # A row may use the spare cell to the right of its column.
    shown = [drawn for drawn in diagrams if drawn is not None and all(width_of(row) <= width + 1 for row in drawn)]
    if is_timeline := len(shown) < len(runs):
        shown = lanes(runs, [width] * len(runs), height - 1)  # one row is for the legend
    return {**dict.fromkeys(sides, ()), **dict(zip(started, shown, strict=True))}, is_timeline


def _with_legend(lines: Lines, width: int, height: int) -> Lines:
    """Append the timeline's legend. A double-spaced timeline gives up its trailing blank row if necessary."""
    return [*lines[: height - 1], ((" ", ""), *legend(width - 1, LANE_SYMBOLS))]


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
