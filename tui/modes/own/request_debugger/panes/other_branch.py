"""The second picture of a comparison, which shows the newer branch."""

from tui.modes.debugger.panes import other_branch
from tui.modes.debugger.panes.branch_alignment import compared_branches
from tui.modes.debugger.view import DebugView
from tui.modes.own.request_debugger.panes.picture import draw_branch
from tui.modes.own.request_debugger.state import shown_timeline
from tui.state import Row, UiState
from tui.widgets.drawing.spans import fit


def rows(view: DebugView, ui: UiState, width: int, height: int) -> list[Row]:
    branches = compared_branches(view, ui)
    if branches is None or shown_timeline(view, ui) is None:
        return other_branch.rows(view, ui, width, height)
    return fit([row for _, row in draw_branch(branches[1], view, ui, width, height)], width, height, ascii=ui.ascii)
