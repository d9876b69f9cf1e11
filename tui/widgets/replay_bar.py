"""Where a recording stands: the line of its time, and the chapter it is in.

Law 1: a time without a leader is never rounded away.
Law 2: of a chapter whole statements stand, as many as there is room for.
Law 3: during a search the line shows what is found in place of where chapters begin, all but a broken law.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import lru_cache
from itertools import pairwise

from cluster.core.types import Micros
from cluster.telemetry.chapters import Hits, Outline, Position
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import clip, count, width_of
from tui.widgets.log_cells import term_style

# What has the same place on the line stands beside it, so many cells further on at most.
_ASIDE_MAX = 2
_NEXT: Row = (("   n ", "key"), (" ", ""))


def line_rows(position: Position, ui: UiState, width: int) -> list[Row]:
    """` ▶ 1× ▒1━━━┼━━●╌╌┼▒2╌╌ 0:12.3 / 1:40.0`: digits are terms, `▒` nobody leads, `┼` a chapter begins, or
    something is found, `✖` a law is broken."""
    sign = ("=" if ui.paused else ">") if ui.ascii else ("‖" if ui.paused else "▶")
    lead = f" {sign} {ui.speed:g}{'x' if ui.ascii else '×'} "
    times = f" {_clock(position.at_us)} / {_clock(position.length_us)} "
    cells = max(1, width - len(lead) - len(times))
    return [((lead, "key"), *_line(position, cells, ascii=ui.ascii), (times, "text"))]


def _line(position: Position, cells: int, *, ascii: bool) -> list[Span]:
    knob, full, rest = "O=-" if ascii else "●━╌"
    here = _column(position.at_us, position.length_us, cells)
    marks = _marks(position.outline, position.hits, position.length_us, cells, ascii=ascii)
    paint = [marks.get(cell) or ((full, "accent") if cell < here else (rest, "frame")) for cell in range(cells)]
    paint[here] = (knob, "marked")
    return paint


def _column(at_us: Micros, length_us: Micros, cells: int) -> int:
    return min(cells - 1, max(0, at_us * (cells - 1) // length_us)) if length_us else 0


@lru_cache(maxsize=4)  # hours have thousands of chapters, and only the knob moves
def _marks(outline: Outline, hits: Hits | None, length_us: Micros, cells: int, *, ascii: bool) -> dict[int, Span]:
    """By cell: where chapters begin or something is found, who leads, and where nobody does."""
    nobody, chapter, harm = "%+x" if ascii else "▒┼✖"
    marked: dict[int, Span] = {
        _column(at_us, length_us, cells): (chapter, "title") for at_us in (hits.at_us if hits is not None else ())
    }
    # Where several begin at once the cause stands first.
    marks = [
        (begins.at_us, 0, harm if begins.harm else chapter, "bad" if begins.harm else "title")
        for begins in outline.chapters[1:]
    ]
    marks = [mark for mark in marks if hits is None or mark[2] == harm]
    marks += [
        (led.at_us, 1, str(led.term % 10), term_style(led.term)) if led.term else (led.at_us, 1, nobody, "bad")
        for led in outline.led
    ]
    for at_us, _, sign, style in sorted(marks):
        start = _column(at_us, length_us, cells)
        free = next((cell for cell in range(start, min(cells, start + _ASIDE_MAX + 1)) if cell not in marked), None)
        if free is not None:
            marked[free] = (sign, style)
    for led, after in pairwise((*outline.led, None)):
        if led is not None and not led.term:
            until_us = after.at_us if after is not None else length_us
            for cell in range(_column(led.at_us, length_us, cells), _column(until_us, length_us, cells)):
                marked.setdefault(cell, (nobody, "bad"))
            begins = _column(led.at_us, length_us, cells)
            if not any(marked.get(cell) == (nobody, "bad") for cell in range(begins, begins + _ASIDE_MAX + 1)):
                marked[begins] = (nobody, "bad")
    return marked


def chapter_rows(position: Position, ui: UiState, width: int) -> list[Row]:
    """` 4 of 9  the cut n1 | n2,n3 has ended   n  n2 is killed`; or, after a step, what was stepped to."""
    chapters = position.outline.chapters
    spans: list[Span] = [(f" {position.chapter} of {len(chapters)}  ", "key")]
    if ui.filter:
        spans += [("filter ", "dim"), (ui.filter, "accent"), (_hit_count_text(position.hits), "dim"), ("  ", "")]
    if ui.last:
        return [clip((*spans, (ui.last.text, "text")), width)]
    now = chapters[position.chapter - 1].said if position.chapter else ()
    spans.append((_fitting(now, width - width_of(spans)) or "; ".join(now[:1]), "text"))
    room = width - width_of(spans) - width_of(_NEXT)
    if position.outline.calm:
        spans.append(("   no faults were injected", "dim"))
    elif position.chapter < len(chapters) and (following := _fitting(chapters[position.chapter].said, room)):
        spans += [*_NEXT, (following, "dim")]
    return [clip(spans, width)]


def _hit_count_text(hits: Hits | None) -> str:
    """How often the filter lets a line through, in all of the recording."""
    if hits is None or not (hits.lines or hits.whole):
        return ""
    return f", {count(hits.lines, 'match', 'matches') if hits.lines else 'no matches'}{'' if hits.whole else ' so far'}"


def _fitting(said: Sequence[str], room: int) -> str:
    """As many statements as fit, in order."""
    fits = [text for number in range(1, len(said) + 1) if len(text := "; ".join(said[:number])) <= room]
    return fits[-1] if fits else ""


def _clock(span_us: int) -> str:
    minutes, tenths = divmod(max(0, span_us) // 100_000, 600)
    return f"{minutes}:{tenths // 10:02}.{tenths % 10}"
