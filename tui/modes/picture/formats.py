"""Adds the formats that need a renderer to the debugger's `export` command."""

from typing import Any

from cluster.debugger.debugger import ReadOnlyDebugger
from cluster.debugger.exports.export import Export
from cluster.debugger.traces.trace import RunTrace
lazy from tui.modes.debugger.svg_export import export_svg
lazy from tui.modes.picture.export import export_html


def add_drawn_formats(debugger: ReadOnlyDebugger[Any]) -> None:
    """Let `export` write SVG and HTML. Their renderers are imported on demand."""

    def render_svg(trace: RunTrace, first: int, last: int) -> Export:
        return export_svg(trace, first, last)

    def render_html(trace: RunTrace, first: int, last: int) -> Export:
        return export_html(debugger, trace, first, last)

    debugger.formats.update(svg=render_svg, html=render_html)
