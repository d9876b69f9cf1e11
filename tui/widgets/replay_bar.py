"""The replay bar: a timeline that shows the position in a recording, and a row that summarizes what happens there.

A recording is divided into *chapters*, each of which begins at a significant event, such as a fault. The timeline shows
the start of each chapter, and each change of leader, as a one-character *mark*. The summary row describes the current
chapter in short *statements*, one for each of its events.

Invariant: a period without a leader occupies at least one column of the timeline, however short it is.
"""

from collections.abc import Sequence
from functools import lru_cache
from itertools import pairwise

from cluster.core.types import Micros
from cluster.telemetry.replay.outline import Outline, PlaybackProgress, SearchMatches
from cluster.text.durations import format_minutes
from cluster.text.event_phrases import shorten_elections
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import clip, count, width_of
from tui.widgets.log_cells import term_mark, term_style

# A mark whose column is taken moves right by at most this many columns.
_MARK_SHIFT_MAX = 2
_NEXT_CHAPTER_KEY_HINT: Row = (Span("   n ", "key"), Span(" "))


def render_timeline(position: PlaybackProgress, ui: UiState, width: int) -> list[Row]:
    """Return the timeline, such as ` ▶ 1× ▒1━━━┼━━●╌╌┼▒2╌╌ 0:12.3 / 1:40.0`.

    `●` is the current position, a digit or `★` is a new leader's Raft term, and `▒` is a period without a leader.
    `┼` is a chapter, or a matching log line while the user is searching. `✖` is an invariant violation.
    """
    playing, paused = ">=" if ui.ascii else "▶‖"
    prefix = f" {paused if ui.paused else playing} {ui.speed:g}{'x' if ui.ascii else '×'} "
    times = f" {_format_position(position.at_us)} / {_format_position(position.length_us)} "
    bar_width = max(1, width - len(prefix) - len(times))
    return [(Span(prefix, "key"), *_timeline_spans(position, bar_width, ascii=ui.ascii), Span(times, "text"))]


def _timeline_spans(position: PlaybackProgress, width: int, *, ascii: bool) -> list[Span]:
    knob, full, rest = "O=-" if ascii else "●━╌"
    knob_column = _column_at(position.at_us, position.length_us, width)
    marks = _marks_by_column(position.outline, position.matches, position.length_us, width, ascii=ascii)
    cell_spans = [
        marks.get(cell) or (Span(full, "accent") if cell < knob_column else Span(rest, "frame"))
        for cell in range(width)
    ]
    cell_spans[knob_column] = Span(knob, "marked")
    return cell_spans


def _column_at(at_us: Micros, length_us: Micros, width: int) -> int:
    return min(width - 1, max(0, at_us * (width - 1) // length_us)) if length_us else 0


@lru_cache(maxsize=4)  # a long recording has thousands of chapters, and the marks rarely change
def _marks_by_column(
    outline: Outline, matches: SearchMatches | None, length_us: Micros, width: int, *, ascii: bool
) -> dict[int, Span]:
    """Map each marked column of the timeline to its glyph and style."""
    no_leader_glyph, chapter, violation_glyph = "%+x" if ascii else "▒┼✖"
    marked: dict[int, Span] = {
        _column_at(at_us, length_us, width): Span(chapter, "title")
        for at_us in (matches.at_us if matches is not None else ())
    }
    # Of simultaneous marks, the chapter (the cause) sorts before the leader change.
    marks = [
        (
            begins.at_us,
            0,
            violation_glyph if begins.is_violation else chapter,
            "bad" if begins.is_violation else "title",
        )
        for begins in outline.chapters[1:]
    ]
    # During a search, the marks of the matches replace those of the chapters. Violations stay marked.
    marks = [mark for mark in marks if matches is None or mark[2] == violation_glyph]
    for led in outline.leader_spans:
        if led.term:
            marks.append((led.at_us, 1, term_mark(led.term, ascii=ascii), term_style(led.term)))
        else:
            marks.append((led.at_us, 1, no_leader_glyph, "bad"))
    for at_us, _, glyph, style in sorted(marks):
        start = _column_at(at_us, length_us, width)
        free = next(
            (cell for cell in range(start, min(width, start + _MARK_SHIFT_MAX + 1)) if cell not in marked), None
        )
        if free is not None:
            marked[free] = Span(glyph, style)
    for leader_span, after in pairwise((*outline.leader_spans, None)):
        if leader_span is not None and not leader_span.term:
            until_us = after.at_us if after is not None else length_us
            for cell in range(_column_at(leader_span.at_us, length_us, width), _column_at(until_us, length_us, width)):
                marked.setdefault(cell, Span(no_leader_glyph, "bad"))
            begins = _column_at(leader_span.at_us, length_us, width)
            if not any(
                marked.get(cell) == (no_leader_glyph, "bad") for cell in range(begins, begins + _MARK_SHIFT_MAX + 1)
            ):
                marked[begins] = Span(no_leader_glyph, "bad")
    return marked


def render_chapter_summary(position: PlaybackProgress, ui: UiState, width: int) -> list[Row]:
    """Return the row that describes the current and the next chapter.

    If the user has stepped to a single event, describe that event instead.
    """
    chapters = position.outline.chapters
    spans: list[Span] = [Span(f" {position.chapter} of {len(chapters)}  ", "key")]
    if ui.filter:
        spans += [
            Span("filter ", "dim"),
            Span(ui.shown_filter, "accent"),
            Span(_describe_match_count(position.matches), "dim"),
            Span("  "),
        ]
    if ui.status:
        return [clip((*spans, Span(ui.status.text, "text")), width)]
    current_statements = chapters[position.chapter - 1].descriptions if position.chapter else ()
    spans.append(
        Span(_join_fitting(current_statements, width - width_of(spans)) or "; ".join(current_statements[:1]), "text")
    )
    free_width = width - width_of(spans) - width_of(_NEXT_CHAPTER_KEY_HINT)
    if position.outline.is_uneventful:
        spans.append(Span("   no faults were injected", "dim"))
    elif position.chapter < len(chapters) and (
        following := _join_fitting(chapters[position.chapter].descriptions, free_width)
    ):
        spans += [*_NEXT_CHAPTER_KEY_HINT, Span(following, "dim")]
    return [clip(spans, width)]


def _describe_match_count(hits: SearchMatches | None) -> str:
    """Describe how many lines of the whole recording match the filter."""
    if hits is None or not (hits.count or hits.is_complete):
        return ""
    matches = count(hits.count, "match", "matches") if hits.count else "no matches"
    return f", {matches}{'' if hits.is_complete else ' so far'}"


def _join_fitting(statements: Sequence[str], max_width: int) -> str:
    """Join as many `statements` as fit in `max_width` columns, starting with the first."""
    texts = ["; ".join(statements[:number]) for number in range(1, len(statements) + 1)]
    fits = [form for text in texts for form in (shorten_elections(text), text) if len(form) <= max_width]
    return fits[-1] if fits else ""


def _format_position(span_us: int) -> str:
    seconds, tenths = divmod(max(0, span_us) // 100_000, 10)
    return f"{format_minutes(seconds)}.{tenths}"
