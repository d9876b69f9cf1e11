"""Assembles the Phi screen's picture: who is silent, why one peer is suspected, and what φ has learned."""

from cluster.telemetry.view import ClusterView
from tui.modes.lab.panes.detector.chart import render_notice
from tui.modes.lab.panes.detector.description import explain_missing_data
from tui.modes.lab.panes.detector.heartbeats import render_heartbeats
from tui.modes.lab.panes.detector.learning import WIDTH_MIN, render_learning
from tui.modes.lab.panes.detector.limit import FIXED_ROWS, render_limit
from tui.modes.lab.panes.detector.pair import selected_pair
from tui.modes.lab.panes.detector.reading import take_reading
from tui.state import Row, UiState
from tui.widgets.drawing.spans import fit

# Each part grows to these heights in this order, while rows are left. A height includes the part's rule.
_GROWTH = (
    ("limit", FIXED_ROWS),
    ("heartbeats", 2),
    ("heartbeats", 3),
    ("limit", 9),  # the smallest curve
    ("heartbeats", 5),
    ("limit", 11),
    ("heartbeats", 7),
    ("limit", 13),  # with five nodes, this fills 80x24
    ("learning", 5),
    ("spacing", 2),
    ("heartbeats", 9),  # each further peer would cost as much to draw as the first
    ("learning", 8),
    ("limit", 17),
    ("learning", 10),
    ("limit", 21),
    ("learning", 14),
)


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    pair = selected_pair(view, ui)
    if pair is None:
        return render_notice("Failure detection needs at least two nodes: an observer and a peer.", ui, width, height)
    if width < WIDTH_MIN or height < FIXED_ROWS:
        return render_notice("The picture does not fit. Enlarge the terminal.", ui, width, height)
    reading = take_reading(view, pair)
    if reading is None:
        return render_notice(explain_missing_data(view, pair), ui, width, height)
    heights = _share_rows(height, len(view.nodes))
    space: list[Row] = [()] * (heights["spacing"] // 2)
    lines = render_heartbeats(view, ui, pair, width, heights["heartbeats"])
    lines += space + render_limit(view, ui, reading, width, heights["limit"])
    if heights["learning"]:
        lines += space + render_learning(view, ui, pair, width, heights["learning"])
    return fit(lines, width, height, ascii=ui.ascii)


def _share_rows(height: int, node_count: int) -> dict[str, int]:
    heights = {part: 0 for part, _ in _GROWTH}
    for part, step in _GROWTH:
        wanted = min(step, node_count) if part == "heartbeats" else step
        if sum(heights.values()) - heights[part] + wanted <= height:
            heights[part] = wanted
    return heights
