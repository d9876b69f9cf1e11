"""Draws a picture's figure: labeled rows of text, bars and cells.

The columns depend only on the spec and the width, so the figures of two runs line up and have the same scales.
"""

from rich.cells import cell_len

from cluster.text.plaintext import mask_controls
from scenarios.spec.picture import PictureSpec
from scenarios.watch.picture.figure import FigureRow
from tui.state import Row, Span
from tui.widgets.drawing.spans import clip, merge_spans, pad, width_of

FIGURE_WIDTH_MIN = 80  # the width for which the texts are written
_NARROW_WIDTH_MAX = 70  # up to here, labels at the left would clip many texts
_TALL_HEIGHT_MIN = 20  # with so many lines, the layout does not change as the rows of a usual figure appear
_WIDTH_MAX = 110  # beyond this, a short bar is too far from its text
_BAR_TEXT_WIDTH = 37  # about six words
_BAR_WIDTH_MIN = 8  # a shorter bar shows no proportion
_MARKS = {"": " ", "cause": "▸", "harm": "✖", "good": "✓"}
_COLORS = {"": "accent", "cause": "warn", "harm": "bad", "good": "good"}


def render_figure(rows: list[FigureRow], spec: PictureSpec, width: int, height: int) -> list[Row]:
    """Draw the rows. If they do not fit, those without a tone go first, from the bottom."""
    by_importance = sorted(range(len(rows)), key=lambda index: not rows[index].rule.tone)
    label_width = max(cell_len(rule.label) for rule in spec.row)
    # A phone is narrow but tall, so each label gets a line of its own, and the content keeps its width.
    has_labels_above = width <= _NARROW_WIDTH_MAX and height >= max(_TALL_HEIGHT_MIN, 2 * len(rows))
    lines: list[Row] = []
    previous_label = None
    for index in sorted(by_importance[: max(0, height)]):
        row = rows[index]
        line: list[Span] = []
        if row.rule.label != previous_label:
            line.append(Span(f" {row.rule.label}", "title"))
        previous_label = row.rule.label
        if not has_labels_above:
            pad(line, label_width + 2)
        elif line:
            lines.append(clip([Span(mask_controls(row.rule.label), "title")], width))
            line = []
        line.append(Span(f"{_MARKS[row.rule.tone]} ", _COLORS[row.rule.tone]))
        line += _render_content(row, min(width, _WIDTH_MAX) - width_of(line))
        lines.append(clip([Span(mask_controls(text), style) for text, style in line], width))
    return lines


def _render_content(row: FigureRow, width: int) -> list[Span]:
    if row.cells:
        return _render_cells(row, width)
    if row.bar:
        bar_width = max(_BAR_WIDTH_MIN, width - _BAR_TEXT_WIDTH - 1)
        return [*_render_bar(row, bar_width), Span(" "), *_render_text(row)]
    return _render_text(row)


def _render_text(row: FigureRow) -> list[Span]:
    color = _COLORS[row.rule.tone]
    if row.rule.tone and len(row.text_parts) == 1:
        return [Span(row.text_parts[0], color)]
    styles = ("text", f"{color}+inverse")
    return [Span(part, styles[index % 2]) for index, part in enumerate(row.text_parts)]


def _render_bar(row: FigureRow, width: int) -> list[Span]:
    rule = row.rule
    color = _COLORS[rule.tone]
    if rule.limit:
        width -= 1  # its line has a cell of its own, so that it hides no part of the bar
    cells: list[Span] = []
    for value, glyph in zip(row.bar, "■□", strict=False):
        if value:
            length = round(width * min(1, value / rule.full))
            cells += [Span(glyph, color)] * max(1, length)  # a small value must not look like zero
    cells = cells[:width]
    if sum(row.bar) > rule.full:
        cells[-1] = Span("▶", color)
    if rule.limit:
        limit_x = round(width * rule.limit / rule.full)
        within = _pad_bar(cells[:limit_x], limit_x)
        beyond: list[Span] = []
        if sum(row.bar) > rule.limit:  # rounding must not decide whether a bar crosses the line
            beyond = [Span(glyph, "bad") for glyph, _ in cells[limit_x:] or cells[-1:]]
        return merge_spans([*within, Span("┃", "title"), *_pad_bar(beyond, width - limit_x)])
    return merge_spans(_pad_bar(cells, width))


def _pad_bar(cells: list[Span], width: int) -> list[Span]:
    return [*cells, *[Span("·", "faint")] * (width - len(cells))]


def _render_cells(row: FigureRow, width: int) -> list[Span]:
    color = _COLORS[row.rule.tone]
    cell_width = max(1, (width + 1) // len(row.cells) - 1)
    spans: list[Span] = []
    for text in row.cells:
        padded_width = cell_width - (cell_len(text) - len(text))  # `center` counts a wide character as one cell
        shown = text.center(padded_width)
        style = color if row.rule.tone else "text"
        if row.rule.is_boxed:
            shown = f"[{text.center(padded_width - 2)}]"
            style = f"{color}+tinted"
        if text and text == row.rule.highlight:
            style = f"{color}+inverse"
        spans += [*clip([Span(shown, style)], cell_width), Span(" ")]
    return spans[:-1]
