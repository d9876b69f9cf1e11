"""`build_page`: builds one HTML file that plays slides without a server.

A *slide* is an animation with its text. Its frames are rendered here, once for a wide window and once for a phone, and
stored as the compressed messages of `tui.browser.frames`. The text is an ordinary transcript, which `player.js` reads.

Invariants:
- The page loads nothing. Its content security policy allows only its own script and style.
- Text is escaped, and its control characters are masked.
"""

import base64
import gzip
import hashlib
import re
from collections.abc import Callable, Iterator, Sequence
from importlib import resources
from string import Template
from typing import Final, NamedTuple

from cluster import __version__
from cluster.text.escaping import escape_xml
from cluster.text.plaintext import mask_controls
from tui.browser.frames import build_frame, encode_row, encode_update
from tui.state import Row
from tui.widgets.borders import make_row_printable
from tui.widgets.drawing.spans import width_of
from tui.widgets.legend import Legend
from tui.widgets.themes import ThemeStyles

FRAMES_PER_S: Final = 20
# A cell is a whole number of device pixels. These sizes fill windows of 1280x720 and 390x664.
SIZES: Final = {"wide": (104, 23), "upright": (60, 26)}
# Each module follows those that it imports. They share one scope in the page, so their top-level names must differ.
_SCRIPTS: Final = ("static/glyphs.js", "static/selection.js", "static/screen.js", "player/player.js")
_STYLESHEETS: Final = ("static/screen.css", "player/player.css")
_IMPORT: Final = re.compile(r"^import .*\n", re.MULTILINE)  # allow(prose): JavaScript source

Picture = Callable[[int, int], list[Row]]  # renders a frame at a width and a height; wider rows are scaled down


class Slide(NamedTuple):
    """An animation and its text.

    Attributes:
        pictures: At least one frame.
        caption: If there is a question, this is its answer, which appears with the last frame.
        heading: The title of the part that the slide begins, or "".
        details: Lines that only the transcript has.
        footnote: A remark that appears with the last frame.
    """

    pictures: Sequence[Picture]
    caption: str
    question: str = ""
    heading: str = ""
    details: Sequence[str] = ()
    footnote: str = ""
    frames_per_s: int = FRAMES_PER_S


def build_page(
    title: str, origin: str, slides: Sequence[Slide], legend: Legend, styles: ThemeStyles, *, tab_title: str = ""
) -> str:
    """Return the page. `origin` says what kind of run it shows. Pass `tab_title` if other pages have the same title."""
    script = _IMPORT.sub("", "".join(map(_read_resource, _SCRIPTS)))
    style = "".join(map(_read_resource, _STYLESHEETS)) + _build_theme_rule(styles)
    return Template(_read_resource("player/player.html")).substitute(
        policy=f"default-src 'none'; script-src {_hash_source(script)}; style-src {_hash_source(style)}; "
        "base-uri 'none'; form-action 'none'",
        title=_escape(title),
        tab_title=_escape(tab_title or title),
        transcript="\n".join(_render_transcript(slides, styles)),
        legend="\n".join(_render_legend(legend)),
        origin=_escape(origin),
        version=__version__,
        style=style,
        script=script,
    )


def _read_resource(name: str) -> str:
    return (resources.files("tui.browser") / name).read_text(encoding="utf-8")


def _hash_source(text: str) -> str:
    return f"'sha256-{base64.b64encode(hashlib.sha256(text.encode()).digest()).decode()}'"


def _escape(text: str) -> str:
    return escape_xml(mask_controls(text))


def _build_theme_rule(styles: ThemeStyles) -> str:
    colours = {
        "foreground": styles.base.color,
        "background": styles.base.bgcolor,
        "question": styles.style("key").color,
    }
    properties = [f"--{name}: {colour.get_truecolor().hex};" for name, colour in colours.items() if colour]
    return f":root {{ {' '.join(properties)} }}\n"


def _render_transcript(slides: Sequence[Slide], styles: ThemeStyles) -> Iterator[str]:
    for number, slide in enumerate(slides, 1):
        if slide.heading:
            yield f"<h2>{_escape(slide.heading)}</h2>"
        yield f'<article data-rate="{slide.frames_per_s}" data-last="{len(slide.pictures) - 1}"'
        for layout, size in SIZES.items():
            yield f' data-{layout}="{_encode_frames(slide.pictures, size, styles)}"'
        # With JavaScript, a link to a step opens the player instead of scrolling to the transcript.
        yield f'><noscript><span id="step-{number}"></span></noscript>'
        if len(slides) > 1:
            yield f'<a href="#step-{number}">Step {number}</a>'
        paragraphs = [("question", slide.question), ("caption", slide.caption), ("footnote", slide.footnote)]
        paragraphs += [("details", line) for line in slide.details]
        yield from (f'<p class="{kind}">{_escape(text)}</p>' for kind, text in paragraphs if text)
        yield "</article>"


def _render_legend(legend: Legend) -> Iterator[str]:
    for heading, symbols in legend.items():
        items = [f"<li><code>{_escape(each.glyph)}</code> {_escape(each.meaning)}</li>" for each in symbols]
        yield f'<h2>{_escape(heading)}</h2><ul class="legend">{"".join(items)}</ul>'


def _encode_frames(pictures: Sequence[Picture], size: tuple[int, int], styles: ThemeStyles) -> str:
    """Return a JSON list with the update message of each frame, in gzip and base64."""
    width, height = size
    updates = []
    previous: dict[int, Row] = {}
    for picture in pictures:
        rows = [*map(make_row_printable, picture(width, height)), *[()] * height][:height]
        frame = build_frame(rows, max(width, *map(width_of, rows)), styles)
        changed = [(y, encode_row(frame.lines[y])) for y, row in enumerate(rows) if row != previous.get(y)]
        updates.append(encode_update(frame, changed))
        previous = dict(enumerate(rows))
    return base64.b64encode(gzip.compress(b"[%b]" % b",".join(updates), compresslevel=6, mtime=0)).decode()
