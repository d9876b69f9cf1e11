"""The debrief's first screen: any harm, the cause, the impact over time, the trainee's steps, and what to take away."""

from collections.abc import Sequence
from typing import NamedTuple

from cluster.text.durations import format_minutes
from cluster.text.phrases import format_count
from scenarios.drill.report.review_model import Review, Step
from tui.modes.drill.debrief_view import Debrief
from tui.modes.drill.panes.charts import Sample, TimeAxis, draw_bars
from tui.modes.drill.panes.rendering import visible_rows, wrap_whole
from tui.modes.drill.state import DrillState
from tui.modes.drill.view import DrillView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.rule import render_rule
from tui.widgets.drawing.spans import clip, fit, merge_spans, pad, width_of, wrap_to_rows

TONE_GLYPHS = {"good": "✓", "bad": "✖", "warn": "▲", "text": "·"}
_LABEL_WIDTH = len(" Next time  ")
_AXIS_WIDTH = len(" 100% ")
_HARMS_SHOWN_MIN = 3
_ADVICE_LINES_MAX = 4  # for two sentences, each with its cost
_RISKY_CHANGES_SHOWN_MIN = 4  # even if the questions below them then need scrolling


class _Layout(NamedTuple):
    """How much room each part gets. `lines` is the limit for each text that wraps."""

    chart_height: int
    lines: int
    steps: int
    findings: int  # and as many unscored changes
    questions: int
    has_gaps: bool = False
    has_lesson: bool = False  # besides the advice


# The first that fits is used. The trainee's steps and the findings are the last to shrink.
_LAYOUTS = (
    *(_Layout(height, 4, 30, 30, 3, has_gaps=True, has_lesson=True) for height in (5, 3)),
    *(_Layout(3, 3, 30, 30, questions, has_gaps=True) for questions in (3, 2)),
    _Layout(3, 3, 30, 30, 3),
    _Layout(2, 3, 30, 30, 2),
    _Layout(2, 2, 30, 30, 2),
    *(_Layout(height, 1, 30, findings, 2) for findings in (30, 9, 7) for height in (2, 1)),
    *(_Layout(height, 1, steps, 5, 2) for steps in (30, 9, 7, 6, 5) for height in (2, 1)),
    *(_Layout(1, 1, count + 1, count, questions) for count in (4, 3) for questions in (2, 1)),
    *(_Layout(1, 1, count + 1, count, questions) for count in (2, 1) for questions in (1, 0)),
)
_UNLIMITED = 10_000
_WHOLE_LAYOUT = _Layout(3, _UNLIMITED, _UNLIMITED, _UNLIMITED, _UNLIMITED, has_gaps=True, has_lesson=True)
_BARS_WIDTH_MIN = 78  # beside a narrower pane, the bars at the top of the screen can omit the score and the answers


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    if view.debrief is None:
        return fit([(Span(" No debrief available.", "dim"),)], width, height, ascii=ui.ascii)
    lines: list[Row] = []
    if ui.mode_state(DrillState).shows_whole_review:
        if width < _BARS_WIDTH_MIN:
            lines += _render_result(view.debrief, width)
        lines += _render(view.debrief, _WHOLE_LAYOUT, width, ascii=ui.ascii)
    else:
        for layout in _LAYOUTS:
            lines = _render(view.debrief, layout, width, ascii=ui.ascii)
            if len(lines) <= height:
                break
    return fit(visible_rows(ui, "review", lines, height), width, height, ascii=ui.ascii)


def _render_result(debrief: Debrief, width: int) -> list[Row]:
    lines: list[Row] = []
    if not debrief.unscored_reason:
        lines += wrap_whole(f"{debrief.total} of 100", width - 1, "title", " Score".ljust(_LABEL_WIDTH), "heading")
    if note := debrief.review.score_note:
        lines += wrap_whole(note, width - 1, "warn", " " * _LABEL_WIDTH)
    for answer in debrief.review.answers:
        prefix = f"{TONE_GLYPHS[answer.tone]} ".rjust(_LABEL_WIDTH)
        lines += wrap_whole(answer.text, width - 1, answer.tone, prefix, answer.tone)
    return lines


def _render(debrief: Debrief, layout: _Layout, width: int, *, ascii: bool) -> list[Row]:
    review = debrief.review

    def render_labelled(label: str, text: str, style: str, lines_max: int = max(2, layout.lines)) -> list[Row]:
        prefix = f" {label}".ljust(_LABEL_WIDTH)
        return wrap_to_rows(text, width - 1, style, prefix, "heading", lines_max) if text else []

    takeaway = render_labelled("Next time", review.advice, "title", max(_ADVICE_LINES_MAX, layout.lines))
    if not takeaway or layout.has_lesson:
        lesson = _shorten_to_sentences(debrief.lesson, width - 1 - _LABEL_WIDTH, layout.lines + 1)
        takeaway += render_labelled("Lesson", lesson, "text", layout.lines + 1)
    for index, question in enumerate(review.questions[: layout.questions]):
        label = ("" if index else "Discuss").ljust(_LABEL_WIDTH - len(" • "))
        takeaway += render_labelled(f"{label}• ", question, "accent")
    parts = [
        [
            *_render_harms(review, layout, width),
            *render_labelled("Cause", review.cause, "title"),
            *render_labelled("You said", review.wrong_diagnosis, "warn", layout.lines),
            *render_labelled("No score", debrief.unscored_reason, "warn"),
        ],
        _render_chart(review, layout, width, ascii=ascii),
        _render_steps(review, layout, width),
        _render_findings(review, layout, width),
        _render_changes(review, layout, width),
        [(Span("─" * width, "frame"),), *takeaway] if layout.chart_height > 1 else takeaway,
    ]
    gap: list[Row] = [()] if layout.has_gaps else []
    return [row for part in parts if part for row in (*gap, *part)]


