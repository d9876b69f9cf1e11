"""Draws each editor's copy of the text in a collaborative editing incident, with the differences in reverse video.

Texts are compared word by word first, so an inserted word does not mark the rest as different. If the texts do not fit,
all are scrolled to the line where they diverge.
"""

import re
from difflib import SequenceMatcher
from functools import lru_cache

from scenarios.spec.view_matching import parse_show
from scenarios.watch.cells import format_cell
from scenarios.watch.run_view import RunView
from tui.modes.incidents.panes.run_status import process_glyph
from tui.state import Span, UiState
from tui.widgets.drawing.spans import width_of

MIN_WIDTH = 30
MIN_LINES = 2  # per editor, including its title
_WORD = re.compile(r"\S*\s*")
TextRange = tuple[int, int]  # start and end offset in a text


def render_editors(run: RunView, ui: UiState, width: int, height: int) -> list[list[Span]]:
    """Render all editors. `height` must allow `MIN_LINES` lines for each."""
    column = [column.title for column in run.view_spec.column].index(run.view_spec.texts)
    cells = {name: run.rows[name].get(column) for name in run.processes if name in run.rows}
    texts = {name: str(cell.value) for name, cell in cells.items() if cell is not None}
    lines_each, spare = divmod(height, max(1, len(texts)))
    ranges = {name: _wrap_into_ranges(text, width - 3) for name, text in texts.items()}
    first = _first_visible_line(texts, ranges, lines_each - 1) if len({*texts.values()}) > 1 else 0
    lines: list[list[Span]] = []
    for number, (name, text) in enumerate(texts.items()):
        others = [other for other_name, other in texts.items() if other_name != name]
        text_height = lines_each + (number < spare) - 1
        count = len(ranges[name])
        is_partial = first < count and (first > 0 or text_height < count)
        extent = f"  lines {first + 1}–{min(count, first + text_height)} of {count}" if is_partial else ""
        is_in_sync = all(other == text for other in others)
        lines += [
            [*_render_title(run, ui, name, column, width - len(extent), is_in_sync=is_in_sync), Span(extent, "dim")]
        ]
        lines += _render_text(text, flag_differing_characters(text, others), ranges[name][first:], text_height)
    return lines


def render_excerpts(run: RunView, ui: UiState, width: int) -> list[list[Span]]:
    """Render one line for each editor: its name, and the line at which the texts diverge."""
    name_width = 1 + max(map(len, run.rows))
    lines = render_editors(run, ui, width - 1 - name_width, MIN_LINES * len(run.rows))
    pairs = zip(lines[::MIN_LINES], lines[1::MIN_LINES], strict=False)
    return [[glyph, Span(name.ljust(name_width), style), *text] for (glyph, (name, style), *_), text in pairs]


def _render_title(
    run: RunView, ui: UiState, editor: str, column_index: int, width: int, *, is_in_sync: bool
) -> list[Span]:
    """Render an editor's name and sync state, followed by the metrics that fit completely."""
    spans: list[Span] = [process_glyph(run.processes[editor], run, ascii=ui.ascii), Span(editor, "title"), Span("  ")]
    spans.append(Span("✓ in sync", "good") if is_in_sync else Span("differs", "warn"))
    for i, cell in sorted(run.rows[editor].items()):
        metric = [Span("  "), Span(f"{run.view_spec.column[i].title} ", "dim"), Span(format_cell(cell.value))]
        is_text = i == column_index or parse_show(run.view_spec.column[i])[0] == "words"
        if not is_text and cell.value is not None and width_of(spans) + width_of(metric) <= width:
            spans += metric
    return spans


def _first_visible_line(texts: dict[str, str], ranges: dict[str, list[TextRange]], text_height: int) -> int:
    """Return the index of the first line to show, so that the point where the texts diverge is visible.

    The same index applies to all editors, because their texts wrap identically up to that point.
    """
    divergence, _ = common_affix_lengths(min(texts.values()), max(texts.values()))
    divergence_line = sum(end <= divergence for _, end in next(iter(ranges.values())))
    return max(0, min(divergence_line, max(map(len, ranges.values())) - text_height))


def _render_text(
    text: str, is_different: list[bool], line_ranges: list[TextRange], text_height: int
) -> list[list[Span]]:
    """Render exactly `text_height` lines, so that the content below does not move."""
    lines: list[list[Span]] = [
        [Span(" "), *highlight_differences(text, is_different, begin, end)] for begin, end in line_ranges[:text_height]
    ]
    return [*lines, *([] for _ in range(text_height - len(lines)))]


def _wrap_into_ranges(text: str, width: int) -> list[TextRange]:
    """Wrap text into (start, end) ranges, splitting only words that are longer than a line."""
    lines = []
    begin = 0
    while len(text) - begin > width:
        blank = text.rfind(" ", begin, begin + width + 1)
        end = blank + 1 if blank > begin else begin + width
        lines.append((begin, end))
        begin = end
    return [*lines, (begin, len(text))]


def highlight_differences(text: str, is_different: list[bool], begin: int, end: int) -> list[Span]:
    """Render `text[begin:end]`, with the characters flagged in `is_different` in reverse video."""
    spans: list[Span] = []
    start = begin
    while start < end:
        until = next((i for i in range(start, end) if is_different[i] != is_different[start]), end)
        spans.append(Span(text[start:until], "caret" if is_different[start] else ""))
        start = until
    return spans


def flag_differing_characters(text: str, others: list[str]) -> list[bool]:
    """Return, for each character, whether any of the other texts lacks it."""
    found = [False] * len(text)
    for other in others:
        for begin, end in _ranges_missing_in_other(text, other):
            found[begin:end] = [True] * (end - begin)
    return found


@lru_cache(maxsize=64)
def _ranges_missing_in_other(text: str, other: str) -> tuple[TextRange, ...]:
    """Return the ranges of `text` that `other` lacks."""
    words = _WORD.findall(text)
    other_words = _WORD.findall(other)
    starts = [0]
    for word in words:
        starts.append(starts[-1] + len(word))
    found = []
    for opcode, first, last, other_first, other_last in SequenceMatcher(
        None, words, other_words, autojunk=False
    ).get_opcodes():
        if opcode in ("replace", "delete"):
            before, after = common_affix_lengths(
                "".join(words[first:last]), "".join(other_words[other_first:other_last])
            )
            found.append((starts[first] + before, starts[last] - after))
    return tuple(found)


def common_affix_lengths(one: str, other: str) -> tuple[int, int]:
    """Return the lengths of the common prefix and the common suffix, without overlap: "aba", "abba" -> (2, 1)."""
    shortest = min(len(one), len(other))
    before = next((i for i in range(shortest) if one[i] != other[i]), shortest)
    after = next((i for i in range(shortest - before) if one[-1 - i] != other[-1 - i]), shortest - before)
    return before, after
