"""Selects and applies the colour theme.

The user chooses a theme by name, or "auto" for a theme that suits the terminal's background. A terminal that does not
report its background colour is assumed to be dark.
"""

from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Protocol

from textual import events
from textual.app import ComposeResult
from textual.containers import Vertical
from textual.css.stylesheet import Stylesheet
from textual.screen import ModalScreen, Screen
from textual.theme import BUILTIN_THEMES, Theme
from textual.widgets import OptionList, Static
from textual.widgets.option_list import Option

from tui.shell.config import AUTO, Config, save_choice
from tui.terminal.stylesheet import CachedStylesheet
from tui.widgets.themes import FAULTLINE, PAPER, THEMES, ThemeStyles, find_theme


def load_styles(theme: str) -> ThemeStyles:
    """Return the styles of a theme, or of the default theme for "" and "auto". Raise `UsageError` if it is unknown."""
    themes = {**BUILTIN_THEMES, **{own.name: own for own in THEMES}, AUTO: FAULTLINE}
    return ThemeStyles(themes[find_theme(theme or AUTO, themes)])


class ThemesScreen(ModalScreen[str]):
    """Lets the user choose one of the themes in `names`. `apply` activates a theme.

    The screen's result is the chosen theme. If the user cancels, `current` is restored and the result is "".
    """

    AUTO_FOCUS = "OptionList"

    def __init__(self, names: Sequence[str], current: str, apply: Callable[[str], None]) -> None:
        super().__init__()
        self._names = names
        self._previous = self._under_cursor = current
        self._apply = apply

    def compose(self) -> ComposeResult:
        listed = OptionList(*(Option(name, id=name) for name in self._names), markup=False)
        listed.highlighted = self._names.index(self._previous) if self._previous in self._names else 0
        with Vertical(id="themes"):
            yield Static("enter apply  esc cancel", markup=False)
            yield listed

    def on_option_list_option_highlighted(self, event: OptionList.OptionHighlighted) -> None:
        """Preview a theme only if the cursor rests on it, because each preview repaints the whole screen."""
        self._under_cursor = self._names[event.option_index]
        self.call_after_refresh(self._preview, self._under_cursor)

    def _preview(self, name: str) -> None:
        if name == self._under_cursor:
            self._apply(name)

    def on_option_list_option_selected(self, event: OptionList.OptionSelected) -> None:
        self._choose(self._names[event.option_index])
        self.dismiss(self._names[event.option_index])

    def _choose(self, name: str) -> None:
        self._under_cursor = name
        self._apply(name)

    def on_key(self, event: events.Key) -> None:
        if event.key in ("j", "J"):
            event.stop()
            listed = self.query_one(OptionList)
            listed.action_cursor_down() if event.key == "j" else listed.action_cursor_up()
        elif event.key == "escape" or event.is_printable:  # any other key suggests the picker was opened by mistake
            event.stop()
            self._choose(self._previous)
            self.dismiss("")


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
