"""Implements the dashboard's copy keys: collects a row, a pane, the screen or the mouse selection for the clipboard."""

from collections.abc import Iterable, Sequence
from typing import Protocol

from rich.cells import cell_len

from tui.shell.controller import Context
from tui.terminal.clipboard import Clipboard, describe_copied_text
from tui.widgets.rows import RowPane

# To be copied, a pane is rendered again with this many columns and lines.
COPY_WIDTH = 100
COPY_LINES_MAX = 400


class Dashboard(Protocol):
    """The parts of the app that copying uses."""

    context: Context

    def focused_pane(self) -> str: ...
    def visible_panes(self) -> Sequence[RowPane]: ...
    def show_toast(self, text: str, *, bad: bool = False) -> None: ...


class CopyHandler:
    """Copies the selected row, the focused pane, the screen, or the text selected with the mouse."""

    def __init__(self, dashboard: Dashboard, clipboard: Clipboard) -> None:
        self._dashboard = dashboard
        self._clipboard = clipboard
        self._selected = ""

    # ---- copy commands ----------------------------------------------------------------------------------------------

    def copy(self, what: str) -> None:
        """Copy the "screen", the focused "pane" or the selected "row"."""
        panes = {pane.pane: pane for pane in self._dashboard.visible_panes()}
        chosen = panes.get(self._dashboard.focused_pane())
        controller = self._dashboard.context.current
        match what:
            case "screen":
                self._clipboard.copy(screen_text(panes.values()))
            case "pane":
                self._clipboard.copy(
                    (controller.pane_text(chosen.content_height) or pane_text(chosen)) if chosen is not None else ""
                )
            case _:
                self._clipboard.copy(controller.row_text())

    # ---- mouse selection --------------------------------------------------------------------------------------------

    def select(self, text: str) -> None:
        """Record the text that the user selected with the mouse."""
        self._selected = text
        if text:
            self._dashboard.show_toast(f"{describe_copied_text(text)} selected: press ctrl+c to copy")

    def clear_selection(self) -> None:
        """Clear the mouse selection, for example because another key was pressed."""
        if self._selected:
            self._selected = ""
            for pane in self._dashboard.visible_panes():
                pane.deselect()

    def copy_selection(self) -> bool:
        """Copy and clear the mouse selection. Return whether there was one."""
        text = self._selected
        self.clear_selection()
        if text:
            self._clipboard.copy(text)
        return bool(text)


def pane_text(pane: RowPane) -> str:
    """Return the text of a pane, without its frame."""
    rows = pane.text_rows()[int(pane.has_rule) :]
    lines = [row[1:-1].rstrip() for row in rows[1:-1]] if pane.framed else [row.rstrip() for row in rows]
    return "\n".join(lines).strip("\n")


def screen_text(panes: Iterable[RowPane]) -> str:
    """Return the text of all panes, laid out as on the screen."""
    placed: dict[int, list[tuple[int, str]]] = {}
    for pane in panes:
        for line, row in enumerate(pane.text_rows()[: pane.region.height]):
            placed.setdefault(pane.region.y + line, []).append((pane.region.x, row))
    lines = []
    for y in range(max(placed, default=-1) + 1):
        text = ""
        for x, row in sorted(placed.get(y, [])):
            text += " " * (x - cell_len(text)) + row
        lines.append(text.rstrip())
    return "\n".join(lines)
