"""What a click means: the pane and the node or row under it, or the key that is written there."""

from __future__ import annotations

import re
from collections.abc import Container

from cluster.core.types import NodeId
from tui.shell import reducer as r
from tui.shell.footer import action_at
from tui.shell.keyboard import Keyboard
from tui.shell.screen import LabScreen
from tui.shell.store import Store
from tui.widgets.rows import RowPane


def handle_click(message: RowPane.Clicked, screen: LabScreen, store: Store, keyboard: Keyboard) -> None:
    """It chooses the pane, and the node or row under it; a second one looks into that; on the row of keys it is the key."""
    if message.pane == "keys":
        name = action_at(store.ui, screen.size.width, message.column)
        if name and store.ui.prompt is None:
            keyboard.do(name)
        return
    places = {pane.name: place for place, pane in enumerate(screen.shown_panes(), 1)}
    if message.pane in places:
        store.act(r.PaneChosen(len(places), to=places[message.pane]))
    if message.pane == "diagram" and keyboard.debug is not None:
        keyboard.debug.point(message.line - 1, screen.query_one("#diagram", RowPane).lines_free)
        if message.times == 2:
            keyboard.do("open-row")
    node = node_near(message.text, message.column, store.view.nodes) if store.ui.place == "lab" else ""
    if node:
        store.act(r.NodePicked(node))
        if message.times == 2:
            keyboard.do("inspect")


def node_near(text: str, column: int, nodes: Container[NodeId]) -> NodeId:
    """The node named nearest to a column of a row; "" when the row names none."""
    named = [(abs(match.start() - column), match.group()) for match in re.finditer(r"\bn[1-9]\d*\b", text)]
    known = [pair for pair in named if pair[1] in nodes]
    return min(known)[1] if known else ""
