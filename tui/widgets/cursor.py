"""How a pane draws the selection beside a node.

The *pointer* (▸) is where the arrow keys are, in any list. The style "cursor" is only for the *targets*, the nodes that
a fault key strikes: the marked nodes, or else the node at the pointer. Any other selected row, such as an event or a
fault, has the style "selected".
"""

from typing import NamedTuple

from cluster.core.types import NodeId
from tui.state import Span


class Cursor(NamedTuple):
    """One node's part in the selection."""

    has_pointer: bool = False
    is_marked: bool = False
    is_target: bool = False

    def style_name(self, usual_style: str) -> str:
        """Return the style of the node's name."""
        return "cursor" if self.is_target else usual_style

    def style_in_picture(self, usual_style: str) -> str:
        """Return the style of a node that has no room for a pointer beside it."""
        if self.is_marked and self.has_pointer:
            return "underlined+cursor"
        return self.style_name("title+selected" if self.has_pointer else usual_style)

    @property
    def margin(self) -> Span:
        """The cell to the left of the node."""
        glyph = " "
        if self.has_pointer:
            glyph = "▸"
        elif self.is_marked:
            glyph = "•"
        return Span(glyph, self.style_name("title"))


class NodeSelection(NamedTuple):
    """The node at the pointer, and the marked nodes."""

    node: NodeId = ""
    marked: tuple[NodeId, ...] = ()

    @property
    def targets(self) -> tuple[NodeId, ...]:
        return self.marked or (self.node,)

    def cursor_at(self, node: NodeId) -> Cursor:
        return Cursor(has_pointer=node == self.node, is_marked=node in self.marked, is_target=node in self.targets)
