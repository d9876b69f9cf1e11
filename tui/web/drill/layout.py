"""Arranges the panes of a team drill for display in a browser. The console has the same layout as in a terminal."""

from tui.modes.drill.layout import BORDER_CELLS, DIALOG_PANE, Band, arrange_console, build_band, divide
from tui.modes.drill.state import CONSOLE_PANES, CONSOLE_SCREEN, DEBRIEF_PANES, DrillState
from tui.shell.screen import MULTI_PANE_SIZE
from tui.state import UiState
from tui.web.drill.view import TeamState, TeamView

NARROW_WIDTH = 80  # a screen with fewer columns, such as an upright phone, has no panes side by side
ROSTER_HEIGHT_MIN = 9  # the alerts beside it need these rows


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
        return [build_band(width, height, {overlay: 1})]
    if ui.screen == CONSOLE_SCREEN:
        return arrange_console(view.drill, ui, width, height, "activity")
    if ui.zoom or is_small(size) or find_focused_pane(ui) == "review":
        return [build_band(width, height, {find_focused_pane(ui): 1})]
    upper, lower = divide(height, (1, 1))
    return [
        build_band(width, upper, {"debrief_timeline": 5, "score": 6}),
        build_band(width, lower, {"root_cause": 3, "mitigations": 2}),
    ]


def _arrange_overview(view: TeamView, size: tuple[int, int], height: int) -> list[Band]:
    width = size[0]
    if is_small(size):
        upper, lower = divide(height, (3, 2))
        if width < NARROW_WIDTH:
            return [build_band(width, upper, {"overview": 1}), build_band(width, lower, {"roster": 1})]
        return [build_band(width, upper, {"overview": 1}), build_band(width, lower, {"roster": 2, "activity": 3})]
    lower = min(height // 2, max(len(view.participants) + 1 + BORDER_CELLS, ROSTER_HEIGHT_MIN))
    return [
        build_band(width, height - lower, {"overview": 7, "activity": 5}),
        build_band(width, lower, {"roster": 7, "alerts": 5}),
    ]
