"""Renders a recording of terminal output as an animated GIF.

Frames are sampled between bursts of output, so that none shows a partly drawn screen.
"""

import io
import math
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from cluster.core.errors import EnvironmentFailed
from cluster.text.output_files import SHARED_MODE, write_atomically
from cluster.text.output_marks import IMAGE_COMMENT
from tui.tools.screenshots.cells import BACKGROUND, FOREGROUND, Cell, CellScreen
from tui.tools.screenshots.svg import reduce_colours, require_package
from tui.tools.screenshots.terminal_recording import BURST_GAP_S, TerminalRecording

FPS = 10
LAST_FRAME_HOLD_S = 2.0  # extra time for the last frame before the animation loops
# At this size, a DejaVu Sans Mono cell (0.602 × 1.164 em) is 8 pixels wide and slightly more than 15 high.
FONT_SIZE = 13.289
CELL_SIZE_PX = (8, 15)
MARGIN_PX = 8
PALETTE_SIZE = 128
CAPTION_HEIGHT_PX = 40
CAPTION_FONT_SIZE = 20


def merge_into_bursts(chunks: Sequence[tuple[float, bytes]]) -> list[tuple[float, bytes]]:
    """Merge consecutive writes into bursts, each with the time of its last write."""
    joined: list[tuple[float, bytes]] = []
    for at_s, data in chunks:
        if joined and at_s - joined[-1][0] < BURST_GAP_S:
            joined[-1] = (at_s, joined[-1][1] + data)
        else:
            joined.append((at_s, data))
    return joined


def render_frames(recording: TerminalRecording) -> Iterator[tuple[Any, int]]:
    """Yield (image, duration in ms) for each frame. Identical consecutive frames are merged."""
    screen = CellScreen(recording.size)
    painter = _CellPainter(*recording.size, top_px=CAPTION_HEIGHT_PX if recording.captions else 0)
    waiting = merge_into_bursts(recording.chunks)
    end_s = recording.chunks[-1][0] if recording.chunks else 0.0
    # The first frame serves as the still preview, so it has the whole burst that completed the first cue's screen.
    start_s = next((at_s for at_s, _ in waiting if at_s >= recording.ready_s), recording.ready_s)
    shown = None
    held_ms = 0
    for number in range(math.ceil((end_s - start_s) * FPS) + 1 if waiting else 0):
        now_s = start_s + number / FPS
        while waiting and waiting[0][0] <= now_s:
            screen.feed(waiting.pop(0)[1])
        caption = next((text for at_s, text in reversed(recording.captions) if at_s <= now_s), "")
        if painter.draw(screen, caption) and shown is not None:
            yield shown, held_ms
            held_ms = 0
        shown = painter.image.copy()
        held_ms = held_ms + 1_000 // FPS
    if shown is not None:
        yield shown, held_ms + round(1_000 * LAST_FRAME_HOLD_S)


def write_gif(recording: TerminalRecording, path: Path) -> None:
    """Write the recording as a GIF with one palette for all frames. It begins at the first cue."""
    rendered = list(render_frames(recording))
    if not rendered:
        raise EnvironmentFailed("cannot write the GIF: the recording has no frames")
    palette = _build_palette([image for image, _ in rendered])
    drawn = [image.quantize(palette=palette, dither=0) for image, _ in rendered]
    output = io.BytesIO()
    drawn[0].save(
        output,
        format="GIF",
        comment=IMAGE_COMMENT,
        save_all=True,
        append_images=drawn[1:],
        duration=[held for _, held in rendered],
        loop=0,
        optimize=True,
        disposal=1,
    )
    write_atomically(path, output.getvalue(), SHARED_MODE)


def _build_palette(images: list[Any]) -> Any:
    """Build a palette from a sample of evenly spaced frames."""
    image_module = require_package("PIL.Image")
    chosen = images[:: max(1, len(images) // 6)]
    width, height = chosen[0].size
    sheet = image_module.new("RGB", (width, height * len(chosen)))
    for place, image in enumerate(chosen):
        sheet.paste(image, (0, place * height))
    return reduce_colours(sheet, PALETTE_SIZE)


class _CellPainter:
    """Draws terminal cells into `image`, below a caption of height `top_px`, and repaints only what changed."""

    def __init__(self, width: int, height: int, top_px: int) -> None:
        self._top_px = top_px
        self._caption = ""
        self._draw_module = require_package("PIL.ImageDraw")
        self._image_module = require_package("PIL.Image")
        fonts = require_package("PIL.ImageFont")
        try:
            self._fonts = {
                bold: fonts.truetype(f"DejaVuSansMono{'-Bold' if bold else ''}.ttf", FONT_SIZE)
                for bold in (False, True)
            }
        except OSError as error:
            raise EnvironmentFailed("font DejaVu Sans Mono not found: install fonts-dejavu-core") from error
        self._cells: dict[tuple[int, int], Cell] = {}
        self._tiles: dict[Cell, Any] = {}
        size_px = (width * CELL_SIZE_PX[0] + 2 * MARGIN_PX, top_px + height * CELL_SIZE_PX[1] + 2 * MARGIN_PX)
        self.image = self._image_module.new("RGB", size_px, BACKGROUND)

    def draw(self, screen: CellScreen, caption: str) -> bool:
        """Update the image. Return whether anything changed."""
        changed = caption != self._caption
        if changed:
            self._draw_caption(caption)
        for y in screen.take_changed_rows():
            for x, cell in enumerate(screen.read_row(y)):
                if self._cells.get((x, y)) != cell:
                    self._cells[x, y] = cell
                    corner = (MARGIN_PX + x * CELL_SIZE_PX[0], self._top_px + MARGIN_PX + y * CELL_SIZE_PX[1])
                    self.image.paste(self._render_cell(cell), corner)
                    changed = True
        return changed

    def _draw_caption(self, caption: str) -> None:
        self._caption = caption
        self.image.paste(FOREGROUND, (0, 0, self.image.width, self._top_px))
        font = self._fonts[True].font_variant(size=CAPTION_FONT_SIZE)
        start = (2 * MARGIN_PX, self._top_px // 2)
        self._draw_module.Draw(self.image).text(start, caption, font=font, fill=BACKGROUND, anchor="lm")

    def _render_cell(self, cell: Cell) -> Any:
        tile = self._tiles.get(cell)
        if tile is None:
            letter, fore, back, bold = cell
            tile = self._tiles[cell] = self._image_module.new("RGB", CELL_SIZE_PX, back)
            self._draw_module.Draw(tile).text((0, -1), letter, font=self._fonts[bold], fill=fore)
        return tile
