"""Arranges the panes of an on-call drill for display in a browser.

The layout follows the terminal's (see `tui.modes.drill.screens` and its stylesheet).

The body of the screen is a stack of *bands*, and each band is a row of framed panes of the same height.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import accumulate, pairwise
from typing import NamedTuple

from tui.modes.drill.screens import (
    ALERTS_HEIGHT,
    ALERTS_HEIGHT_SMALL,
    ALERTS_HEIGHT_WIDE,
    DIALOG_PANE,
    count_extra_alert_lines,
)
from tui.modes.drill.state import CONSOLE_PANES, CONSOLE_SCREEN, DEBRIEF_PANES, DrillState
from tui.modes.drill.view import DrillView
from tui.shell.screen import MULTI_PANE_SIZE, WIDE_SIZE
from tui.state import UiState
from tui.web.drill.view import TeamState, TeamView

TEAM_PANE_WIDTH_MIN = 140  # a narrower screen needs its whole width for the log
BORDER_CELLS = 2
NARROW_WIDTH = 80  # a screen with fewer columns, such as an upright phone, has no panes side by side
CHANGES_HEIGHT = 8  # a server drill's three changes, on two rows each
FOCUSED_HEIGHT_MIN = 8  # CHANGES is not added above a pane that would get less than this


class PaneBox(NamedTuple):
    """A pane and its size, including the border."""

    name: str
    width: int
    height: int

    @property
    def framed(self) -> bool:
        return True

    @property
    def content_width(self) -> int:
        return max(0, self.width - BORDER_CELLS)

    @property
    def content_height(self) -> int:
        return max(0, self.height - BORDER_CELLS)


Band = tuple[PaneBox, ...]


def list_focusable_panes(ui: UiState) -> tuple[str, ...]:
    """Return the panes of the console or the debrief in tab order. An open dialog is the only focusable pane."""
    if ui.mode_state(DrillState).dialog:
        return (DIALOG_PANE,)
    return CONSOLE_PANES if ui.screen == CONSOLE_SCREEN else DEBRIEF_PANES


def find_focused_pane(ui: UiState) -> str:
    panes = list_focusable_panes(ui)
    return panes[(ui.pane - 1) % len(panes)]


def is_small(size: tuple[int, int]) -> bool:
    """Return whether a screen of this size shows one pane at a time."""
    return size[0] < MULTI_PANE_SIZE[0] or size[1] < MULTI_PANE_SIZE[1]


def arrange(view: TeamView, ui: UiState, size: tuple[int, int], height: int) -> list[Band]:
    """Return the bands of the body, from top to bottom. `size` is that of the screen, and `height` that of its body."""
    width = size[0]
    overlay = ui.mode_state(TeamState).overlay
    if overlay == "overview":
        return _arrange_overview(view, size, height)
    if overlay:
        return [_band(width, height, {overlay: 1})]
    if ui.zoom or is_small(size):
        return _arrange_single(view.drill, ui, width, height)
    if ui.screen == CONSOLE_SCREEN:
        return _arrange_console(view.drill, ui, size, height)
    if find_focused_pane(ui) == "review":
        return [_band(width, height, {"review": 1})]
    upper, lower = _divide(height, (1, 1))
    return [
        _band(width, upper, {"debrief_timeline": 5, "score": 6}),
        _band(width, lower, {"root_cause": 3, "mitigations": 2}),
    ]


def _arrange_console(view: DrillView, ui: UiState, size: tuple[int, int], height: int) -> list[Band]:
    width = size[0]
    if width >= WIDE_SIZE[0] and size[1] >= WIDE_SIZE[1]:
        top = _band(width, ALERTS_HEIGHT_WIDE, {"alerts": 8, "changes": 5, "pins": 5})
        middle = {"batch_metrics": 8, "processes": 5, "service": 5}
    else:
        top = _band(width, ALERTS_HEIGHT + count_extra_alert_lines(view), {"alerts": 7, "changes": 5})
        middle = {"batch_metrics": 7, "processes": 5}
    has_dialog = bool(ui.mode_state(DrillState).dialog)
    middle_height, log_height = _divide(height - top[0].height, (5, 2) if has_dialog else (1, 1))
    return [
        top,
        _band(width, middle_height, {DIALOG_PANE: 1} if has_dialog else middle),
        _band(width, log_height, {"log": 13, "activity": 5} if width >= TEAM_PANE_WIDTH_MIN else {"log": 1}),
    ]


def _arrange_single(view: DrillView, ui: UiState, width: int, height: int) -> list[Band]:
    """Lay out a small screen, which shows the focused pane below the ALERTS pane.

    If ALERTS has the focus, CHANGES and LOG join it. A zoomed pane, a dialog or a pane of the debrief is shown alone.
    """
    focused = find_focused_pane(ui)
    if ui.zoom or focused not in CONSOLE_PANES:
        return [_band(width, height, {focused: 1})]
    alerts_height = ALERTS_HEIGHT_SMALL + count_extra_alert_lines(view)
    if width < NARROW_WIDTH:  # the alerts wrap
        alerts_height = max(alerts_height, min(alerts_height + 2, height - CHANGES_HEIGHT - FOCUSED_HEIGHT_MIN))
    below = "log" if focused == "alerts" else focused
    bands = [_band(width, alerts_height, {"alerts": 1})]
    if view.changes and focused == "alerts":
        if height - alerts_height - CHANGES_HEIGHT >= FOCUSED_HEIGHT_MIN:
            bands.append(_band(width, CHANGES_HEIGHT, {"changes": 1}))
        elif width >= NARROW_WIDTH:
            bands = [_band(width, CHANGES_HEIGHT, {"alerts": 2, "changes": 3})]
    return [*bands, _band(width, height - sum(band[0].height for band in bands), {below: 1})]


def _arrange_overview(view: TeamView, size: tuple[int, int], height: int) -> list[Band]:
    width = size[0]
    if is_small(size):
        upper, lower = _divide(height, (3, 2))
        if width < NARROW_WIDTH:
            return [_band(width, upper, {"overview": 1}), _band(width, lower, {"roster": 1})]
        return [_band(width, upper, {"overview": 1}), _band(width, lower, {"roster": 2, "activity": 3})]
    lower = min(height // 2, max(len(view.participants) + 1 + BORDER_CELLS, ALERTS_HEIGHT_WIDE))
    return [
        _band(width, height - lower, {"overview": 7, "activity": 5}),
        _band(width, lower, {"roster": 7, "alerts": 5}),
    ]


def _band(width: int, height: int, weights: dict[str, int]) -> Band:
    widths = _divide(width, list(weights.values()))
    return tuple(PaneBox(name, pane_width, height) for name, pane_width in zip(weights, widths, strict=True))


def _divide(total: int, weights: Sequence[int]) -> list[int]:
    """Divide `total` cells in proportion to `weights`."""
    edges = [total * running // sum(weights) for running in accumulate(weights, initial=0)]
    return [end - start for start, end in pairwise(edges)]
