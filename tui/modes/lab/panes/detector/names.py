"""Styles a node's name on the Phi screen, where the node that is explained need not be the target of the fault keys."""

from cluster.core.types import NodeId
from tui.modes.lab.state import LabState
from tui.state import Span, UiState
from tui.widgets.cursor import Cursor


def find_cursor(ui: UiState, node: NodeId) -> Cursor:
    """Return the node's part in the selection. The debugger and a talk also draw these panes, without fault keys."""
    return ui.mode_state(LabState).selection.cursor_at(node) if ui.screen == "detector" else Cursor()


def render_name(ui: UiState, node: NodeId, style: str) -> Span:
    """Return the name within a heading, after its pointer or mark if it has one."""
    cursor = find_cursor(ui, node)
    glyph, _ = cursor.margin
    return Span(f"{glyph}{node}".lstrip(), cursor.style_name(style))
