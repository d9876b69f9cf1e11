"""Exports the debugger's sequence diagram as SVG.

Every piece of text has an explicit position and length, so that columns align in any font. The document has an explicit
size, because a browser would otherwise shrink a long diagram to fit the window.
"""

from typing import Final

from rich.cells import cell_len
from rich.style import Style

from cluster.debugger.diagrams.diagram import build_rows
from cluster.debugger.diagrams.folding import rows_between
from cluster.debugger.exports.export import Export
from cluster.debugger.traces.participants import sort_participants
from cluster.debugger.traces.trace import RunTrace
from cluster.text.escaping import escape_xml
from tui.modes.debugger.panes.diagram import render_all_rows
from tui.modes.debugger.view import Branch
from tui.state import Row, Span
from tui.widgets.themes import THEMES, ThemeStyles

DIAGRAM_WIDTH: Final = 120  # cells
ROWS_MAX: Final = 2_000
# In SVG units; the font size is 14.
_CELL_WIDTH = 8.4
_LINE_HEIGHT = 18.0
_MARGIN = 12.0


def export_svg(trace: RunTrace, first_step: int, last_step: int) -> Export:
    """Export steps `first_step` to `last_step` as SVG.

    Rows beyond `ROWS_MAX` are omitted and counted in the last line.
    """
    diagram_rows = rows_between(build_rows(trace), first_step, last_step)
    nodes = tuple(sort_participants(trace.nodes))
    lines = render_all_rows(
        Branch(name="a", trace=trace, nodes=nodes, rows=tuple(diagram_rows[:ROWS_MAX]), step_count=last_step),
        DIAGRAM_WIDTH,
    )
    omitted = max(0, len(diagram_rows) - ROWS_MAX)
    if omitted:
        lines.append((Span(f"… rows omitted: {omitted:,}. Select fewer steps with 'from' and 'to'.", "dim"),))
    return Export(_render_document(lines, ThemeStyles(THEMES[0])), rows_omitted=omitted)


def _render_document(lines: list[Row], theme_styles: ThemeStyles) -> str:
    width = DIAGRAM_WIDTH * _CELL_WIDTH + 2 * _MARGIN
    height = len(lines) * _LINE_HEIGHT + 2 * _MARGIN
    rows = [
        _render_line(line, _MARGIN + (place + 0.75) * _LINE_HEIGHT, theme_styles) for place, line in enumerate(lines)
    ]
    size = f'width="{width:.0f}" height="{height:.0f}" viewBox="0 0 {width:.0f} {height:.0f}"'
    return "\n".join(
        (
            f'<svg xmlns="http://www.w3.org/2000/svg" {size} font-family="monospace" font-size="14">',
            f'<rect width="100%" height="100%" fill="{_hex_colour(theme_styles.base, background=True)}"/>',
            *rows,
            "</svg>\n",
        )
    )


def _render_line(line: Row, y: float, theme_styles: ThemeStyles) -> str:
    """Render a line as one SVG group, even if it is blank."""
    texts = []
    x = _MARGIN
    for text, name in line:
        length = cell_len(text) * _CELL_WIDTH
        if text.strip():
            colour = _hex_colour(theme_styles.style(name))
            place = f'x="{x:.1f}" y="{y:.1f}" textLength="{length:.1f}"'
            texts.append(f'<text {place} fill="{colour}" xml:space="preserve">{escape_xml(text)}</text>')
        x += length
    return f"<g>{''.join(texts)}</g>"


def _hex_colour(style: Style, *, background: bool = False) -> str:
    colour = style.bgcolor if background else style.color
    assert colour is not None, "every theme style has a foreground and a background"
    return colour.get_truecolor().hex