def _shorten_to_sentences(text: str, width: int, lines_max: int) -> str:
    """Drop the last sentences until the text fits, but never the first."""
    while ". " in text and len(wrap_to_rows(text, width, "text", lines_max=lines_max + 1)) > lines_max:
        text = text.rpartition(". ")[0] + "."
    return text


def _render_harms(review: Review, layout: _Layout, width: int) -> list[Row]:
    shown = review.harms[: max(layout.findings, _HARMS_SHOWN_MIN)]
    lines = []
    for label, harm in shown:
        prefix = f" {label.capitalize()}".ljust(_LABEL_WIDTH)
        lines += wrap_to_rows(harm.text, width - 1, harm.tone, prefix, "heading", max(2, layout.lines))
    if hidden := len(review.harms) - len(shown):
        lines.append((Span(" " * _LABEL_WIDTH), Span(f"{hidden} more: ", "dim"), Span("tab", "key")))
    return lines


# ---- the chart


def _render_chart(review: Review, layout: _Layout, width: int, *, ascii: bool) -> list[Row]:
    height = layout.chart_height
    label_width = max(_AXIS_WIDTH, len(review.chart_scale) + 2)
    axis = TimeAxis(0.0, max(review.duration_s, 1.0), max(1, width - label_width - 1))
    impact: Span = Span(review.impact, "text")
    unknown = "   ? not measured" if any(each.height is None for each in review.chart) else ""
    lines = [render_rule((Span("IMPACT", "heading"),), width, (impact, Span(unknown, "dim")), (impact,))]

    if layout is _WHOLE_LAYOUT and impact not in lines[0]:
        lines += wrap_whole(review.impact, width - 1, "text", " ")
    if review.alert_peak and height > 1:
        prefix = f"{' ' * label_width}at the peak, "
        if layout is _WHOLE_LAYOUT:
            lines += wrap_whole(review.alert_peak, width - 1, "warn", prefix)
        else:
            lines.append(clip((Span(prefix, "dim"), Span(review.alert_peak, "warn")), width))

    def add_chart(label: str, samples: Sequence[Sample], chart_height: int) -> None:
        for index, bars in enumerate(draw_bars(samples, axis, chart_height, top=1.0, ascii=ascii)):
            lines.append((Span(f"{'' if index else label:>{label_width - 1}} ", "axis"), *bars))

    if review.alert_periods:
        firing = (Sample(began_s, 1.0, "warn", ended_s - began_s) for began_s, ended_s in review.alert_periods)
        add_chart("alert", [Sample(0.0, 0.0, "good", axis.end_s), *firing], 1)
        height = height - 1 if any(each.height for each in review.chart) else 0
    samples = [
        Sample(each.began_s, each.height, "bad" if each.height else "good", each.ended_s - each.began_s)
        for each in review.chart
        if each.height is not None
    ]
    add_chart(review.chart_scale, samples, height)
    return [*lines, (Span(" " * label_width), *_render_marks(review, axis))]


def _render_marks(review: Review, axis: TimeAxis) -> list[Span]:
    """Mark the steps and the page. A mark that would cover another moves right, and a time is omitted."""
    cells = axis.width
    marks: list[Span] = [Span(" ")] * cells

    def is_free(start: int, stop: int) -> bool:
        return all(text == " " for text, _ in marks[max(0, start) : stop])

    def put(start: int, text: str, style: str) -> None:
        marks[start : start + len(text)] = [Span(character, style) for character in text]

    paged = None if review.paged_s is None else axis.column(review.paged_s)
    if paged is not None:
        put(paged, "▲", "warn")
    for number, step in enumerate(review.steps, 1):
        label = str(number)
        wanted = min(axis.column(step.at_s), cells - len(label))
        # Further away, the mark would be beneath the wrong bars.
        starts = (start for start in range(wanted, wanted + 3) if start + len(label) <= cells)
        if (start := next((each for each in starts if is_free(each, each + len(label))), None)) is not None:
            put(start, label, "badge")
    if paged is not None and paged >= len("page") and is_free(paged - len("page"), paged):
        put(paged - len("page"), "page", "warn")
    for unknown in (axis.column(each.ended_s) - 1 for each in review.chart if each.height is None):
        if unknown >= 0 and is_free(unknown, unknown + 1):
            put(unknown, "?", "dim")
    end = format_minutes(review.duration_s)
    for start, text in ((0, "0:00"), (cells - len(end), end)):
        if start >= 0 and is_free(start - 1, start + len(text) + 1):
            put(start, text, "axis")
    return merge_spans(marks)


