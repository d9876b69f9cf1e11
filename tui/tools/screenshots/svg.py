"""Exports a rendered screen as SVG and PNG.

Invariants:
- The only font is DejaVu Sans Mono, which has all of the dashboard's glyphs at one width. No web font is fetched.
- Character cells have the font's proportions, so that borders and bars join without gaps or stretching.
- Development packages are imported on first use, and a missing one gives a one-line error.
"""

import importlib
import io
import re
from collections.abc import Sequence
from pathlib import Path
from types import ModuleType
from typing import Any

from rich.color import Color
from rich.console import Console, RenderableType
from rich.terminal_theme import TerminalTheme

from cluster.core.errors import EnvironmentFailed
from cluster.runtime import extras
from cluster.text.escaping import escape_line
from cluster.text.output_files import SHARED_MODE, write_atomically
from cluster.text.output_marks import IMAGE_COMMENT

FONT = "DejaVu Sans Mono"
PNG_WIDTH = 2_000
CELL_WIDTH_MIN = 12  # minimum cell width in pixels; narrower glyphs run together
_OPAQUE_COLOURS_MAX = 255  # a PNG's palette has one more entry, for transparency
# Rich's SVG export assumes a font size of 20 units and a line height of 1.22 times that size. A DejaVu Sans Mono cell
# is 1.164 em high and 0.602 em wide, so the font is scaled to fill that line height exactly.
_LINE_HEIGHT = 20 * 1.22
_FONT_SIZE = _LINE_HEIGHT / 1.164
_CELL_ASPECT = 0.602 * _FONT_SIZE / 20

_SVG_TEMPLATE = f"""\
<svg class="rich-terminal" viewBox="0 0 {{width}} {{height}}" xmlns="http://www.w3.org/2000/svg">
    <style>
    .{{unique_id}}-matrix {{{{ font-family: '{FONT}', monospace; \
font-size: {_FONT_SIZE:.3f}px; line-height: {{line_height}}px; }}}}
    .{{unique_id}}-title {{{{ font-family: '{FONT}', monospace; font-size: 15px; }}}}
    {{styles}}
    </style>
    <defs>
    <clipPath id="{{unique_id}}-clip-terminal">
      <rect x="0" y="0" width="{{terminal_width}}" height="{{terminal_height}}" />
    </clipPath>
    {{lines}}
    </defs>
    {{chrome}}
    <g transform="translate({{terminal_x}}, {{terminal_y}})" clip-path="url(#{{unique_id}}-clip-terminal)">
    {{backgrounds}}
    <g class="{{unique_id}}-matrix">
    {{matrix}}
    </g>
    </g>
</svg>
"""
_LABEL_TEMPLATE = f"""\
<g transform="translate({{x:.1f}}, {{y:.1f}})"><rect x="-19" y="-12" width="38" height="24" rx="12" fill="#ffffff"/>\
<text y="7" text-anchor="middle" font-family="{FONT}" font-size="20" font-weight="bold" \
fill="#c00000">{{number}}</text></g>
"""


def require_package(name: str) -> ModuleType:
    """Import a development package. Raise `EnvironmentFailed` if it is unavailable."""
    try:
        return importlib.import_module(name)
    except (ImportError, OSError) as error:
        remedy = "to install them, run ./faultline test"
        if extras.install_method() != extras.CHECKOUT:
            remedy += " in a checkout"
        raise EnvironmentFailed(f"screenshots need the development packages ({name}: {error}): {remedy}") from error


def render_svg(screen: RenderableType, size: tuple[int, int], title: str, background: str, foreground: str) -> str:
    """Render a screen as an SVG window. The colours are given as `#rrggbb`."""
    width, height = size
    console = Console(
        width=width,
        height=height,
        file=io.StringIO(),
        force_terminal=True,
        color_system="truecolor",
        record=True,
        legacy_windows=False,
        safe_box=False,
    )
    console.print(screen)
    back = Color.parse(background).get_truecolor()
    fore = Color.parse(foreground).get_truecolor()
    theme = TerminalTheme(back, fore, [back] * 8)
    svg = console.export_svg(
        title=escape_line(title), theme=theme, code_format=_SVG_TEMPLATE, font_aspect_ratio=_CELL_ASPECT, unique_id="fl"
    )
    # The window already has this background. Cells that repeat it would leave hairlines between them.
    return re.sub(rf'<rect fill="{background}" x=[^>]*/>', "", svg)  # allow(prose): SVG markup


def add_labels(svg: str, text: str, labels: Sequence[str]) -> str:
    """Draw the numbers 1, 2, 3… on a screenshot, each just after a match of its regular expression in `text`."""
    badges = []
    for number, label in enumerate(labels, start=1):
        match = re.search(label, text)
        if match is None:
            raise EnvironmentFailed(f"cannot label the screenshot: nothing on the screen matches {label!r}")
        rows = text[: match.end()].split("\n")
        x, y = (len(rows[-1]) + 2.5) * 20 * _CELL_ASPECT, (len(rows) - 0.45) * _LINE_HEIGHT
        badges.append(_LABEL_TEMPLATE.format(x=x, y=y, number=number))
    head, end_of_terminal, tail = svg.rpartition("</g>")
    return "".join((head, *badges, end_of_terminal, tail))


def write_svg_and_png(svg: str, columns: int, path: Path) -> None:
    """Write `path`.svg and `path`.png for a screen that is `columns` cells wide."""
    cairosvg = require_package("cairosvg")
    write_atomically(path.with_suffix(".svg"), svg.encode(), SHARED_MODE)
    # Cairo rounds each glyph advance to whole pixels. With a fractional cell width, long text runs would end early.
    scale = max(CELL_WIDTH_MIN, PNG_WIDTH // (columns + 2)) / (20 * _CELL_ASPECT)
    png = cairosvg.svg2png(bytestring=svg.encode(), scale=scale)
    write_atomically(path.with_suffix(".png"), _convert_to_palette(png), SHARED_MODE)


def reduce_colours(image: Any, count: int) -> Any:
    """Return an opaque copy of a Pillow image, with a palette of at most `count` colours."""
    # Maximum coverage keeps the rare colours, and k-means then restores the exact colour of each large area.
    return image.convert("RGB").quantize(count, require_package("PIL.Image").Quantize.MAXCOVERAGE, kmeans=1)


def _convert_to_palette(png: bytes) -> bytes:
    """Return the image with 256 colours, which makes its file about a third as large."""
    image = require_package("PIL.Image").open(io.BytesIO(png)).convert("RGBA")
    reduced = reduce_colours(image, _OPAQUE_COLOURS_MAX)
    # The window's rounded corners need their transparency back.
    palette = reduced.getpalette()
    transparent_index = len(palette) // 3
    reduced.putpalette([*palette, 0, 0, 0])
    reduced.paste(transparent_index, mask=image.getchannel("A").point(lambda alpha: 255 if alpha < 128 else 0))
    output = io.BytesIO()
    text = require_package("PIL.PngImagePlugin").PngInfo()
    text.add_text("Comment", IMAGE_COMMENT)
    reduced.save(output, format="PNG", optimize=True, pnginfo=text, transparency=transparent_index)
    return output.getvalue()
