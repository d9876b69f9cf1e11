"""Selects and applies the colour theme.

The user chooses a theme by name, or "auto" for a theme that suits the terminal's background. A terminal that does not
report its background colour is assumed to be dark.
"""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Protocol

from textual.css.stylesheet import Stylesheet
from textual.screen import Screen
from textual.theme import Theme

from tui.shell.config import AUTO, Config, save_choice
from tui.shell.theme_picker import ThemesScreen
from tui.terminal.stylesheet import CachedStylesheet
from tui.widgets.themes import FAULTLINE, PAPER, THEMES, find_theme


class Dashboard(Protocol):
    """The parts of the app that theming uses."""

    theme: str
    stylesheet: Stylesheet

    @property
    def available_themes(self) -> dict[str, Theme]: ...
    def register_theme(self, theme: Theme) -> None: ...
    def get_css_variables(self) -> dict[str, str]: ...
    def show_toast(self, text: str) -> None: ...
    def push_screen(self, screen: Screen[str], callback: Callable[[str | None], None]) -> object: ...


class ThemeManager:
    """Registers and applies themes.

    `requested_theme` is a theme name, "auto", or "" for the default theme. An unknown name raises `UsageError`.
    """

    def __init__(self, dashboard: Dashboard, requested_theme: str, config: Config, state_dir: Path | None) -> None:
        self._dashboard = dashboard
        self._config = config
        self._state_dir = state_dir
        self._theme_for_background = FAULTLINE.name
        for own in THEMES:
            dashboard.register_theme(own)
        self._selected = find_theme(requested_theme or FAULTLINE.name, {*dashboard.available_themes, AUTO})
        self._apply_theme(self._selected)
        dashboard.stylesheet = CachedStylesheet(dashboard.get_css_variables())

    def set_background(self, light: bool) -> None:
        """Record whether the terminal's background is light, and update the "auto" theme."""
        self._theme_for_background = PAPER.name if light else FAULTLINE.name
        if self._selected == AUTO:
            self._apply_theme(AUTO)

    def open_picker(self) -> None:
        """Open the theme picker."""
        self._dashboard.push_screen(
            ThemesScreen([AUTO, *sorted(self._dashboard.available_themes)], self._selected, self._apply_theme),
            self._save_theme,
        )

    def _apply_theme(self, name: str) -> None:
        self._dashboard.theme = self._theme_for_background if name == AUTO else name

    def _save_theme(self, name: str | None) -> None:
        if name:
            self._selected = name
            self._dashboard.show_toast(save_choice(self._config, self._state_dir, "theme", name))
