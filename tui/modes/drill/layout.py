"""Arranges the panes of the on-call console, for the terminal and for browsers.

The body of the screen is a stack of *bands*, and each band is a row of panes of the same height. The console's own
panes have no frame: each draws its heading in its first row.
"""

from collections.abc import Sequence
from itertools import accumulate, pairwise
from typing import NamedTuple

from tui.modes.drill.panes import alerts, changes, metrics, processes, routes
from tui.modes.drill.state import CONSOLE_PANES, DrillState
from tui.modes.drill.view import DrillView
from tui.state import UiState

DIALOG_PANE = "console_dialog"
BORDER_CELLS = 2
TWO_COLUMNS_WIDTH_MIN = 110  # from this width, CHANGES is beside the charts
ROUTES_TWO_COLUMNS_WIDTH_MIN = 160  # the table of routes needs about 95 columns for an error
SIDE_PANE_WIDTH_MIN = 140  # a narrower screen needs its whole width for the log
DIALOG_HEIGHT = 17  # enough for every dialog of most drills
_MAIN_WEIGHT, _SIDE_WEIGHT = 3, 2


class PaneBox(NamedTuple):
    """A pane and its size, including any border."""

    name: str
    width: int
    height: int

    @property
    def framed(self) -> bool:
        return self.name not in (*CONSOLE_PANES, "pins")

    @property
    def content_width(self) -> int:
        return max(0, self.width - BORDER_CELLS * self.framed)

    @property
    def content_height(self) -> int:
        return max(0, self.height - BORDER_CELLS * self.framed)


Band = tuple[PaneBox, ...]


def arrange_console(view: DrillView, ui: UiState, width: int, height: int, side_pane: str = "pins") -> list[Band]:
    """Return the bands from top to bottom. A wide screen has `side_pane` beside the log."""
    focused = CONSOLE_PANES[(ui.pane - 1) % len(CONSOLE_PANES)]
    has_columns = width >= (ROUTES_TWO_COLUMNS_WIDTH_MIN if view.routes else TWO_COLUMNS_WIDTH_MIN)
    if ui.mode_state(DrillState).dialog:
        log_height = spare if (spare := height - 1 - DIALOG_HEIGHT) > 1 else 0  # a heading alone is of no use
        heights = {"alerts": 1, DIALOG_PANE: height - 1 - log_height, "log": log_height}
    elif ui.zoom:
        return [build_band(width, height, {focused: 1})]
    else:
        heights = _share_rows(view, focused, width, height, has_columns=has_columns)
    weights = {name: {name: _MAIN_WEIGHT} for name in heights}
    if has_columns and "batch_metrics" in weights:
        weights["batch_metrics"]["changes"] = _SIDE_WEIGHT
    if width >= SIDE_PANE_WIDTH_MIN:
        weights["log"] = {"log": 2 * _SIDE_WEIGHT + 1, side_pane: _SIDE_WEIGHT}
    return [build_band(width, rows, weights[name]) for name, rows in heights.items() if rows > 0]


def _share_rows(view: DrillView, focused: str, width: int, height: int, *, has_columns: bool) -> dict[str, int]:
    """Give rows to the panes in order of need. The log gets what is left."""
    message_rows, alert_rows = alerts.count_rows(view, width)
    change_rows = changes.count_rows(view, divide(width, (_MAIN_WEIGHT, _SIDE_WEIGHT))[1] if has_columns else width)
    charts = metrics.count_charts(view)
    lanes = processes.count_lanes(view)
    cards = processes.CARD_HEIGHT
    table = routes.count_rows(view)  # it is above the charts, and comes before them
    focus_rows = {
        "processes": cards + lanes,
        "batch_metrics": min(table + 2 + charts + metrics.EVENT_ROWS, height - 6),
        "changes": min(change_rows, height - 6),
        "log": min(height // 2 + 2, height - 6),
    }
    needs = (
        ("alerts", 1),
        (focused, focus_rows.get(focused, 0)),
        ("alerts", message_rows),
        ("processes", 1),
        ("batch_metrics", min(3, table) if table else 3),
        ("log", 2),
        ("changes", min(change_rows, 2)),
        ("batch_metrics", min(table, max(4, height // 2)) if table else 4),
        ("log", 3),
        ("changes", min(change_rows, 4) if table else 0),  # the routes already show what the cards would
        ("processes", cards),
        ("processes", 2),  # for the chips, if there is no room for cards
        ("processes", cards + min(1, lanes)),
        ("changes", min(change_rows, 3)),
        ("changes", min(change_rows, 4)),
        ("log", 4),
        ("alerts", min(alert_rows, message_rows + 1)),
        ("batch_metrics", table + min(2 + charts, 5)),
        ("log", 6),
        ("processes", cards + lanes),
        ("alerts", min(alert_rows, message_rows + 2)),
        ("batch_metrics", table + 2 + charts),
        ("changes", min(change_rows, 9)),
        ("log", 9),
        ("batch_metrics", table + 2 + 2 * charts),
        ("alerts", alert_rows),
        ("log", 13),
        ("processes", (processes.CARD_HEIGHT_MAX if has_columns else cards) + lanes),
        ("batch_metrics", table + 2 + 2 * charts + metrics.EVENT_ROWS),
    )
    heights = dict.fromkeys(CONSOLE_PANES, 0)
    for pane, rows in needs:
        name = "batch_metrics" if has_columns and pane == "changes" else pane
        if 0 < rows - heights[name] <= height - sum(heights.values()):
            heights[name] = rows
    heights["log"] += height - sum(heights.values())
    return heights


def build_band(width: int, height: int, weights: dict[str, int]) -> Band:
    widths = divide(width, list(weights.values()))
    return tuple(PaneBox(name, pane_width, height) for name, pane_width in zip(weights, widths, strict=True))


def divide(total: int, weights: Sequence[int]) -> list[int]:
    """Divide `total` cells in proportion to `weights`."""
    edges = [total * running // sum(weights) for running in accumulate(weights, initial=0)]
    return [end - start for start, end in pairwise(edges)]
