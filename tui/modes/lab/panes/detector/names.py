"""Styles a node's name on the Phi screen, where the node that is explained need not be the one under the cursor."""

from __future__ import annotations

from cluster.core.types import NodeId
from tui.modes.lab.state import LabState
from tui.state import Span, UiState


def is_under_cursor(ui: UiState, node: NodeId) -> bool:
    """Return whether the node is selected for the fault keys. The debugger and a talk have no such cursor."""
    return ui.screen == "detector" and node == ui.mode_state(LabState).selected_node


def render_name(ui: UiState, node: NodeId, style: str) -> Span:
    """Return the name in `style`, or with the pointer or the mark that the other screens give it."""
    is_marked = node in ui.mode_state(LabState).marked_nodes
    if is_under_cursor(ui, node):
        return f"▸{'•' if is_marked else ''}{node}", "cursor"
    if is_marked:
        return f"•{node}", "marked"
    return node, style
