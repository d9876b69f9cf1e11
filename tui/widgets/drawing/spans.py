"""Clips, pads and wraps rows of styled text, and formats durations, numbers and lists.

Widths are in terminal cells. A wide character, such as 田, takes two.
"""

import re
from collections.abc import Iterable, Sequence
from functools import lru_cache

from rich.cells import cell_len

from cluster.text.durations import format_duration
from cluster.text.phrases import format_count, join_words
from cluster.text.wrapping import wrap as wrap_text
from tui.state import Row, Span

SECOND_US = 1_000_000
ELLIPSIS = "…"
duration = format_duration
count = format_count
_CLAUSE_END = re.compile(r"[:,;] | \(")
# A line must not end between a number and its unit, or within a user's "4 000".
_SPACE_WITHIN_NUMBER = re.compile(r"(?<=\d) (?=\d{3}\b|m?s\b)")
# One ASCII character for each glyph that a pane may draw, so that widths are preserved.
ASCII_TRANSLATION = str.maketrans(
    "—┃│╷┆┄─━╍▶╳╱░▒▓█▉▊▋▌▍▎▏▸•·…–−←→↑↓⇧“”’×±≥µφ✓★●▲◆‖✖○◌◉◐»∴∷↕▾◷▤⋮◀╎✗┼",
    '-||.:--=->X/:%%########>*..--<>^v^""\'x~>upy*o^!=x.?@+>::%vcd:<:X+',
) | str.maketrans("╭╮╰╯┌┐└┘┬┴├┤┏┓┗┛┳┻┣┫╋┷╌▼■□↔", "++++++++++++++++++++++.v#_-")


def width_of(row: Iterable[Span]) -> int:
    """Return the width of the spans in cells."""
    return sum([len(text) if text.isascii() else cell_len(text) for text, _ in row])


def first_cells(text: str, width: int) -> str:
    """Return the longest start of `text` that fits in `width` cells."""
    start = text[: max(0, width)]
    while start and cell_len(start) > width:
        start = start[:-1]
    return start


def clip(row: Iterable[Span], width: int) -> Row:
    """Truncate a row to `width` cells with an ellipsis, and drop empty spans."""
    if type(row) is tuple and width_of(row) <= width and "" not in [text for text, _ in row]:
        return row  # fast path for rows that were already clipped
    kept: list[Span] = []
    remaining = width
    for text, style in row:
        if not text:
            continue
        cells = len(text) if text.isascii() else cell_len(text)
        if cells > remaining:
            if remaining > 0:
                kept.append(Span(first_cells(text, remaining - 1) + ELLIPSIS, style))
            elif kept:
                last, last_style = kept[-1]
                kept[-1] = Span(last[:-1] + ELLIPSIS, last_style)
            break
        kept.append(Span(text, style))
        remaining -= cells
    return tuple(kept)


def truncate_at_clause(text: str, max_width: int) -> str:
    """Truncate text at the end of a clause, so that no number or word is cut in half.

    If no clause ends shortly before `max_width`, return the text unchanged. The caller then truncates it with `clip`.
    """
    if len(text) <= max_width:
        return text
    ends = [
        match.start()
        for match in _CLAUSE_END.finditer(text, 0, max(0, max_width))
        if 2 * max_width // 3 <= match.start() <= max_width - 2
    ]
    return f"{text[: ends[-1]]} {ELLIPSIS}" if ends else text


def fit(rows: Sequence[Iterable[Span]], width: int, height: int, *, ascii: bool = False) -> list[Row]:
    """Keep the first `height` rows and clip them to `width`, as every pane must. `ascii` converts glyphs to ASCII."""
    shown = [clip(row, width) for row in rows[: max(0, height)]]
    if not ascii:
        return shown
    return [tuple(Span(text.translate(ASCII_TRANSLATION), style) for text, style in row) for row in shown]


def pad(spans: list[Span], column: int) -> None:
    """Append spaces up to `column`, or one space if the row already reaches it."""
    missing = column - width_of(spans)
    spans.append(Span(" " * max(1, missing)))


def merge_spans(cells: Iterable[Span]) -> list[Span]:
    """Merge adjacent spans of the same style, to reduce the number of segments to paint."""
    spans: list[Span] = []
    texts: list[str] = []
    style = ""
    for text, cell_style in cells:
        if texts and cell_style != style:
            spans.append(Span("".join(texts), style))
            texts = []
        texts.append(text)
        style = cell_style
    if texts:
        spans.append(Span("".join(texts), style))
    return spans


