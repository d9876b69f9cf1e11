"""Which theme is in force: one that was chosen, or the one that fits the terminal's own ground.

Law 1: a terminal that does not say what its ground is like is taken for a dark one.
Law 2: whoever has chosen a theme keeps it, whatever the terminal says.
"""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Protocol

from textual.css.stylesheet import Stylesheet
from textual.screen import Screen
from textual.theme import Theme

from tui.shell.config import AUTO, Config, choose
from tui.shell.theme_picker import ThemesScreen
from tui.terminal.stylesheet import StylesReadOnce
from tui.widgets.themes import FAULTLINE, PAPER, THEMES, theme_named


class Dashboard(Protocol):
    """What wears the theme (`tui.app`)."""

    theme: str
    stylesheet: Stylesheet

    @property
    def available_themes(self) -> dict[str, Theme]: ...
    def register_theme(self, theme: Theme) -> None: ...
    def get_css_variables(self) -> dict[str, str]: ...
    def say(self, text: str) -> None: ...
    def push_screen(self, screen: Screen[str], callback: Callable[[str | None], None]) -> object: ...


class Theming:
    """`wanted`: a theme's name, "auto", or "" for faultline's own. Raises `UsageError` for one that there is not."""

    def __init__(self, dashboard: Dashboard, wanted: str, config: Config, kept: Path | None) -> None:
        self._dashboard = dashboard
        self._config = config
        self._kept = kept
        self._theme_for_background = FAULTLINE.name
        for own in THEMES:
            dashboard.register_theme(own)
        self._wanted = theme_named(wanted or FAULTLINE.name, {*dashboard.available_themes, AUTO})
        self._apply_theme(self._wanted)
        dashboard.stylesheet = StylesReadOnce(dashboard.get_css_variables())

    def fit(self, light: bool) -> None:
        """The terminal has said what its ground is like."""
        self._theme_for_background = PAPER.name if light else FAULTLINE.name
        if self._wanted == AUTO:
            self._apply_theme(AUTO)

    def ask(self) -> None:
        """The list of themes."""
        self._dashboard.push_screen(
            ThemesScreen([AUTO, *sorted(self._dashboard.available_themes)], self._wanted, self._apply_theme),
            self._keep_theme,
        )

    def _apply_theme(self, name: str) -> None:
        self._dashboard.theme = self._theme_for_background if name == AUTO else name

    def _keep_theme(self, name: str | None) -> None:
        if name:
            self._wanted = name
            self._dashboard.say(choose(self._config, self._kept, "theme", name))
