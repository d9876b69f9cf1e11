"""Speeds up the dashboard's frames by writing only the changed lines of panes, bypassing Textual's compositor.

The compositor normally combines all widgets into a frame. A `RowPane` can render its own lines, so that step is skipped
when only whole lines of panes have changed and no other widget covers them. Textual renders all remaining frames.
"""

from collections.abc import Collection, Mapping

from rich.console import Console
from textual._compositor import CompositorUpdate
from textual.geometry import Region
from textual.widget import Widget

from tui.widgets.rows import RowPane


class ChangedLines(CompositorUpdate):
    """A screen update made of `lines`, each a tuple of x, y and the rendered text."""

    def __init__(self, lines: list[tuple[int, int, str]]) -> None:
        self.lines = lines

    def render_segments(self, console: Console) -> str:
        return "".join([f"\x1b[{y + 1};{x + 1}H{text}" for x, y, text in self.lines])


def build_line_update(
    changed: Collection[Region], visible: Mapping[Widget, tuple[Region, Region]], console: Console
) -> ChangedLines | None:
    """Return the update for the `changed` regions, or None if Textual must render the frame.

    `visible` maps the widgets to their regions, topmost first.
    """
    by_pane: dict[RowPane, list[int]] = {}
    for region in changed:
        topmost = next(
            (widget for widget, (widget_region, _) in visible.items() if widget_region.overlaps(region)), None
        )
        if not isinstance(topmost, RowPane):
            return None
        widget_region = visible[topmost][0]
        if not widget_region.contains_region(region) or region.width != widget_region.width:
            return None
        by_pane.setdefault(topmost, []).extend(region.line_range)
    lines: list[tuple[int, int, str]] = []
    for pane, on_screen in by_pane.items():
        left, top = visible[pane][0].offset
        lines += [
            (left, y, text)
            for y, text in zip(on_screen, pane.render_escaped([y - top for y in on_screen], console), strict=True)
        ]
    return ChangedLines(lines)
