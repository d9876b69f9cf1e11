"""Handles requests to quit the dashboard.

If quitting would stop running work, such as a lab, a dialog describes that work and asks for confirmation. Otherwise
the dashboard quits immediately. A `QuitOption` is a button in the dialog that postpones quitting until some work has
finished.

Invariant: after a `QuitOption` was chosen, the dashboard quits only once the option reports that it is done.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol

from textual.screen import Screen

from tui.shell.controller import Context, QuitOption
from tui.shell.quit_dialog import QuitScreen


class Dashboard(Protocol):
    """The parts of the app that quitting uses. `lost` is the error message if the session ended unexpectedly, or ""."""

    context: Context
    lost: str

    def exit(self) -> None: ...
    def push_screen(self, screen: Screen[str], callback: Callable[[str | None], None]) -> object: ...


class QuitHandler:
    """Handles a request to quit. With `skip_confirmation`, it never asks for confirmation."""

    def __init__(self, dashboard: Dashboard, *, skip_confirmation: bool = False) -> None:
        self._dashboard = dashboard
        self._may_exit: Callable[[], bool] | None = None
        self._options: list[QuitOption] = []
        self._is_dialog_open = False
        self._at_once = skip_confirmation

    def request_quit(self) -> None:
        """Quit or open the dialog. A second call while the dialog is open or opening counts as confirmation."""
        self._may_exit = None
        at_once = self._at_once or self._is_dialog_open or self._dashboard.lost
        notices = (
            [] if at_once else [controller.quit_notice() for controller in self._dashboard.context.created_controllers]
        )
        if sentences := [notice.warning for notice in notices if notice.warning]:
            self._options = [notice.option for notice in notices if notice.option is not None]
            dialog = QuitScreen(sentences, self._options)
            self._is_dialog_open = True
            self._dashboard.push_screen(dialog, self._handle_choice)
        else:
            self._dashboard.exit()

    def poll(self) -> None:
        """Quit if the chosen `QuitOption` is done. Call this after every change."""
        if self._may_exit is not None and self._may_exit():
            self._dashboard.exit()

    def _handle_choice(self, choice: str | None) -> None:
        self._is_dialog_open = False
        if choice == "leave":
            self._dashboard.exit()
        for option in self._options:
            if option.name == choice:
                self._may_exit = option.is_done
                option.begin()
        self.poll()
