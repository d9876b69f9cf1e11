"""What the room looks at: a question, the broken run, what would help, the canonical run beside it, the lesson.

Law 1: all of it is from the card and from real runs; what is not known yet is not shown.
Law 2: one thing at a time, with room around it: where there is little, blank lines go first and words last.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from itertools import chain, zip_longest

from scenarios.card.questions import Answer, letter_of
from tui.modes.demo.panes.agenda import listed
from tui.modes.demo.panes.impact import LINES, side_lines
from tui.modes.demo.panes.lanes import lanes
from tui.modes.demo.panes.steps import on_stage
from tui.modes.demo.state import DemoState
from tui.modes.incidents.panes.run_panel import drawing
from tui.modes.incidents.panes.timeline import LANE_SYMBOLS, legend
from tui.modes.incidents.state import IncidentState
from tui.modes.incidents.view import SIDES, IncidentCard, IncidentView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit, width_of, wrapped

MARGIN = 3  # cells
SMALL = 18  # rows of the stage in a terminal of 24
KEPT_TOGETHER = "\u00a0"  # a setting and its values stand on one line
TEXT_CELLS_MAX = 90  # a longer line is not read from afar
Lines = list[Row]


def rows(view: IncidentView, ui: UiState, width: int, height: int) -> list[Row]:
    """The step that the talk has come to, or its list."""
    state = ui.of(DemoState)
    if state.chosen >= 0:
        return fit(listed(state, width, height), width, height, ascii=ui.ascii)
    if not state.stops or view.card is None or view.card.slug != state.slug:
        return fit([[], [(" " * MARGIN, ""), ("Loading the next incident.", "dim")]], width, height)
    return fit(_STEPS[state.step](on_stage(view, ui), view.card, ui, width, height), width, height, ascii=ui.ascii)


def _question(view: IncidentView, card: IncidentCard, ui: UiState, width: int, height: int) -> Lines:
    asked = card.questions
    if asked.headline:
        return _with_blank_lines([*_question_texts(card, width), *_answers(asked.guesses, width)], height - 1)
    promise = _text(asked.promise, "title", width, lead="Requirement: ")
    alerts = [row for alert in asked.alerts for row in _text(alert, "warn", width, lead="▲ ")]
    return _with_blank_lines(
        [promise, alerts, [_line("What is the root cause?", "title")], *_answers(asked.causes, width)], height
    )


def _broken(view: IncidentView, card: IncidentCard, ui: UiState, width: int, height: int) -> Lines:
    told = _question_texts(card, width)
    asked = (
        [(), *chain(*told)] if height > SMALL else [*chain(*told[1:])]
    )  # there a drawing needs the room more than the headline
    above = [*asked, (), *(_indented(line) for line in side_lines(view, "broken")), ()]
    drawn, is_timeline = _drawing_by_side(view, ("broken",), ui, width - 2 * MARGIN, height - len(above))
    lines = [*above, *map(_indented, drawn["broken"])]
    return _with_legend(lines, width, height) if is_timeline else lines


def _remedies(view: IncidentView, card: IncidentCard, ui: UiState, width: int, height: int) -> Lines:
    found = [_line("Root cause:", "dim"), *_correct_answers(card.questions.causes, width)]
    if card.questions.guess:
        found = [
            *_text(card.questions.guess, "dim", width),
            *_correct_answers(card.questions.guesses, width),
            *_correct_cause(card, width),
        ]
    asked = [_line("Which change is the fix?", "title")]
    return _with_blank_lines([found, asked, *_answers(card.questions.remedies, width)], height)


def _canonical(view: IncidentView, card: IncidentCard, ui: UiState, width: int, height: int) -> Lines:
    changed = _changed_settings(view, width, "Changed: ")
    numbers = _harm_of_both_sides(view, width)
    above = [(), *changed, *numbers] if height > SMALL else [*changed, *numbers[1:]]
    drawn, is_timeline = _drawing_by_side(view, SIDES, ui, width // 2 - MARGIN - 1, height - len(above))
    lines = [*above, *_two_columns([drawn[side] for side in SIDES], width)]
    return _with_legend(lines, width, height) if is_timeline else lines


def _lesson(view: IncidentView, card: IncidentCard, ui: UiState, width: int, height: int) -> Lines:
    helps = [*_correct_answers(card.questions.remedies, width), *_changed_settings(view, width, "   Changed: ")]
    happened = _text("; ".join(card.happened), "dim", width, lead="See also: ") if card.happened else []
    return [
        *_harm_of_both_sides(view, width),
        *_with_blank_lines([helps, _text(card.lesson, "title", width, lines_max=6), happened], height - LINES - 2),
    ]


_STEPS: dict[str, Callable[[IncidentView, IncidentCard, UiState, int, int], Lines]] = {
    "question": _question,
    "broken": _broken,
    "remedies": _remedies,
    "canonical": _canonical,
    "lesson": _lesson,
}
assert tuple(_STEPS) == DemoState.STEPS, "each step has its picture"


def _question_texts(card: IncidentCard, width: int) -> list[Lines]:
    """What is about to happen, and what the room is asked about it."""
    return (
        [_text(card.questions.headline, "title", width), _text(card.questions.guess, "warn", width)]
        if card.questions.headline
        else []
    )


def _changed_settings(view: IncidentView, width: int, label: str) -> Lines:
    """List every setting that differs between the two runs: the fixed run may change more than the quiz answer names."""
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
    right = next(answer.text for answer in card.questions.causes if answer.right)
    return _text(right, "dim", width, lead="   Cause: ")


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
        for i, one in enumerate(answers)
        if one.right
        for row in _text(one.text, "title", width, f"{letter_of(i)}  ", "good")
    ]


def _with_blank_lines(parts: Sequence[Lines], height: int) -> Lines:
    """With a blank line between the parts, or where that is too much, only above the question and its answers."""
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
    """Draw each started run as the incident's own diagram if it fits, or else as a timeline. Also return whether they are timelines."""
    began = {side: view.runs[side] for side in sides if side in view.runs and view.runs[side].went_ns}
    runs = list(began.values())
    own = [drawing(run, runs, ui.changed(IncidentState, process=""), width, height) for run in runs]
    # A row may use the spare cell to the right of its column.
    shown = [drawn for drawn in own if drawn is not None and all(width_of(row) <= width + 1 for row in drawn)]
    if is_timeline := len(shown) < len(runs):
        shown = lanes(runs, [width] * len(runs), height - 1)  # one row is for the legend
    return {**dict.fromkeys(sides, ()), **dict(zip(began, shown, strict=True))}, is_timeline


def _with_legend(lines: Lines, width: int, height: int) -> Lines:
    """Append the timeline's legend. A double-spaced timeline gives up its trailing blank row if necessary."""
    return [*lines[: height - 1], ((" ", ""), *legend(width - 1, LANE_SYMBOLS))]


def _harm_of_both_sides(view: IncidentView, width: int) -> Lines:
    """The number of each side."""
    return [(), *_two_columns([side_lines(view, side) for side in SIDES], width), ()]


def _two_columns(columns: Sequence[Sequence[Sequence[Span]]], width: int) -> Lines:
    """Two columns of lines."""
    found: Lines = []
    for left, right in zip_longest(*columns, fillvalue=()):
        spans = list(fit([_indented(left)], width // 2, 1)[0])
        spans.append((" " * (width // 2 - width_of(spans)), ""))
        found.append((*spans, *_indented(right)))
    return found