def wrap_to_rows(
    text: str, width: int, style: str, prefix: str = "", prefix_style: str = "dim", lines_max: int = 3
) -> list[Row]:
    """Wrap `text` after `prefix` with a hanging indent. Text beyond `lines_max` lines is replaced by an ellipsis."""
    available = max(8, width - cell_len(prefix))
    lines = _wrap_lines(text, available, lines_max)
    first: Row = (Span(prefix, prefix_style), Span(lines[0], style))
    return [first, *((Span(" " * cell_len(prefix)), Span(line, style)) for line in lines[1:])]


@lru_cache(maxsize=512)  # wrapping is slow, and the same text is shown in many frames
def _wrap_lines(text: str, width: int, lines_max: int) -> tuple[str, ...]:
    joined = _SPACE_WITHIN_NUMBER.sub("\N{NO-BREAK SPACE}", text)
    lines = wrap_text(joined, width, max_lines=lines_max, placeholder=" " + ELLIPSIS)
    return tuple(line.replace("\N{NO-BREAK SPACE}", " ") for line in lines) or ("",)


def fit_paragraphs(paragraphs: Sequence[Sequence[Row]], height: int, overflow_note: str) -> list[Row]:
    """Return the leading paragraphs that fit in `height` rows, then `overflow_note` if any are left out.

    Only the first paragraph may be truncated.
    """
    if sum(map(len, paragraphs)) <= height:
        return [row for paragraph in paragraphs for row in paragraph]
    if height <= 0:
        return []
    kept = [*paragraphs[0]]
    for paragraph in paragraphs[1:]:
        if len(kept) + len(paragraph) >= height:
            break
        kept += paragraph
    return [*kept, (Span(overflow_note, "dim"),)][:height]


def pack_into_lines(entries: Iterable[str], width: int, separator: str = "  ") -> list[str]:
    """Join entries into lines of at most `width` cells, breaking only between entries."""
    lines: list[str] = []
    for entry in entries:
        if lines and cell_len(lines[-1] + separator + entry) <= width:
            lines[-1] += separator + entry
        else:
            lines.append(entry)
    return lines


def format_clock(at_us: int, start_us: int) -> str:
    """Format the time since `start_us`: `02:41.3`."""
    tenths = max(0, at_us - start_us) // 100_000
    minutes, tenths = divmod(tenths, 600)
    return f"{minutes:02}:{tenths // 10:02}.{tenths % 10}"


def format_number(number: int) -> str:
    """Format a number with commas between thousands: `3,995`."""
    return f"{number:,}"


def group_digits(text: str) -> str:
    """Group the digits of `text` if it is an integer: `2015` becomes `2,015`, and `7.5 s` is unchanged."""
    return format_number(int(text)) if text.isdecimal() else text


def join_names(names: Sequence[str], max_names: int = 6) -> str:
    """Join names in prose: `n1`, `n1 and n2`, `n1, n2 and n3`, `n1, n2, n3 and 44 more`."""
    if len(names) > max_names:
        return f"{', '.join(names[: max_names - 1])} and {len(names) - max_names + 1} more"
    return join_words(names)


def draw_bar(fraction: float, width: int, *, ascii: bool = False) -> str:
    """Draw a bar of `width` cells, filled to `fraction` (0 to 1) in eighths of a cell and padded with spaces."""
    fraction = min(1.0, max(0.0, fraction))
    if ascii:
        return ("#" * round(fraction * width)).ljust(width)
    eighths = round(fraction * width * 8)
    if fraction > 0 and eighths == 0:
        eighths = 1  # keep a nonzero share visible
    full, rest = divmod(eighths, 8)
    return ("█" * full + (" ▏▎▍▌▋▊▉"[rest] if rest else "")).ljust(width)


def window_around(item_count: int, focus_index: int, window_size: int) -> range:
    """Return at most `window_size` of `item_count` indexes, centred on `focus_index` as far as the ends allow."""
    if item_count <= window_size or window_size <= 0:
        return range(max(0, min(item_count, window_size)))
    first = max(0, min(focus_index - window_size // 2, item_count - window_size))
    return range(first, first + window_size)


def text_of(rows: list[Row]) -> str:
    """Return rows as plain text, without trailing spaces and surrounding blank lines."""
    lines = ["".join(text for text, _ in row).rstrip() for row in rows]
    return "\n".join(lines).strip("\n")
