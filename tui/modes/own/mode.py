"""Registers the screens, panes and keys for user-supplied nodes.

A mode keeps the name of the built-in mode that it extends, so that `Context.controller` finds it under either class.
"""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

from cluster.commands.verbs.own import VERBS
from tui.modes.lab.mode import LabMode
from tui.modes.own import keys
from tui.shell.controller import Context
from tui.shell.mode import Footer, ModeHelp
from tui.state import UiState

if TYPE_CHECKING:
    from tui.modes.own.controller import OwnController


class OwnMode(LabMode):
    """The Live and Faults screens of a live or replayed lab of user-supplied nodes."""

    screens = {"live": "tui.modes.own.screens.live:OwnLiveScreen", "faults": LabMode.screens["faults"]}
    animated_panes = frozenset()
    matrix_panes = frozenset({"links"})
    panes = {
        **{name: LabMode.panes[name] for name in ("title", "events", "faultlist", "journal")},
        "checker": "tui.modes.own.panes.checker",
        "inspector": "tui.modes.own.panes.inspector",
        "links": "tui.modes.own.panes.links",
        "narrator": "tui.modes.own.panes.narrator",
        "nodes": "tui.modes.own.panes.nodes",
        "pulse": "tui.modes.own.panes.pulse",
        "stderr": "tui.modes.own.panes.stderr",
    }
    stylesheet = Path(__file__).with_name("styles.tcss")
    actions = keys.ACTIONS

    def create_controller(self, context: Context) -> OwnController:
        from tui.modes.own.controller import OwnController

        return OwnController(context)

    def footer(self, ui: UiState) -> Footer:
        return keys.footer(ui)

    def help(self, ui: UiState) -> ModeHelp:
        from tui.modes.own.legend import legend

        return ModeHelp(legend(ui), lists_commands=not ui.observer, commands=VERBS)