# ---- the steps and the findings


def _render_steps(review: Review, layout: _Layout, width: int) -> list[Row]:
    reads = f" (without {format_count(review.read_count, 'read-only command')})" if review.read_count else ""
    if review.other_count:
        reads = f" (without {format_count(review.read_count + review.other_count, 'other command')})"
    captions = [(Span(text, "dim"),) for text in (f"and what followed{reads}", "and what followed")]
    lines = [render_rule((Span("WHAT YOU DID", "heading"),), width, *captions)]
    if not review.steps:
        no_steps = "None of your commands had a visible effect." if review.other_count else "You changed nothing."
        return [*lines, (Span(f" {no_steps}", "text"),)]
    numbered = list(enumerate(review.steps, 1))
    shown = numbered
    if len(numbered) > layout.steps:  # prefer the steps after which something changed, and the later ones
        ranked = sorted(numbered, key=lambda entry: (entry[1].sequel.tone == "good", entry[1].sequel.tone != "text"))
        shown = sorted(ranked[1 - layout.steps :], key=lambda entry: entry[0])
    room = width - width_of(_render_lead(*numbered[-1])) - 1
    longest_action = max(width_of([Span("; ".join(step.actions))]) for _, step in shown) + 2
    longest_sequel = max(len(step.sequel.text) for _, step in shown) + 2
    action_width = min(longest_action, max(room // 2, room - longest_sequel))
    for number, step in shown:
        lead = _render_lead(number, step, len(str(len(numbered))))
        lines += _render_step(step, lead, action_width, room - action_width, layout.lines)
    if hidden := len(numbered) - len(shown):
        lines.append((Span(f" … {format_count(hidden, 'more step')}: ", "dim"), Span("tab", "key")))
    return lines


def _render_lead(number: int, step: Step, digits: int = 1) -> Row:
    return Span(" "), Span(f"{number:>{digits}}", "badge"), Span(f" {format_minutes(step.at_s):>5} ", "dim")


def _render_step(step: Step, lead: Row, action_width: int, sequel_width: int, lines_max: int) -> list[Row]:
    tone = step.sequel.tone
    commands = "; ".join(step.actions)
    if lines_max == 1:  # cutting between words would drop a long name that tells the command from others
        actions = [clip((Span(" ".join(commands.split()), "title"),), action_width - 2)]
    else:
        actions = wrap_to_rows(commands, action_width - 2, "title", lines_max=lines_max)
    sequel = wrap_to_rows(step.sequel.text, sequel_width, tone, f"{TONE_GLYPHS[tone]} ", tone, max(2, lines_max))
    lines = []
    for index in range(max(len(actions), len(sequel))):
        spans = [*(lead if not index else [Span(" " * width_of(lead))]), *_row_at(actions, index)]
        pad(spans, width_of(lead) + action_width)
        lines.append((*spans, *_row_at(sequel, index)))
    return lines


def _row_at(lines: Sequence[Row], index: int) -> Row:
    return lines[index] if index < len(lines) else ()


def _render_findings(review: Review, layout: _Layout, width: int) -> list[Row]:
    if not review.findings:
        return []
    hidden = len(review.findings) - layout.findings
    caption: Row = (Span(f"{hidden} more: ", "dim"), Span("tab", "key")) if hidden > 0 else ()
    lines = [render_rule((Span("AT THE END", "heading"),), width, caption)]
    for each in review.findings[: layout.findings]:
        lines_max = layout.lines if each.tone == "good" else max(2, layout.lines)  # the evidence comes last
        lines += wrap_to_rows(each.text, width - 1, each.tone, f" {TONE_GLYPHS[each.tone]} ", each.tone, lines_max)
    return [clip(line, width) for line in lines]


def _render_changes(review: Review, layout: _Layout, width: int) -> list[Row]:
    found = review.lasting_changes
    if found is None or not found.changes:
        return []
    shown = found.changes[: max(layout.findings, min(found.risky, _RISKY_CHANGES_SHOWN_MIN))]
    more: Row = ()
    if hidden := found.count - len(shown):
        risky = f" ({found.risky - len(shown)} risky)" if found.risky > len(shown) else ""
        more = (Span(f"; {hidden} more{risky}: ", "dim"), Span("tab", "key"))
    captions = [(Span(text, "dim"), *more) for text in ("not scored, so review each one", "not scored")]
    lines = [render_rule((Span("LEFT CHANGED", "heading"),), width, *captions)]
    for change in shown:
        if change.risk is None:
            prefix = f" {TONE_GLYPHS['text']} "
            lines += wrap_to_rows(change.text, width - 1, "text", prefix, "text", max(2, layout.lines))
        else:  # never cut, because any word can be the harm
            prefix = f" {TONE_GLYPHS['warn']} {change.label}: "
            lines += wrap_to_rows(change.text, width - 1, "warn", prefix, "warn", len(change.text))
    return [clip(line, width) for line in lines]
