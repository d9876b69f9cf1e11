"""The debugger's second message diagram, for comparing two branches side by side. It shows the newer branch."""

from tui.modes.debugger.panes import branch_alignment, diagram
from tui.modes.debugger.view import DebugView
from tui.state import Row, UiState


def rows(view: DebugView, ui: UiState, width: int, height: int) -> list[Row]:
    both = branch_alignment.compared_branches(view, ui)
    return diagram.render_comparison_side(view, ui, both, 1, width, height) if both is not None else []
