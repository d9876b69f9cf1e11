"""Lines of panes on their way to the terminal, as they are: Textual lays all widgets of a screen over each other for every picture.

Law 1: nothing is left out: where something else has changed, or lies over a pane, Textual writes the picture.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping

from rich.console import Console
from textual._compositor import CompositorUpdate
from textual.geometry import Region
from textual.widget import Widget

from tui.widgets.rows import RowPane


class ChangedLines(CompositorUpdate):
    """`lines`: where on the screen each begins, and what is written there."""

    def __init__(self, lines: list[tuple[int, int, str]]) -> None:
        self.lines = lines

    def render_segments(self, console: Console) -> str:
        return "".join([f"\x1b[{y + 1};{x + 1}H{text}" for x, y, text in self.lines])


def changed_lines(
    changed: Collection[Region], visible: Mapping[Widget, tuple[Region, Region]], console: Console
) -> ChangedLines | None:
    """`visible`: widgets with their regions, the uppermost first. None: law 1."""
    by_pane: dict[RowPane, list[int]] = {}
    for region in changed:
        uppermost = next((widget for widget, (place, _) in visible.items() if place.overlaps(region)), None)
        if not isinstance(uppermost, RowPane):
            return None
        place = visible[uppermost][0]
        if not place.contains_region(region) or region.width != place.width:
            return None
        by_pane.setdefault(uppermost, []).extend(region.line_range)
    lines: list[tuple[int, int, str]] = []
    for pane, on_screen in by_pane.items():
        left, top = visible[pane][0].offset
        lines += [
            (left, y, text)
            for y, text in zip(on_screen, pane.written([y - top for y in on_screen], console), strict=True)
        ]
    return ChangedLines(lines)
